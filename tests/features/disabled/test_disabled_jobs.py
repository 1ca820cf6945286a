"""``plugins.disabled: [jobs]``, on a server that has open jobs."""

import re

import pytest

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.encryption import refused
from tests.support.jobs import ACCOUNT, TAGGING, arn, generated, job_server
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved

DISABLED = {"disabled": ["jobs"]}
ENABLED = {"disabled": []}
NO_RUNNER = "from bleepstore_features.jobs import runner; runner.Runner.statuses = ('none',)"
REFUSAL = 501, "NotImplemented", "jobs is disabled"


@pytest.fixture
def server(tmp_path):
    """Until its restart, its jobs stop before their first task."""
    server = job_server(tmp_path)
    server.prelude = NO_RUNNER
    try:
        server.start().prelude = ""
        yield server
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def batch(server, *words):
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    return run("batch", *words, "--endpoint", server.url, environ=keys)


@pytest.mark.full
def test_job_waits_while_another_is_cancelled_and_runs_after_enabling(server):
    kept_bucket = server.bucket("key")
    cancelled_bucket = server.bucket("key")
    kept, cancelled = (
        server.jobs.create(TAGGING, generated(name)) for name in (kept_bucket, cancelled_bucket)
    )
    assert {server.jobs.wait(job, "Ready")["Status"] for job in (kept, cancelled)} == {"Ready"}

    server.restart(plugins=DISABLED)
    problem = wait_for_problem(server, "disabled-feature")
    assert f"jobs: {kept}, {cancelled}." in problem["text"]
    assert "do not run" in problem["text"]
    assert "bleepstore batch cancel" in problem["remedy"]
    assert [job["JobId"] for job in server.jobs.control.list_jobs(AccountId=ACCOUNT)["Jobs"]] == [
        cancelled,
        kept,
    ]
    assert f"job {cancelled}: Cancelled" in batch(server, "cancel", cancelled)
    assert re.search(f"Ready\n.*retried: .*{REFUSAL[2]}", batch(server, "show", kept))
    assert server.tags(kept_bucket, "key") == {}

    server.restart(plugins=ENABLED)
    assert server.jobs.wait(kept)["Status"] == "Complete"
    assert "StatusUpdateReason" not in server.jobs.describe(kept)
    assert server.tags(kept_bucket, "key") == {"seen": "yes"}
    assert server.tags(cancelled_bucket, "key") == {}
    assert problems(server) == []


def test_jobs_cannot_be_created_or_confirmed_and_cancelling_ends_the_problem(server):
    bucket = server.bucket("key")
    job = server.jobs.create(TAGGING, generated(bucket), ConfirmationRequired=True)
    server.jobs.wait(job, "Suspended")
    control = server.restart(plugins=DISABLED).jobs.control
    named = {"AccountId": ACCOUNT, "JobId": job}
    wait_for_problem(server, "disabled-feature")
    with refused(*REFUSAL):
        server.jobs.create(TAGGING, generated(bucket))
    with refused(*REFUSAL):
        control.update_job_status(**named, RequestedJobStatus="Ready")
    with refused(*REFUSAL):
        control.update_job_priority(**named, Priority=2)
    control.update_job_status(**named, RequestedJobStatus="Cancelled")
    assert server.jobs.wait(job)["Status"] == "Cancelled"
    wait_until_resolved(server)

    # The tags of buckets are also a part of S3 Control, but not of this feature.
    tags = [{"Key": "team", "Value": "photos"}]
    control.tag_resource(AccountId=ACCOUNT, ResourceArn=arn(bucket), Tags=tags)
    assert server.s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags
