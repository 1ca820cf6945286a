"""The steps that make an older database safe to run."""

import sqlite3
from types import SimpleNamespace

import pytest
from bleepstore import xml
from bleepstore.event_messages import record
from bleepstore.metadata.job_records import DRY_RUN, RESTORED
from bleepstore.sqlite.after_restore import WaitingJob, after_restore
from bleepstore.sqlite.restore_notes import RESTORE_BEFORE_SEQ
from bleepstore.sqlite.rows import event_record
from bleepstore.xml import job_shapes as shapes

NOW = 1_800_000_000_000


def job_request(**values):
    operation = shapes.JobOperation(s3_delete_object=shapes.S3DeleteObjectTaggingOperation())
    required = {"client_request_token": "t", "priority": 1, "role_arn": "r"}
    report = shapes.JobReport(enabled=False)
    return xml.write(shapes.CreateJobRequest(operation=operation, report=report, **required, **values))


def add_job(database, status, **values):
    """The job "j" has run 3 of its 10 tasks."""
    database.execute(
        "INSERT INTO jobs (id, owner, token, status, priority, created, total, done, tags, creator, request) "
        "VALUES ('j', '', '', ?, 0, 0, 10, 3, x'', '', ?)",
        (status, job_request(**values)),
    )


def job_row(database):
    cursor = database.execute("SELECT status, suspended, reason, request FROM jobs")
    cursor.row_factory = sqlite3.Row
    return cursor.fetchone()


def seq(database):
    return database.execute("SELECT seq FROM state").fetchone()[0]


@pytest.mark.parametrize("status", ["Ready", "Active", "Paused", "Suspended"])
def test_job_with_all_its_tasks_is_suspended(new_database, status):
    database = new_database()
    add_job(database, status)
    database.execute("UPDATE jobs SET suspended = 1")

    precautions = after_restore(database, NOW)

    assert precautions.jobs == [WaitingJob(id="j", operation="S3DeleteObject", left=7)]
    job = job_row(database)
    assert job["status"] == "Suspended"
    assert job["suspended"] == (1 if status == "Suspended" else NOW)
    assert job["reason"] == RESTORED
    assert job["request"] == job_request()


@pytest.mark.parametrize("status", ["New", "Preparing"])
@pytest.mark.parametrize("required", [None, False, True])
def test_job_that_lists_its_objects_requires_a_confirmation(new_database, status, required):
    database = new_database()
    add_job(database, status, confirmation_required=required)

    for _ in range(2):  # a second restore has the same result
        precautions = after_restore(database, NOW)

        assert precautions.jobs == [WaitingJob(id="j", operation="S3DeleteObject", left=None)]
        job = job_row(database)
        assert job["status"] == status
        assert job["suspended"] is None
        assert job["reason"] == RESTORED
        assert job["request"] == job_request(confirmation_required=True)


@pytest.mark.parametrize(
    ("status", "values"),
    [
        pytest.param("Cancelling", {}, id="cancelling"),
        pytest.param("Completing", {}, id="completing"),
        pytest.param("Failing", {}, id="failing"),
        pytest.param(
            "Suspended", {"confirmation_required": True, "description": f"{DRY_RUN}delete"}, id="dry run"
        ),
    ],
)
def test_job_that_runs_no_more_tasks_is_unchanged(new_database, status, values):
    database = new_database()
    add_job(database, status, **values)

    precautions = after_restore(database, NOW)

    assert list(precautions.lines()) == []
    job = job_row(database)
    assert job["status"] == status
    assert job["suspended"] is None
    assert job["reason"] == ""
    assert job["request"] == job_request(**values)


def test_second_restore_is_ahead_of_a_busy_first_one(new_database):
    first = new_database()
    second = new_database()
    after_restore(first, NOW)
    after_restore(second, NOW + 1000)
    assert seq(first) + 100_000 < seq(second) < 2**53


def add_event(database, step=1):
    database.execute("UPDATE state SET seq = seq + ?", (step,))
    columns = "seq, name, bucket, key, size, etag, at"
    database.execute(f"INSERT INTO events ({columns}) SELECT seq, 's3:E', 'b', x'6b', 0, '', 0 FROM state")


def sequencers(database):
    query = f"SELECT seq, name, bucket, key, size, etag, at, {'NULL, ' * 5}{RESTORE_BEFORE_SEQ} FROM events"
    bucket = SimpleNamespace(documents=(), owner="o")
    records = (record(event_record(row), "rule", bucket, "region", "aws") for row in database.execute(query))
    return [item["s3"]["object"]["sequencer"] for item in records]


@pytest.mark.parametrize("in_backup", [0, 2000 * NOW], ids=["behind the clock", "ahead of the clock"])
@pytest.mark.parametrize("used", [65_537, 2**61])
def test_sequencers_rise_across_restores_of_one_backup_at_any_rate(new_database, in_backup, used):
    sent = []
    # The original store sends two events, and so does each of two stores restored from its backup.
    for restored_at in (None, NOW, NOW + 1):
        database = new_database()
        database.execute("UPDATE state SET seq = ?", (in_backup,))
        if restored_at is not None:
            precautions = after_restore(database, restored_at)
            assert not precautions.is_clock_behind
        add_event(database)
        add_event(database, step=used)
        sent += sequencers(database)

    assert len(set(sent)) == len(sent)
    assert sent == sorted(sent)
    assert sent == sorted(sent, key=lambda sequencer: int(sequencer, 16))
    assert [len(sequencer) for sequencer in sent] == [16, 16, 32, 32, 32, 32]


def test_waiting_events_keep_their_sequencers_across_restores(new_database):
    database = new_database()
    before = []
    for now in (NOW, NOW + 1000, NOW - 1000):
        add_event(database)
        *waiting, newest = sequencers(database)
        assert waiting == before
        assert all(newest > text for text in waiting)
        before = [*waiting, newest]
        after_restore(database, now)
        assert sequencers(database) == before


def test_sequence_number_that_would_overflow_is_refused(new_database):
    database = new_database()
    database.execute("UPDATE state SET seq = ?", (2**63 - 1,))
    with pytest.raises(sqlite3.DatabaseError, match="sequence number"):
        after_restore(database, NOW)


def test_clock_that_is_behind_is_reported_and_the_number_still_rises(new_database):
    database = new_database()
    after_restore(database, NOW)
    before = seq(database)

    precautions = after_restore(database, NOW - 1)

    (line,) = precautions.lines()
    assert "Check the clock" in line
    assert seq(database) > before


@pytest.mark.parametrize(("counted", "is_current"), [(5, True), (4, False)])
def test_usage_is_counted_again_only_if_it_was_outdated(new_database, counted, is_current):
    database = new_database()
    database.execute("UPDATE state SET seq = 5, counted = ?", (counted,))
    after_restore(database, NOW)
    assert database.execute("SELECT counted = seq FROM state").fetchone() == (is_current,)


def test_sequence_number_jumps_ahead_in_a_database_without_job_tables(new_database):
    database = new_database()
    database.executescript(
        "DROP TABLE jobs; DROP TABLE notes; DROP TABLE iam; ALTER TABLE state DROP COLUMN counted"
    )

    precautions = after_restore(database, NOW)

    assert precautions.jobs == ()
    assert seq(database) == NOW * 1000
