"""A store lives through a seeded year.

After each run, either all promised backups restore to the bytes of their moment, or ``status`` is not green.
``promises.py`` has the rule of the manual, and ``events.py`` the incidents. ``pytest -s`` prints each day.
"""

import random
import re

import pytest
from bleepstore_backup.targets import points, stray_files
from bleepstore_backup.targets.upkeep import after_run, catalog, expiry, known_files
from bleepstore_backup.targets.upkeep.check_reads import CheckReads

from tests.faults.backups.year.events import INCIDENTS, Events
from tests.faults.backups.year.operator import recover
from tests.faults.backups.year.promises import DAY
from tests.faults.backups.year.watched_store import BrokenPromise, WatchedStore
from tests.support.runs.chance import SEED

WEEKS = {"days": 0, "keep_days": 7, "usual_days": 0}
YEAR = {"days": 365, "keep_days": 30, "usual_days": 45}


@pytest.fixture
def live(store, monkeypatch):
    def live(seed, *, days, keep_days, usual_days):
        """Each round has all incidents and ``usual_days`` in a new order. The first round is complete."""
        watched = WatchedStore(store.folder, keep_days, monkeypatch)
        chance = random.Random(seed)
        events = Events(watched, chance)
        one_round = [*INCIDENTS, *[Events.usual_day] * usual_days]

        def plan():
            yield from [Events.usual_day] * 3
            yield from chance.sample(one_round, len(one_round))
            while events.days < days:
                yield from (one for one in chance.sample(one_round, len(one_round)) if events.days < days)
            yield from [Events.usual_day] * 3

        watched.server.start()
        try:
            for event in plan():
                print(f"day {events.days}: {event.__name__}")
                event(events)
                recover(watched)
                events.next_day()
        finally:
            watched.server.kill()
        print(f"{len(watched.was_green)} runs; status was green on {events.green_days} of {events.days} days")
        return events

    return live


def test_promised_backups_restore_after_each_kind_of_incident(live):
    events = live(SEED, **WEEKS)
    assert events.green_days > events.days / 3
    assert_space_is_freed(events.store)


@pytest.mark.full
def test_promised_backups_restore_for_a_year(live):
    events = live(SEED, **YEAR)
    assert events.green_days > 2 * events.days / 3
    assert_space_is_freed(events.store)


def assert_space_is_freed(store):
    """All listed backups restore, and they need all files. Only the last one of a history stays for ever."""
    numbers = store.numbers()
    listed = [backup for backup in store.promises.backups if backup.number in numbers]
    for backup in filter(store.has_changed, listed):
        store.test_restore(backup, "--number", backup.number)
    used = {store.target / name for backup in listed for name in store.used_files[backup.number]}
    assert {*store.files("points"), *store.files("bases"), *store.files("blobs")} <= used
    old = [backup for backup in listed if backup.time < store.now - 4 * store.promises.keep_days * DAY]
    assert len(old) <= sum(backup.takes_over for backup in store.promises.backups)


def returning(value):
    async def call(*_):
        return value

    return call


async def has_any_mark(files, number):
    return await files.size(f"removed/{number:010}") is not None


UNLISTED = re.compile(r"$|\.|[0-9]{11}")
FAULTS = {
    "loss_is_not_noticed": ("a loss|a take-over", [(expiry, "is_loss", lambda *_: False)]),
    "stray_file_is_believed": (
        r"backup \d{11} must restore",
        [(points, "_may_be_point", returning(True)), (stray_files, "_is_ignored", UNLISTED.match)],
    ),
    "empty_mark_is_believed": (
        "has no backup",
        [(module, "is_removed", has_any_mark) for module in (known_files, catalog)],
    ),
    "run_looks_for_no_blobs": ("is missing", [(after_run, "spot_check_blobs", returning([]))]),
    "resent_file_is_not_read_back": (
        "truncated",
        [(CheckReads, "read_now", returning("")), (after_run, "note_resent", lambda *_: "")],
    ),
}
"""Faults of release 0.5: how a promise breaks, and the replacements that bring the fault back."""


@pytest.mark.full
@pytest.mark.parametrize("fault", FAULTS)
def test_planted_fault_breaks_a_promise(live, monkeypatch, fault):
    message, replacements = FAULTS[fault]
    for replacement in replacements:
        monkeypatch.setattr(*replacement)
    with pytest.raises(BrokenPromise, match=message):
        live("planted", **WEEKS)
