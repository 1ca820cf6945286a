"""``bleepstore status`` exits with 0 only if no node has a problem now."""

from argparse import Namespace
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.problems import NodeStatus, Problem
from bleepstore_admin.calls import status_calls
from bleepstore_admin.calls.status_calls import status_document
from bleepstore_admin.commands import status_command


def problem(severity):
    return Problem(kind="too-few-copies", severity=severity, text="", remedy="")


@pytest.mark.parametrize(
    ("problems", "code"), [([], 0), ([problem("warning")], 1), ([problem("critical")], 1)]
)
@pytest.mark.parametrize("node", ["a", "b", "c"])
def test_any_problem_of_any_node_exits_with_1(monkeypatch, node, problems, code):
    nodes = [NodeStatus(node=name, problems=problems if name == node else ()) for name in "abc"]
    monkeypatch.setattr(status_command, "admin_client", lambda options: nullcontext())
    monkeypatch.setattr(status_command, "_ask", lambda server: status_document(nodes))
    assert status_command.run(Namespace(json=True, acknowledge=None)) == code


def test_last_scrub_of_a_cluster_is_the_oldest_one():
    old = NodeStatus(node="a", last_scrub=1000)
    new = NodeStatus(node="b", last_scrub=2000)
    never = NodeStatus(node="c")
    assert status_document([old, new])["last_scrub"] == status_document([old])["last_scrub"]
    assert status_document([old, new, never])["last_scrub"] is None


@pytest.mark.anyio
async def test_status_has_a_problem_that_began_after_the_last_check(monkeypatch):
    async def current():
        return [NodeStatus(problems=[problem("warning")])]

    async def size(call):
        return 0, 0

    async def no_protection(*_):
        return None

    monkeypatch.setattr(status_calls, "_size", size)
    monkeypatch.setattr(status_calls, "protection_of", no_protection)
    monkeypatch.setattr(status_calls, "served_folder", lambda _: None)
    monitor = SimpleNamespace(last=lambda: [NodeStatus()], current=current)
    objects = SimpleNamespace(_lists_cloud=False)
    services = SimpleNamespace(shared={ProblemMonitor: monitor}, objects=objects, is_trial=False)
    status = await status_calls.get_status(SimpleNamespace(query={}, services=services))
    assert not status["safe"]
