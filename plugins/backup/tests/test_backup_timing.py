"""When the server makes its next backup."""

import time
from datetime import datetime

import pytest
from bleepstore._time_units import HOUR, MINUTE
from bleepstore.problems import BackupRun, BackupSchedule
from bleepstore_backup.targets.schedule.timing import Timing

NOW = 1000 * HOUR


def timing(every, last=None):
    return Timing(BackupSchedule(place="s3://a", every=every, started=NOW), last, NOW)


def run(finished=NOW, outcome="complete", **values):
    return BackupRun(place="s3://a", began=finished - 5 * HOUR, finished=finished, outcome=outcome, **values)


def test_start_continues_the_schedule_and_repeats_a_failed_run():
    assert timing(HOUR).due == timing(HOUR, run(outcome="failed")).due == NOW
    assert timing(HOUR, run(NOW - 20 * MINUTE)).due == NOW + 40 * MINUTE


def test_pause_is_twenty_times_the_copy_and_ignores_the_upload():
    assert timing(MINUTE, run(copy_time=9000)).due == NOW + 3 * MINUTE
    assert timing(MINUTE, run(copy_time=1000)).due == NOW + MINUTE


def test_failed_runs_are_repeated_with_growing_delays():
    daily = timing(24 * HOUR)
    delays = []
    for _ in range(9):
        daily.failed(NOW)
        delays.append((daily.due - NOW) // 1000)
    assert delays == [10, 20, 40, 80, 160, 320, 640, 900, 900]
    daily.completed(run(), NOW)
    daily.failed(NOW)
    assert daily.due == NOW + 10_000


def test_backup_with_damaged_objects_is_not_repeated_early():
    hourly = timing(HOUR)
    hourly.failed(NOW, run(outcome="failed", number=3))
    assert hourly.due == NOW + HOUR


def test_unchanged_store_is_skipped_for_at_most_an_hour_and_not_after_a_start():
    often = timing(15 * MINUTE, run(seq=5))
    assert not often.may_skip(5, NOW)
    often.completed(run(seq=5), NOW)
    assert often.may_skip(5, NOW + 45 * MINUTE)
    assert not often.may_skip(6, NOW + 45 * MINUTE)
    assert not often.may_skip(5, NOW + HOUR)
    often.completed(run(seq=5, findings="A base is missing."), NOW)
    assert not often.may_skip(5, NOW)


def test_clock_that_is_set_back_does_not_delay_the_next_run():
    hourly = timing(HOUR, run())
    hourly.limit(NOW - 100 * HOUR)
    assert hourly.due == NOW - 99 * HOUR


@pytest.fixture
def in_berlin():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


def moment(text):
    return int(datetime.fromisoformat(f"2026-{text}").timestamp() * 1000)


def nightly(began, now, at="03:00", days=1):
    """The timing of a server that starts at ``now``. Its last run took ten minutes."""
    schedule = BackupSchedule(place="s3://a", every=days * 24 * HOUR, started=now, at=at)
    last = BackupRun(place="s3://a", began=began, finished=began + 10 * MINUTE, outcome="complete")
    return Timing(schedule, last if began else None, now)


@pytest.mark.parametrize(
    ("at", "days", "began", "due"),
    [
        ("03:00", 1, "01-10T03:00+01", "01-11T03:00+01"),
        ("3:00", 1, "01-10T12:00+01", "01-11T03:00+01"),
        ("03:00", 1, "01-10T01:00+01", "01-10T03:00+01"),
        ("00:00", 1, "01-31T23:30+01", "02-01T00:00+01"),
        ("03:00", 7, "03-25T03:00+01", "04-01T03:00+02"),
        ("02:30", 1, "03-28T02:30+01", "03-29T03:30+02"),  # this night has no 02:30
        ("02:30", 1, "03-29T03:30+02", "03-30T02:30+02"),
        ("02:30", 1, "10-24T02:30+02", "10-25T02:30+02"),  # this night has two
        ("02:30", 1, "10-25T02:30+02", "10-26T02:30+01"),
        ("02:30", 1, "10-25T02:10+01", "10-26T02:30+01"),
    ],
)
def test_time_of_day_is_local_and_does_not_drift(in_berlin, at, days, began, due):
    now = moment(began) + 20 * MINUTE
    started = nightly(moment(began), now, at, days)
    started.limit(now)
    assert started.due == moment(due)


def test_first_missed_and_failed_backups_do_not_wait_for_the_time_of_day(in_berlin):
    noon = moment("01-10T12:00+01")
    assert nightly(0, noon).due == noon
    missed = nightly(moment("01-09T03:00+01"), noon)
    assert missed.due < noon
    missed.failed(noon)
    assert missed.due == noon + 10_000
    missed.completed(BackupRun(place="s3://a", began=noon, finished=noon, outcome="complete", seq=5), noon)
    assert missed.due == moment("01-11T03:00+01")
    assert not missed.may_skip(5, noon)
