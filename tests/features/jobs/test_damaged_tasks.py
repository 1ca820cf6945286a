"""A job does nothing because of a damaged row."""

import sqlite3
from contextlib import closing

import pytest

from tests.features.jobs.test_job_statuses import confirm, suspended
from tests.support.jobs import TAGGING, generated, job_server
from tests.support.waiting import wait_for


@pytest.fixture
def server(tmp_path):
    server = job_server(tmp_path)
    try:
        yield server.start()
    finally:
        server.kill()


def damage(server, statement):
    with closing(sqlite3.connect(server.directory / "data/metadata.db", timeout=60)) as database, database:
        assert database.execute(statement).rowcount == 1


def test_job_with_damaged_task_waits_and_other_jobs_run(server):
    bucket = server.bucket("a", "b", "c")
    job = suspended(server, server.jobs.manifest([(bucket, "a")]))
    damage(server, "UPDATE job_tasks SET key = 'c'")
    confirm(server, job)
    wait_for(lambda: "bleepstore salvage" in server.jobs.describe(job).get("StatusUpdateReason", ""))
    other = server.jobs.create(TAGGING, server.jobs.manifest([(bucket, "b")]))
    assert server.jobs.wait(other)["Status"] == "Complete"
    assert [server.tags(bucket, key) for key in "abc"] == [{}, {"seen": "yes"}, {}]


@pytest.mark.full
def test_task_of_damaged_object_fails_and_the_others_succeed(server):
    bucket = server.bucket("a", "b", "c")
    damage(server, "UPDATE current SET modified = 1 WHERE key = x'62'")
    progress = server.jobs.wait(server.jobs.create(TAGGING, generated(bucket)))["ProgressSummary"]
    assert progress["NumberOfTasksSucceeded"] == 2
    assert progress["NumberOfTasksFailed"] == 1
