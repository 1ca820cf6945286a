"""Jobs whose requests get 503 or 507."""

import pytest
from bleepstore.xml.job_shapes import JobDescriptor
from bleepstore_features.jobs.commands.output import wait_for as follow

from tests.support.commands import run
from tests.support.jobs import ACCOUNT, NO_REPORT, REPORTS, TAGGING, generated, job_server
from tests.support.waiting import wait_for

OUTAGE = """
from pathlib import Path
from bleepstore.errors import S3Error
from bleepstore_features.jobs import account_workers as job_retries
from bleepstore_features.jobs.creator_requests import CreatorRequests
send, outage = CreatorRequests.send, Path({path!r})
async def failing(self, request, task=None):
    code, text, seconds = outage.read_text().split()
    job_retries.MAX_WAIT = float(seconds)
    if text in f"{{request.bucket}}/{{request.key}}":
        raise S3Error(code)
    return await send(self, request, task)
CreatorRequests.send = failing
job_retries.MIN_INTERVAL = job_retries.MAX_INTERVAL = 0.5
"""


def fail_requests(server, code="SlowDown", text="nothing", max_wait=3600):
    """Requests of jobs get the error if their path contains the text."""
    new = server.directory / "outage.new"
    new.write_text(f"{code} {text} {max_wait}")
    new.replace(server.directory / "outage")


def reason_of(server, job):
    return server.jobs.describe(job).get("StatusUpdateReason", "")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("retries")
    server = job_server(directory)
    server.prelude = OUTAGE.format(path=str(directory / "outage"))
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.mark.full
@pytest.mark.parametrize(
    ("code", "text", "cause"),
    [
        ("SlowDown", f"{REPORTS}/manifest", "(503)"),
        ("SlowDown", "/stuck", "(503)"),
        ("InsufficientStorage", f"{REPORTS}/done", "the disk is full"),
    ],
    ids=["manifest", "task", "report"],
)
def test_waiting_job_shows_the_cause_lets_other_jobs_run_and_continues(server, code, text, cause):
    bucket = server.bucket("a", "stuck")
    fail_requests(server, code, text)
    job = server.jobs.create(TAGGING, server.jobs.manifest([(bucket, "a"), (bucket, "stuck")]), Priority=9)
    wait_for(lambda: cause in reason_of(server, job))
    other = server.jobs.create(TAGGING, generated(server.bucket("b")), Report=NO_REPORT)
    assert server.jobs.wait(other)["Status"] == "Complete"
    assert cause in run("batch", "show", job, "--endpoint", server.url)
    assert len(server.log_lines(f"job {job} will be retried")) == 1
    fail_requests(server)
    assert server.jobs.wait(job)["ProgressSummary"]["NumberOfTasksSucceeded"] == 2
    wait_for(lambda: not reason_of(server, job))


def test_task_fails_after_the_maximum_wait_and_the_reason_of_the_client_is_kept(server):
    fail_requests(server, text="/stuck")
    job = server.jobs.create(TAGGING, generated(server.bucket("a", "stuck")), ConfirmationRequired=True)
    server.jobs.wait(job, "Suspended")
    server.jobs.control.update_job_status(
        AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Ready", StatusUpdateReason="Approved."
    )
    wait_for(lambda: reason_of(server, job).startswith("Approved. Waiting"))
    fail_requests(server, text="/stuck", max_wait=1)
    assert server.jobs.wait(job)["StatusUpdateReason"] == "Approved."
    assert [row["ErrorCode"] for row in server.jobs.report(job)] == ["", "SlowDown"]


def test_command_prints_the_cause_of_a_wait_once(capsys):
    class Jobs:
        statuses = iter(["Active", "Paused", "Complete"])

        def describe(self, _):
            return JobDescriptor(status=next(self.statuses), status_update_reason="Waiting to retry: full")

    follow(Jobs(), "id")
    assert capsys.readouterr().err.count("will be retried: full") == 1
