"""The queue of bucket replication and replicas, for engines with ``replication``."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.metadata import BucketRecord, Reason, VersionEntry
from bleepstore.metadata import commands as c
from bleepstore.metadata.replication import (
    COMPLETED,
    DATA,
    FAILED,
    PENDING,
    REFUSING,
    REPLICA,
    REPLICATION,
    TAGS,
    Copy,
    QueuedVersion,
    Replica,
    ReplicationReads,
)
from bleepstore.metadata.replication_commands import RecordAttempt, RecordTarget, WalkExisting

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, refused

_RULES = (
    b"<ReplicationConfiguration><Role/><Rule><ID>rule</ID><Status>Enabled</Status><Prefix>in/</Prefix>"
    b"<Destination><Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"
)


async def _add_rules(store: Store, bucket: BucketRecord, *, walk: bool = True) -> None:
    await store.apply(c.PutBucketDocument, bucket=bucket.id, name=REPLICATION, body=_RULES)
    while walk:
        walk = await store.apply(WalkExisting, bucket=bucket.id, target="far", keys=2)


async def _record(store: Store, bucket: BucketRecord, queued: QueuedVersion, **outcome: Any) -> None:
    place = {"bucket": bucket.id, "target": "far", "key": queued.key, "seq": queued.seq}
    await store.apply(RecordAttempt, **place, changed=queued.changed, **outcome)


async def _status(store: Store, key: str) -> str | None:
    bucket, version = await store.engine.object("bucket", key)
    assert bucket is not None
    assert version is not None
    assert store.engine.replication is not None
    return await store.engine.replication.status(bucket, version)


class ReplicationTests(KitBase):
    """WalkExisting, RecordAttempt, RecordTarget, and writes with ``replica``."""

    @pytest.fixture
    async def source(self, store: Store) -> BucketRecord:
        """A bucket with versioning. Skips the test if the engine does not support replication."""
        if store.engine.replication is None:
            pytest.skip("the engine does not support replication")
        bucket = await store.make_bucket()
        await store.apply(c.PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
        return bucket

    @pytest.fixture
    def queue(self, store: Store, source: BucketRecord) -> ReplicationReads | None:
        """The reads of the engine, until it is reopened."""
        return store.engine.replication

    async def test_matching_writes_stay_queued_over_a_restart(
        self, store: Store, source: BucketRecord
    ) -> None:
        """Versions and delete markers are queued in their order."""
        await _add_rules(store, source)
        await store.put(source, "in/a")
        await store.delete(source, "in/a")
        await store.put(source, "out")
        await store.reopen()
        reads = store.engine.replication
        assert reads is not None
        assert await reads.queued_keys(source.id, "far", PENDING, after="", limit=9) == ["in/a"]
        queued = await reads.queued_versions(source.id, "far", "in/a")
        assert [(version.marker, version.work) for version in queued] == [(False, DATA), (True, DATA)]
        assert [(one.rule, one.pending, one.failed) for one in await reads.backlogs(source.id)] == [
            ("rule", 2, 0)
        ]

    async def test_walk_queues_existing_versions_once(
        self, store: Store, source: BucketRecord, queue: ReplicationReads
    ) -> None:
        """A second walk skips the versions that the ledger has."""
        keys = [f"in/{number}" for number in range(5)]
        for key in keys:
            await store.put(source, key)
        await _add_rules(store, source, walk=False)
        assert await _status(store, keys[0]) == PENDING
        await _add_rules(store, source)
        (first,) = await queue.queued_versions(source.id, "far", keys[0])
        await _record(store, source, first, copy=("theirs", "etag"))
        await _add_rules(store, source)
        assert await queue.queued_keys(source.id, "far", PENDING, after="", limit=9) == keys[1:]
        assert await queue.copy(source.id, "far", keys[0], first.seq) == Copy(first.seq, "theirs", "etag")

    async def test_change_during_an_attempt_stays_queued(
        self, store: Store, source: BucketRecord, queue: ReplicationReads
    ) -> None:
        """The attempt has read the version before its change."""
        await _add_rules(store, source)
        await store.put(source, "in/a")
        (first,) = await queue.queued_versions(source.id, "far", "in/a")
        await store.put_document(source, "in/a", "tags", b"a=1")
        await _record(store, source, first, copy=("theirs", "etag"), done=TAGS)
        (second,) = await queue.queued_versions(source.id, "far", "in/a")
        assert second.work == TAGS
        assert await _status(store, "in/a") == PENDING
        await _record(store, source, second, done=TAGS)
        assert await _status(store, "in/a") == COMPLETED

    async def test_failed_version_and_refusing_target_show_as_failed(
        self, store: Store, source: BucketRecord, queue: ReplicationReads
    ) -> None:
        """Both errors are stored."""
        await _add_rules(store, source)
        for key in ("in/a", "in/b"):
            await store.put(source, key)
        (first,) = await queue.queued_versions(source.id, "far", "in/a")
        await _record(store, source, first, state=FAILED, error="too large")
        assert [await _status(store, key) for key in ("in/a", "in/b")] == [FAILED, PENDING]
        assert [(one.error, one.error_key) for one in await queue.backlogs(source.id)] == [
            ("too large", "in/a")
        ]
        await store.apply(RecordTarget, bucket=source.id, target="far", state=REFUSING, error="wrong keys")
        assert await _status(store, "in/b") == FAILED
        assert [(one.state, one.error) for one in await queue.targets()] == [(REFUSING, "wrong keys")]

    async def test_deleted_version_leaves_the_queue(
        self, store: Store, source: BucketRecord, queue: ReplicationReads
    ) -> None:
        """A version that is deleted by its id is never sent."""
        await _add_rules(store, source)
        committed = await store.put(source, "in/a")
        await store.delete(source, "in/a", version=committed.version)
        assert await queue.backlogs(source.id) == []

    async def test_replicas_are_sorted_by_date_and_are_not_queued(
        self, store: Store, source: BucketRecord, queue: ReplicationReads
    ) -> None:
        """They keep their ids, and a second one with the same id is refused."""
        await _add_rules(store, source)
        first, second, third = (Replica(version=digit * 32, modified=int(digit)) for digit in "123")
        await store.put(source, "in/a", replica=third)
        await store.put(source, "in/a", replica=first)
        await store.delete(source, "in/a", replica=second)
        with refused(Reason.REPLICA_EXISTS):
            await store.put(source, "in/a", replica=first)
        page = await store.engine.list_versions(source.id, prefix="", delimiter="", after=("", ""), limit=9)
        listed = [
            (one.version, one.modified, one.is_latest)
            for one in page.entries
            if isinstance(one, VersionEntry)
        ]
        assert listed == [(third.version, 3, True), (second.version, 2, False), (first.version, 1, False)]
        assert (await store.engine.object("bucket", "in/a", first.version))[1] is not None
        assert await _status(store, "in/a") == REPLICA
        assert await queue.backlogs(source.id) == []
