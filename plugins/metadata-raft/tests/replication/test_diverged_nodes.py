"""A node whose metadata, log or clock differs from the others stops or refuses writes."""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import (
    MetadataBusy,
    MetadataFailed,
    MetadataUnavailable,
)
from bleepstore.sqlite import schema
from bleepstore.sqlite.copying import copy_database
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.membership import clock_check
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.problems.node_problems import stop_problems
from bleepstore_metadata_raft.replication.replica import Replica

from tests.support.cluster.memory_nodes import nodes
from tests.support.waiting import async_wait_for

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


async def test_node_with_different_metadata_stops_and_reports_it(
    nodes: Any, caplog: pytest.LogCaptureFixture
) -> None:
    one = await nodes("one")
    two = await nodes("two")
    odd = await nodes("odd")
    odd.engine._writer.replica._chain = b"as if an entry had been another one"
    bucket = await one.make_bucket()
    await async_wait_for(lambda: odd.engine._writer.has_failed)
    assert "this node's metadata differs" in caplog.text
    with pytest.raises(MetadataBusy, match="this node's metadata differs"):
        await odd.put(bucket, "k")
    with pytest.raises(MetadataUnavailable, match="this node's metadata differs"):
        await odd.engine.check()
    await async_wait_for(lambda: odd.engine.strong)
    with pytest.raises(MetadataBusy, match="this node's metadata differs"):
        await odd.engine.current()
    await two.put(bucket, "k")
    await two.engine.check()
    await odd.close()
    with pytest.raises(MetadataFailed, match="copies the metadata from another node"):
        await odd.open()


async def test_node_ahead_of_the_log_stops_until_a_new_log_begins(nodes: Any, memory_log: Any) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    kept = len(memory_log.entries)
    await store.put(bucket, "k", data=b"acknowledged")
    await store.close()
    del memory_log.entries[kept:]
    await store.open()
    engine = store.engine
    await async_wait_for(lambda: engine.recovery.reason)
    assert len(memory_log.entries) == kept
    with pytest.raises(MetadataUnavailable, match="bleepstore cluster restart-log"):
        await engine.check()
    with pytest.raises(MetadataBusy, match="has lost entries"):
        await store.put(bucket, "k")
    position = engine.recovery.position()
    await engine.recovery.begin(Generation(number=1, first=position["applied"] + 1, seq=position["seq"]))
    await async_wait_for(lambda: engine._writer.service.is_serving(clock()))
    await store.put(bucket, "later")
    assert (await store.object(bucket, "k", data=True)).data == b"acknowledged"


async def test_two_nodes_with_different_metadata_both_stop(nodes: Any) -> None:
    one = await nodes("one")
    two = await nodes("two")
    two.engine._writer.replica._chain = b"as if an entry had been another one"
    for store in one, two:
        await async_wait_for(lambda engine=store.engine: engine.recovery.reason)
        (problem,) = stop_problems(store.engine._writer, store.engine.recovery)
        assert problem.kind == "metadata-diverged"
        assert "cluster restart-log" in problem.remedy
        with pytest.raises(MetadataBusy, match="no majority agrees"):
            await store.make_bucket()


async def test_node_with_more_writes_than_a_new_log_keeps_its_database(
    nodes: Any, memory_log: Any, tmp_path: Path
) -> None:
    one = await nodes("one")
    two = await nodes("two")
    bucket = await one.make_bucket()
    await one.close()
    await two.put(bucket, "k")
    memory_log.reachable = False
    copy = tmp_path / "copy.db"
    copy_database(tmp_path / "one" / "metadata.db", copy)
    with closing(schema.open_writer(copy, durable=False, new_store_id=str)) as connection:
        source = Replica(connection, lambda *_: None, name="", run="")
        source.begin_generation(Generation(number=1, first=source.index + 1, seq=source.seq))
    writer = two.engine._writer
    async with writer.follower.paused():
        await writer.follower.replace_database(copy)
    (problem,) = stop_problems(writer, two.engine.recovery)
    assert problem.kind == "metadata-diverged"
    assert "move metadata.db*" in problem.remedy
    assert await two.find(bucket, "k") is not None


async def test_node_with_wrong_clock_refuses_writes_until_it_is_correct(
    nodes: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(clock_check, "MINIMUM_DURATION", 100)
    stores = [await nodes("one"), await nodes("two"), await nodes("three")]
    chosen, other, _ = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    bucket = await chosen.make_bucket()
    difference = 60_000
    clocks = chosen.engine._writer.clocks
    process_time = clocks.process_time
    clocks.process_time = lambda node, ahead, now: process_time(node, ahead - difference, now)
    await async_wait_for(lambda: chosen.engine._writer.service.is_out)
    with pytest.raises(MetadataBusy, match="clock is 1 minute ahead"):
        await chosen.put(bucket, "k")
    await other.put(bucket, "k")
    assert not chosen.engine.runs_store_tasks
    difference = 0
    await async_wait_for(lambda: not chosen.engine._writer.service.is_out)
    await chosen.put(bucket, "k")
    assert [record.levelname for record in caplog.records if "this node's clock" in record.message] == [
        "ERROR",
        "WARNING",
    ]
