"""Background tasks run in the process with the writer role, and restart after a failure."""

import asyncio
from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.app.background import BackgroundRunner
from bleepstore.metadata import MetadataBusy, MetadataOutage
from bleepstore.plugin import BackgroundTask
from bleepstore.storage import Unavailable

from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio


def services(*, writer: bool) -> Any:
    metadata = SimpleNamespace(is_writer=writer, runs_store_tasks=writer, for_store_tasks=nullcontext)
    vars(metadata).update(replicated=False, is_cut_off=False, nodes={})
    reports: dict[str, str] = {}

    def report(task: str, text: str, progress: float | None = None) -> None:
        reports[task] = text

    return SimpleNamespace(metadata=metadata, reports=reports, report=report, shared={}, clock=int)


async def test_tasks_of_the_store_follow_its_role_and_those_of_the_node_stay():
    running = set()

    def task(name: str, per: Any) -> BackgroundTask:
        async def work(services: Any) -> None:
            running.add(name)
            try:
                await asyncio.Event().wait()
            finally:
                running.remove(name)

        return BackgroundTask(name=name, run=work, per=per)

    given = services(writer=True)
    given.metadata.runs_store_tasks = False
    runner = BackgroundRunner([task("disk", "node"), task("events", "store")], given, poll_interval=0.001)
    runner.start()
    await async_wait_for(lambda: running == {"disk"})
    for chosen in (True, False, True):
        given.metadata.runs_store_tasks = chosen
        await async_wait_for(
            lambda: running == ({"disk", "events"} if given.metadata.runs_store_tasks else {"disk"})
        )
    await runner.stop()
    assert running == set()


async def test_tasks_wait_for_the_writer_role():
    ran = asyncio.Event()

    async def work(services: Any) -> None:
        ran.set()

    given = services(writer=False)
    runner = BackgroundRunner([BackgroundTask(name="work", run=work)], given, poll_interval=0.001)
    runner.start()
    for _ in range(10):
        await asyncio.sleep(0)
    assert not ran.is_set()
    given.metadata.is_writer = given.metadata.runs_store_tasks = True
    await asyncio.wait_for(ran.wait(), 60)
    await runner.stop()


async def test_failed_task_is_logged_and_started_again(caplog):
    runs = 0
    again = asyncio.Event()

    async def work(services: Any) -> None:
        nonlocal runs
        runs += 1
        if runs == 1:
            raise ValueError("the disk is on fire")
        again.set()

    runner = BackgroundRunner([BackgroundTask(name="fragile", run=work)], services(writer=True), delay=0)
    runner.start()
    await asyncio.wait_for(again.wait(), PATIENCE)
    await runner.stop()
    assert runs == 2
    assert "fragile" in caplog.text
    assert "the disk is on fire" in caplog.text


async def test_unavailable_upstream_is_one_log_line_for_each_attempt(caplog):
    again = asyncio.Event()
    faults = iter([Unavailable("upstream is down")])

    async def work(services: Any) -> None:
        if fault := next(faults, None):
            raise fault
        again.set()

    runner = BackgroundRunner([BackgroundTask(name="patient", run=work)], services(writer=True), delay=0)
    runner.start()
    await asyncio.wait_for(again.wait(), PATIENCE)
    await runner.stop()
    (message,) = caplog.messages
    assert "task patient failed" in message
    assert "in 0 s" in message
    assert message.endswith("upstream is down")
    assert "Traceback" not in caplog.text


@pytest.mark.parametrize("outage", [MetadataBusy, MetadataOutage])
async def test_task_of_a_node_without_the_others_starts_again_without_an_error(caplog, outage):
    runs = 0

    async def work(services: Any) -> None:
        nonlocal runs
        runs += 1
        raise outage("no majority of the nodes answers")

    given = services(writer=True)
    runner = BackgroundRunner([BackgroundTask(name="events", run=work)], given, delay=0, poll_interval=0.001)
    runner.start()
    await async_wait_for(lambda: runs > 1)
    await runner.stop()
    assert caplog.records == []
    assert given.reports["events"].startswith("waiting")
    assert given.reports["events"].endswith("no majority of the nodes answers")


async def test_stop_cancels_running_tasks_and_is_idempotent():
    started = asyncio.Event()
    ended = asyncio.Event()

    async def work(services: Any) -> None:
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            ended.set()

    runner = BackgroundRunner([BackgroundTask(name="long", run=work)], services(writer=True))
    runner.start()
    await asyncio.wait_for(started.wait(), 60)
    await runner.stop()
    await runner.stop()
    assert ended.is_set()
