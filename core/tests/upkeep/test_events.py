"""Each sink gets all events in order, and again after an error. A sink does not wait for another."""

import asyncio
import logging
from collections.abc import Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
from bleepstore._time_units import DAY
from bleepstore.events import Event, EventSink
from bleepstore.metadata import MetadataBusy
from bleepstore.metadata.commands import FollowEvents
from bleepstore.monitoring.clock_guard import guard_clock
from bleepstore.settings import EventSettings
from bleepstore.upkeep import event_delivery
from bleepstore.upkeep.event_delivery import delivery, drop_surplus_events

from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


class Sink(EventSink):
    """Stores the events that it accepts. It can be told to refuse some."""

    def __init__(self, name: str = "sink", refusals: int = 0) -> None:
        self.name = name
        self.refusals = refusals
        self.offered: list[list[str]] = []
        self.accepted: list[str] = []
        self.seqs: list[int] = []

    async def deliver(self, events: Sequence[Event]) -> None:
        self.offered.append([event.key for event in events])
        if self.refusals:
            self.refusals -= 1
            raise ConnectionError("connection refused")
        self.accepted += [event.key for event in events]
        self.seqs += [event.seq for event in events]


class Hanging(EventSink):
    """A sink that never answers."""

    name = "hanging"

    async def deliver(self, events: Sequence[Event]) -> None:
        await asyncio.Event().wait()


@asynccontextmanager
async def delivering(services, *sinks: EventSink):
    task = asyncio.create_task(delivery(sinks, interval=0.001).run(services))
    try:
        yield task
    finally:
        task.cancel()
        await asyncio.wait((task,))
    assert task.cancelled() or task.exception() is None


async def follow(services, *sinks: EventSink) -> None:
    """Start to store events for these sinks."""
    names = tuple(sink.name for sink in sinks)
    await services.metadata.apply(FollowEvents(id=services.new_id(), at=services.clock(), sinks=names))


async def test_events_are_delivered_in_order(services, store, bucket):
    sink = Sink()
    await follow(services, sink)
    for number in range(5):
        await store.put(bucket, f"key-{number}")
    await store.delete(bucket, "key-3")
    async with delivering(services, sink):
        await async_wait_for(lambda: len(sink.accepted) == 6)
    assert sink.accepted == ["key-0", "key-1", "key-2", "key-3", "key-4", "key-3"]
    assert sink.seqs == sorted(set(sink.seqs))


async def test_changes_of_a_running_server_are_delivered(services, store, bucket):
    sink = Sink()
    await follow(services, sink)
    async with delivering(services, sink):
        for number in range(3):
            await store.put(bucket, f"key-{number}")
            await async_wait_for(lambda number=number: len(sink.accepted) == number + 1)


async def test_events_that_a_sink_refused_are_delivered_again(services, store, bucket, caplog):
    sink = Sink(refusals=2)
    await follow(services, sink)
    await store.put(bucket, "key")
    async with delivering(services, sink):
        await async_wait_for(lambda: sink.accepted != [])
    assert sink.offered == [["key"]] * 3
    assert "connection refused" in caplog.text


async def test_delivered_events_are_not_repeated_after_a_restart(services, store, bucket):
    sink = Sink()
    await follow(services, sink)
    await store.put(bucket, "before")
    async with delivering(services, sink):
        await async_wait_for(lambda: sink.accepted == ["before"])
        while await store.engine.events(sink.name, 1):
            await asyncio.sleep(0)

    await store.put(bucket, "while stopped")
    async with delivering(services, sink):
        await async_wait_for(lambda: len(sink.accepted) == 2)
    assert sink.accepted == ["before", "while stopped"]


async def test_many_events_come_in_batches(services, store, bucket, monkeypatch):
    monkeypatch.setattr(event_delivery, "BATCH", 2)
    sink = Sink()
    await follow(services, sink)
    for number in range(5):
        await store.put(bucket, f"{number}")
    async with delivering(services, sink):
        await async_wait_for(lambda: len(sink.accepted) == 5)
    assert sink.offered == [["0", "1"], ["2", "3"], ["4"]]


async def test_slow_sink_does_not_delay_the_others(services, store, bucket):
    good = Sink("good")
    bad = Sink("bad", refusals=10**9)
    hanging = Hanging()
    await follow(services, good, bad, hanging)
    async with delivering(services, hanging, bad, good):
        await store.put(bucket, "key")
        await async_wait_for(lambda: good.accepted == ["key"])
        await async_wait_for(lambda: len(bad.offered) > 1)
    assert [event.key for event in await store.engine.events("bad", 10)] == ["key"]


async def test_sink_that_was_added_gets_events_from_then_on(services, store, bucket):
    sink = Sink()
    await store.put(bucket, "before")
    async with delivering(services, sink):
        while not sink.accepted:
            await store.put(bucket, "after")
            await asyncio.sleep(0)
    assert set(sink.accepted) == {"after"}


async def test_events_are_not_stored_without_sinks(services, store, bucket):
    """The task ends, because no sink needs events."""
    sink = Sink()
    await follow(services, sink)
    await store.put(bucket, "kept for the sink")
    async with asyncio.timeout(60):
        await delivery(()).run(services)
    await store.put(bucket, "without a sink")
    assert await store.engine.events("sink", 10) == []


async def test_sink_that_is_behind_loses_its_oldest_events_and_the_log_counts_them(
    services, store, bucket, monkeypatch, caplog
):
    monkeypatch.setattr(event_delivery, "BATCH", 2)
    good = Sink("good")
    hanging = Hanging()
    await follow(services, good, hanging)
    for number in range(8):
        await store.put(bucket, f"{number}")
    bounded = replace(services, settings=replace(services.settings, events=EventSettings(backlog=3)))

    async with delivering(bounded, hanging, good), asyncio.timeout(60):
        await async_wait_for(lambda: len(good.accepted) == 8)
        while not any(record.levelno == logging.ERROR for record in caplog.records):
            await asyncio.sleep(0)

    (error,) = [record.getMessage() for record in caplog.records if record.levelno == logging.ERROR]
    assert " 5 oldest" in error
    assert "sink hanging" in error
    assert [event.key for event in await store.engine.events("hanging", 10)] == ["5", "6", "7"]


async def test_events_that_a_sink_refuses_for_days_are_dropped(services, store, bucket):
    hanging = Hanging()
    await follow(services, hanging)
    await store.put(bucket, "old")
    store.now += 8 * DAY
    await store.put(bucket, "new")
    assert await drop_surplus_events(services, hanging.name) == 1
    assert [event.key for event in await store.engine.events("hanging", 10)] == ["new"]
    assert await drop_surplus_events(services, hanging.name) == 0


async def test_no_event_expires_after_a_jump_of_the_clock(services, store, bucket):
    sink = Sink()
    removed = Sink(f"{event_delivery.SINK_PREFIX}removed")
    await follow(services, sink, removed)
    await store.put(bucket, "key")
    guard_clock(services)

    store.now += 7300 * DAY

    assert await drop_surplus_events(services, sink.name) == 0
    assert await event_delivery._removed_sinks(services, (sink,)) == {removed.name}


async def test_outage_of_the_metadata_engine_is_raised_without_a_group(services, store, monkeypatch):
    async def events(sink: str, limit: int) -> None:
        raise MetadataBusy("no node leads the log")

    monkeypatch.setattr(store.engine, "events", events)
    with pytest.raises(MetadataBusy, match="no node leads the log"):
        await delivery([Sink()]).run(services)
