"""The deletions in a folder for backups on Windows. These decisions are the same on all systems."""

import pytest
from bleepstore.storage import Unsupported
from bleepstore.storage.disk_files import open_locked
from bleepstore_backend_files.backups.plain_target import DRAFTS, MARK, PlainTarget

pytestmark = pytest.mark.anyio


@pytest.fixture
async def target(tmp_path):
    (tmp_path / "target").mkdir()
    target = PlainTarget(tmp_path / "target")
    await target.start("store", fresh=True)
    yield target
    await target.stop()


async def test_delete_keeps_a_file_that_has_changed(target):
    path = target.path("file")
    path.write_text("old")
    outdated = target.describe("file").token
    path.write_text("newer")
    await target.delete("file", token=outdated)
    assert path.exists()
    await target.delete("file", token=target.describe("file").token)
    assert not path.exists()


async def test_delete_stays_inside_the_folder(target, tmp_path):
    (tmp_path / "letter").touch()
    with pytest.raises(Unsupported):
        await target.delete("../letter")
    assert (tmp_path / "letter").exists()


async def test_only_drafts_of_ended_writes_are_removed(target):
    drafts = target.path(DRAFTS)
    drafts.mkdir()
    (drafts / "ended").touch()
    with open_locked(drafts / "running"):
        await target.abandoned()
    assert [path.name for path in drafts.iterdir()] == ["running"]
    assert target.path(MARK).exists()
