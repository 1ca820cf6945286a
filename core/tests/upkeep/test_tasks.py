"""The background tasks: their rounds and pauses. Only one process of a server runs them."""

import asyncio
import logging
from collections.abc import Iterator

import pytest
from bleepstore.app.background import BackgroundRunner
from bleepstore.plugin import Context
from bleepstore.settings import Settings, UpkeepSettings
from bleepstore.upkeep.plugin import every, plugin

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


def tasks_of(interval: int = 3600) -> Iterator:
    settings = Settings(upkeep=UpkeepSettings(interval=interval))
    context = Context(settings=settings, section=None, log=logging.getLogger("test"), clock=lambda: 0)
    return plugin.bleepstore_background_tasks(context=context)


async def run_until_pause(monkeypatch, task, services) -> float:
    """Run a task until it sleeps, and return for how many seconds."""
    paused: asyncio.Future[float] = asyncio.get_running_loop().create_future()

    async def pause(seconds: float) -> None:
        if seconds < 1:  # it only lets other tasks run
            return
        paused.set_result(seconds)
        await asyncio.Event().wait()

    monkeypatch.setattr(asyncio, "sleep", pause)
    running = asyncio.create_task(task(services))
    seconds = await paused
    running.cancel()
    await asyncio.wait((running,))
    return seconds


async def test_full_rounds_are_followed_without_a_pause(monkeypatch, services):
    remaining_rounds = [1000, 1000, 12]

    async def work(services):
        return remaining_rounds.pop(0)

    task = every(60, "work", work, batch_size=1000)

    pause = await run_until_pause(monkeypatch, task.run, services)

    assert pause == 60
    assert remaining_rounds == []
    assert services.reports["work"].text.startswith("12 ")


async def test_task_without_a_batch_limit_always_pauses(monkeypatch, services):
    """Abandoned writes are checked one pause after they were found, even if there are many."""
    rounds = 0

    async def work(services):
        nonlocal rounds
        rounds += 1
        return 10**6

    task = every(60, "work", work)

    pause = await run_until_pause(monkeypatch, task.run, services)

    assert pause == 60
    assert rounds == 1


async def test_tasks_run_at_start_and_then_at_the_configured_interval(monkeypatch, services):
    failing, *rounds, copies = tasks_of(interval=17)
    assert copies.name == "copies"
    assert copies.per == "store"
    assert failing.name == "failing-work"
    assert failing.per == "store"
    assert [task.name for task in rounds] == ["intents", "garbage", "abandoned", "uploads"]
    for task in rounds:
        pause = await run_until_pause(monkeypatch, task.run, services)
        assert pause == 17


async def test_only_the_process_with_the_writer_role_works_and_the_next_takes_over(
    services, services_of, make_engine, store, storage, bucket, put_blob
):
    """With two workers, the second one starts the tasks when the first one has ended."""
    worker = make_engine()
    await worker.start()
    assert store.engine.is_writer is True
    assert worker.is_writer is False
    deleted_blob = await put_blob("a")
    kept_blob = await put_blob("b")
    await store.delete(bucket, "a")

    runner = BackgroundRunner(tasks_of(), services_of(metadata=worker), poll_interval=0.001)
    runner.start()
    for _ in range(20):
        await asyncio.sleep(0)
    assert deleted_blob in storage.memory.blobs

    await store.engine.stop()
    await async_wait_for(lambda: deleted_blob not in storage.memory.blobs)
    assert kept_blob in storage.memory.blobs

    await runner.stop()
    await worker.stop()
