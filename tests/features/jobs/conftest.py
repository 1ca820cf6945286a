import pytest

from tests.support.jobs import job_server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """One server for all tests of a module."""
    server = job_server(tmp_path_factory.mktemp("jobs"))
    try:
        yield server.start()
        server.check_rows()
    finally:
        server.kill()


@pytest.fixture
def s3(server):
    return server.s3
