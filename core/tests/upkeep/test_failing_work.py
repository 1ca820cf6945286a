"""When failing tasks and sinks become problems, and when they stop being problems."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from bleepstore._time_units import DAY
from bleepstore.app.background import BackgroundRunner
from bleepstore.events import EventSink
from bleepstore.metadata import MetadataBusy, MetadataOutage
from bleepstore.metadata.commands import FollowEvents, PutBucketDocument
from bleepstore.monitoring import failing_work
from bleepstore.monitoring.failing_work import MAX_ACCOUNTS, FailingWork, by_account
from bleepstore.plugin import BackgroundTask
from bleepstore.problems import MORE, Problem
from bleepstore.upkeep import event_delivery
from bleepstore.upkeep.event_delivery import deliver_events, delivery

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
GRACE_PERIOD = int(failing_work.GRACE_PERIOD * 1000)


class Sink(EventSink):
    name = "index"

    def __init__(self):
        self.error = ConnectionError("token=secret")
        self.released = asyncio.Event()
        self.released.set()

    async def deliver(self, events):
        await self.released.wait()
        if self.error:
            raise self.error


async def problem_ids(services):
    return [problem.id for problem in await FailingWork.of(services).problems()]


@asynccontextmanager
async def running(services, task):
    runner = BackgroundRunner([task], services, delay=0.001)
    runner.start()
    try:
        yield
    finally:
        await runner.stop()


async def test_task_that_keeps_failing_is_a_problem_until_it_runs(services, store, monkeypatch):
    attempts = asyncio.Queue()

    async def run(services):
        error = await attempts.get()
        attempts.task_done()
        raise error

    async def fail(times):
        for _ in range(times):
            attempts.put_nowait(ValueError("token=secret"))
        await attempts.join()

    async def is_resolved():
        return not await problem_ids(services)

    async with running(services, BackgroundTask(name="indexer", run=run)):
        await fail(5)
        assert await problem_ids(services) == []

        store.now += GRACE_PERIOD
        await fail(1)
        (problem,) = await FailingWork.of(services).problems()
        assert problem.id == "task-failing:indexer"
        assert "ValueError" in problem.text
        assert "secret" not in problem.text

        monkeypatch.setattr(failing_work, "MAX_HOLD", 0.01)
        await fail(1)
        await async_wait_for(is_resolved)


@pytest.mark.parametrize("error", [MetadataBusy(), ExceptionGroup("tasks", [MetadataOutage()])])
async def test_outage_of_a_cluster_is_not_a_problem_of_a_task(services, store, error):
    attempts = asyncio.Queue()

    async def run(services):
        store.now += GRACE_PERIOD
        attempts.put_nowait(None)
        raise error

    async with running(services, BackgroundTask(name="indexer", run=run)):
        for _ in range(5):
            await attempts.get()
        assert await problem_ids(services) == []


@pytest.fixture
async def sink(store, bucket):
    await store.apply(FollowEvents, sinks=("index",))
    await store.put(bucket, "key")
    return Sink()


async def test_sink_that_keeps_failing_is_a_problem_until_it_accepts(services, store, sink):
    await deliver_events(services, sink)
    assert await problem_ids(services) == []

    store.now += GRACE_PERIOD
    await deliver_events(services, sink)
    assert await problem_ids(services) == ["event-sink-failing:index"]

    sink.error = None
    await deliver_events(services, sink)
    assert await problem_ids(services) == []


async def test_sink_that_hangs_is_a_problem(services, sink, monkeypatch):
    monkeypatch.setattr(event_delivery, "SLOW_DELIVERY", 0)
    monkeypatch.setattr(failing_work, "GRACE_PERIOD", 0)
    sink.error = None
    sink.released.clear()

    delivering = asyncio.create_task(deliver_events(services, sink))
    await async_wait_for(lambda: problem_ids(services))

    sink.released.set()
    assert await delivering == 1
    assert await problem_ids(services) == []


async def test_waiting_events_of_a_removed_sink_are_a_loss(services, sink):
    async def is_removed():
        return not await services.metadata.event_backlogs()

    async with running(services, delivery(())):
        await async_wait_for(is_removed)

    (problem,) = services.problems.recorded()
    assert problem.id == "events-dropped:index"
    assert problem.is_loss


@pytest.mark.parametrize(("name", "is_loss"), [("jobs", True), ("other", False)])
async def test_expired_events_of_a_removed_target_are_a_loss_if_a_rule_named_it(
    services, store, bucket, name, is_loss
):
    async def is_removed():
        return not await services.metadata.event_backlogs()

    await store.apply(FollowEvents, sinks=("notifications.jobs",), followers=("notifications.jobs",))
    rules = f"<Queue>arn:bleepstore:sqs::{name}:webhook</Queue>".encode()
    await store.apply(PutBucketDocument, bucket=bucket.id, name="notification", body=rules)
    await store.put(bucket, "key")
    store.now += 8 * DAY

    async with running(services, delivery(())):
        await async_wait_for(is_removed)

    assert bool(services.problems.recorded("events-dropped")) == is_loss


async def test_many_accounts_share_one_problem(services):
    def problem(subject, text):
        return Problem(kind="test", subject=subject, severity="warning", text=text, remedy="")

    cases = [(f"{account:03}", f"case\n{number}") for account in range(100) for number in range(10)]

    problems = by_account(services, cases, problem)

    assert len(problems) == MAX_ACCOUNTS + 1
    assert problems[-1].subject == MORE
    assert problems[0].text == "case 0; case 1; case 2; and 7 more"
