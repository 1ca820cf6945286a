"""The list of problems says so if it may be incomplete, and never takes all nodes out of service."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.metadata import MetadataBusy
from bleepstore.monitoring import problem_monitor
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.plugin import ProblemCheck
from bleepstore.problems import NodeStatus, OtherNodes, Problem, Problems
from bleepstore.settings import Settings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Capabilities, Layout, Unavailable
from bleepstore.testing.memory import MemoryBackend

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

NO_KEY = Problem(kind="no-key", severity="critical", text="No key.", remedy="Add it.", fails_requests=True)
NO_FILE = replace(NO_KEY, kind="no-file")
LATE = Problem(kind="late", severity="warning", text="It is late.", remedy="Wait.")


class Others(OtherNodes):
    nodes = ()

    async def statuses(self):
        return self.nodes

    async def acknowledge(self, name):
        return ()


@pytest.fixture
async def services(tmp_path):
    engine = SqliteEngine(tmp_path / "metadata.db", durable=False, token="one")
    await engine.start()
    yield SimpleNamespace(
        directory=tmp_path,
        settings=Settings(),
        metadata=engine,
        storage=MemoryBackend(),
        problems=Problems(tmp_path),
        clock=lambda: 7000,
        report=print,
        shared={},
    )
    await engine.stop()


@asynccontextmanager
async def running(services, check):
    monitor = ProblemMonitor(services, [ProblemCheck(name="mine", run=check)])
    task = asyncio.create_task(monitor.run(services))
    try:
        yield monitor
    finally:
        task.cancel()
        await asyncio.wait((task,))
        await monitor.close()


async def ids(monitor):
    return [problem.id for problem in (await monitor.current())[0].problems]


@pytest.mark.parametrize(
    ("result", "expected"),
    [
        (ValueError("a bug"), ["late", "check-failed:mine"]),
        (["not a problem"], ["late", "check-failed:mine"]),
        (None, ["late", "check-failed:mine"]),
        (MetadataBusy("no majority"), ["late"]),
    ],
)
async def test_failing_check_keeps_its_last_result(services, monkeypatch, result, expected):
    monkeypatch.setattr(problem_monitor, "CHECK_TIMEOUT", 0.1)
    results = [[LATE]]

    async def check(services):
        if isinstance(results[-1], Exception):
            raise results[-1]
        return await asyncio.Future() if results[-1] is None else results[-1]

    async with running(services, check) as monitor:
        assert await ids(monitor) == ["late"]
        results.append(result)
        assert await ids(monitor) == expected
        results.append([])
        assert await ids(monitor) == []


async def test_list_without_new_rounds_is_a_problem(services, monkeypatch):
    monkeypatch.setattr(problem_monitor, "ROUND_TIMEOUT", 0.1)
    monitor = ProblemMonitor(services, [])
    try:
        assert not monitor.last()[0].problems
        assert await ids(monitor) == ["checks-stopped"]
        monkeypatch.setattr(problem_monitor, "MAX_AGE", 0.0)
        assert [problem.id for problem in monitor.last()[0].problems] == ["checks-stopped"]
    finally:
        await monitor.close()


@pytest.mark.parametrize(
    ("own", "other", "expected"),
    [
        ([NO_KEY], [LATE], ["no-key"]),
        ([NO_KEY, NO_FILE], [NO_KEY], ["no-file", "no-key"]),
        ([NO_KEY], [NO_KEY], []),
        ([NO_KEY], [NO_FILE], []),
        ([NO_KEY], None, []),
        ([LATE], [], []),
    ],
)
async def test_node_is_worse_only_if_another_serves_more(services, own, other, expected):
    async def check(services):
        return own

    services.problems.other_nodes = others = Others()
    others.nodes = [NodeStatus(node="b", answers=other is not None, problems=other or ())]
    async with running(services, check) as monitor:
        await monitor.current()
        assert list(monitor.worse_than_others()) == expected


async def test_unexpected_error_of_the_storage_check_is_reported(services):
    class Faulty(MemoryBackend):
        async def check(self):
            raise KeyError("client")

    services.storage = Faulty()
    monitor = ProblemMonitor(services, [])
    try:
        (problem,) = (await monitor.own_status()).problems
    finally:
        await monitor.close()

    assert problem.kind == "check-failed"
    assert "KeyError" in problem.text


async def test_idle_gateway_asks_its_upstream_only_with_a_reason(services):
    faults = [Unavailable("no route")]

    class Upstream(MemoryBackend):
        async def check(self):
            if faults:
                raise faults[0]

    services.storage = Upstream()
    services.storage.capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    monitor = ProblemMonitor(services, [])
    try:
        assert not (await monitor.own_status()).problems
        monitor.suspect_storage()
        assert [problem.id for problem in (await monitor.own_status()).problems] == ["storage-unavailable"]
        faults.clear()
        assert not (await monitor.own_status()).problems
    finally:
        await monitor.close()


async def test_record_waits_in_memory_until_it_can_be_written(tmp_path, monkeypatch):
    monkeypatch.setattr("bleepstore.problems._RETRY_SECONDS", 0.01)
    (tmp_path / "status").touch()
    problems = Problems(tmp_path)
    problems.record(LATE)
    assert [problem.id for problem in problems.recorded()] == ["late"]
    assert not Problems(tmp_path).recorded()
    (tmp_path / "status").unlink()
    await async_wait_for(lambda: Problems(tmp_path).recorded())
