import pytest

from tests.support.replication import replicating_server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """One server without targets for all tests of a module. Its buckets replicate to each other."""
    server = replicating_server(tmp_path_factory.mktemp("replication"), retry_interval="300ms")
    try:
        yield server.start()
        server.check_rows()
    finally:
        server.kill()


@pytest.fixture
def s3(server):
    return server.s3


@pytest.fixture
def start(tmp_path):
    """``start(targets, SECTION=...)``: a server of this test."""
    servers = []

    def start(targets=None, **more):
        servers.append(server := replicating_server(tmp_path / f"server-{len(servers)}", targets, **more))
        return server.start()

    yield start
    for server in servers:
        server.kill()
