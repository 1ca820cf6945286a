"""A node whose row differs from its checksum copies the database of another node."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataDamaged, MetadataFull
from bleepstore.metadata import commands as c
from bleepstore.problems import Problems
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.integrity import DAMAGED_METADATA, damaged_metadata, find_damage, record_hidden_damage
from bleepstore.sqlite.schema import connect
from bleepstore.testing.metadata import Store
from bleepstore_metadata_raft.cli.leave import leave
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.membership import in_service
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup import damaged_database

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


class Node(RaftEngine):
    """A node with a log in memory, which copies the database of ``source`` without HTTP."""

    source: Any
    copies = 0

    def __init__(self, folder: Path, log: Any) -> None:
        super().__init__(folder / "metadata.db", ClusterSettings(bind_addr=f"{folder.name}:1"))
        self._log = log

    async def _fetch(self, *, wait: bool) -> Path:
        target = self._beside("copy-fetched")
        target.write_bytes(b"".join([piece async for piece in self.source.copy()]))
        self.copies += 1
        return target


@pytest.fixture
async def pair(tmp_path: Path, memory_log: Any, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Any]:
    """Two nodes and their bucket, in which two objects share a blob."""
    monkeypatch.setattr(damaged_database, "INTERVAL", 0.05)
    monkeypatch.setattr(in_service, "BEAT", 200)
    one = Store(lambda: Node(tmp_path / "one", memory_log))
    two = Store(lambda: Node(tmp_path / "two", memory_log))
    two._ids = 1 << 32
    await one.open()
    await two.open()
    one.engine.source = two.engine
    two.engine.source = one.engine
    bucket = await one.make_bucket()
    await one.copy(bucket, "copy", await one.new_object(bucket, "k", blob="shared"))
    yield one, two, bucket
    await one.close()
    await two.close()


def damage(store: Store, statements: str) -> None:
    with closing(sqlite3.connect(store.engine._path, isolation_level=None)) as db:
        db.executescript(statements)


def rows(store: Store, query: str) -> list[Any]:
    with closing(connect(store.engine._path, read_only=True)) as db:
        return db.execute(query).fetchall()


def problems(store: Store) -> Any:
    return Problems(store.engine._path.parent).recorded(DAMAGED_METADATA)


def has_valid_checksums(store: Store) -> bool:
    with closing(connect(store.engine._path, read_only=True)) as db:
        db.execute("BEGIN")
        return checksummed_tables(db) == [*CHECKSUMMED] and not find_damage(db)


async def check_repaired(one: Store, two: Store, bucket: Any) -> None:
    await async_wait_for(lambda: two.engine.copies and not problems(two))
    await one.put(bucket, "later")
    await async_wait_for(lambda: two.engine._writer.seq == one.engine._writer.seq)
    for table in CHECKSUMMED:
        assert rows(two, f"SELECT * FROM {table}") == rows(one, f"SELECT * FROM {table}")
    assert has_valid_checksums(two)
    assert not two.engine._writer.has_failed


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE current SET size = size + 1",
        "UPDATE current SET key = CAST('j' AS BLOB) WHERE key = CAST('k' AS BLOB)",
        "UPDATE current SET etag = CAST(x'ff' AS TEXT)",
        "UPDATE current_seals SET seal = seal + 1",
        "UPDATE blobs SET refs = 3",
        "UPDATE blobs SET id = 'sharee'",
    ],
)
async def test_entry_that_meets_damage_makes_no_garbage(pair: Any, statement: str) -> None:
    one, two, bucket = pair
    damage(two, statement)
    await one.delete(bucket, "k")
    await check_repaired(one, two, bucket)
    assert rows(two, "SELECT * FROM garbage") == []


@pytest.mark.parametrize("change", ["seq = seq + 64", "blob = 'shared'"])
async def test_damaged_garbage_record_does_not_make_nodes_differ(pair: Any, change: str) -> None:
    one, two, bucket = pair
    await one.put(bucket, "gone", blob="gone")
    await one.delete(bucket, "gone")
    for store in two, one:
        await async_wait_for(store.garbage)
        await store.engine.forget_garbage(c.ForgetGarbage(id="", at=0, blobs=("gone",)), everywhere=False)
        if store is two:
            damage(two, f"UPDATE garbage SET {change}")
    await async_wait_for(lambda: not rows(one, "SELECT * FROM garbage"))
    await check_repaired(one, two, bucket)


@pytest.mark.parametrize("error", [DamagedRow("current"), ValueError("not JSON")])
async def test_command_that_fails_in_the_middle_of_a_query_gets_a_copy(pair: Any, error: Exception) -> None:
    one, two, bucket = pair
    state = two.engine._writer.replica._state

    def fail(command: c.Command) -> None:
        del state.apply
        unfinished = state.connection.execute("SELECT name FROM sqlite_master")
        assert unfinished.fetchone()
        raise error

    damage(two, "UPDATE current SET size = size + 1")
    state.apply = fail
    await one.delete(bucket, "k")
    await check_repaired(one, two, bucket)


async def test_copy_ends_hidden_damage(pair: Any) -> None:
    one, two, bucket = pair
    recorded = Problems(two.engine._path.parent)
    recorded.record(damaged_metadata("planted"))
    record_hidden_damage(two.engine._path)
    assert len(recorded.recorded()) == 2
    await check_repaired(one, two, bucket)
    assert not recorded.recorded()


async def test_damaged_node_gives_no_copy_and_both_report_it(pair: Any) -> None:
    one, two, bucket = pair
    for store in one, two:
        damage(store, "UPDATE current SET size = size + 1")
    with pytest.raises(MetadataDamaged):
        await two.find(bucket, "k")
    for store in one, two:
        await async_wait_for(lambda store=store: any("intact copy" in p.text for p in problems(store)))
        assert store.engine.copies == 0
    damage(one, "UPDATE current SET size = size - 1")
    # This node replaces its database too, and gives up the writes that are under way then.
    await async_wait_for(lambda: not problems(one))
    await check_repaired(one, two, bucket)


async def test_cache_from_before_a_copy_is_not_used_after_the_next_entry(pair: Any) -> None:
    one, two, bucket = pair
    follower = two.engine._writer.follower
    assert (await two.engine.bucket("bucket")).documents == bucket.documents
    async with follower.paused():
        await one.apply(c.PutBucketDocument, bucket=bucket.id, name="policy", body=b"{}")
        await follower.replace_database(await two.engine._fetch(wait=False))
    await two.engine.current()
    assert "policy" in (await two.engine.bucket("bucket")).documents


async def test_full_disk_refuses_checksums_and_waits_for_the_connection(pair: Any, monkeypatch: Any) -> None:
    _, two, bucket = pair
    writer = two.engine._writer
    monkeypatch.setattr(DiskReserve, "keep", lambda reserve: False)
    writer._reserve.give()
    with pytest.raises(MetadataFull):
        await two.engine.apply(FillChecksums(id="", at=0))
    async with writer.follower._applying:  # as if a thread applied an entry
        refused = writer.submit(c.CreateBucket(**two.stamp(), name="new", owner="o", region=""))
        await asyncio.sleep(0)
        assert not refused.done()
    with pytest.raises(MetadataFull):
        await refused
    assert await two.delete(bucket, "k")


async def test_new_log_and_leaving_keep_the_checksums(pair: Any) -> None:
    one, two, _ = pair
    await two.close()
    writer = one.engine._writer
    generation = Generation(number=1, first=writer.replica.index + 1, seq=writer.seq)
    async with writer.follower.paused():
        await writer.follower.change(writer.replica.begin_generation, generation)
        assert has_valid_checksums(one)
        await writer._log.renew(generation)
    writer.refusal = "stop at once"
    leave(two.engine._path)
    assert has_valid_checksums(two)
    assert rows(two, "SELECT applied_index FROM state") == [(0,)]  # else commands would skip no damaged row
