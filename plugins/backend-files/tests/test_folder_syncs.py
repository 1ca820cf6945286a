"""A folder's mark, a recovered rename and the files of a backup on Windows survive a power failure."""

import stat

import pytest
from bleepstore.storage import Target
from bleepstore_backend_files.backups.plain_target import MARK, PlainTarget
from bleepstore_backend_files.changes import renaming

from tests.support.synced_files import SyncedFiles
from tests.support.syncs import watch_syncs

from .conftest import Share

pytestmark = pytest.mark.anyio


async def test_mark_of_a_new_store_is_durable_and_readable_by_other_users(tmp_path, monkeypatch):
    share = Share(tmp_path)
    synced = SyncedFiles(monkeypatch, tmp_path)
    backend = await share.start(fresh=True)
    await backend.stop()
    (record,) = share.state.glob("*.json")
    for path in (share.root / MARK, record):
        assert synced.read(path) == path.read_bytes()

    # Another user may back up the folder.
    assert (share.root / MARK).stat().st_mode & stat.S_IROTH


async def test_recovery_of_a_rename_is_durable(share, monkeypatch):
    share.write(renaming._parked_name("b/a", "b/a/b"), b"parked")
    synced = SyncedFiles(monkeypatch, share.root)
    await share.backend.recover_rename("b/a", "b/a/b")
    assert synced.read(share.bucket / "a") == b"parked"


async def test_plain_target_syncs_its_mark_and_each_file_before_it_is_published(tmp_path, monkeypatch):
    """Windows cannot sync a folder, so this checks only the contents."""
    contents = []

    def note_content(path):
        if path.is_file():
            contents.append(path.read_bytes())

    watch_syncs(monkeypatch, tmp_path, note_content)
    target = PlainTarget(tmp_path)
    await target.start("store", fresh=True)
    staged = await target.stage("draft", target=Target(bucket="points", key="1"))
    await staged.write(b"backup")
    await staged.seal()
    await staged.discard()
    await target.stop()
    assert (tmp_path / MARK).read_bytes() in contents
    assert b"backup" in contents
