import pytest

from tests.features.snapshots.snapshot_scene import snapshot_server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """One server for all tests of a module."""
    server = snapshot_server(tmp_path_factory.mktemp("snapshots"))
    try:
        yield server.start()
        server.check_rows()
    finally:
        server.kill()
    assert not server.log_lines("Traceback")
