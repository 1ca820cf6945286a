"""Events that wait for a target survive restarts, and are dropped only at the limits."""

import asyncio
import random
from dataclasses import replace
from functools import partial
from typing import Any

import pytest
from bleepstore._time_units import DAY
from bleepstore.metadata import MetadataBusy, MetadataEngine
from bleepstore.metadata.commands import DeleteBucket, PutBucketDocument
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.settings import EventSettings, Settings
from bleepstore_features.notifications import account_progress, delivery
from bleepstore_features.notifications.target_states import read_states

from tests.support.delivery_task import delivering, short_pauses, wait_for_empty_backlog, waiting
from tests.support.waiting import async_wait_for

__all__ = ["short_pauses"]

pytestmark = pytest.mark.anyio


async def test_messages_that_were_not_finished_are_delivered_after_a_restart(
    services, store, target, recorder, make_bucket
):
    """Wire trap 150"""
    bucket = await make_bucket()
    never = asyncio.Event()
    recorder.answer = lambda message: never.wait() if message.key == "3" else None
    for n in range(6):
        await store.put(bucket, f"{n}")
    async with delivering(services, target):
        await async_wait_for(lambda: len(recorder.accepted) == 5)

        async def at_most_three_wait() -> bool:
            return await waiting(services) <= 3

        await async_wait_for(at_most_three_wait)
    recorder.answer = lambda _: None
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys) == ["0", "1", "2", "3", "4", "4", "5", "5"]


async def test_last_events_of_a_deleted_bucket_arrive(services, store, target, recorder, make_bucket):
    bucket = await make_bucket()
    async with delivering(services, target):
        await store.put(bucket, "key")
        await async_wait_for(lambda: len(recorder.accepted) == 1)
        await store.delete(bucket, "key")
        await store.apply(DeleteBucket, bucket=bucket.id)
        await async_wait_for(lambda: len(recorder.accepted) == 2)
    assert recorder.accepted[1].event == "s3:ObjectRemoved:Delete"


async def test_events_of_deleted_buckets_arrive_after_a_restart(
    services, store, target, recorder, make_bucket
):
    """A new bucket with the same name has other rules, and maybe another owner."""
    bucket = await make_bucket()
    await store.put(bucket, "old")
    await store.delete(bucket, "old")
    await store.apply(DeleteBucket, bucket=bucket.id)
    again = await make_bucket(suffix=".jpg")
    for key in ("new", "new.jpg"):
        await store.put(again, key)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys) == ["new.jpg", "old", "old"]
    assert await services.metadata.notified_bucket(bucket.name, 0) is None


async def test_waiting_events_get_the_rules_of_their_time(services, store, target, recorder, make_bucket):
    bucket = await make_bucket()
    document = await services.metadata.bucket_document(bucket.id, "notification")
    await store.put(bucket, "before")
    for body in (document.replace(b"ObjectCreated", b"ObjectTagging"), None, None):
        await store.apply(PutBucketDocument, bucket=bucket.id, name="notification", body=body)
        await store.put(bucket, "in between")
    await store.apply(PutBucketDocument, bucket=bucket.id, name="notification", body=document)
    await store.put(bucket, "after")
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys) == ["after", "before"]


async def test_oldest_events_of_a_dead_target_are_dropped_and_counted(
    services, store, target, recorder, make_bucket
):
    bucket = await make_bucket()

    def answer(message: Any) -> None:
        if int(message.key) < 7:
            raise ConnectionError("nobody listens")

    recorder.answer = answer
    for n in range(10):
        await store.put(bucket, f"{n}")
    bounded = replace(services, settings=replace(services.settings, events=EventSettings(backlog=3)))
    async with delivering(bounded, target):
        await wait_for_empty_backlog(services)
        assert read_states(services)["jobs"].dropped == 7
    assert {*recorder.keys} == {"7", "8", "9"}


async def test_removed_target_keeps_its_events_for_some_days(services, store, target, recorder, make_bucket):
    bucket = await make_bucket()
    await store.put(bucket, "while it was configured")
    without = replace(services, settings=Settings())
    async with delivering(without):
        await store.put(bucket, "while it was not")
    assert await waiting(services) == 2
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys) == ["while it was configured", "while it was not"]
    await store.put(bucket, "too old")
    store.now += 8 * DAY
    async with delivering(without), asyncio.timeout(60):

        async def cursor_is_deleted() -> bool:
            return await waiting(services) < 0

        await async_wait_for(cursor_is_deleted)


@pytest.mark.full
@pytest.mark.parametrize("engine", ["reads ahead", "has only the required reads"])
async def test_accounts_lose_no_event_and_keep_their_order_through_restarts(
    services, store, target, recorder, make_bucket, monkeypatch, engine
):
    monkeypatch.setattr(delivery, "WINDOW", 5)
    monkeypatch.setattr(account_progress, "SAVE_INTERVAL", 0)
    if engine != "reads ahead":
        read = store.engine.later_events
        monkeypatch.setattr(store.engine, "events", lambda sink, limit: read(sink, 0, limit))
        monkeypatch.setattr(store.engine, "later_events", partial(MetadataEngine.later_events, store.engine))
    chance = random.Random(37)
    written = {}
    buckets = [await make_bucket(name, owner=name) for name in ("slow", "fast", "other")]
    recorder.answer = lambda message: asyncio.sleep(
        chance.random() * (0.01 if message.bucket == "slow" else 0)
    )
    for _ in range(4):
        async with delivering(services, target):
            for _ in range(40):
                bucket = chance.choice(buckets)
                key = chance.choice("abc")
                written.setdefault((bucket.name, key), []).append((await store.put(bucket, key)).seq)
    async with delivering(services, target):
        await wait_for_empty_backlog(services)
    arrived = {}
    for message in recorder.accepted:
        arrived.setdefault((message.bucket, message.key), {})[int(message.id[:16], 16)] = None
    assert {key: list(seqs) for key, seqs in arrived.items()} == written


@pytest.mark.parametrize(
    ("case", "kept"), [("two buckets", "ab6789"), ("name taken over", "aa6789"), ("older node", "6789")]
)
async def test_account_within_its_share_keeps_its_old_events(
    services, store, target, recorder, make_bucket, monkeypatch, case, kept
):
    apply = store.engine.apply
    works = asyncio.Event()

    async def apply_at_lower_level(command: Any) -> Any:
        if isinstance(command, DropEvents):
            raise MetadataBusy("not every node of the cluster supports this")
        return await apply(command)

    calm = await make_bucket("calm", owner="calm")
    await store.put(calm, "a")
    if case == "name taken over":
        await store.delete(calm, "a")
        await store.apply(DeleteBucket, bucket=calm.id)
    else:
        await store.put(calm, "b")
    noisy = await make_bucket("calm" if case == "name taken over" else "noisy", owner="noisy")
    for n in range(10):
        await store.put(noisy, f"{n}")
    if case == "older node":
        monkeypatch.setattr(store.engine, "apply", apply_at_lower_level)
    recorder.answer = lambda _: works.wait()
    bounded = replace(services, settings=replace(services.settings, events=EventSettings(backlog=4)))
    async with delivering(bounded, target), asyncio.timeout(60):
        await async_wait_for(
            lambda: sum(state.dropped for state in read_states(services).values()) >= 12 - len(kept)
        )
        works.set()
        await wait_for_empty_backlog(services)
    assert sorted(recorder.keys) == sorted(kept)
    assert read_states(services)["jobs"].dropped == 12 - len(kept)
