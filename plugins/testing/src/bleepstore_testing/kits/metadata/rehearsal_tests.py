"""Stores for tests: the mark, and AgeBucket."""

from __future__ import annotations

from bleepstore.metadata import Lock, Reason
from bleepstore.metadata.rehearsal_commands import AgeBucket, MarkForTests

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, refused
from bleepstore_testing.kits.metadata.object_lock_tests import DAY, locked_bucket, put_locked, remove


def _can_be_marked(store: Store) -> bool:
    return store.engine.rehearsal_reads is not None and not store.engine.replicated


class RehearsalTests(KitBase):
    """Tests for engines that can hold a store for tests."""

    async def test_age_bucket_is_refused_without_mark(self, store: Store) -> None:
        """A store that was used cannot get the mark, so its locks cannot be shortened."""
        if not _can_be_marked(store):
            return
        bucket = await locked_bucket(store)
        version = await put_locked(store, bucket, mode="COMPLIANCE", until=store.now + DAY)
        with refused(Reason.NOT_FOR_TESTS):
            await store.apply(MarkForTests)
        with refused(Reason.NOT_FOR_TESTS):
            await store.apply(AgeBucket, bucket=bucket.id, milliseconds=2 * DAY)
        with refused(Reason.LOCKED):
            await remove(store, version)

    async def test_age_bucket_moves_times_of_one_bucket(self, store: Store) -> None:
        """A refused command moves none of them."""
        if not _can_be_marked(store):
            return
        await store.apply(MarkForTests)
        bucket = await locked_bucket(store)
        other = await store.make_bucket("other")
        until = store.now + DAY
        version = await put_locked(store, bucket, mode="COMPLIANCE", until=until, hold=True)
        upload = await store.begin(bucket, "u")
        untouched = await store.new_object(other, "k")
        for milliseconds in (-1, 0, bucket.created):
            with refused(Reason.BUCKET_STATE):
                await store.apply(AgeBucket, bucket=bucket.id, milliseconds=milliseconds)
        await store.apply(AgeBucket, bucket=bucket.id, milliseconds=DAY)
        aged = await store.engine.bucket(bucket.name)
        assert aged is not None
        assert aged.created == bucket.created - DAY
        assert (await store.object(bucket, "k")).modified == version.modified - DAY
        assert await store.engine.lock(version) == Lock(mode="COMPLIANCE", until=until - DAY, hold=True)
        assert (await store.upload(bucket, upload)).created == upload.created - DAY
        assert await store.object(other, "k") == untouched
