"""``disks add`` accepts only a folder that can be a disk of the store, and survives an interruption."""

import asyncio
import itertools
import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from bleepstore.sqlite import mount_points
from bleepstore.storage import BackendFailed
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.disk_commands import adding, addition
from bleepstore_backend_local.disk_commands.adding import add_disk, carry_out_addition
from bleepstore_backend_local.disk_commands.forgetting import forget_if_empty, forget_missing
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.disk_mark import read_mark
from bleepstore_backend_local.disks.list_changes import identity

BLOB = "0" * 32


@pytest.fixture(autouse=True)
def few_folders(monkeypatch):
    monkeypatch.setattr(adding, "ENDINGS", range(2))


def start_and_stop(root, store="store", during=lambda: None):
    async def run():
        backend = LocalBackend(root, durable=False)
        await backend.start(store, fresh=True)
        await asyncio.to_thread(during)
        await backend.stop()

    asyncio.run(run())
    return root


def folder(path):
    path.mkdir(parents=True)
    return path


def paths(root):
    return [disk.path for disk in read_list(root)[1:]]


def contents(top):
    return {path: path.read_bytes() if path.is_file() else None for path in top.rglob("*")}


@pytest.fixture
def root(tmp_path):
    return start_and_stop(tmp_path / "data" / "objects")


@pytest.fixture
def second(root, tmp_path):
    add_disk(root, folder(tmp_path / "mnt" / "second"))
    (tmp_path / "mnt/second/blobs/00" / BLOB).touch()
    return tmp_path / "mnt" / "second"


@pytest.fixture
def bad_folders(root, second, tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    (folder(tmp_path / "used") / "notes.txt").touch()
    (folder(tmp_path / "unmarked/blobs/00") / BLOB).touch()
    (folder(tmp_path / "backup") / "bleepstore-backup").touch()
    add_disk(start_and_stop(tmp_path / "other/objects", "other"), folder(tmp_path / "of-other"))
    add_disk(start_and_stop(tmp_path / "node/objects"), folder(tmp_path / "of-node"))
    (tmp_path / "link").symlink_to(second)
    (tmp_path / "root-link").symlink_to(root)
    shutil.copytree(second, tmp_path / "clone")
    add_disk(root, folder(tmp_path / "unmounted"))
    (tmp_path / "unmounted").rename(tmp_path / "away")
    for name in ("unmounted", "new disk/sub", "backup/sub", "of-other/sub"):
        folder(tmp_path / name)
    (tmp_path / "fstab").write_text(f"# disks\nUUID=1 {tmp_path}/new\\040disk/ ext4 nofail 0 2\n")
    monkeypatch.setattr(mount_points, "FSTAB", tmp_path / "fstab")


REFUSALS = {
    "absent": "does not exist",
    "file": "is not a folder",
    "used": "is not empty .* subfolder",
    "unmarked": "has files in blobs/",
    "backup": "is a backup",
    "backup/sub": "is inside the backup",
    "other": "is the data directory",
    "other/objects": "is the root_dir of a store",
    "of-other": "is a disk of another store",
    "of-other/sub": "is inside the disk",
    "of-node": "another node or a copy",
    "link": "listed disk .* another path",
    "root-link": "is the root_dir .* under another path",
    "clone": "is a clone of the disk",
    "mnt": "contains the disk",
    "data": "contains the disk",
    "mnt/second/tmp": "is inside the disk",
    "data/objects/tmp": "is inside the disk",
    "unmounted": "is listed.* not mounted",
    "new disk": "fstab lists a disk .* not mounted",
    "new disk/sub": "fstab lists a disk .* not mounted",
}


@pytest.mark.parametrize("name", REFUSALS)
def test_add_of_unsuitable_folder_is_refused_and_changes_nothing(root, bad_folders, tmp_path, name):
    before = contents(tmp_path)
    with pytest.raises(BackendFailed, match=f"^{tmp_path / name}: .*{REFUSALS[name]}"):
        add_disk(root, tmp_path / name)
    assert contents(tmp_path) == before


def test_add_accepts_lost_and_found_and_is_idempotent(root, tmp_path):
    disk = folder(tmp_path / "disk/lost+found").parent
    assert carry_out_addition(root, disk).change == "added"
    before = contents(tmp_path)
    assert carry_out_addition(root, disk).change == "unchanged"
    assert contents(tmp_path) == before
    assert identity(root) == ("store", 2)


def test_add_on_node_refuses_disk_of_other_node_with_the_same_paths(root, second, tmp_path):
    root.rename(tmp_path / "other-machine")
    with pytest.raises(BackendFailed, match="another node"):
        carry_out_addition(start_and_stop(root), second, is_node=True)


def test_add_on_node_accepts_its_forgotten_disk(root, second, tmp_path):
    disks = read_list(root)
    second.rename(tmp_path / "found")
    forget_missing(root, [disks[1].id], disks, [disks[1].id])
    assert identity(root)[1] == 1
    assert carry_out_addition(root, tmp_path / "found", is_node=True).change == "returned"


def test_forget_of_disk_that_came_back_changes_nothing(root, second):
    disks = read_list(root)
    with pytest.raises(BackendFailed, match="came back"):
        forget_missing(root, [disks[1].id], disks, [disks[1].id])
    assert read_list(root) == disks


def test_add_of_own_disk_at_new_path_updates_the_list(root, second, tmp_path):
    assert carry_out_addition(root, second.rename(tmp_path / "moved")).change == "moved"
    assert paths(root) == [str(tmp_path / "moved")]


@pytest.mark.parametrize("state", ["draining", "drained"])
@pytest.mark.parametrize("number", [0, 1])
def test_add_makes_listed_disk_active_again(root, second, state, number):
    disks = read_list(root)
    write_list(root, [replace(disk, state=state) if disk is disks[number] else disk for disk in disks])
    assert carry_out_addition(root, (root, second)[number]).change == "activated"
    assert read_list(root) == disks


def test_add_of_listed_disk_with_files_replaces_its_damaged_mark(root, second):
    mark = read_mark(second)
    (second / "disk-id").write_text("{")
    assert carry_out_addition(root, second).change == "marked"
    assert read_mark(second) == mark


@pytest.mark.parametrize("damage", [os.unlink, lambda path: path.write_text("{")], ids=["lost", "damaged"])
def test_add_of_one_disk_rebuilds_the_list_with_all_disks(root, second, tmp_path, damage):
    add_disk(root, folder(tmp_path / "third"))
    disks = read_list(root)
    (tmp_path / "third").rename(tmp_path / "away")
    damage(root / "disks.json")
    add_disk(root, second)
    assert read_list(root) == disks


def test_add_without_list_and_record_takes_only_a_marked_disk(root, second, tmp_path):
    disks = read_list(root)
    for name in ("disks.json", "disks-known.json"):
        (root / name).unlink()
    with pytest.raises(BackendFailed, match="first add each additional disk"):
        add_disk(root, folder(tmp_path / "new"))
    assert carry_out_addition(root, second, is_node=True).rebuilt == "from the mark"
    assert read_list(root) == disks


def test_add_gives_all_marks_the_path_of_a_moved_root(root, second, tmp_path):
    moved = root.rename(tmp_path / "moved")
    add_disk(moved, folder(tmp_path / "third"))
    assert read_mark(second).root == str(moved)


def test_start_gives_marks_the_path_of_a_moved_root_but_not_of_a_copy(root, second, tmp_path):
    moved = root.rename(tmp_path / "moved")
    start_and_stop(moved, during=join_mark_threads)
    start_and_stop(shutil.copytree(moved, tmp_path / "copy"), during=join_mark_threads)
    assert read_mark(second).root == str(moved)


def join_mark_threads():
    for thread in threading.enumerate():
        if thread.name == "bleepstore-mark":
            thread.join()


def test_adds_at_once_list_each_disk_once(root, tmp_path):
    disks = [folder(tmp_path / f"disk{number}") for number in range(3)]
    with ThreadPoolExecutor(6) as threads:
        list(threads.map(lambda disk: add_disk(root, disk), disks * 2))
    assert sorted(paths(root)) == [str(disk) for disk in disks]


def test_add_is_not_refused_if_another_add_marks_the_folder_during_its_checks(root, tmp_path, monkeypatch):
    disk = folder(tmp_path / "disk")
    check_empty = addition.check_empty

    def check_after_another_add(path):
        monkeypatch.setattr(addition, "check_empty", check_empty)
        add_disk(root, disk)
        check_empty(path)

    monkeypatch.setattr(addition, "check_empty", check_after_another_add)
    add_disk(root, disk)
    assert paths(root) == [str(disk)]


class Killed(BaseException):
    pass


def is_killed_at(step, monkeypatch, work, *arguments):
    """End the work before its n-th change of a file or folder."""
    steps = itertools.count()

    def counted(call):
        def change(*positional, **named):
            if threading.current_thread() is threading.main_thread() and next(steps) == step:
                raise Killed
            return call(*positional, **named)

        return change

    with monkeypatch.context() as patch:
        for name in ("mkdir", "replace", "write", "unlink"):
            patch.setattr(os, name, counted(getattr(os, name)))
        try:
            work(*arguments)
        except Killed:
            return True
    return False


def test_add_that_is_killed_at_any_step_leaves_a_store_that_opens_and_can_be_repeated(tmp_path, monkeypatch):
    for step in itertools.count():
        root = start_and_stop(tmp_path / f"root{step}")
        disk = folder(tmp_path / f"disk{step}")
        if not is_killed_at(step, monkeypatch, add_disk, root, disk):
            break
        start_and_stop(root)
        assert not paths(root) or (identity(root)[1] == 2 and (disk / "blobs/01").is_dir())
        carry_out_addition(root, disk, is_node=True)
        assert paths(root) == [str(disk)]
        assert sorted(path.name for path in disk.iterdir()) == ["blobs", "disk-id", "tmp"]
    assert step > 10


def test_forget_that_is_killed_at_any_step_leaves_a_store_that_opens(tmp_path, monkeypatch):
    for step in itertools.count():
        root = start_and_stop(tmp_path / f"root{step}")
        disk = folder(tmp_path / f"disk{step}")
        if not is_killed_at(step, monkeypatch, forget_if_empty, root, add_disk(root, disk).id):
            break
        start_and_stop(root)
        assert not paths(root) or (identity(root)[1] == 2 and read_mark(disk))
        add_disk(root, root)
        assert paths(root) or identity(root)[1] == 1
    assert identity(root)[1] == 1
    assert list(disk.iterdir()) == []
