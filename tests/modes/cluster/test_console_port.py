"""A real node whose cluster has the default port of the console."""

from __future__ import annotations

import pytest

from tests.support.ports import default_console_port, free_port
from tests.support.server import ServerProcess

pytestmark = [pytest.mark.system, pytest.mark.full]


@pytest.mark.parametrize(("offset", "workers"), [(0, 2), (1, 1)])
def test_node_gets_the_default_port_of_the_console(tmp_path, offset, workers):
    port = free_port()
    server = ServerProcess(
        tmp_path,
        workers=workers,
        settings={"metadata": {"engine": "raft"}, "cluster": {"bind_addr": f"127.0.0.1:{port}"}},
        environ={"MINIO_CONSOLE_ADDRESS": ""},  # other tests give the console a free port
        prelude=default_console_port(port + offset),
        next_port=free_port(),  # with port 0, the console also takes a free port
    )
    try:
        server.start().s3.create_bucket(Bucket="photos")
        (line,) = server.log_lines("console     off")
        assert f"cluster needs port {port + offset}" in line
        assert "in service" in server.run("cluster", "status")
        assert server.log_lines("ERROR") == []
    finally:
        server.kill()
