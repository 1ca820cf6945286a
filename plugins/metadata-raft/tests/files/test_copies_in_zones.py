"""Writes and repair with weights and zones."""

import asyncio

import pytest
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.files import spread_blob
from bleepstore_metadata_raft.files.member_requests import MemberRequests
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.membership.node_site import Site

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
NAMES = [f"{ending:032x}" for ending in range(256)]


async def arrange(cluster, zones, weights=(1, 1, 1, 1), **state):
    """Nodes a to d. ``zones``: a letter or a space for each. Returns the placement."""
    if "d" not in cluster.nodes:
        await cluster.add("d")
    for id, zone, weight in zip("abcd", zones, weights, strict=True):
        cluster.sites[id] = Site(weight, zone.strip())
    cluster.tell(**state)
    return cluster["a"].files.copies.placement


def held_by(placement, *holders):
    return [name for name in NAMES if set(placement.holders(name)) == set(holders)][:8]


@pytest.mark.parametrize("is_noticed", [True, False], ids=["out of service", "still in service"])
async def test_substitute_of_a_holder_is_in_another_zone(cluster, put, is_noticed):
    placement = await arrange(cluster, "xxyz", out=("c",) * is_noticed)
    await cluster["c"].kill()
    for name in held_by(placement, "a", "c"):
        assert cluster.having(await put(cluster["a"], b"data", name=name)) == {"a", "d"}


async def test_node_that_is_not_a_holder_waits_for_two_zones(cluster, put):
    placement = await arrange(cluster, "xxyz")
    for name in held_by(placement, "b", "c"):
        assert cluster.having(await put(cluster["a"], b"data", name=name)) & {"c", "d"}


async def test_write_stays_in_one_zone_only_after_the_others_have_left_service(cluster, put, monkeypatch):
    first, second, *_ = held_by(await arrange(cluster, "xxxy"), "a", "d")
    await cluster["d"].kill()
    with monkeypatch.context() as patch:
        patch.setattr(spread_blob, "ZONE_WAIT", 0.01)
        with pytest.raises(Unavailable, match="no durable copy in another zone"):
            await put(cluster["a"], b"data", name=first)
    writing = asyncio.create_task(put(cluster["a"], b"data", name=second))
    await async_wait_for(lambda: second in cluster["b"].names() | cluster["c"].names())
    cluster.tell(out=("d",))
    assert len(cluster.having(await writing)) == 2


async def test_writes_through_the_smallest_node_end_on_their_holders_only(cluster, put, store):
    placement = await arrange(cluster, "    ", (1, 2, 2, 3))
    node = cluster["a"]
    node.routes |= MemberRequests(RepairSchedule(node.files, store.engine), store.engine, node.root).routes
    assert [node.files.new_name(name) for name in NAMES] == NAMES
    blobs = [await put(node, b"data", name=name) for name in NAMES[:24]]
    await async_wait_for(
        lambda: not any(cluster.having(one) != {*placement.holders(one.name)} for one in blobs)
    )


async def test_repair_after_new_weights_deletes_no_copy_before_the_holders_have_theirs(cluster, fill, store):
    blobs = await fill(24)
    placement = await arrange(cluster, "xxyz", (1, 2, 2, 3))
    for id in "abcdabcd":
        await Repair(cluster[id].files, store.engine).round()
        assert all(len(cluster.having(blob)) >= 2 for blob in blobs)
    assert all(cluster.having(blob) == {*placement.holders(blob.name)} for blob in blobs)


async def test_write_does_not_wait_for_a_zone_whose_only_node_is_out_of_service(cluster, put):
    """That node may be flapping."""
    placement = await arrange(cluster, "xxxy", out=("d",))
    for name in held_by(placement, "a", "d"):
        having = cluster.having(await put(cluster["a"], b"data", name=name))
        assert len(having - {"d"}) == len(having) == 2
