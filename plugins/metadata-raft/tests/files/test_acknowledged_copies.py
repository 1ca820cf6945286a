"""A write is acknowledged if and only if ``storage.sync`` nodes have a durable copy."""

import asyncio
import os
from unittest.mock import AsyncMock

import pytest
from bleepstore.storage import Damaged, StorageFault, Unavailable
from bleepstore_backend_local.blobs.staging import LocalStaged

from tests.support.waiting import async_wait_for

from .conftest import Cluster
from .test_full_nodes import count_requests, full, held_by
from .test_surplus_copies import BLOB, store_copies

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("writer", ["holder", "draining", "full"])
@pytest.mark.parametrize(
    ("sync", "failing"), [(1, "abc"), (2, "b"), (2, "bc"), (2, "a"), (2, "ab"), (3, ""), (3, "c")]
)
async def test_write_succeeds_only_with_enough_copies(tmp_path, put, monkeypatch, writer, sync, failing):
    publish = LocalStaged._publish

    def publish_or_fail(staged):
        if any(staged._backend is cluster[id].disk for id in failing):
            raise Unavailable("the sync has failed")
        publish(staged)

    monkeypatch.setattr(LocalStaged, "_publish", publish_or_fail)
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", "c", sync=sync, replicas=max(sync, 2))
    name = held_by(cluster, *"abc"[: max(sync, 2)])[0]
    if writer == "draining":
        cluster.tell(draining=("a",))
    without_space = "a" if writer == "full" else ""
    working = set("abc").difference(failing, without_space)
    try:
        with full(cluster, without_space):
            if len(working) >= sync:
                blob = await put(cluster["a"], b"data", name=name)
                assert len(cluster.having(blob)) >= sync
            else:
                with pytest.raises(StorageFault):
                    await put(cluster["a"], b"data", name=name)
                assert not any(node.names() for node in cluster.nodes.values())
    finally:
        await cluster.stop()


async def test_copy_whose_source_fails_in_the_middle_is_not_stored(cluster):
    staged = await cluster["a"].disk.stage(BLOB.name)
    blob = await staged.publish_whole(bytes(2_000_000), lambda: None)
    with cluster["a"].path(blob).open("r+b") as file:
        file.seek(blob.size - 1)
        file.write(b"x")
    copy = await cluster["a"].files.copies.send(blob, cluster["b"].membership.me)
    assert not copy.is_durable
    assert cluster.having(blob) == {"a"}


async def test_copy_that_outgrows_the_free_space_is_not_acknowledged(cluster):
    copy = cluster["a"].files.copies.new(cluster["b"].membership.me, BLOB.name, None, None)
    with full(cluster, "b", space=1_500_000):
        await copy.write(bytes(2_000_000))
        assert not await copy.finish()
    copy.close()
    assert not cluster["b"].names()


async def test_damaged_copy_stays_until_another_node_can_replace_it(cluster):
    node = cluster["a"]
    await store_copies([node])
    os.truncate(node.path(BLOB), 2)
    with pytest.raises(Damaged):
        await node.files.verify(BLOB)
    assert node.path(BLOB).read_bytes() == b"da"
    await store_copies([cluster["b"]])
    await node.files.verify(BLOB)
    await node.disk.verify(BLOB)
    assert (node.root / "quarantine" / BLOB.name).read_bytes() == b"da"


async def test_empty_blob_gets_its_copies(cluster):
    staged = await cluster["a"].files.stage(BLOB.name)
    assert len(cluster.having(await staged.publish())) == 2
    await staged.settle()


async def test_write_during_a_change_of_members_sends_no_holder_a_second_copy(cluster):
    requests = count_requests(cluster["b"])
    files = cluster["a"].files
    staged = await files.stage(held_by(cluster, "a", "b")[0])
    await staged.write(b"data")
    await staged.publish()
    cluster.tell(out=("c",))
    await staged.settle()
    await asyncio.gather(*files.copies._background)
    assert requests["PUT", "/blobs"] == 1


async def test_write_does_not_wait_for_further_replicas(cluster, put):
    acknowledged = asyncio.Event()
    store_copy = cluster["c"].routes["PUT", "/blobs"]

    async def store_later(incoming):
        await acknowledged.wait()
        return await store_copy(incoming)

    cluster["c"].routes["PUT", "/blobs"] = store_later
    cluster["a"].files.copies.replicas = 3
    blob = await put(cluster["a"], b"data")
    assert cluster.having(blob) == {"a", "b"}
    acknowledged.set()
    await async_wait_for(lambda: cluster.having(blob) == {"a", "b", "c"})


@pytest.mark.parametrize("without_space", ["", "a"])
async def test_one_further_node_replaces_a_failed_holder(cluster, put, without_space):
    await cluster.add("d", "e")
    name = held_by(cluster, "a", "b")[0]
    cluster["b"].disk.stage = AsyncMock(side_effect=Unavailable("the disk is missing"))
    with full(cluster, without_space):
        blob = await put(cluster["a"], b"data", name=name)
    assert len(cluster.having(blob)) == 2
