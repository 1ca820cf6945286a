"""A folder is mounted again or moved in the middle of a request."""

from tests.modes.folders.folder_server import share_of, write
from tests.modes.folders.unscanned import WITHOUT_SCANS, started

MOUNTS_AFTER_LOOKUP = """
from bleepstore_backend_files.safe_access.mounts import Mounts

def require(self, path=(), original=Mounts.require):
    share = self._root.path
    if path and (drive := share.with_name("drive")).exists():
        drive.replace(share)
    original(self, path)

Mounts.require = require
"""
MOVES_BEFORE_SYNC = """
from bleepstore_backend_files.changes import writing

def sync_folders(root, path, original=writing.sync_folders):
    (root / path[0] / "old").rename(root / path[0] / "new")
    original(root, path)

writing.sync_folders = sync_folders
"""


def test_file_is_found_if_the_folder_returns_after_the_lookup(own_server):
    server = started(own_server(prelude=WITHOUT_SCANS + MOUNTS_AFTER_LOOKUP))
    bucket = server.bucket()
    share = share_of(server)
    write(share / bucket / "a")
    share.rename(share.with_name("drive"))
    share.mkdir()
    assert server.read(bucket, "a") == b"content"


def test_upload_succeeds_if_its_folder_is_moved_before_the_sync(own_server):
    server = started(own_server(prelude=MOVES_BEFORE_SYNC))
    assert server.read(server.bucket("old/inner/a"), "new/inner/a") == b"old/inner/a"
