"""Usage and quotas: counts equal a full listing after any writes, and no write exceeds a quota."""

from __future__ import annotations

import contextlib
import random
from functools import partial

from bleepstore.metadata import (
    BucketRecord,
    ObjectEntry,
    ObjectProperties,
    Reason,
    Refused,
    UploadRecord,
    Usage,
)
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused
from bleepstore_testing.kits.metadata.native_layout_tests import a_put, published, reserve
from bleepstore_testing.kits.metadata.race_tests import outcomes


async def listed(store: Store, bucket: BucketRecord) -> Usage:
    """The usage of a bucket, counted with a full listing."""
    page = await store.listing(bucket)
    uploads = await store.uploads(bucket)
    sizes = [entry.size for entry in page.entries if isinstance(entry, ObjectEntry)]
    parts = [
        part.size
        for upload in uploads.entries
        if isinstance(upload, UploadRecord)
        for part in await store.engine.parts(upload.segments)
    ]
    return Usage(
        owner=bucket.owner,
        bucket=bucket.id,
        objects=len(sizes),
        bytes=sum(sizes),
        parts=len(parts),
        part_bytes=sum(parts),
    )


async def limit_bytes(
    store: Store,
    bucket: BucketRecord,
    spare: int,
    *,
    of_account: bool = False,
    max_objects: int | None = None,
) -> int:
    """Set a quota that leaves space for a number of bytes. Returns the bytes that it counts now.

    An engine may count more than sizes (``Usage.overhead``), and does so from the first quota on.
    """
    holder = {"owner": bucket.owner} if of_account else {"bucket": bucket.id}
    await store.apply(c.SetQuota, **holder, max_bytes=1 << 40)
    used = await store.engine.usage(bucket.owner, 0 if of_account else bucket.id)
    counted = used.bytes + used.part_bytes + used.overhead
    await store.apply(c.SetQuota, **holder, max_bytes=counted + spare, max_objects=max_objects)
    return counted


async def do_something(store: Store, buckets: list[BucketRecord], chance: random.Random) -> None:
    """A random write to one of the buckets, which may be refused."""
    bucket = chance.choice(buckets)
    key = chance.choice("abcdef")
    size = chance.randrange(20)
    number = chance.randrange(1, 4)
    uploads = await store.uploads(bucket)
    found = await store.find(chance.choice(buckets), chance.choice("abcdef"))
    upload = chance.choice([one for one in uploads.entries if isinstance(one, UploadRecord)] or [None])
    match chance.randrange(8):
        case 0 | 1:
            await store.put(bucket, key, size=size)
        case 2:
            await store.put(bucket, key, size=size, condition=c.Condition(if_none_match=True))
        case 3 if found is not None:
            await store.copy(bucket, key, found)
        case 4:
            await store.delete(bucket, key)
        case 5 if upload is not None and found is not None and chance.random() < 0.5:
            await store.copy_part(upload, number, found, 0, found.size // 2)
        case 5 if upload is not None:
            await store.part(upload, number, size=size)
        case 6 if upload is not None and (parts := await store.engine.parts(upload.segments)):
            await store.complete(bucket, upload, *((part.number, part.number) for part in parts[-2:]))
        case 7 if upload is not None and chance.random() < 0.3:
            await store.abort(upload)
        case _:
            await store.begin(bucket, key)


class UsageTests(KitBase):
    """Usage counts and quotas."""

    async def test_counts_equal_a_full_listing_after_any_writes(self, store: Store) -> None:
        """The counts of each bucket, and of an account that owns some of them, also survive a restart."""
        chance = random.Random(15)  # noqa: S311 - the same writes every time
        buckets = [await store.make_bucket(f"bucket-{number}") for number in range(12)]
        buckets.append(await store.make_bucket("of-another", owner="another"))
        for step in range(500):
            with contextlib.suppress(Refused):
                await do_something(store, buckets[step // 40 :], chance)
            if step % 20 == 19:
                for bucket in buckets:
                    assert await store.engine.usage(bucket.owner, bucket.id) == await listed(store, bucket)
                    assert await store.engine.is_counted(bucket)
            if step % 150 == 149:
                await store.reopen()
        held = [await listed(store, bucket) for bucket in buckets[:-1]]
        together = Usage(
            owner=OWNER,
            objects=sum(one.objects for one in held),
            bytes=sum(one.bytes for one in held),
            parts=sum(one.parts for one in held),
            part_bytes=sum(one.part_bytes for one in held),
        )
        assert together.objects > 10 < together.parts
        assert await store.engine.usage(OWNER) == together

    async def test_deleted_bucket_counts_nothing(self, store: Store) -> None:
        """The bucket's unfinished uploads no longer count, even if upkeep has not removed them yet."""
        bucket = await store.make_bucket()
        await store.begin_with_parts(bucket, "k")
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        assert await store.engine.usage(OWNER) == Usage(owner=OWNER)
        again = await store.make_bucket()
        assert await store.engine.usage(OWNER, again.id) == Usage(owner=OWNER, bucket=again.id)

    async def test_write_beyond_a_quota_is_refused_and_changes_nothing(self, store: Store) -> None:
        """Each kind of write is tried with the quotas of the bucket and its owner, in bytes and objects."""
        for name in ("bytes", "objects", "account-bytes", "account-objects"):
            bucket = await store.make_bucket(name, owner=name)
            of_account = name.startswith("account")
            limited = {"owner": name} if of_account else {"bucket": bucket.id}
            found = await store.new_object(bucket, "k", size=60)
            if name.endswith("bytes"):
                await limit_bytes(store, bucket, 40, of_account=of_account)
            else:
                await store.apply(c.SetQuota, **limited, max_objects=1)
            await store.reopen()
            before = await store.everything(bucket)
            with refused(Reason.QUOTA_EXCEEDED) as caught:
                await store.put(bucket, "other", size=41)
            assert caught.value.detail.startswith("The bucket")
            with refused(Reason.QUOTA_EXCEEDED):
                await store.copy(bucket, "copy", found)
            assert await store.everything(bucket) == before
            await store.put(bucket, "k", size=100)
            await store.apply(c.SetQuota, **limited)
            await store.put(bucket, "other", size=41)

    async def test_parts_count_from_their_upload_on(self, store: Store) -> None:
        """An upload is refused at the first part that exceeds the quota, not at its completion."""
        bucket = await store.make_bucket()
        upload = await store.begin(bucket, "k")
        await store.part(upload, 1, size=60)
        await limit_bytes(store, bucket, 40, max_objects=1)
        with refused(Reason.QUOTA_EXCEEDED):
            await store.part(upload, 2, size=41)
        await store.part(upload, 1, size=100)
        await store.complete(bucket, upload, (1, 1))
        with refused(Reason.QUOTA_EXCEEDED):
            await store.begin(bucket, "other")
        source = await store.object(bucket, "k")
        with refused(Reason.QUOTA_EXCEEDED):
            await store.copy_part(await store.begin(bucket, "k"), 1, source, 0, 1)

    async def test_bucket_over_its_quota_can_be_made_smaller(self, store: Store) -> None:
        """Setting a quota deletes nothing."""
        bucket = await store.make_bucket()
        for key in "ab":
            await store.put(bucket, key, size=100)
        await store.apply(c.SetQuota, bucket=bucket.id, max_bytes=10, max_objects=1)
        await store.put(bucket, "a", size=99)
        with refused(Reason.QUOTA_EXCEEDED):
            await store.put(bucket, "a", size=100)
        await store.delete(bucket, "b")
        with refused(Reason.QUOTA_EXCEEDED):
            await store.put(bucket, "c", size=0)

    async def test_writes_at_once_do_not_pass_a_quota(self, store: Store) -> None:
        """The quota is not exceeded by one object or by one byte."""
        bucket = await store.make_bucket()
        await store.apply(c.SetQuota, bucket=bucket.id, max_objects=20)
        await store.put(bucket, "first", size=10)
        each = await limit_bytes(store, bucket, 0, of_account=True)
        await store.apply(c.SetQuota, owner=OWNER, max_bytes=17 * each)
        done, refusals = await outcomes(*(store.put(bucket, str(number), size=10) for number in range(32)))
        assert len(done) == 16
        assert set(refusals) == {Reason.QUOTA_EXCEEDED}
        assert (await listed(store, bucket)).bytes == 170

    async def test_writes_that_are_being_published_count_for_a_quota(self, store: Store) -> None:
        """Native layout: they were decided before, and cannot be refused any more."""
        bucket = await store.make_bucket()
        first, one, two, three = (a_put(store, bucket, key) for key in ("first", "one", "two", "three"))
        await reserve(store, first, "r-0")
        await store.engine.apply(published(first, "t", "r-0"))
        each = await limit_bytes(store, bucket, 0)
        await store.apply(c.SetQuota, bucket=bucket.id, max_bytes=3 * each)
        await store.apply(c.SetQuota, owner=OWNER, max_objects=3)
        await reserve(store, one, "r-1")
        await reserve(store, two, "r-2")
        with refused(Reason.QUOTA_EXCEEDED):
            await reserve(store, three, "r-3")
        await store.engine.apply(published(one, "t", "r-1"))
        with refused(Reason.QUOTA_EXCEEDED):
            await reserve(store, three, "r-3")
        await store.apply(c.Release, bucket=bucket.id, key="two", reservation="r-2")
        await reserve(store, three, "r-3")
        await store.engine.apply(published(three, "t", "r-3"))
        assert await listed(store, bucket) == Usage(owner=OWNER, bucket=bucket.id, objects=3, bytes=9)

    async def test_quota_counts_what_is_known_of_objects(self, store: Store) -> None:
        """Empty versions, uploads and tags must not be able to fill the disk. Deletions still work."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", size=0)
        await limit_bytes(store, bucket, 0)
        if not (await store.engine.usage(bucket.owner, bucket.id)).overhead:
            return  # an engine may count only sizes
        big = ObjectProperties(owner=OWNER, tags=bytes(1001), acl=bytes(1000))
        for needed_bytes, write in (
            (1024, partial(store.put, bucket, "empty", size=0)),
            (1024, partial(store.begin, bucket, "k")),
            (1000, partial(store.put_document, bucket, "k", "tags", bytes(1001))),
            (1000, partial(store.put, bucket, "k", size=0, properties=big)),
        ):
            await limit_bytes(store, bucket, needed_bytes - 1)
            with refused(Reason.QUOTA_EXCEEDED):
                await write()
            await limit_bytes(store, bucket, needed_bytes + 100)
            await write()
        used = await store.engine.usage(bucket.owner, bucket.id)
        assert used.bytes == 0
        assert used.objects == 2
        assert used.overhead > 5 * 1024
        await limit_bytes(store, bucket, 0)
        await store.put_document(bucket, "k", "tags", None)
        await store.delete(bucket, "k")
        await store.delete(bucket, "empty")
        for upload in (await store.uploads(bucket)).entries:
            assert isinstance(upload, UploadRecord)
            await store.abort(upload)
        assert (await store.engine.usage(bucket.owner, bucket.id)).overhead == 0

    async def test_limited_buckets_are_counted_right_after_any_writes(self, store: Store) -> None:
        """Some writes are refused, and only some buckets have a quota."""
        chance = random.Random(16)  # noqa: S311 - the same writes every time
        buckets = [await store.make_bucket(f"bucket-{number}") for number in range(12)]
        await store.apply(c.PutBucketDocument, bucket=buckets[0].id, name="versioning", body=b"Enabled")
        for step in range(400):
            if step % 50 == 10:
                await store.apply(c.SetQuota, owner=OWNER, max_bytes=chance.choice([None, 50_000]))
                await limit_bytes(store, chance.choice(buckets), chance.randrange(10_000))
            with contextlib.suppress(Refused):
                await do_something(store, buckets[: 1 + step // 40], chance)
            if step % 20 == 19:
                for bucket in buckets:
                    assert await store.engine.is_counted(bucket)

    async def test_many_buckets_are_read_at_once_and_quotas_by_bucket(self, store: Store) -> None:
        """``usages`` and ``quotas`` return the same as ``usage``."""
        buckets = [await store.make_bucket(name) for name in ("a", "b", "c")]
        await store.put(buckets[1], "k", size=7)
        engine = store.engine
        assert await engine.usages(buckets[:2]) == [await engine.usage(OWNER, one.id) for one in buckets[:2]]
        assert not await engine.quotas(buckets[1])
        await store.apply(c.SetQuota, bucket=buckets[1].id, max_objects=5)
        assert list(await engine.quotas(buckets[1])) == [await engine.usage(OWNER, buckets[1].id)]
        await store.apply(c.SetQuota, owner=OWNER, max_bytes=10_000)
        assert [used.bucket for used in await engine.quotas(buckets[1])] == [buckets[1].id, 0]
        assert list(await engine.quotas(buckets[0])) == [await engine.usage(OWNER)]

    async def test_quota_of_an_absent_bucket_is_refused(self, store: Store) -> None:
        """The bucket may have been deleted in the meantime."""
        with refused(Reason.NO_SUCH_BUCKET):
            await store.apply(c.SetQuota, bucket=77, max_bytes=1)
