"""The limit for the stored jobs and tasks of an account, here one with a quota of 1 MiB."""

import gzip

import pytest
from bleepstore.metadata.job_records import TASK_BYTES

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.encryption import MIB, refused
from tests.support.jobs import ACCOUNT, DELETION, NO_REPORT, REPORTS, TAGGING, deleting, generated, job_server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

FITTING = MIB // (TASK_BYTES + 20)
"""The approximate number of tasks with short keys that fit into the limit."""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = job_server(tmp_path_factory.mktemp("space"))
    try:
        server.start()
        run("admin", "quota", "--account", FIRST.access_key, "--size", "1MiB", "--endpoint", server.url)
        yield server
    finally:
        server.kill()


def prepared(server, objects, operation=TAGGING, **more):
    job = server.jobs.create(operation, objects, ConfirmationRequired=True, Report=NO_REPORT, **more)
    return server.jobs.wait(job, "Suspended")


def cancel(server, job):
    server.jobs.control.update_job_status(
        AccountId=ACCOUNT, JobId=job["JobId"], RequestedJobStatus="Cancelled"
    )


def stored_bytes(server):
    ((size,),) = server.rows(
        "SELECT total(length(bucket || key || version || code || message)) FROM job_tasks"
    )
    return size


@pytest.mark.parametrize(
    "line", [b"abc,a\n", b"abc," + b"k" * 1000 + b"\n", b"invalid\n"], ids=["short", "long", "invalid"]
)
def test_small_manifest_with_many_tasks_fails_before_the_database_grows(server, line):
    server.s3.put_object(Bucket=REPORTS, Key="many.gz", Body=gzip.compress(line * 10_000))
    ((before,),) = server.rows("PRAGMA page_count")
    (failure,) = prepared(server, server.jobs.inventory(["many.gz"] * 100))["FailureReasons"]
    assert failure["FailureCode"] == "TaskStorageExceeded"
    assert "1,048,576 bytes" in failure["FailureReason"]
    assert 4096 * (server.rows("PRAGMA page_count")[0][0] - before) < MIB


def test_jobs_share_the_limit_and_a_cancelled_job_makes_room(server):
    manifest = server.jobs.manifest([("abc", "a")] * (FITTING * 2 // 3))
    first = prepared(server, manifest)
    second = prepared(server, manifest)
    assert first["Status"] == "Suspended"
    assert second["FailureReasons"][0]["FailureCode"] == "TaskStorageExceeded"
    cancel(server, first)
    third = prepared(server, manifest)
    assert third["Status"] == "Suspended"
    cancel(server, third)


def test_failures_of_ended_jobs_count_and_the_oldest_jobs_are_deleted(server):
    server.s3.put_object(Bucket=REPORTS, Key="long.gz", Body=gzip.compress(b"abc,%s\n" % (b"k" * 1000) * 60))
    manifest = server.jobs.inventory(["long.gz"])
    jobs = []
    for _ in range(5):  # each counts a third of the limit
        jobs.append(server.jobs.create(TAGGING, manifest, Report=NO_REPORT))
        assert server.jobs.wait(jobs[-1])["ProgressSummary"]["NumberOfTasksFailed"] == 60
        wait_for(lambda: not server.rows("SELECT * FROM jobs WHERE forgotten < total"))
    assert [job for (job,) in server.rows("SELECT id FROM jobs ORDER BY seq")] == jobs[-2:]
    assert stored_bytes(server) < 150_000
    with refused(404, "NotFoundException"):
        server.jobs.describe(jobs[0])


def test_account_with_a_full_quota_and_no_room_for_jobs_runs_a_delete_job(server, s3):
    bucket = server.bucket("a")
    s3.put_object(Bucket=REPORTS, Key="empty.gz", Body=gzip.compress(b"\n" * 20_000_000))
    endless = server.jobs.create(
        TAGGING, server.jobs.inventory(["empty.gz"] * 1000), Priority=2, Report=NO_REPORT
    )
    with refused(403, "QuotaExceeded"):
        for number in range(100):
            s3.put_object(Bucket=bucket, Key=f"{number:0900}", Body=bytes(50_000))
    large = generated(bucket, KeyNameConstraint={"MatchAnyPrefix": ["x" * 1000] * 60})
    with refused(429, "TooManyRequestsException", "1,048,576 bytes"):
        for _ in range(20):  # they stay New
            server.jobs.create(TAGGING, large, Report=NO_REPORT)
    control = deleting(server.jobs.control_client())
    job = server.jobs.create(DELETION, generated(bucket), control=control, Priority=3, Report=NO_REPORT)
    cancel(server, server.jobs.describe(endless))
    assert server.jobs.wait(job)["Status"] == "Complete"
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
