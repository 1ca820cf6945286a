"""The deletion of a snapshot or a fork removes all of its data, and nothing else."""

import sqlite3
from contextlib import closing

import pytest
from bleepstore.metadata import MetadataDamaged, Reason
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.watch_commands import WatchBucket
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore_testing.kits.metadata.kit_store import START, Store, refused

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture
async def store(tmp_path):
    store = Store(lambda: SqliteEngine(tmp_path / "metadata.db", durable=False))
    await store.open()
    yield store
    await store.close()


@pytest.fixture
async def source(store):
    bucket = await store.make_bucket()
    await store.put(bucket, "a", blob="shared")
    await store.put(bucket, "z", size=0)
    return bucket


@pytest.fixture
async def fork(store, source):
    """It has its own versions, and a delete marker."""
    target = await store.apply(BeginCopy, source=source.id, is_fork=True, name="fork")
    fork = await finish(store, target)
    await store.apply(PutBucketDocument, bucket=fork.id, name="versioning", body=b"Enabled")
    await store.put(fork, "a", blob="a1")
    await store.put(fork, "a", blob="a2")
    await store.put(fork, "b", blob="b1")
    await store.delete(fork, "b")
    return fork


async def finish(store, target):
    is_finished = await store.apply(CopyRows, target=target, rows=100)
    assert is_finished
    copy = await store.engine.copy_reads.copy(target)
    return copy.bucket


@pytest.mark.parametrize(("rows", "steps"), [(0, 7), (2, 4), (100, 1)])
async def test_dropped_fork_releases_its_own_blobs_in_limited_steps(store, source, fork, rows, steps):
    await store.apply(DropBucket, target=fork.id)
    assert await store.engine.bucket("fork") is None
    with refused(Reason.NO_SUCH_BUCKET):
        await store.apply(DropBucket, target=fork.id)

    results = [await store.apply(DropRows, target=fork.id, rows=rows) for _ in range(steps + 1)]
    assert results == [False] * (steps - 1) + [True, True]
    assert await store.engine.copy_reads.copy(fork.id) is None
    assert await store.garbage() == ["a1", "a2", "b1"]

    await store.delete(source, "a")
    assert "shared" in await store.garbage()


async def test_rows_stay_unless_their_bucket_was_dropped(store, source, fork):
    target = await store.apply(BeginCopy, source=source.id, is_fork=False, name="s")
    snapshot = await finish(store, target)
    for bucket in (source, fork, snapshot):
        with refused(Reason.BUCKET_STATE):
            await store.apply(DropRows, target=bucket.id, rows=100)
        assert await store.find(bucket, "a")


@pytest.mark.parametrize("protection", ["object lock", "replication", "snapshot"])
async def test_protected_fork_is_not_dropped(store, fork, protection):
    reason = Reason.BUCKET_STATE
    if protection == "object lock":
        await store.apply(PutBucketDocument, bucket=fork.id, name="object-lock", body=b"")
    elif protection == "replication":
        await store.put(fork, "c", replica=Replica(version="1" * 32, modified=START))
    else:
        await store.apply(BeginCopy, source=fork.id, is_fork=False, name="s")
        reason = Reason.BUCKET_NOT_EMPTY
    with refused(reason):
        await store.apply(DropBucket, target=fork.id)
    assert await store.find(fork, "a")


async def test_dropping_a_running_copy_leaves_another_one_exact(store, source):
    dropped = await store.apply(BeginCopy, source=source.id, is_fork=False, name="dropped")
    running = await store.apply(BeginCopy, source=source.id, is_fork=False, name="running")
    await store.put(source, "later")

    await store.apply(DropBucket, target=dropped, only_unfinished=True)
    is_finished = await store.apply(DropRows, target=dropped, rows=100)
    assert is_finished

    await store.delete(source, "a")
    snapshot = await finish(store, running)
    await store.apply(DropBucket, target=running, only_unfinished=True)
    listing = await store.listing(snapshot)
    assert [entry.key for entry in listing.entries] == ["a", "z"]

    await store.apply(DropBucket, target=running)
    is_finished = await store.apply(DropRows, target=running, rows=100)
    assert is_finished
    assert await store.garbage() == ["shared"]


def damage(path, statement: str) -> None:
    """Change rows without their checksums, as a faulty disk does."""
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.execute(statement)


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE current SET blob = 'shared' WHERE blob = 'a2'",
        "UPDATE history SET blob = 'shared' WHERE blob = 'a1'",
        "DELETE FROM current WHERE blob = 'a2'",
    ],
)
async def test_damaged_row_of_a_dropped_fork_releases_no_blob(store, fork, tmp_path, statement):
    await store.apply(DropBucket, target=fork.id)
    damage(tmp_path / "metadata.db", statement)
    with pytest.raises(MetadataDamaged):
        await store.apply(DropRows, target=fork.id, rows=100)
    assert await store.garbage() == []


async def test_bucket_whose_damaged_name_looks_dropped_keeps_its_rows(store, fork, tmp_path):
    damage(tmp_path / "metadata.db", "UPDATE buckets SET name = '@ork' WHERE name = 'fork'")
    with pytest.raises(MetadataDamaged):
        await store.apply(DropRows, target=fork.id, rows=100)
    assert await store.garbage() == []


async def test_dropped_fork_is_announced_to_caches_and_watchers(store, fork):
    await store.apply(WatchBucket, bucket=fork.id, watcher="client", cursor=None, until=2 * START)
    await store.make_bucket("last-change")
    before = store.engine.iam_seq
    await store.apply(DropBucket, target=fork.id)
    assert store.engine.iam_seq > before
    assert await store.engine.watch_reads.last_number(fork.id, "client") is None
