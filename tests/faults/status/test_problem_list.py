"""One list of problems: the same in the command, the admin API, the gauge, the log and all workers."""

import json
import os
import signal
import urllib.request
from dataclasses import replace

import pytest
from bleepstore.problems import MAX_RECORDS, Problem, Problems
from bleepstore.terminal import CommandFailed

from tests.support.accounts import SECOND, Account
from tests.support.encryption import encrypting_server
from tests.support.status_client import (
    acknowledge,
    call,
    problems,
    status,
    status_command,
    wait_until_resolved,
)
from tests.support.waiting import wait_for

LOSS = Problem(
    kind="lost-letters",
    subject="a/b",
    severity="warning",
    text="3 \x1b[2J lost.",
    remedy="Resend.",
    is_loss=True,
)
DAMAGE = Problem(kind="broken-shelf", severity="critical", text="It is broken.", remedy="Mend it.")


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path, workers=2)
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.fixture
def records(server):
    """The records that a command reads next to the running server."""
    return Problems(server.directory / "data")


def gauge(server):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{server.url}/_bleepstore/metrics", timeout=60) as reply:
        return [line for line in reply.read().decode().splitlines() if line.startswith("bleepstore_problems")]


def test_status_of_healthy_server_has_no_problems_and_has_size_and_space(server):
    for account, bucket in ((server.accounts[0], "first"), (SECOND, "second")):
        server.client(account).create_bucket(Bucket=bucket)
        server.client(account).put_object(Bucket=bucket, Key="key", Body=b"12345")
    result = status_command(server)
    assert result.returncode == 0
    assert result.stderr == ""
    verdict = result.stdout.splitlines()[0]
    assert "no problems" in verdict
    assert "one copy" in verdict
    assert "no backup" in verdict
    assert "2 objects, 10 B" in result.stdout
    document = json.loads(status_command(server, "--json").stdout)
    assert document["safe"] is True
    assert document["problems"] == []
    assert document["last_backup"] is None
    assert 0 < document["nodes"][0]["disk_free_bytes"] < document["nodes"][0]["disk_bytes"]
    assert gauge(server) == ['bleepstore_problems{kind="",node="",severity=""} 0.0']


def test_problem_is_in_command_gauge_and_log_until_it_is_resolved(server, records):
    records.record(LOSS)
    records.record(DAMAGE)
    result = status_command(server)
    assert result.returncode == 1
    verdict = result.stdout.splitlines()[0]
    assert "not safe" in verdict
    assert " 2 problems" in verdict
    assert result.stdout.index("What to do: Mend it.") < result.stdout.index("--acknowledge lost-letters")
    assert "\x1b" not in result.stdout
    expected = problems(server)
    assert all(status(server, cached="true")["problems"] == expected for _ in range(10))
    assert 'bleepstore_problems{kind="broken-shelf",node="",severity="critical"} 1.0' in gauge(server)
    records.resolve(DAMAGE.kind)
    wait_until_resolved(server, DAMAGE.kind)
    wait_for(lambda: "problem broken-shelf ended" in server.log.read_text())
    assert server.log.read_text().count("problem broken-shelf began: It is broken. Mend it.") == 1


@pytest.mark.full
def test_problem_appears_without_a_question(server, records):
    records.record(DAMAGE)
    wait_for(lambda: "problem broken-shelf began" in server.log.read_text())


@pytest.mark.full
def test_loss_stays_over_a_restart_until_it_is_acknowledged(server, records):
    records.record(LOSS)
    records.record(DAMAGE)
    before = problems(server)
    server.restart()
    assert problems(server) == before
    with pytest.raises(CommandFailed, match=r"past loss.* Mend it"):
        acknowledge(server, DAMAGE.kind)
    with pytest.raises(CommandFailed, match="NoSuchProblem"):
        acknowledge(server, "unknown")
    result = status_command(server, "--acknowledge", "all")
    assert result.returncode == 1
    assert result.stderr == "bleepstore: acknowledged: lost-letters:a/b\n"
    assert [problem["id"] for problem in problems(server)] == [DAMAGE.kind]


@pytest.mark.full
def test_many_problems_of_one_kind_fit_on_one_screen(server, records):
    for number in range(MAX_RECORDS + 20):
        records.record(replace(LOSS, subject=str(number)))
    assert len(records.recorded()) == MAX_RECORDS + 1
    listed = problems(server)
    assert len(listed) == 21
    assert any(" 81 more problems" in problem["text"] for problem in listed)
    assert len(status_command(server).stdout.splitlines()) < 25
    acknowledge(server, LOSS.kind)
    assert status(server)["safe"]


def test_status_is_refused_to_other_accounts_and_wrong_keys(server):
    server.accounts = (SECOND,)
    for method, path, content in (("GET", (), None), ("POST", ("acknowledgements",), {"name": "all"})):
        with pytest.raises(CommandFailed, match="AccessDenied"):
            call(server, method, "status", *path, content=content)
    server.accounts = (Account("bleepstore", "a-wrong-secret"),)
    result = status_command(server)
    assert result.returncode == 2
    assert result.stdout == ""


def test_another_worker_keeps_the_list_when_the_writer_dies(server, records):
    records.record(DAMAGE)
    before = problems(server)

    writers = []

    def find_writer():  # each call can reach another worker, which may not know the tasks yet
        tasks = call(server, "GET", "tasks")["tasks"]
        writers.extend(task["process"] for task in tasks if task["name"] == "problems")
        return writers

    wait_for(find_writer)
    os.kill(writers[0], signal.SIGKILL)
    records.record(LOSS)
    wait_until_resolved(server, "checks-stopped")
    assert problems(server, DAMAGE.kind) == before
    assert problems(server, LOSS.kind)
