"""A running server uses a disk as soon as it is added."""

import pytest
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import content, files_on, move_file, root_of
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.system


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path, workers=2).start()
    yield server
    server.kill()


def test_file_on_added_disk_is_read_and_unavailable_while_the_disk_is_away(server, tmp_path):
    disk = tmp_path / "second"
    disk.mkdir()
    with S3Client(server.port) as client:
        assert client.ask("PUT", "/photos").status == 200
        assert client.ask("PUT", "/photos/a", content("a")).status == 200
        add_disk(root_of(server), disk)
        move_file(*files_on(root_of(server)), root_of(server), disk)
        assert client.ask("GET", "/photos/a").body == content("a")
        away = disk.rename(tmp_path / "away")
        disk.mkdir()
        assert client.ask("GET", "/photos/a").status == 503
        assert client.ask("PUT", "/photos/b", content("b")).status == 200
        assert not list(disk.iterdir())
        away.replace(disk)
        assert client.ask("GET", "/photos/a").body == content("a")
