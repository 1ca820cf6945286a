"""The problems of all nodes are in one list, which ``bleepstore cluster status`` shows."""

import asyncio
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.problems import NodeStatus, Problem, Problems
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log.log_contract import LogStatus
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import Incoming, InternalServer, as_json
from bleepstore_metadata_raft.problems import node_problems
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.status import other_nodes
from bleepstore_metadata_raft.status.other_nodes import OtherMembers, problem_routes

from tests.support.cluster.cluster_commands import cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import running
from tests.support.waiting import async_wait_for

SECRET = b"secret"
LOSS = Problem(kind="lost", subject="it", severity="critical", text="Lost.", remedy="Accept.", is_loss=True)


@pytest.mark.anyio
async def test_other_nodes_return_problems_and_only_a_node_without_answer_is_silent() -> None:
    problems = Problems()
    problems.record(replace(LOSS, since=1))

    async def own_status() -> NodeStatus:
        return NodeStatus(problems=problems.recorded(), disk_bytes=7)

    async def old_status(_: Incoming) -> bytes:
        return as_json({"id": "old"})

    problems.own_status = own_status
    async with (
        InternalServer("new", SECRET, problem_routes(problems)).listen("127.0.0.1:0") as new,
        InternalServer("old", SECRET, {("GET", "/status"): old_status}).listen("127.0.0.1:0") as old,
    ):
        async with InternalServer("stopped", SECRET, {}).listen("127.0.0.1:0") as stopped:
            ports = {"new": new, "old": old, "stopped": stopped}
        members = [Member(id, f"127.0.0.1:{port}") for id, port in ports.items()]
        client = Client(Membership(Member("me", ""), members), SECRET)
        client.membership.update(client.membership.members, 1, out=("stopped",))
        others = OtherMembers(client)
        first, second, third = await others.statuses()
        assert first == NodeStatus(node="new", problems=[replace(LOSS, since=1)], disk_bytes=7)
        assert second.answers is True
        assert [problem.id for problem in second.problems] == ["node-too-old:old"]
        assert third.answers is False
        assert [problem.id for problem in third.problems] == ["node-silent:stopped"]
        assert await others.acknowledge("all") == ["lost:it"]
        assert not problems.recorded()
        client.close()


@pytest.mark.anyio
async def test_node_in_service_that_listens_a_moment_later_is_not_silent(monkeypatch) -> None:
    monkeypatch.setattr(other_nodes, "START_WAIT", other_nodes.ANSWER_TIMEOUT)
    server = InternalServer("late", SECRET, problem_routes(Problems()))
    async with server.listen("127.0.0.1:0") as port:
        member = Member("late", f"127.0.0.1:{port}")
    client = Client(Membership(Member("me", ""), [member]), SECRET)
    asking = asyncio.create_task(OtherMembers(client).statuses())
    await asyncio.sleep(0.1)
    async with server.listen(member.address):
        assert await asking == [NodeStatus(node="late", problems=[])]
    client.close()


@pytest.mark.anyio
async def test_node_reports_full_disk_end_of_service_and_stop(tmp_path: Path, memory_log) -> None:
    engine = RaftEngine(tmp_path / "metadata.db", ClusterSettings(bind_addr="127.0.0.1:0"))
    engine._log = memory_log
    await engine.start()

    async def wait_for_problems(*ids: str) -> None:
        services: Any = SimpleNamespace(metadata=engine)

        async def are_expected() -> bool:
            return tuple(problem.id for problem in await node_problems.service_problems(services)) == ids

        await async_wait_for(are_expected)

    try:
        memory_log.fault = "no space left on device"
        await wait_for_problems("node-refuses-writes:disk")
        memory_log.fault = ""
        await wait_for_problems()
        engine.log_writer.service.leave()
        await wait_for_problems("node-out-of-service")
        memory_log.append(b"not an entry")
        await wait_for_problems("node-stopped")
    finally:
        await engine.stop()


@pytest.mark.anyio
async def test_log_copy_counts_while_its_node_is_in_service_and_was_current(memory_log, monkeypatch) -> None:
    monkeypatch.setattr(node_problems, "SAMPLE_INTERVAL", 0)
    members = [Member(id, id) for id in "abcd"]
    membership = Membership(members[0])
    check = node_problems.LogCopies()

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


@pytest.mark.full
@pytest.mark.system
def test_cluster_status_shows_problems_of_all_nodes_until_they_are_fixed(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        first, second, third = nodes
        wait_until_green(first)
        recorded = Problems(second.directory / "data")
        recorded.record(LOSS)
        code, text = cluster(first, "status")
        assert code == 1, text
        assert f"critical: lost:it on {node_id(second)}\n  Lost.\n  Accept.\n" in text, text
        listed = wait_for_kind(third, "lost")
        assert listed["id"] == "lost:it"
        assert listed["node"] == node_id(second)
        recorded.acknowledge("all")

        third.clock.write_text("10")
        wait_for_kind(first, "node-refuses-writes", "clock")
        third.clock.write_text("0")
        wait_until_green(first)

        third.kill()
        wait_for_kind(first, "node-silent", node_id(third))
        wait_for_kind(first, "log-copies")
        second.kill()
        wait_for_kind(first, "log-unavailable")
        wait_for_kind(first, "node-cut-off")
        for node in second, third:
            node.launch()
        wait_until_green(first)
