"""When the server makes its next backup."""

from bleepstore.problems import BackupRun, BackupSchedule
from bleepstore_backend_local.backup.target.schedule.timing import HOUR, MINUTE, Timing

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
    daily, delays = timing(24 * HOUR), []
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
