"""A server with an account that keeps it busy, and one that must not notice."""

import pytest

from tests.support.server import ServerProcess
from tests.support.wire.bystander import Bystander


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("shares"))
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.fixture(scope="module")
def bystander(server):
    return Bystander(server)
