"""The kit for metadata engines on a cluster, and tests with several nodes that share a log."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import (
    MetadataBusy,
    MetadataEngine,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    Segment,
)
from bleepstore.metadata import commands as c
from bleepstore.objects.streams import SegmentStream
from bleepstore.sqlite import engine as sqlite_engine
from bleepstore.testing.memory import MemoryBackend
from bleepstore.testing.metadata import MetadataKit
from bleepstore_metadata_raft import engine as engine_module
from bleepstore_metadata_raft.log.log_entry import store_task_command
from bleepstore_metadata_raft.membership import in_service
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.replication import writer
from bleepstore_metadata_raft.status import last_contact
from bleepstore_testing.kits.metadata.object_tests import ObjectTests
from bleepstore_testing.kits.metadata.race_tests import RaceTests
from bleepstore_testing.kits.metadata.upkeep_tests import UpkeepTests
from bleepstore_testing.kits.metadata.upload_tests import UploadTests
from bleepstore_testing.kits.metadata.watch_tests import WatchTests

from tests.support.cluster.memory_nodes import Node, nodes, records
from tests.support.waiting import PATIENCE, async_wait_for

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


class TestNodeWrites(ObjectTests, UploadTests, UpkeepTests, WatchTests, RaceTests):
    @pytest.fixture
    def make_engine(
        self, tmp_path: Path, memory_log: Any, monkeypatch: pytest.MonkeyPatch
    ) -> Callable[[], MetadataEngine]:
        monkeypatch.setattr(in_service, "BEAT", 50)  # each agreement on a feature level takes two heartbeats
        return lambda: Node(tmp_path, memory_log)


@pytest.mark.full
class TestNode(TestNodeWrites, MetadataKit):
    """A node applies commands with the code of the built-in engine, which runs the whole kit in CI."""


async def test_nodes_have_one_store_id_and_one_state(nodes: Any) -> None:
    one = await nodes("one")
    two = await nodes("two")
    assert one.engine.store_id == two.engine.store_id
    bucket = await one.make_bucket()
    await one.put(bucket, "k", data=b"bytes")
    await two.engine.current()
    found = await two.object(bucket, "k", data=True)
    assert found.data == b"bytes"
    measures = {one.name: one.value for one in await two.engine.measures()}
    assert measures["members"] == 2
    assert measures["members_in_service"] == 2
    assert [*two.engine.nodes.values()] == [True, True]
    await two.delete(bucket, "k")
    await one.engine.current()
    assert await one.find(bucket, "k") is None


async def test_node_that_joins_later_has_all_earlier_writes(nodes: Any) -> None:
    one = await nodes("one")
    bucket = await one.make_bucket()
    await one.put(bucket, "k")
    two = await nodes("two")
    assert two.engine.fresh  # its directory of objects may be empty
    assert await two.object(bucket, "k") == await one.object(bucket, "k")


@pytest.mark.parametrize("lost", [[True], [False], [True, True, False], [False, True, False, False]])
async def test_entry_with_failed_proposal_is_applied_once(
    nodes: Any, memory_log: Any, lost: list[bool]
) -> None:
    """If the commit were applied twice, the object's own blob would become garbage."""
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.lost = lost
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(300)))
    await store.engine.current()
    assert await store.garbage() == []
    listing = await store.engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=1000)
    assert len(listing.entries) == 300


async def test_commands_share_an_entry_while_another_entry_is_under_way(nodes: Any, memory_log: Any) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.reachable = False
    writes = []
    for number in range(2 + writer.NEXT_ENTRY_COMMANDS):
        writes.append(asyncio.create_task(store.put(bucket, f"k-{number}")))
        await async_wait_for(lambda: store.engine._writer.length == len(writes))
    # One command waits.
    assert [len(jobs) for jobs in store.engine._writer._under_way] == [1, writer.NEXT_ENTRY_COMMANDS]
    memory_log.reachable = True
    await asyncio.gather(*writes)


async def test_clients_answered_together_share_the_next_entry(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "RETURN_DELAY", PATIENCE)
    store = await nodes("one")
    bucket = await store.make_bucket()
    commands = store.engine._writer
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(4)))
    returning = commands._expected_commands
    writes = []
    while len(writes) < returning - 1:
        writes.append(asyncio.create_task(store.put(bucket, f"k-{len(writes)}")))
        await async_wait_for(lambda: commands.length == len(writes))
    assert not commands._under_way
    await asyncio.gather(*writes, store.put(bucket, "k"))
    monkeypatch.setattr(writer, "RETURN_DELAY", 0)
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(4)))
    await store.put(bucket, "k")  # the client does not wait for the others


async def test_write_error_names_node_with_full_disk(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(sqlite_engine, "COMMAND_TIMEOUT", 0.1)
    monkeypatch.setattr(in_service, "SILENCE", 4000)
    one = await nodes("one")
    two = await nodes("two")
    bucket = await one.make_bucket()
    memory_log.reachable = False
    memory_log.fault = "no space left on device"
    await async_wait_for(lambda: "no space" in two.engine._writer.standstill)
    with pytest.raises(MetadataOutage, match="no space left on device"):
        await two.put(bucket, "k")
    await async_wait_for(lambda: two.engine._writer.refusal)
    with pytest.raises(MetadataFull, match=r"log cannot be written on .*: no space left on device"):
        await two.put(bucket, "k")
    assert any("no space left on device" in record.message for record in caplog.records)
    memory_log.reachable = True
    memory_log.fault = ""
    await async_wait_for(lambda: two.engine._writer.refusal is None)
    await two.put(bucket, "k")


async def test_without_a_majority_writes_are_refused_until_there_is_one(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(sqlite_engine, "COMMAND_TIMEOUT", 0.1)
    monkeypatch.setattr(in_service, "LOST", 300)
    monkeypatch.setattr(in_service, "SILENCE", 4000)
    store = await nodes("one")
    bucket = await store.make_bucket()
    await store.put(bucket, "k", etag="before")
    memory_log.reachable = False
    with pytest.raises(MetadataOutage, match="no majority"):
        await store.put(bucket, "k", etag="given up")
    await async_wait_for(lambda: store.engine._writer.refusal)
    with pytest.raises(MetadataBusy, match="no majority"):
        await store.put(bucket, "k")
    with pytest.raises(MetadataBusy, match="no majority"):
        await store.engine.current()
    assert (await store.object(bucket, "k")).etag == "before"
    memory_log.reachable = True
    await async_wait_for(lambda: store.engine._writer.refusal is None)
    # The write that was given up must not be applied after newer ones.
    assert (await store.object(bucket, "k")).etag == "before"
    await store.put(bucket, "k", etag="after")
    assert [record.levelname for record in caplog.records if "writes are" in record.message] == [
        "ERROR",
        "WARNING",
    ]


async def test_node_without_log_and_other_nodes_is_not_ready_and_never_answers_404(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one = await nodes("one")
    two = await nodes("two", cut_off="answer")
    assert not one.engine.is_cut_off
    await one.engine.check()
    memory_log.reachable = False
    monkeypatch.setattr(last_contact, "SILENCE", 1000)
    await async_wait_for(lambda: one.engine.is_cut_off)
    with pytest.raises(MetadataUnavailable, match="no contact"):
        await one.engine.check()
    assert one.engine.may_miss_revocations
    assert not two.engine.may_miss_revocations
    assert not two.engine.is_cut_off
    await two.engine.check()
    memory_log.reachable = True
    await async_wait_for(lambda: not one.engine.is_cut_off)
    monkeypatch.setattr(last_contact, "clock", lambda: clock() + 60_000)  # as after a SIGSTOP
    assert one.engine.is_cut_off


async def test_node_has_no_lease_after_a_standstill_or_out_of_service(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine = (await nodes("one")).engine
    await async_wait_for(lambda: engine.has_lease)
    with monkeypatch.context() as patch:
        patch.setattr(engine_module, "clock", lambda: clock() + in_service.LEASE)
        assert not engine.has_lease
    engine.log_writer.service.leave()
    await async_wait_for(lambda: engine.log_writer.service.is_out)
    assert not engine.has_lease


async def test_only_node_of_a_cluster_is_never_cut_off(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one = await nodes("one")
    monkeypatch.setattr(last_contact, "clock", lambda: clock() + 60_000)
    assert not one.engine.is_cut_off


@pytest.mark.parametrize("cut_off", ["refuse", "answer"])
async def test_restarted_node_is_not_ready_and_runs_no_store_tasks_before_it_has_caught_up(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, cut_off: str
) -> None:
    store = await nodes("one", cut_off=cut_off)
    memory_log.reachable = False
    monkeypatch.setattr(writer, "STOP_TIMEOUT", 0)  # it stays in service in its replica, as after a crash
    monkeypatch.setattr(writer, "START_TIMEOUT", 0.01)
    await store.reopen()
    engine = store.engine

    assert engine.is_cut_off
    assert not engine.runs_store_tasks
    assert (await engine.status())["catching_up"]
    with pytest.raises(MetadataUnavailable, match="not caught up"):
        await engine.check()

    memory_log.reachable = True
    await async_wait_for(lambda: engine.has_lease)
    assert not engine.is_cut_off
    assert engine.runs_store_tasks
    await engine.check()


async def test_entry_that_cannot_be_applied_stops_the_node(
    nodes: Any, memory_log: Any, caplog: pytest.LogCaptureFixture
) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.append(b"of a newer version")
    await async_wait_for(lambda: store.engine._writer.has_failed)
    await async_wait_for(lambda: store.engine._horizon.writer_failed)
    assert store.engine.may_miss_revocations
    with pytest.raises(MetadataBusy, match="cannot follow the Raft log"):
        await store.put(bucket, "k")
    assert f"entry {len(memory_log.entries)} of the log" in caplog.text
    assert await store.engine.bucket("bucket") == bucket


async def test_garbage_record_is_deleted_after_all_nodes_deleted_their_copies(nodes: Any) -> None:
    one = await nodes("one")
    two = await nodes("two")
    bucket = await one.make_bucket()
    for number in range(5):
        await one.put(bucket, "k", blob=f"blob-{number}")
    await async_wait_for(lambda: two.engine._roster.unread_garbage(besides="")[0] >= one.engine._horizon.seq)
    dropped = [f"blob-{number}" for number in range(4)]
    for store, other in ((one, two), (two, one)):
        assert await store.garbage() == dropped
        for blob in reversed(dropped):
            command = c.ForgetGarbage(**store.stamp(), blobs=(blob,))
            await store.engine.forget_garbage(command, everywhere=False)
        assert await store.garbage() == []
        if other is two:
            assert await other.garbage() == dropped
            assert records(store) == 4
    await async_wait_for(lambda: records(one) == records(two) == 0)


async def test_garbage_that_another_node_reads_is_kept(nodes: Any) -> None:
    one = await nodes("one")
    two = await nodes("two")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", blob="old")
    with two.engine.reading():
        await one.put(bucket, "k", blob="new")
        beats = two.engine._roster.members[two.engine.membership.me.id].beats[0]
        await async_wait_for(lambda: two.engine._roster.members[two.engine.membership.me.id].beats[0] > beats)
        assert await one.garbage() == []
    await async_wait_for(lambda: one.engine._roster.unread_garbage(besides="")[0] >= one.engine._horizon.seq)
    assert await one.garbage() == ["old"]


async def test_download_on_another_node_keeps_only_its_own_blob(nodes: Any) -> None:
    one = await nodes("one")
    two = await nodes("two")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", blob="read")
    segment = Segment(blob="read", blob_size=1, offset=0, length=1)
    download = SegmentStream(two.engine, MemoryBackend(), [segment])

    await one.put(bucket, "k", blob="unread")
    await one.put(bucket, "k", blob="new")

    assert await async_wait_for(one.garbage) == ["unread"]
    assert await async_wait_for(two.garbage) == ["unread"]
    (unread,) = await one.engine.garbage(1)
    reader = two.engine.membership.me.id
    assert one.engine._roster.members[reader].reading < unread.seq - 1  # release 0.8 knows only this value

    await download.aclose()
    await async_wait_for(lambda: one.engine._roster.members[reader].reading >= unread.seq)
    assert await one.garbage() == ["read", "unread"]


async def test_one_node_runs_tasks_of_the_whole_store(nodes: Any) -> None:
    stores = [await nodes("one"), await nodes("two")]
    await async_wait_for(lambda: [store.engine.runs_store_tasks for store in stores].count(True) == 1)
    first, other = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    await first.close()
    await async_wait_for(lambda: other.engine.runs_store_tasks)


async def test_store_task_command_is_refused_after_another_node_was_chosen(nodes: Any) -> None:
    stores = [await nodes("one"), await nodes("two")]
    chosen, other = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    bucket = await other.make_bucket()
    with chosen.engine.for_store_tasks():
        await chosen.put(bucket, "k", etag="of the chosen one")
    with other.engine.for_store_tasks(), pytest.raises(MetadataBusy, match="another node"):
        await other.put(bucket, "k")
    earlier = store_task_command(
        chosen.engine._roster.choice - 1, c.KeepAccount(**chosen.stamp(), account="late")
    )
    with pytest.raises(MetadataBusy, match="another node"):
        await chosen.engine.apply(earlier)
    assert await other.engine.first_account() == ""
    assert (await other.object(bucket, "k")).etag == "of the chosen one"
