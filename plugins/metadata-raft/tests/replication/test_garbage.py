"""A file stays until no node reads it, and its garbage record stays until all nodes have deleted it."""

import pytest
from bleepstore.metadata.commands import ForgetGarbage
from bleepstore_metadata_raft.log.log_entry import Entry
from bleepstore_metadata_raft.replication import garbage

from tests.support.cluster.memory_nodes import nodes, records

from .test_log_retention import roster_with

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize(
    ("reading", "out", "oldest"),
    [((1, 5, 9), "", 5), ((1, 9, 5), "", 5), ((1, 5, 9), "b", 9), ((1, None, 9), "", 0)],
)
def test_oldest_reader_of_the_other_nodes_in_service_counts(reading, out, oldest):
    assert roster_with("reading", reading, out).reading(besides="a") == oldest


@pytest.mark.parametrize(
    ("removed", "out", "everywhere"),
    [((1, 5, 9), "", 1), ((9, 5, 1), "", 1), ((9, 1, 5), "b", 1), ((9, None, 5), "", 0)],
)
def test_slowest_member_counts_for_records_even_if_it_is_down(removed, out, everywhere):
    assert roster_with("removed", removed, out).removed == everywhere


@pytest.fixture
async def store(nodes, monkeypatch):
    """The blobs a to e have become garbage in this order, and need three pages. An object uses f."""
    monkeypatch.setattr(garbage, "BATCH", 2)
    store = await nodes("one")
    bucket = await store.make_bucket()
    for blob in "abcdef":
        await store.put(bucket, "key", blob=blob)
    return store


async def test_node_reports_progress_only_up_to_its_first_remaining_file(store):
    seqs = {record.blob: record.seq for record in await store.engine.garbage(10)}
    steps = [("bcd", "ae", seqs["a"] - 1), ("a", "e", seqs["d"]), ("e", "", seqs["e"])]
    for deleted, remaining, progress in steps:
        command = ForgetGarbage(**store.stamp(), blobs=tuple(deleted))
        await store.engine.forget_garbage(command, everywhere=False)
        assert await store.garbage() == list(remaining)
        assert store.engine._report()["removed"] == progress


async def test_garbage_that_this_node_reads_is_kept(store):
    with store.engine.reading():
        await store.put(await store.engine.bucket("bucket"), "key", blob="g")
        assert await store.garbage() == list("abcde")
    assert await store.garbage() == list("abcdef")


async def test_heartbeat_deletes_exactly_the_records_that_it_reports(store, memory_log):
    _, second = await store.engine.garbage(2)
    service = store.engine._writer.service
    note = service._new_note("beat", at=0, applied=0, hash="", removed=second.seq)
    memory_log.append(Entry("test", 1, note=note).encode(1))
    await store.make_bucket("later")
    assert await store.garbage() == list("cde")


async def test_record_of_a_blob_in_shared_storage_is_deleted_at_once(store):
    await store.engine.forget_garbage(ForgetGarbage(**store.stamp(), blobs=("c",)), everywhere=True)
    assert records(store) == 4
