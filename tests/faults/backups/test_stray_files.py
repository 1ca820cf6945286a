"""Files at a target that are not what their names say, and targets that were rolled back."""

import re
import shlex
import shutil

import pytest
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore_backup.targets.saving import run

from tests.faults.backups.aging_store import AgingStore
from tests.faults.backups.saved_store import FILES

FAR = "points/9999999999"


def write(store, name, content=b""):
    (path := store.target / name).parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def follow_remedy(store, output):
    store.command(*shlex.split(re.findall(r"`bleepstore (backups remove [^`]+)`", output)[0]), "--yes")


def other_target(store, *, same_store):
    """It has the same key, and three backups."""
    other = AgingStore(store.folder / "other")
    other.key = store.key
    if same_store:
        other.data = store.data
    for number in range(3):
        other.put({f"other/{number}": b""})
        other.back_up()
    return other


def restored_number(store):
    return store.json("restore", store._new_folder("restored"), store.url)["number"]


STRAYS = {
    "far": lambda store: write(store, FAR, b"foreign"),
    "odd names": lambda store: [write(store, f"points/{name}") for name in ("7", "0000000002.tmp", "`a b")],
    "folder": lambda store: write(store, "points/0000000009/file"),
    "other store": lambda store: shutil.copy(other_target(store, same_store=False).point(3), store.point(3)),
    "other target": lambda store: shutil.copy(other_target(store, same_store=True).point(3), store.point(3)),
}


@pytest.mark.parametrize("kind", STRAYS)
def test_stray_file_is_a_finding_and_changes_neither_numbers_nor_restores(aging, kind):
    aging.back_up()
    STRAYS[kind](aging)
    assert restored_number(aging) == 1
    output = aging.later(1, status=1)
    assert "backup 2 has" in output
    assert "does not belong" in recorded_runs(aging.data)[-1].findings
    assert restored_number(aging) == 2
    assert [row["number"] for row in aging.json("backups")["backups"]] == [1, 2]
    assert "can be restored" in aging.run("backups", "check", status=1)
    follow_remedy(aging, output)
    assert "backup 3 has" in aging.later(1)
    assert aging.numbers() == [1, 2, 3]
    assert aging.files("removed") == []


@pytest.mark.full
def test_stray_file_stops_pruning_until_it_is_removed_by_its_number(aging):
    aging.back_up()
    write(aging, FAR)
    write(aging, "points/.DS_Store")
    for _ in range(4):
        aging.later(status=1)
    assert aging.numbers() == [1, 2, 3, 4, 5, 9999999999]
    aging.run("backups", "remove", 9999999999, "--yes")
    assert "Deleted" in aging.later(1)
    assert aging.numbers()[-1] == 6
    assert aging.files("removed") == []


def test_empty_folder_with_the_next_number_does_not_stop_backups(aging):
    aging.back_up()
    aging.point(2).mkdir()
    follow_remedy(aging, aging.later(1, status=1))
    aging.later(1)
    assert aging.numbers() == [1, 3, 4]


def test_point_of_another_store_with_its_base_is_not_restored(aging):
    aging.back_up()
    other = other_target(aging, same_store=False)
    shutil.copy(other.point(3), aging.point(3))
    shutil.copytree(other.target / "bases", aging.target / "bases", dirs_exist_ok=True)
    assert aging.objects(aging.restore()) == FILES
    assert "backup 2 has" in aging.later(1, status=1)


@pytest.mark.parametrize("owner", ["empty", "other store", "other target"])
def test_wrong_owner_is_written_again_and_reported(aging, owner):
    aging.back_up()
    right = aging.target / "owner/store"
    if owner == "empty":
        right.write_bytes(b"")
    else:
        shutil.copy(other_target(aging, same_store=owner == "other target").target / "owner/store", right)
    assert restored_number(aging) == 1
    assert "again: owner/store was changed" in aging.later(1)
    aging.run("backups", "check", aging.data)


def test_target_that_was_rolled_back_fails_the_check_and_the_next_run(aging):
    aging.back_up()
    earlier = shutil.copytree(aging.target, aging.folder / "earlier")
    aging.later(1)
    aging.later(1)
    shutil.rmtree(aging.target)
    earlier.rename(aging.target)
    assert "lacks 2 backups of this store (2-3)" in aging.run("backups", "check", aging.data, status=1)
    follow_remedy(aging, aging.back_up(status=1))
    aging.back_up()
    aging.run("backups", "check", aging.data)
    assert aging.numbers() == [1, 4]


@pytest.mark.full
def test_removed_newest_backup_is_no_rollback(aging):
    aging.back_up()
    aging.later(1)
    aging.run("backups", "remove", 2, "--yes")
    aging.run("backups", "check", aging.data)


def test_points_of_eleven_digits_are_restored_expired_and_continued(aging, monkeypatch):
    async def spoilt(files, number):
        return 10**10

    aging.back_up()
    write(aging, FAR)
    with monkeypatch.context() as patch:  # as release 0.5 has done it
        patch.setattr(run, "number_after", spoilt)
        output = aging.later(1, status=1)
    follow_remedy(aging, output)
    assert aging.files("removed")
    assert restored_number(aging) == 10**10
    for _ in range(5):
        aging.later()
    aging.run("backups", "remove", 10**10 + 4, "--yes")
    assert aging.numbers() == [10**10 + 3, 10**10 + 5]
