"""A server with an account that keeps it busy, and one that must not notice."""

import pytest
from bystander import Bystander
from warm_server import WarmServer


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = WarmServer(tmp_path_factory.mktemp("shares"))
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.fixture(scope="module")
def bystander(server):
    return Bystander(server)
