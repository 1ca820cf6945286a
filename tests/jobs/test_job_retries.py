"""Jobs whose requests get 503 or 507."""

import pytest
from bleepstore.features.jobs.commands.output import wait_for as follow
from bleepstore.xml.job_shapes import JobDescriptor
from encrypting_server import run, wait_for
from job_server import ACCOUNT, NO_REPORT, REPORTS, TAGGING, JobServer, generated

OUTAGE = """
from pathlib import Path
from bleepstore.errors import S3Error
from bleepstore.features.jobs import account_workers as job_retries
from bleepstore.features.jobs.creator_requests import CreatorRequests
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


class FailingServer(JobServer):
    def fail(self, code="SlowDown", text="nothing", max_wait=3600):
        """Requests of jobs get the error if their path contains the text."""
        new = self.directory / "outage.new"
        new.write_text(f"{code} {text} {max_wait}")
        new.replace(self.directory / "outage")

    def reason(self, job):
        return self.describe(job).get("StatusUpdateReason", "")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("retries")
    server = FailingServer(directory)
    server.prelude = OUTAGE.format(path=str(directory / "outage"))
    try:
        yield server.start()
    finally:
        server.kill()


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
    server.fail(code, text)
    job = server.create(TAGGING, server.manifest([(bucket, "a"), (bucket, "stuck")]), Priority=9)
    wait_for(lambda: cause in server.reason(job))
    other = server.create(TAGGING, generated(server.bucket("b")), Report=NO_REPORT)
    assert server.wait(other)["Status"] == "Complete"
    assert cause in run("batch", "show", job, "--endpoint", server.url)
    assert len(server.log_lines(f"job {job} waits")) == 1
    server.fail()
    assert server.wait(job)["ProgressSummary"]["NumberOfTasksSucceeded"] == 2
    wait_for(lambda: not server.reason(job))


def test_task_fails_after_the_maximum_wait_and_the_reason_of_the_client_is_kept(server):
    server.fail(text="/stuck")
    job = server.create(TAGGING, generated(server.bucket("a", "stuck")), ConfirmationRequired=True)
    server.wait(job, "Suspended")
    server.control.update_job_status(
        AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Ready", StatusUpdateReason="Approved."
    )
    wait_for(lambda: server.reason(job).startswith("Approved. Waiting"))
    server.fail(text="/stuck", max_wait=1)
    assert server.wait(job)["StatusUpdateReason"] == "Approved."
    assert [row["ErrorCode"] for row in server.report(job)] == ["", "SlowDown"]


def test_command_prints_the_cause_of_a_wait_once(capsys):
    class Jobs:
        statuses = iter(["Active", "Paused", "Complete"])

        def describe(self, _):
            return JobDescriptor(status=next(self.statuses), status_update_reason="Waiting to retry: full")

    follow(Jobs(), "id")
    assert capsys.readouterr().err.count("waits and is retried: full") == 1
