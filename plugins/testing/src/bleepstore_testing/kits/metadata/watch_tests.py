"""WatchBucket and ExpireWatches, for engines with ``watch_reads``."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.metadata import BucketRecord, Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.watch_commands import ALL_BUCKETS, WATCHED, ExpireWatches, WatchBucket, WatchReads

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, refused

NEVER = 1 << 60


def reads_of(store: Store) -> WatchReads:
    """The engine's reads for watches. Skips the test for an engine without watches."""
    if store.engine.watch_reads is None:
        pytest.skip("the engine does not watch buckets")
    return store.engine.watch_reads


async def watch(
    store: Store, bucket: BucketRecord, watcher: str, cursor: int | None = None, until: int | None = NEVER
) -> Any:
    """WatchBucket."""
    reads_of(store)
    return await store.apply(WatchBucket, bucket=bucket.id, watcher=watcher, cursor=cursor, until=until)


async def stored(store: Store, bucket: BucketRecord) -> list[tuple[int, str]]:
    """Number and key of the bucket's stored events."""
    return [(number, event.key) for number, event in await reads_of(store).events(bucket.id, 0, 100)]


async def is_watched(store: Store, bucket: BucketRecord) -> bool:
    """Whether the bucket has the document of watched buckets."""
    current = await store.engine.bucket(bucket.name)
    return current is not None and WATCHED in current.documents


class WatchTests(KitBase):
    """Tests of watched buckets."""

    async def test_watched_events_stay_until_all_watchers_have_read_them(self, store: Store) -> None:
        """Numbers are consecutive, also after all events were deleted."""
        bucket = await store.make_bucket()
        other = await store.make_bucket("other")
        await store.put(bucket, "before")
        assert await watch(store, bucket, "slow") == 0
        await store.put(bucket, "a")
        await store.put(other, "unwatched")
        assert await watch(store, bucket, "fast") == 1
        await store.put(bucket, "b")
        assert await watch(store, bucket, "fast", 2) == 2
        await store.reopen()
        assert await stored(store, bucket) == [(1, "a"), (2, "b")]
        assert await stored(store, other) == []
        await watch(store, bucket, "slow", 2)
        assert await stored(store, bucket) == []
        await store.delete(bucket, "a")
        assert await stored(store, bucket) == [(3, "a")]
        assert await reads_of(store).last_number(bucket.id, "slow") == 3

    async def test_watched_events_end_with_the_last_watch(self, store: Store) -> None:
        """An expired watch cannot be renewed, so its reader notices the gap."""
        bucket = await store.make_bucket()
        await watch(store, bucket, "crashed", until=1)
        await watch(store, bucket, "alive")
        await store.put(bucket, "a")
        assert await reads_of(store).has_expired(store.now)
        await store.apply(ExpireWatches)
        assert not await reads_of(store).has_expired(store.now)
        assert await watch(store, bucket, "crashed", 0) is None
        assert await reads_of(store).last_number(bucket.id, "crashed") is None
        assert await stored(store, bucket) == [(1, "a")]
        assert await is_watched(store, bucket)
        await watch(store, bucket, "alive", 0, until=None)
        await store.put(bucket, "b")
        assert await stored(store, bucket) == []
        assert not await is_watched(store, bucket)

    async def test_watched_events_are_separate_from_those_of_sinks(self, store: Store) -> None:
        """A sink for buckets with notifications gets none, and its cursor deletes none."""
        bucket = await store.make_bucket()
        await store.apply(c.FollowEvents, sinks=("kit",), followers=("kit",))
        await watch(store, bucket, "watcher")
        await store.put(bucket, "a")
        assert await store.engine.events("kit", 10) == []
        await store.apply(c.MoveCursor, sink="kit", seq=NEVER)
        assert await stored(store, bucket) == [(1, "a")]

    async def test_watch_of_all_buckets_includes_their_creation_and_deletion(self, store: Store) -> None:
        """It also holds after a restart."""
        reads_of(store)
        await store.apply(WatchBucket, bucket=ALL_BUCKETS, watcher="watcher", until=NEVER)
        await store.reopen()
        bucket = await store.make_bucket()
        await store.put(bucket, "a")
        await store.delete(bucket, "a")
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        events = await reads_of(store).events(ALL_BUCKETS, 0, 100)
        assert [(number, event.name, event.bucket) for number, event in events] == [
            (1, "s3:BucketCreated:*", "bucket"),
            (2, "s3:ObjectCreated:Put", "bucket"),
            (3, "s3:ObjectRemoved:Delete", "bucket"),
            (4, "s3:BucketRemoved:*", "bucket"),
        ]

    async def test_watch_ends_with_its_bucket(self, store: Store) -> None:
        """A new bucket with the same name is not watched."""
        bucket = await store.make_bucket()
        await watch(store, bucket, "watcher")
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        assert not await is_watched(store, await store.make_bucket())
        assert await reads_of(store).last_number(bucket.id, "watcher") is None
        with refused(Reason.NO_SUCH_BUCKET):
            await watch(store, bucket, "watcher", 0)
