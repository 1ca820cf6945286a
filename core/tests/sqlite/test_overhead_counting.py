"""Quotas also count the metadata of large buckets, without delaying writes."""

import asyncio
import random
from typing import Any

import pytest
from bleepstore.metadata import Reason
from bleepstore.metadata.commands import PutBucketDocument, SetQuota
from bleepstore.sqlite.apply import usage_counters
from bleepstore.sqlite.maintenance import overhead_counting
from bleepstore.testing.metadata import Store
from bleepstore_testing.kits.metadata.kit_store import refused

from core.tests.sqlite.engine_store import store_of
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


@pytest.fixture
async def store(start_engine: Any, monkeypatch: pytest.MonkeyPatch) -> Store:
    """A store that treats three rows as many."""
    monkeypatch.setattr(usage_counters, "MAX_ROWS", 3)
    monkeypatch.setattr(overhead_counting, "INTERVAL", 0.01)
    return store_of(await start_engine())


async def test_large_bucket_is_counted_while_others_write(store: Store) -> None:
    bucket = await store.make_bucket()
    small = await store.make_bucket("small")
    for number in range(50):
        await store.put(bucket, str(number), size=0)
    await store.put(small, "k", size=0)
    await store.apply(SetQuota, owner=bucket.owner, max_bytes=1 << 40)

    chance = random.Random(1)
    async with asyncio.timeout(60):
        while store.engine._reader.uncounted_bucket() is not None:
            key = str(chance.randrange(100))
            if chance.random() < 0.5:
                await store.put(bucket, key, size=0)
            else:
                await store.delete(bucket, key)

    usage = await store.engine.usage(bucket.owner)
    assert usage.overhead > 1024 * usage.objects
    assert await store.engine.is_counted(bucket)
    await store.apply(SetQuota, owner=bucket.owner, max_bytes=usage.overhead)
    with refused(Reason.QUOTA_EXCEEDED):
        await store.put(bucket, "new", size=0)


async def test_count_of_a_quota_that_has_ended_is_not_added_to_the_next_one(store: Store) -> None:
    bucket = await store.make_bucket()
    for number in range(5):
        await store.put(bucket, str(number), size=0)
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=1 << 40)
    late_commands = await store.engine._scan.missing_overhead(bucket.owner, bucket.id)

    await store.apply(SetQuota, bucket=bucket.id)  # removes the quota
    await store.delete(bucket, "0")
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=1 << 40)
    for command in late_commands:
        await store.engine.apply(command)

    await async_wait_for(lambda: store.engine._reader.uncounted_bucket() is None)
    assert await store.engine.is_counted(bucket)


async def test_first_notification_configuration_also_completes_older_quotas(start_engine: Any) -> None:
    """It raises the feature level above the one from which quotas count metadata."""
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", size=0)
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=1 << 40)
    state = engine._writer._state
    state.connection.execute("UPDATE state SET feature_level = 4")  # as a release that counts sizes only
    state.connection.execute("DELETE FROM overhead")
    state.load()

    await store.apply(PutBucketDocument, bucket=bucket.id, name="notification", body=b"x")
    await store.put(bucket, "again", size=0)

    usage = await engine.usage(bucket.owner, bucket.id)
    assert usage.overhead > 2 * 1024
