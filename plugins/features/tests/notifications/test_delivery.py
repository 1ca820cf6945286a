"""Each event arrives, in order for its key. A target that is down or refuses a message delays only itself."""

import asyncio
import json
import sqlite3
from contextlib import closing
from dataclasses import replace
from typing import Any

import pytest
from bleepstore.events import EventSink
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.commands import FollowEvents
from bleepstore.notifications import MessageRefused
from bleepstore.secret import SecretUrl
from bleepstore.upkeep.event_delivery import delivery as event_delivery
from bleepstore_features.notifications import delivery
from bleepstore_features.notifications.delivery import TargetSink
from bleepstore_features.notifications.settings import WEBHOOK, WebhookSettings
from bleepstore_features.notifications.target_states import read_states

from tests.support.delivery_task import delivering, logged, short_pauses, wait_for_empty_backlog, waiting
from tests.support.waiting import async_wait_for

__all__ = ["short_pauses"]

pytestmark = pytest.mark.anyio


async def test_matching_events_arrive_and_the_cursor_passes_all(
    services, store, target, recorder, make_bucket
):
    bucket = await make_bucket(suffix=".jpg")
    for key in ("a.jpg", "b.txt", "c.jpg", "d.txt"):
        await store.put(bucket, key)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.keys == ["a.jpg", "c.jpg"]
    (record,) = json.loads(recorder.accepted[0].body)["Records"]
    assert record["eventName"] == "ObjectCreated:Put"
    assert record["s3"]["configurationId"] == "everything"
    assert recorder.closed


@pytest.mark.parametrize(
    "damage", ["bucket_documents SET body = body || ' ' WHERE bucket_id", "buckets SET region = 'x' WHERE id"]
)
async def test_damaged_bucket_sends_no_messages_and_delays_no_other(
    services, store, target, recorder, make_bucket, tmp_path, damage
):
    damaged, intact = [await make_bucket(name) for name in ("damaged", "intact")]
    for bucket in (damaged, intact):
        await store.put(bucket, bucket.name)
    await store.close()
    with closing(sqlite3.connect(tmp_path / "metadata.db")) as database, database:
        assert database.execute(f"UPDATE {damage} = {damaged.id}").rowcount
    await store.open()
    services.metadata = store.engine
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.keys == ["intact"]


async def test_message_ids_differ_from_those_of_other_stores(services, store, target, recorder, make_bucket):
    """Equal ids would make a queue that drops repetitions lose messages."""
    bucket = await make_bucket()
    await store.put(bucket, "key")
    (event,) = await services.metadata.events("notifications.jobs", 10)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.accepted[0].id == f"{event.seq:016X}-{event.at:X}"


async def test_imported_objects_send_no_messages(services, store, target, recorder, make_bucket):
    """Wire trap 130."""
    bucket = await make_bucket()
    await store.put(bucket, "imported", origin=None)
    await store.put(bucket, "uploaded")
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.keys == ["uploaded"]


async def test_messages_about_one_key_are_in_order_and_other_keys_do_not_wait(
    services, store, target, recorder, make_bucket
):
    bucket = await make_bucket()
    release = asyncio.Event()
    recorder.answer = lambda message: release.wait() if message.key == "slow" else None
    for key in ("slow", "slow", "slow", "fast"):
        await store.put(bucket, key)
    async with delivering(services, target):
        await async_wait_for(lambda: recorder.keys == ["fast"])
        assert recorder.tried.count("slow") == 1
        assert await waiting(services) == 4
        release.set()
        await wait_for_empty_backlog(services)
    slow = [message.id for message in recorder.accepted if message.key == "slow"]
    assert len(slow) == 3
    assert slow == sorted(slow)


async def test_number_of_messages_at_the_same_time_is_limited(services, store, target, recorder, make_bucket):
    bucket = await make_bucket()
    running = 0
    most = 0
    full = asyncio.Event()

    async def answer() -> None:
        nonlocal running, most
        running += 1
        most = max(most, running)
        if running == delivery.MESSAGES:
            full.set()
        await full.wait()  # on a busy machine, messages start in several turns
        await asyncio.sleep(0)
        running -= 1

    recorder.answer = lambda _: answer()
    for n in range(3 * delivery.MESSAGES):
        await store.put(bucket, f"{n}")
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert most == delivery.MESSAGES
    assert len(recorder.accepted) == 3 * delivery.MESSAGES


async def test_target_that_was_down_gets_all_messages_by_itself(
    services, store, target, recorder, make_bucket, caplog, monkeypatch
):
    """Wire trap 149"""
    monkeypatch.setattr(delivery, "PROBED_FAILURES", 10**9)  # no message makes room, however slow the test is
    bucket = await make_bucket()
    down = True

    def answer(_: Any) -> None:
        if down:
            raise ConnectionError("nobody listens")

    recorder.answer = answer
    for n in range(40):
        await store.put(bucket, f"{n}")
    async with delivering(services, target):
        await async_wait_for(
            lambda: (
                len(recorder.tried) >= 50
                and any(state.failing_since is not None for state in read_states(services).values())
            )
        )
        assert len(set(recorder.tried)) == delivery.MESSAGES  # the others are not tried yet
        down = False
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys, key=int) == [f"{n}" for n in range(40)]
    messages = logged(caplog)
    assert "target jobs is failing" in messages[0]
    assert "retry" in messages[0]
    assert messages[0].endswith("nobody listens")
    assert messages[1].startswith("notification target jobs recovered after ")
    state = read_states(services)["jobs"]
    assert state.delivered == 40
    assert state.answer == "accepted"
    assert state.failing_since is None


async def test_refused_message_is_skipped_after_ten_attempts(
    services, store, target, recorder, make_bucket, caplog
):
    """Wire trap 149"""
    bucket = await make_bucket()

    def answer(message: Any) -> None:
        if message.key == "wrong":
            raise MessageRefused("HTTP 400: no such field")

    recorder.answer = answer
    for key in ("wrong", "right", "right"):
        await store.put(bucket, key)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.keys == ["right", "right"]
    assert recorder.tried.count("wrong") == 10
    (message,) = logged(caplog)
    assert "target jobs refused" in message
    assert "10 times" in message
    assert "skipped" in message
    assert "s3:ObjectCreated:Put" in message
    assert message.endswith("bucket/wrong: HTTP 400: no such field")
    state = read_states(services)["jobs"]
    assert state.delivered == 2
    assert state.refused == 1


async def test_message_that_always_fails_is_skipped_if_the_target_accepts_others(
    services, store, target, recorder, make_bucket, caplog, monkeypatch
):
    """More such messages than slots, and more events than the window has, so that no others can arrive."""
    monkeypatch.setattr(delivery, "WINDOW", 30)
    monkeypatch.setattr(delivery, "MESSAGES", 4)
    bucket = await make_bucket()

    def answer(message: Any) -> None:
        if message.key.startswith("wrong"):
            raise ConnectionError("HTTP 500")

    recorder.answer = answer
    keys = [*(f"wrong{n}" for n in range(8)), *(f"{n}" for n in range(40))]
    for key in keys:
        await store.put(bucket, key)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert set(recorder.keys) == {key for key in keys if not key.startswith("wrong")}
    skipped = [line for line in logged(caplog) if "skipped" in line]
    assert len(skipped) == read_states(services)["jobs"].refused == 8
    assert "refused a message 30 times" in skipped[0]
    assert skipped[0].endswith(": HTTP 500")


async def test_outage_after_accepted_messages_skips_none(services, store, target, recorder, make_bucket):
    bucket = await make_bucket()
    async with delivering(services, target):
        await store.put(bucket, "before")
        await wait_for_empty_backlog(services)

        def fail(_: Any) -> None:
            raise ConnectionError("HTTP 500")

        recorder.answer = fail
        for n in range(20):
            await store.put(bucket, f"{n}")
        await async_wait_for(lambda: len(recorder.tried) >= 1000)
        recorder.answer = lambda _: None
        await wait_for_empty_backlog(services)
    assert {*recorder.keys} == {"before", *(f"{n}" for n in range(20))}


async def test_live_target_does_not_wait_for_a_dead_one(services, store, target, recorder, make_bucket):
    def fail(_: Any) -> None:
        raise ConnectionError("the certificate is invalid")

    dead = replace(target, name="dead", spec=replace(target.spec, build=fail))
    bucket = await make_bucket()
    async with delivering(services, dead, target):
        for n in range(20):
            await store.put(bucket, f"{n}")
            await async_wait_for(lambda n=n: len(recorder.accepted) == n + 1)
    assert read_states(services)["dead"].answer == "the certificate is invalid"


async def test_message_that_the_client_of_a_target_cancels_is_sent_again(
    services, store, target, recorder, make_bucket
):
    def answer(_: Any) -> None:
        if len(recorder.tried) == 1:
            raise asyncio.CancelledError

    recorder.answer = answer
    await store.put(await make_bucket(), "key")
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert recorder.keys == ["key"]


@pytest.mark.full
@pytest.mark.parametrize("status", [401, 403, 404, 503])
async def test_long_outage_of_a_webhook_loses_no_event(
    services, store, target, consumer, make_bucket, status
):
    """Each message fails more often than a skipped one. With the real pauses, that takes hours."""
    options = WebhookSettings(url=SecretUrl(f"http://{consumer.address}/"))
    bucket = await make_bucket()
    keys = ["a", "b", "c"]
    failures = 2 * len(keys) * delivery.SUSPECT_FAILURES
    async with delivering(services, replace(target, spec=WEBHOOK, options=options)):
        await store.put(bucket, "before")
        await wait_for_empty_backlog(services)
        consumer.answers = [(status, b"")] * failures
        for key in keys:
            await store.put(bucket, key)
        await wait_for_empty_backlog(services)
    state = read_states(services)["jobs"]
    assert consumer.answers == []
    assert state.delivered == 1 + len(keys)
    assert state.refused == 0


async def test_stop_with_waiting_messages_about_one_key_raises_nothing(
    services, store, target, recorder, make_bucket
):
    """A node that loses its role cancels them in any order."""
    errors: list[Any] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.append(context))
    bucket = await make_bucket()
    recorder.answer = lambda _: asyncio.Event().wait()
    for key in ["same"] * 30 + ["last"]:
        await store.put(bucket, key)
    async with delivering(services, target), asyncio.timeout(60):
        await async_wait_for(lambda: "last" in recorder.tried)
    assert errors == []
    assert await waiting(services) == 31


async def test_full_disk_neither_stops_nor_repeats_deliveries(
    services, store, target, recorder, make_bucket, monkeypatch, caplog
):
    bucket = await make_bucket()
    batches = []
    refused = []

    class Sink(EventSink):
        name = "plugin"

        async def deliver(self, events: Any) -> None:
            batches.append([event.key for event in events])

    async def apply(command: Any) -> None:
        refused.append(command)
        raise MetadataFull("the disk is full")

    await store.apply(FollowEvents, sinks=("notifications.jobs", "plugin"))
    for key in ("a", "b"):
        await store.put(bucket, key)
    monkeypatch.setattr(services.metadata, "apply", apply)
    task = asyncio.create_task(event_delivery([TargetSink(target), Sink()], interval=0.01).run(services))
    try:
        async with asyncio.timeout(60):
            await async_wait_for(
                lambda: task.done() or (len(refused) > 30 and batches and (len(recorder.keys) >= 2))
            )
            assert not task.done()
            monkeypatch.delattr(services.metadata, "apply")

            async def both_are_drained() -> bool:
                return not await waiting(services) and (not await waiting(services, "plugin"))

            await async_wait_for(both_are_drained)
    finally:
        task.cancel()
        await asyncio.wait((task,))
    assert recorder.keys == ["a", "b"]
    assert batches == [["a", "b"]]
    assert len([record for record in caplog.records if "the disk is full" in record.getMessage()]) == 2
