"""The commands in messages run as printed, with the options of the command that printed them."""

import re

import pytest
from bleepstore.backups.recorded_runs import recorded_runs, with_backup_problems
from bleepstore.problems import BackupSchedule, NodeStatus

from tests.faults.backups.aging_store import HOUR, AgingStore
from tests.faults.backups.printed import printed

pytestmark = pytest.mark.full


@pytest.fixture
def aging(store, monkeypatch):
    """A store with a backup, whose paths are long and have spaces."""
    aging = AgingStore(store.folder.rename(store.folder.with_name("my store " + "x" * 80)))
    aging.url = aging.target.as_uri()
    aging.use_clock(monkeypatch)
    aging.back_up()
    return aging


def given(aging, how):
    return ("--config", aging.configure()) if how == "config" else ("--key-file", aging.key)


@pytest.mark.parametrize("how", ["config", "key"])
def test_list_of_backups_is_advised_with_url_and_key(aging, how):
    new = aging.folder / "new"
    for words in (
        ("restore", new, aging.url, "--number", 7),
        ("export", aging.url, new, "--number", 7),
        ("salvage", aging.data, new, "--backup", aging.url, "--number", 7),
        ("backups", "check", aging.url, "--number", 7),
        ("backups", "remove", aging.url, 7, "--yes"),
    ):
        _, error = aging.command(*words, *given(aging, how), status=2)
        assert "1 backup." in aging.command(*printed(error, "backups"))[0]
    _, error = aging.command("backup", aging.data, aging.url, "--verify", *given(aging, how), status=2)
    assert "can be restored" in aging.command(*printed(error, "check"))[0]
    assert "can be restored" in aging.command(*printed(aging.run("backup", "check", status=2), "check"))[0]


@pytest.mark.parametrize("how", ["config", "key"])
@pytest.mark.parametrize("is_scheduled", [True, False])
def test_remedy_of_status_after_a_restore_takes_the_backups_over(aging, how, is_scheduled):
    new = aging.restore()
    _, error = aging.command("backup", new, aging.url, *given(aging, how), status=2)
    runs = tuple(recorded_runs(new))
    schedule = BackupSchedule(place=runs[0].place, every=HOUR, started=0, command=runs[0].command)
    (node,) = with_backup_problems(
        [NodeStatus(node="", backups=runs, backup_schedule=schedule if is_scheduled else None)]
    )
    (problem,) = node.problems
    assert printed(problem.remedy, "--take-over") == printed(error, "--take-over")
    assert "bleepstore restore" not in problem.remedy
    assert "`" not in problem.text
    aging.command(*printed(problem.remedy, "--take-over"))


@pytest.mark.ci
def test_store_from_an_older_backup_is_told_how_to_restore_the_newest(aging):
    new = aging.restore()
    aging.later(1)
    _, error = aging.command("backup", new, aging.url, "--key-file", aging.key, status=2)
    assert "may have newer data" in error
    aging.command(*printed(error, "restore"))


@pytest.mark.ci
def test_at_warns_if_times_and_numbers_differ_in_their_order(aging):
    aging.later(1)
    assert "clock" not in aging.run("restore", aging.folder / "right", aging.url, "--at", "0s")
    aging.skew = -5 * HOUR
    aging.later(1)
    output = aging.run("restore", aging.folder / "wrong", aging.url, "--at", "0s")
    assert re.search("backup 3 .*after backup 2.* earlier time", output)
