"""Object lock: no command deletes a locked version before the lock has ended."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.metadata import BucketRecord, Lock, ObjectProperties, ObjectRecord, Reason, lifecycle_rules
from bleepstore.metadata import commands as c
from bleepstore.metadata.default_retention import DefaultRetention, dump_default

from bleepstore_testing.kits.metadata.kit_store import OWNER, Store, refused

DAY = lifecycle_rules.DAY


async def locked_bucket(store: Store, default: DefaultRetention | None = None) -> BucketRecord:
    """A bucket with object lock."""
    documents = {"versioning": b"Enabled", "object-lock": dump_default(default)}
    return await store.make_bucket(documents=documents)


async def put_locked(store: Store, bucket: BucketRecord, key: str = "k", **lock: Any) -> ObjectRecord:
    """Write an object with its own lock."""
    properties = ObjectProperties(owner=OWNER, lock=Lock(**lock) if lock else None)
    return await store.new_object(bucket, key, properties=properties)


async def remove(store: Store, version: ObjectRecord, **values: Any) -> Any:
    """Delete a version permanently."""
    return await store.apply(
        c.DeleteObject, bucket=version.bucket, key=version.key, version=version.version, **values
    )


async def lock(store: Store, version: ObjectRecord, **values: Any) -> None:
    """LockVersion."""
    named = {"bucket": version.bucket, "key": version.key, "version": version.version, "seq": version.seq}
    await store.apply(c.LockVersion, **named, **values)


class LockTests:
    """Retention, legal hold, and the default of a bucket."""

    @pytest.mark.parametrize("mode", ["GOVERNANCE", "COMPLIANCE"])
    async def test_retained_version_is_removed_after_its_end(self, store: Store, mode: str) -> None:
        """An earlier removal is refused, unless the client may bypass mode GOVERNANCE."""
        bucket = await locked_bucket(store)
        until = store.now + DAY
        version = await put_locked(store, bucket, mode=mode, until=until)
        assert await store.engine.lock(version) == Lock(mode=mode, until=until)
        with refused(Reason.LOCKED):
            await remove(store, version)
        if mode == "COMPLIANCE":
            with refused(Reason.LOCKED):
                await remove(store, version, bypass=True)
            store.now = until - 1001
            with refused(Reason.LOCKED):
                await remove(store, version, bypass=True)
            store.now = until - 1000
        await remove(store, version, bypass=mode == "GOVERNANCE")
        assert await store.find(bucket, "k", version.version) is None
        assert await store.engine.lock(version) is None

    async def test_legal_hold_ends_by_command_alone(self, store: Store) -> None:
        """Neither time nor a bypass ends it."""
        bucket = await locked_bucket(store)
        version = await put_locked(store, bucket, hold=True)
        store.now += 1000 * 365 * DAY
        with refused(Reason.LOCKED):
            await remove(store, version, bypass=True)
        await lock(store, version, hold=False)
        assert await store.engine.lock(version) == Lock(hold=False)
        await remove(store, version)

    async def test_retention_in_force_is_made_longer_and_no_shorter(self, store: Store) -> None:
        """The rule applies to both modes. The mode cannot be changed either."""
        bucket = await locked_bucket(store)
        until = store.now + 10 * DAY
        for mode, other in (("GOVERNANCE", "COMPLIANCE"), ("COMPLIANCE", "GOVERNANCE")):
            version = await put_locked(store, bucket, mode=mode, until=until)
            await lock(store, version, mode=mode, until=until + DAY)
            for change in (
                {"mode": mode, "until": until},
                {"mode": other, "until": until + 2 * DAY},
                {"mode": None, "until": None},
            ):
                with refused(Reason.LOCKED):
                    await lock(store, version, **change)
                if mode == "COMPLIANCE":
                    with refused(Reason.LOCKED):
                        await lock(store, version, bypass=True, **change)
            assert await store.engine.lock(version) == Lock(mode=mode, until=until + DAY)
            if mode == "GOVERNANCE":
                await lock(store, version, bypass=True, mode=None, until=None)
                assert await store.engine.lock(version) == Lock()

    async def test_locked_version_survives_what_comes_after_it(self, store: Store) -> None:
        """New versions, delete markers, their deletion, and an attempt to delete the bucket."""
        bucket = await locked_bucket(store)
        version = await put_locked(store, bucket, mode="COMPLIANCE", until=store.now + DAY)
        newest = await store.new_object(bucket, "k")
        await store.apply(c.DeleteObject, bucket=bucket.id, key="k")
        await remove(store, newest)
        with refused(Reason.BUCKET_NOT_EMPTY):
            await store.apply(c.DeleteBucket, bucket=bucket.id)
        with refused(Reason.LOCKED):
            await remove(store, version)
        found = await store.find(bucket, "k", version.version)
        assert found is not None
        assert found.blob == version.blob

    async def test_default_counts_from_the_command_that_makes_a_version(self, store: Store) -> None:
        """A new default does not change existing versions."""
        bucket = await locked_bucket(store, DefaultRetention("GOVERNANCE", 2, "Days"))
        first = await put_locked(store, bucket)
        assert await store.engine.lock(first) == Lock(mode="GOVERNANCE", until=first.modified + 2 * DAY)
        upload = await store.begin_with_parts(bucket, "m")
        store.now += DAY
        document = dump_default(DefaultRetention("COMPLIANCE", 1, "Years"))
        await store.apply(c.PutBucketDocument, bucket=bucket.id, name="object-lock", body=document)
        await store.complete(bucket, upload, (1, 1))
        made = await store.object(bucket, "m")
        assert await store.engine.lock(made) == Lock(mode="COMPLIANCE", until=made.modified + 365 * DAY)
        assert await store.engine.lock(first) == Lock(mode="GOVERNANCE", until=first.modified + 2 * DAY)

    async def test_lock_of_a_request_wins_over_the_default(self, store: Store) -> None:
        """It wins even if it ends earlier. If the request has only a legal hold, the default applies."""
        bucket = await locked_bucket(store, DefaultRetention("COMPLIANCE", 2, "Days"))
        until = store.now + DAY
        own = await put_locked(store, bucket, mode="GOVERNANCE", until=until)
        assert await store.engine.lock(own) == Lock(mode="GOVERNANCE", until=until)
        held = await put_locked(store, bucket, hold=True)
        assert await store.engine.lock(held) == Lock(
            mode="COMPLIANCE", until=held.modified + 2 * DAY, hold=True
        )
        properties = ObjectProperties(owner=OWNER, lock=Lock(mode="GOVERNANCE", until=until))
        made = await store.new_multipart(bucket, "m", properties=properties)
        assert await store.engine.lock(made) == Lock(mode="GOVERNANCE", until=until)
        await store.copy(bucket, "copy", made)
        copy = await store.object(bucket, "copy")
        assert await store.engine.lock(copy) == Lock(mode="COMPLIANCE", until=copy.modified + 2 * DAY)

    async def test_object_lock_is_never_turned_off(self, store: Store) -> None:
        """It needs versioning, which then cannot be suspended either."""
        bucket = await store.make_bucket()
        put: Any = {"bucket": bucket.id, "name": "object-lock", "body": b""}
        for status in (None, b"Suspended"):
            if status is not None:
                await store.apply(c.PutBucketDocument, bucket=bucket.id, name="versioning", body=status)
            with refused(Reason.BUCKET_STATE):
                await store.apply(c.PutBucketDocument, **put)
        await store.apply(c.PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
        await store.apply(c.PutBucketDocument, **put)
        for name, body in (("versioning", b"Suspended"), ("versioning", None), ("object-lock", None)):
            with refused(Reason.BUCKET_STATE):
                await store.apply(c.PutBucketDocument, bucket=bucket.id, name=name, body=body)
        await store.apply(c.PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
