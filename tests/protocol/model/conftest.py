"""A server with its own disks for each module."""

import pytest

from tests.support.encryption import encrypting_server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = {"trusted_proxies": ["127.0.0.1"], "access_log": "all"}
    server = encrypting_server(tmp_path_factory.mktemp("model"), server=settings)
    try:
        yield server.start()
        server.check_rows()
    finally:
        server.kill()
    assert not server.log_lines("Traceback")
