"""A disk that may have files is forgotten only if the operator gives it up."""

from dataclasses import replace

import pytest
from bleepstore.storage import BackendFailed
from bleepstore_backend_local.disk_commands import forgetting
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disk_commands.forgetting import forget_if_empty, forget_missing
from bleepstore_backend_local.disks.disk_list import read_list, write_list

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders", "storage")]

BLOB = "0" * 32


def add(root, name, state="active"):
    """Add a disk, and return its folder and its id."""
    folder = root.with_name(name)
    folder.mkdir()
    add_disk(root, folder)
    *others, disk = read_list(root)
    write_list(root, [*others, replace(disk, state=state)])
    return folder, disk.id


def unmount(folder):
    folder.rename(folder.with_suffix(".away"))
    folder.mkdir()


@pytest.mark.parametrize("state", ["active", "draining", "drained"])
@pytest.mark.parametrize(("place", "is_forgotten"), [("blobs/ff", False), ("tmp", False), ("trash", True)])
async def test_disk_is_forgotten_only_without_blobs_and_keeps_its_files(root, state, place, is_forgotten):
    folder, disk = add(root, "second", state)
    add(root, "third")
    expected = read_list(root)
    if is_forgotten:
        del expected[1]
    (folder / place).mkdir(exist_ok=True)
    (folder / place / BLOB).touch()
    assert forget_if_empty(root, disk) == is_forgotten
    assert read_list(root) == expected
    assert (folder / place / BLOB).exists()
    assert (folder / "disk-id").exists() != is_forgotten
    assert forget_if_empty(root, disk) == is_forgotten


@pytest.mark.parametrize("state", ["active", "draining", "drained"])
async def test_unmounted_disk_counts_as_empty_only_if_it_is_drained(root, state):
    folder, disk = add(root, "second", state)
    unmount(folder)
    assert forget_if_empty(root, disk) == (state == "drained")


@pytest.mark.parametrize(
    ("state", "event"), [("active", "write"), ("active", "unmount"), ("draining", "unmount")]
)
async def test_disk_that_changes_during_the_search_for_files_stays(root, monkeypatch, state, event):
    folder, disk = add(root, "second", state)
    before = read_list(root)
    has_files = forgetting.has_files

    def search_too_early(_):
        monkeypatch.setattr(forgetting, "has_files", search_again)
        if event == "write":
            (folder / "tmp" / BLOB).touch()
        else:
            unmount(folder)
        return False

    def search_again(path):
        assert read_list(root)[1].state == "draining", "a write could still pass this search"
        return has_files(path)

    monkeypatch.setattr(forgetting, "has_files", search_too_early)
    assert not forget_if_empty(root, disk)
    assert read_list(root) == before


async def test_only_the_named_dead_disk_is_given_up_and_only_with_a_current_list(root):
    second, dead = add(root, "second")
    outdated = read_list(root)
    third, away = add(root, "third")
    unmount(second)
    unmount(third)
    with pytest.raises(BackendFailed):
        forget_missing(root, [dead], outdated, [dead, away])
    with pytest.raises(BackendFailed):
        forget_missing(root, [dead], read_list(root), [dead])
    forget_missing(root, [dead], read_list(root), [dead, away])
    assert [disk.id for disk in read_list(root)] == ["first", away]
