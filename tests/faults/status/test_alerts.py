"""A server posts its problems and their ends, and calls a heartbeat URL while it has none."""

import json
from dataclasses import replace

import pytest
from bleepstore.problems import Problem, Problems

from tests.support.alerts import FAST, TOPIC, alert_receiver
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

LOSS = Problem(kind="loss", severity="critical", text="A <b> is lost.", remedy="Accept it.", is_loss=True)
OTHER = Problem(kind="other", severity="warning", text="Other.", remedy="Wait.")


@pytest.fixture
def receiver():
    with alert_receiver() as receiver:
        yield receiver


@pytest.fixture
def server(tmp_path, receiver):
    server = ServerProcess(tmp_path, settings={"alerts": receiver.settings(name="nas")}, prelude=FAST)
    yield server
    server.kill()


def command(server, *words, status=0):
    return run(*words, "--endpoint", server.url, "--config", server.configure(), status=status)


def test_problem_and_its_end_are_sent_once_and_stop_the_heartbeat(server, receiver):
    server.start()
    wait_for(lambda: f"/{TOPIC}?up=1" in receiver.heartbeats)
    problems = Problems(server.data)
    problems.record(LOSS)
    wait_for(
        lambda: "loss" in "".join(path.read_text() for path in server.data.glob("status/announced.json"))
    )
    text = "BleepStore nas: 1 problem\ncritical: loss\nA &lt;b&gt; is lost.\nWhat to do: Accept it."
    assert receiver.messages[0]["text"] == text
    assert receiver.headers[0]["authorization"] == "Basic bWU6cEBzcw=="
    server.restart()
    heartbeats = len(receiver.heartbeats)
    problems.record(OTHER)
    wait_for(lambda: receiver.events("other"))
    assert receiver.events("loss") == ["began"]
    assert len(receiver.heartbeats) == heartbeats
    problems.resolve("loss")
    problems.resolve("other")
    wait_for(lambda: receiver.events("loss") == ["began", "ended"] and len(receiver.heartbeats) > heartbeats)


@pytest.mark.full
def test_refused_messages_get_shorter_and_block_no_other_problem(server, receiver):
    receiver.status_for = lambda message: (
        413 if len(message["text"]) > 500 else 400 if "banned" in message["text"] else 200
    )
    problems = Problems(server.start().data)
    problems.record(replace(LOSS, kind="banned"))
    for number in range(3):
        problems.record(replace(OTHER, subject=str(number), text="Long. " * 100 * number))
    wait_for(lambda: all(receiver.events(f"other:{number}") == ["began"] for number in range(3)))
    receiver.status_for = lambda message: 200
    wait_for(lambda: receiver.events("banned") == ["began"])
    for body, status in ((b"OK", 0), (b"OK (not found)", 1), (b"OK (rate limited)\n", 1)):
        receiver.body = body
        shown = command(server, "alerts", "test", status=status)
        assert (
            f"heartbeat_url: did not accept the test: HTTP 200 {body.decode().strip()}" in shown
        ) == status


@pytest.mark.full
def test_failing_receiver_is_a_problem_and_later_gets_what_it_has_missed(server, receiver):
    receiver.status = 404
    server.start()
    wait_for(lambda: server.log_lines("problem heartbeat-failing began"))
    Problems(server.data).record(LOSS)
    wait_for(lambda: server.log_lines("problem alerts-failing began"))
    shown = command(server, "status", status=1) + command(server, "alerts", "test", status=1)
    assert "`alerts.url` is failing: HTTP 404 Not Found" in shown
    assert "alerts.heartbeat_url: did not accept the test: HTTP 404" in shown
    shown += command(server, "admin", "configuration")
    Problems(server.data).resolve("loss")
    wait_for(lambda: server.log_lines("problem loss ended"))
    receiver.status = 200
    wait_for(lambda: receiver.events("loss") == ["began", "ended"])
    wait_for(lambda: server.log_lines("problem heartbeat-failing ended"))
    command(server, "status")
    assert TOPIC not in shown + server.log.read_text()


@pytest.mark.full
def test_any_worker_sends_the_test_and_one_sends_problems(server, receiver):
    server.workers = 2
    server.start()
    Problems(server.data).record(LOSS)
    wait_for(lambda: receiver.events("loss"))
    for _ in range(3):
        reply = json.loads(command(server, "alerts", "test", "--json"))
        assert [one["accepted"] for one in reply["receivers"]] == [True, True]
    titles = [message["title"] for message in receiver.messages]
    assert titles == ["BleepStore nas: 1 problem", *["BleepStore nas: test"] * 3]


@pytest.mark.full
def test_command_fails_without_a_url(server):
    server.settings = {}
    assert "Set alerts.url" in command(server.start(), "alerts", "test", status=2)
