"""Deletes and the cleanup after a crash remove the right files on all disks, and no others."""

import pytest
from bleepstore.storage import BackendFailed, Unavailable
from bleepstore_backend_local.blobs.journal import Journal
from bleepstore_backend_local.disk_commands.adding import add_disk

from .conftest import new_name

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]


@pytest.fixture
def second(storage, root):
    folder = root.with_name("second")
    folder.mkdir()
    add_disk(root, folder)
    return folder


def names_in(folder):
    return {path.name for path in folder.iterdir()}


@pytest.mark.parametrize("folder", ["tmp", "blobs/00"])
async def test_delete_removes_only_its_blob_from_each_disk(storage, root, second, folder):
    deleted = new_name()
    other = new_name()
    for disk in (root, second):
        (disk / folder / deleted).touch()
        (disk / folder / other).touch()
    await storage.delete(deleted)
    assert names_in(root / folder) == names_in(second / folder) == {other}


async def test_delete_is_not_acknowledged_while_a_disk_is_missing(storage, second):
    second.rename(second.with_name("away"))
    with pytest.raises(Unavailable):
        await storage.delete(new_name())


async def test_cleanup_removes_only_unfinished_files_that_no_process_writes(storage, root, second):
    own, living, dead, unrecorded = (new_name() for _ in range(4))
    storage.journal.enter(own)
    worker = Journal(root / "journal", "busy")
    worker.enter(living)
    crashed = Journal(root / "journal", "crashed")
    crashed.enter(dead)
    crashed.close()
    for disk in (root, second):
        (disk / "blobs/00" / dead).touch()  # its object may have been committed
        for name in (own, living, dead, unrecorded, "notes"):
            (disk / "tmp" / name).touch()
    assert await storage.abandoned() == [dead]
    worker.close()
    for disk in (root, second):
        assert names_in(disk / "tmp") == {own, living, "notes"}
        assert names_in(disk / "blobs/00") == {dead}


async def test_cleanup_names_an_unfinished_file_that_it_cannot_remove_and_removes_the_others(storage, root):
    names = [f"{number:032x}" for number in range(40)]
    stuck = set(names[::4])
    for name in names:
        if name in stuck:
            (root / "tmp" / name).mkdir()
        else:
            (root / "tmp" / name).touch()
    with pytest.raises(BackendFailed) as raised:
        await storage.abandoned()
    assert names_in(root / "tmp") == stuck
    assert any(f"tmp/{name}" in str(raised.value) for name in stuck)


async def test_cleanup_keeps_an_unknown_file_among_the_journals(storage, root):
    diary = root / "journal/monday"
    diary.write_text("Dear diary")
    await storage.resolve(await storage.abandoned())
    assert diary.exists()
