"""The problems of all nodes are in one list, which ``bleepstore cluster status`` shows."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.problems import NodeStatus, Problem, Problems
from bleepstore_metadata_raft import node_problems
from bleepstore_metadata_raft.internal_http.client import Client
from bleepstore_metadata_raft.internal_http.server import InternalServer
from bleepstore_metadata_raft.log import LogStatus
from bleepstore_metadata_raft.membership import Member, Membership
from bleepstore_metadata_raft.other_nodes import OtherMembers, problem_routes
from cluster_commands import cluster, node_id, wait_for_kind, wait_until_green
from cluster_nodes import running

SECRET = b"secret"
LOSS = Problem(kind="lost", subject="it", severity="critical", text="Lost.", remedy="Accept.", is_loss=True)


@pytest.mark.anyio
async def test_other_nodes_return_problems_and_only_a_node_without_answer_is_silent() -> None:
    problems = Problems()
    problems.record(replace(LOSS, since=1))

    async def own_status() -> NodeStatus:
        return NodeStatus(problems=problems.recorded(), disk_bytes=7)

    problems.own_status = own_status
    async with (
        InternalServer("new", SECRET, problem_routes(problems)).listen("127.0.0.1:0") as new,
        InternalServer("old", SECRET, {}).listen("127.0.0.1:0") as old,
    ):
        async with InternalServer("stopped", SECRET, {}).listen("127.0.0.1:0") as stopped:
            ports = {"new": new, "old": old, "stopped": stopped}
        members = [Member(id, f"127.0.0.1:{port}") for id, port in ports.items()]
        client = Client(Membership(Member("me", ""), members), SECRET)
        others = OtherMembers(client)
        first, second, third = await others.statuses()
        assert first == NodeStatus(node="new", problems=[replace(LOSS, since=1)], disk_bytes=7)
        assert second == NodeStatus(node="old")
        assert (third.answers, [problem.id for problem in third.problems]) == (False, ["node-silent:stopped"])
        assert await others.acknowledge("all") == ["lost:it"]
        assert not problems.recorded()
        client.close()


@pytest.mark.anyio
async def test_log_copy_counts_while_its_node_is_in_service_and_was_current(memory_log, monkeypatch) -> None:
    monkeypatch.setattr(node_problems, "SAMPLE_INTERVAL", 0)
    members = [Member(id, id) for id in "abcd"]
    membership, check = Membership(members[0]), node_problems.LogCopies()

    async def has_problem(current: str, number: int, out: str = "") -> bool:
        async def status() -> LogStatus:
            return LogStatus(first=1, last=1, size=1, leader="a", members=tuple(current), copies=3)

        monkeypatch.setattr(memory_log, "status", status)
        membership.update(members, number, out)
        return bool(await check.check(memory_log, membership))

    assert await has_problem("ab", 1)
    assert not await has_problem("abc", 1)
    assert not await has_problem("ab", 1), "under load a copy is behind for a moment"
    assert await has_problem("abc", 1, out="c")
    assert await has_problem("abx", 2), "x is not a member"
    assert not await has_problem("abd", 2)
    monkeypatch.setattr(node_problems, "KEEPER_SILENCE", 0)
    assert await has_problem("ab", 2)


@pytest.mark.system
def test_cluster_status_shows_problems_of_all_nodes_until_they_are_mended(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        first, second, third = nodes
        wait_until_green(first)
        recorded = Problems(second.directory / "data")
        recorded.record(LOSS)
        code, text = cluster(first, "status")
        assert (code, f"critical: lost:it on {node_id(second)}\n  Lost.\n  Accept.\n" in text) == (1, True), (
            text
        )
        (listed,) = json.loads(cluster(third, "status", "--json")[1])["problems"]
        assert (listed["id"], listed["node"]) == ("lost:it", node_id(second))
        recorded.acknowledge("all")

        third.clock.write_text("10")
        assert wait_for_kind(first, "node-refuses-writes")["subject"] == "clock"
        third.clock.write_text("0")
        wait_until_green(first)

        third.kill()
        assert wait_for_kind(first, "node-silent")["subject"] == node_id(third)
        assert "2 of 3" in wait_for_kind(first, "log-copies")["text"]
        second.kill()
        wait_for_kind(first, "log-unavailable")
        wait_for_kind(first, "node-cut-off")
        for node in second, third:
            node.launch()
        wait_until_green(first)
