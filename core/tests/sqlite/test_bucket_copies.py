"""The commands of snapshots and forks, on a real engine."""

import pytest
from bleepstore.metadata import ObjectProperties, Reason
from bleepstore.metadata.bucket_copies import (
    MAX_RUNNING,
    BeginCopy,
    CopyRows,
    DropBucket,
    DropRows,
)
from bleepstore.metadata.commands import (
    CommitPart,
    CompleteUpload,
    Content,
    CreateBucket,
    CreateUpload,
    DeleteBucket,
    DeleteObject,
    PutBucketDocument,
    RestoreVersion,
    SetQuota,
)
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore.metadata.rehearsal_commands import MarkForTests
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.apply.overhead import OF_VERSION
from bleepstore_testing.kits.metadata.kit_store import OWNER, refused

from core.tests.sqlite.engine_store import store_of

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture
async def store(start_engine):
    return store_of(await start_engine())


@pytest.fixture
async def bucket(store):
    """It has an object in a file, one in the database, one in parts, and an empty one."""
    bucket = await store.make_bucket("photos")
    await store.put(bucket, "a", blob="a")
    await store.put(bucket, "b", data=b"small")
    await store.new_multipart(bucket, "c", {"c1": 10, "c2": 20})
    await store.put(bucket, "d", size=0)
    return bucket


async def begin(store, source, name="monday", *, is_fork=False):
    return await store.apply(BeginCopy, source=source.id, is_fork=is_fork, name=name)


async def finish(store, target):
    while not await store.apply(CopyRows, target=target, rows=2):
        pass
    return (await store.engine.copy_reads.copy(target)).bucket


async def new_snapshot(store, source):
    """A finished snapshot with the name "monday"."""
    return await finish(store, await begin(store, source))


async def new_fork(store, source):
    """A finished fork with the name "trial"."""
    return await finish(store, await begin(store, source, "trial", is_fork=True))


async def drop(store, target):
    await store.apply(DropBucket, target=target)
    while not await store.apply(DropRows, target=target, rows=2):
        pass


async def etags(store, bucket):
    page = await store.engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=100)
    return {entry.key: entry.etag for entry in page.entries}


async def test_snapshot_has_the_objects_of_its_moment_while_clients_write(store, bucket):
    before = await etags(store, bucket)

    target = await begin(store, bucket)
    await store.put(bucket, "a")
    await store.put(bucket, "bb")
    is_finished = await store.apply(CopyRows, target=target, rows=1)
    assert not is_finished
    await store.delete(bucket, "b")
    source = await store.object(bucket, "c")
    await store.apply(RenameObject, bucket=bucket.id, key="z", source="c", seq=source.seq)
    snapshot = await finish(store, target)

    assert await etags(store, snapshot) == before
    inline = await store.object(snapshot, "b", data=True)
    assert inline.data == b"small"
    multipart = await store.object(snapshot, "c")
    assert [span.blob for span in await store.spans(multipart)] == ["c1", "c2"]
    assert await store.engine.is_counted(snapshot)


async def test_blobs_become_garbage_after_their_last_holder(store, bucket):
    snapshot = await new_snapshot(store, bucket)
    fork = await new_fork(store, snapshot)
    for key in "abcd":
        await store.delete(bucket, key)

    await drop(store, snapshot.id)
    assert await store.garbage() == []

    await drop(store, fork.id)
    assert sorted(await store.garbage()) == ["a", "c1", "c2"]
    for table in ("blobs", "inline", "segments", "parts", "current", "bucket_copies", "copied_keys"):
        assert await store.engine.scan_rows(f"SELECT * FROM {table}", ()) == []
    await store.apply(DeleteBucket, bucket=bucket.id)


async def test_hidden_bucket_is_not_found_by_a_spelled_name_and_takes_no_writes(store, bucket):
    snapshot = await new_snapshot(store, bucket)
    engine = store.engine
    assert await engine.bucket(snapshot.name) == snapshot
    assert await engine.bucket("photos@monday") is None
    assert await engine.object("photos@monday", "a") == (None, None)
    assert await engine.upload("photos@monday", "a", "id") == (None, None)
    assert (await engine.all_buckets(after="", limit=10)).entries == [bucket]
    assert (await engine.copy_reads.hidden_buckets(after="", limit=10)).entries == [snapshot]
    with refused(Reason.NO_SUCH_BUCKET):
        await store.delete(snapshot, "a")


async def test_snapshot_is_found_by_its_name_and_by_its_version(store, bucket):
    reads = store.engine.copy_reads
    await new_snapshot(store, bucket)
    (snapshot,) = await reads.snapshots(bucket)
    assert await reads.snapshot(bucket, "monday") == snapshot
    assert await reads.snapshot(bucket, snapshot.origin.version) == snapshot
    assert await reads.snapshot(bucket, "") is None
    with refused(Reason.BUCKET_EXISTS):
        await begin(store, bucket)


async def test_fork_holds_its_name_and_opens_after_its_last_row(store, bucket):
    target = await begin(store, bucket, "trial", is_fork=True)
    assert await store.engine.bucket("trial") is None
    assert [copy.state for copy in await store.engine.copy_reads.unfinished()] == ["copying"]
    with refused(Reason.BUCKET_EXISTS):
        await store.make_bucket("trial")
    fork = await finish(store, target)
    assert await store.engine.bucket("trial") == fork
    await store.delete(fork, "a")
    assert "a" in await etags(store, bucket)


@pytest.mark.parametrize(("permission", "owner"), [("READ", OWNER), ("READ_ACP", "other")])
async def test_fork_has_no_acls_and_owns_only_objects_that_its_owner_could_read(
    store, bucket, permission, owner
):
    acl = f'[1,"other",[["{OWNER}","{permission}"]]]'.encode()
    await store.put(bucket, "e", properties=ObjectProperties(owner="other", acl=acl))
    fork = await new_fork(store, bucket)
    forked = await store.object(fork, "e")
    assert forked.properties == ObjectProperties(owner=owner)


async def test_running_copy_counts_in_full_for_the_quota_of_the_account(store, bucket):
    await store.apply(SetQuota, owner=OWNER, bucket=0, max_objects=9, max_bytes=10**6)
    target = await begin(store, bucket)
    with refused(Reason.QUOTA_EXCEEDED):
        await begin(store, bucket, "tuesday")
    await store.apply(CopyRows, target=target, rows=2)
    await store.put(bucket, "e")
    with refused(Reason.QUOTA_EXCEEDED):
        await store.put(bucket, "f")

    snapshot = await finish(store, target)
    assert await store.engine.is_counted(snapshot)
    assert len(await store.engine.copy_reads.snapshots(bucket)) == 1


@pytest.mark.parametrize(
    ("quota", "reserved"), [pytest.param(9, 4, id="near the quota"), pytest.param(15, 5, id="far from it")]
)
async def test_latest_versions_are_counted_only_near_the_quota(store, bucket, quota, reserved):
    await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
    await store.put(bucket, "a")
    await store.apply(SetQuota, owner=OWNER, bucket=0, max_objects=quota, max_bytes=None)

    target = await begin(store, bucket)

    copy = await store.engine.copy_reads.copy(target)
    assert copy.remaining == reserved


async def test_source_has_a_limited_number_of_running_copies(store, bucket):
    for number in range(MAX_RUNNING):
        await begin(store, bucket, f"s{number}")
    with refused(Reason.BUCKET_STATE):
        await begin(store, bucket)


async def test_rows_of_a_dropped_snapshot_wait_for_the_fork_that_reads_them(store, bucket):
    snapshot = await new_snapshot(store, bucket)
    target = await begin(store, snapshot, "trial", is_fork=True)
    await store.apply(DropBucket, target=snapshot.id)
    with refused(Reason.BUCKET_STATE):
        await store.apply(DropRows, target=snapshot.id, rows=10)

    fork = await finish(store, target)
    assert await etags(store, fork) == await etags(store, bucket)


async def test_only_copies_are_dropped_and_a_bucket_with_snapshots_is_not_deleted(store):
    empty = await store.make_bucket()
    await new_snapshot(store, empty)
    with refused(Reason.BUCKET_STATE):
        await store.apply(DropBucket, target=empty.id)
    with refused(Reason.BUCKET_NOT_EMPTY):
        await store.apply(DeleteBucket, bucket=empty.id)


async def test_version_is_restored_from_a_snapshot_of_the_same_bucket(store, bucket):
    snapshot = await new_snapshot(store, bucket)
    other = await store.make_bucket("other")
    old = await store.object(bucket, "c")
    await store.delete(bucket, "c")

    values = {"key": "c", "seq": old.seq, "latest": 0, "snapshot": snapshot.id}
    with refused(Reason.SOURCE_CHANGED):
        await store.apply(RestoreVersion, bucket=other.id, **values)
    await store.apply(RestoreVersion, bucket=bucket.id, **values)
    await drop(store, snapshot.id)

    restored = await store.object(bucket, "c")
    assert restored.etag == old.etag
    assert await store.garbage() == []


@pytest.mark.parametrize(("name", "is_fork"), [("monday@", False), ("a@b", True), ("", True)])
async def test_name_that_would_hide_a_copy_in_another_way_is_refused(store, bucket, name, is_fork):
    with refused(Reason.BUCKET_STATE):
        await begin(store, bucket, name, is_fork=is_fork)


def new_state(db, keys):
    """A bucket with the id 1, whose objects have two parts."""
    state = State(db)
    stamp = {"id": "0", "at": 1}
    state.apply(CreateBucket(**stamp, name="photos", owner=OWNER, region="r"))
    for key in keys:
        upload = {**stamp, "bucket": 1, "key": key, "upload": key}
        state.apply(CreateUpload(**upload, properties=ObjectProperties(owner="other"), initiator="i"))
        for number in (1, 2):
            content = Content(size=1, blob=f"{key}-{number}")
            state.apply(CommitPart(**upload, number=number, content=content, etag="e"))
        state.apply(CompleteUpload(**upload, generation=2, parts=((1, 2),), size=2, etag="e", checksum=None))
    return state


def test_damaged_row_does_not_stop_a_fork(new_database):
    db = new_database()
    state = new_state(db, "a")
    db.execute("UPDATE current SET attributes = '[{', acl = X'5b', blob = 'a'")
    target = state.apply(BeginCopy(id="0", at=1, source=1, is_fork=True, name="trial"))
    is_finished = state.apply(CopyRows(id="0", at=1, target=target, rows=10))
    assert is_finished
    assert db.execute("SELECT owner FROM current WHERE bucket_id = ?", (target,)).fetchall() == [("other",)]


def test_work_of_a_page_does_not_grow_with_the_bucket(new_database):
    def instructions(objects):
        db = new_database()
        state = new_state(db, map(str, range(objects)))
        stamp = {"id": "0", "at": 1}
        counts = []
        target = state.seq + 1
        db.set_progress_handler(lambda: counts.append(1), 10)
        state.apply(BeginCopy(**stamp, source=1, is_fork=True, name="trial"))
        state.apply(DeleteObject(**stamp, bucket=1, key="5"))
        state.apply(CopyRows(**stamp, target=target, rows=9))
        db.set_progress_handler(None, 0)
        state.apply(CopyRows(**stamp, target=target, rows=3 * objects - 12))
        db.set_progress_handler(lambda: counts.append(1), 10)
        state.apply(CopyRows(**stamp, target=target, rows=9))
        state.apply(DropBucket(**stamp, target=target))
        state.apply(DropRows(**stamp, target=target, rows=9))
        return len(counts)

    assert instructions(100) < 1.05 * instructions(10)


def test_dropped_fork_settles_no_restores(new_database):
    """The task of cold storage may have chosen the fork before it was dropped."""
    db = new_database()
    stamp = {"id": "0", "at": 1}
    state = State(db)
    state.apply(MarkForTests(**stamp))
    state.save()
    state = new_state(db, "a")
    fork = state.apply(BeginCopy(**stamp, source=1, is_fork=True, name="trial"))
    state.apply(CopyRows(**stamp, target=fork, rows=10))
    state.apply(StartRestore(**stamp, bucket=fork, key="a", seq=5, duration=1, days=1))
    state.apply(DropBucket(**stamp, target=fork))

    settled = state.apply(SettleRestores(id="0", at=9, bucket=fork))

    assert settled == {"completed": 0, "expired": 0}


def test_copied_annotations_leave_the_reservation_of_a_quota(new_database):
    db = new_database()
    state = new_state(db, "ab")
    stamp = {"id": "0", "at": 1}
    state.apply(SetQuota(**stamp, owner=OWNER, max_bytes=10**6))
    annotation = Annotation(name="n", size=1, etag="e", modified=1, blob="note")
    state.apply(PutAnnotation(**stamp, bucket=1, key="a", seq=5, annotation=annotation, data=b"x"))
    target = state.apply(BeginCopy(**stamp, source=1, is_fork=False, name="monday"))
    state.apply(CopyRows(**stamp, target=target, rows=1))

    # Only the key "b" is still to be copied.
    uncopied_bytes = db.execute(f"SELECT size + {OF_VERSION} FROM current WHERE key = X'62'").fetchall()
    assert db.execute("SELECT bytes FROM bucket_copies").fetchall() == uncopied_bytes
