"""The steps that make an older database safe to run."""

import pytest
from bleepstore import xml
from bleepstore.metadata.job_records import DRY_RUN, RESTORED
from bleepstore.sqlite.after_restore import WaitingJob, after_restore
from bleepstore.xml import job_shapes as shapes

NOW = 1_800_000_000_000


def request(**values):
    operation = shapes.JobOperation(s3_delete_object=shapes.S3DeleteObjectTaggingOperation())
    required = {"client_request_token": "t", "priority": 1, "role_arn": "r"}
    report = shapes.JobReport(enabled=False)
    return xml.write(shapes.CreateJobRequest(operation=operation, report=report, **required, **values))


def add_job(database, status, **values):
    database.execute(
        "INSERT INTO jobs (id, owner, token, status, priority, created, total, done, tags, creator, request) "
        "VALUES ('j', '', '', ?, 0, 0, 10, 3, x'', '', ?)",
        (status, request(**values)),
    )


def job(database):
    return database.execute("SELECT status, suspended, reason, request FROM jobs").fetchone()


def seq(database):
    return database.execute("SELECT seq FROM state").fetchone()[0]


@pytest.mark.parametrize("status", ["Ready", "Active", "Paused", "Suspended"])
def test_job_with_all_its_tasks_is_suspended(new_database, status):
    add_job(database := new_database(), status)
    database.execute("UPDATE jobs SET suspended = 1")
    assert after_restore(database, NOW).jobs == [WaitingJob("j", "S3DeleteObject", 7)]
    assert job(database) == ("Suspended", 1 if status == "Suspended" else NOW, RESTORED, request())


@pytest.mark.parametrize("status", ["New", "Preparing"])
@pytest.mark.parametrize("required", [None, False, True])
def test_job_that_lists_its_objects_requires_a_confirmation(new_database, status, required):
    add_job(database := new_database(), status, confirmation_required=required)
    for _ in range(2):
        assert after_restore(database, NOW).jobs == [WaitingJob("j", "S3DeleteObject", None)]
        assert job(database) == (status, None, RESTORED, request(confirmation_required=True))


@pytest.mark.parametrize(
    ("status", "values"),
    [
        ("Cancelling", {}),
        ("Completing", {}),
        ("Failing", {}),
        ("Suspended", {"confirmation_required": True, "description": f"{DRY_RUN}delete"}),
    ],
)
def test_job_that_runs_no_more_tasks_is_unchanged(new_database, status, values):
    add_job(database := new_database(), status, **values)
    assert [*after_restore(database, NOW).lines()] == []
    assert job(database) == (status, None, "", request(**values))


def test_second_restore_is_ahead_of_a_busy_first_one(new_database):
    first, second = new_database(), new_database()
    after_restore(first, NOW)
    after_restore(second, NOW + 1000)
    assert seq(first) + 100_000 < seq(second) < 2**53


def test_clock_that_is_behind_is_reported_and_the_number_still_rises(new_database):
    after_restore(database := new_database(), NOW)
    before = seq(database)
    (line,) = after_restore(database, NOW - 1).lines()
    assert "Check the clock" in line
    assert seq(database) > before


@pytest.mark.parametrize(("counted", "is_current"), [(5, True), (4, False)])
def test_usage_is_counted_again_only_if_it_was_outdated(new_database, counted, is_current):
    (database := new_database()).execute("UPDATE state SET seq = 5, counted = ?", (counted,))
    after_restore(database, NOW)
    assert database.execute("SELECT counted = seq FROM state").fetchone() == (is_current,)


def test_database_without_the_tables_of_jobs_jumps_ahead(new_database):
    (database := new_database()).executescript("DROP TABLE jobs; ALTER TABLE state DROP COLUMN counted")
    assert after_restore(database, NOW).jobs == ()
    assert seq(database) == NOW * 1000
