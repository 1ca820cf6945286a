"""No number is used twice at a target, so a lost or removed backup is not mistaken for a later one."""

import shutil

import pytest
from bleepstore_backend_local.backup.target import run

from tests.faults.backups.aging_store import blob_of
from tests.faults.backups.saved_store import FILES

pytestmark = pytest.mark.full


def test_lost_newest_backup_is_a_finding_and_restores_when_its_file_is_back(aging):
    aging.back_up()
    aging.put({"photos/late": blob_of(1)})
    aging.back_up()
    away = aging.point(2).rename(aging.folder / "away")
    aging.delete("photos/late")
    for _ in range(2):
        assert "points/0000000002 is missing, so no old backups are deleted" in aging.later(status=1)
    away.rename(aging.point(2))
    assert aging.saved(2) == FILES | {"photos/late": blob_of(1)}
    aging.back_up()


def test_mark_of_a_removed_backup_does_not_hide_the_loss_of_a_later_one(aging):
    aging.back_up()
    aging.later(1)
    aging.run("backups", "remove", 2, "--yes")
    next(aging.data.glob("backups/*/record.db")).unlink()  # as on another node
    for _ in range(2):
        aging.later(1)
    aging.point(aging.numbers()[1]).unlink()
    assert "is missing, so no old backups are deleted" in aging.later(1, status=1)


def test_disks_that_take_turns_at_one_url_lack_no_backups_of_each_other(aging):
    for _ in range(6):
        aging.later()
    first = aging.target.rename(aging.folder / "first")
    aging.later(1, "--take-over")
    aging.later(1)
    shutil.rmtree(aging.target)
    first.rename(aging.target)
    assert "missing" not in aging.later(1)


def test_slow_run_does_not_take_a_number_that_another_node_has_used_and_expired(aging, monkeypatch):
    aging.back_up()
    summary = run.summary

    def overtaken(database):
        shutil.copy(aging.point(1), aging.point(3))
        return summary(database)

    monkeypatch.setattr(run, "summary", overtaken)
    assert "another backup was finished during this one" in aging.later(1, status=2)
    assert aging.numbers() == [1, 3]
