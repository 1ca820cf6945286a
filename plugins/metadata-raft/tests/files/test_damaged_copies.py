"""No good copy is deleted for a damaged one, and a node replaces a damaged copy whoever finds it."""

import asyncio
import contextlib
from unittest.mock import Mock

import pytest
from bleepstore.storage import Blob, StorageFault
from bleepstore.testing.storage import random_bytes
from bleepstore_metadata_raft.files import blob_requests, own_copies
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.surplus_copies import SurplusDeletion
from bleepstore_metadata_raft.files.spread_reader import RemoteReader
from bleepstore_metadata_raft.network.internal_http.server import as_json

from tests.support.waiting import async_wait_for

from .test_full_nodes import full

pytestmark = pytest.mark.anyio

DATA = random_bytes(1100 * 1024)
BLOB = Blob(name="0" * 32, size=len(DATA))
LAST_BYTE = len(DATA) - 1
"""A reader meets it only after its first piece."""


def in_order(cluster):
    """The two holders of the blob, and then the other nodes in order of preference."""
    return [cluster[id] for id in cluster["a"].files.copies.placement.order(BLOB.name)]


async def store_copies(*nodes):
    for node in nodes:
        staged = await node.disk.stage(BLOB.name)
        await staged.publish_whole(DATA, lambda: None)
        await staged.settle()


def damage(node, place=LAST_BYTE):
    with node.path(BLOB).open("r+b") as file:
        file.seek(place)
        file.write(bytes([DATA[place] ^ 1]))


def is_intact(node):
    with contextlib.suppress(FileNotFoundError):
        return node.path(BLOB).read_bytes().startswith(DATA)
    return False


async def delete_surplus(node):
    deletion = SurplusDeletion(node.files, CopySearch(node.files), [BLOB])
    await deletion.run()
    return deletion.deleted


async def download(node, source, start=0):
    reader = await RemoteReader.open(node.files.client, source.membership.me, BLOB, start, BLOB.size)
    async for _ in reader:
        pass


def answer_without_verifying(node):
    async def held(incoming):
        question = await incoming.question()
        return as_json([name for name, _ in question["blobs"] if node.disk.path(name).exists()])

    node.routes["POST", "/held"] = held


async def test_substitute_stays_until_the_holder_has_replaced_its_damaged_copy(cluster):
    holder, returned, substitute = in_order(cluster)
    await store_copies(holder, returned, substitute)
    damage(returned)
    assert await delete_surplus(substitute) == 0
    await async_wait_for(lambda: is_intact(returned))
    assert await delete_surplus(substitute) == 1


async def test_copy_stays_if_that_of_a_better_substitute_is_damaged(cluster):
    await cluster.add("d")
    holder, full_holder, better, node = in_order(cluster)
    await store_copies(holder, better, node)
    damage(better)
    with full(cluster, full_holder.id):
        assert await delete_surplus(node) == 0


async def test_copy_stays_if_a_holder_is_too_old_to_verify_its_own(cluster):
    holder, old, substitute = in_order(cluster)
    await store_copies(holder, old, substitute)
    answer_without_verifying(old)
    assert await delete_surplus(substitute) == 0


@pytest.mark.parametrize("fields", [{}, {"any": False}])
async def test_copy_is_not_promised_to_a_node_that_is_too_old(cluster, fields):
    holder, _, old = in_order(cluster)
    await store_copies(holder)
    question = {"members": old.membership.number, "blobs": [(BLOB.name, BLOB.size)], **fields}
    with pytest.raises(StorageFault, match="promises no copies"):
        await old.files.client.ask(holder.membership.me, "POST", "/held", question)


async def test_deletion_does_not_wait_forever_for_a_holder_whose_disk_hangs(cluster, monkeypatch):
    monkeypatch.setattr(blob_requests, "VERIFY_TIMEOUT", -1)
    holder, hanging, substitute = in_order(cluster)
    await store_copies(holder, hanging, substitute)
    monkeypatch.setattr(hanging.disk, "verify", lambda _: asyncio.Event().wait())
    assert await delete_surplus(substitute) == 0


async def test_holder_reads_nothing_while_the_copy_must_stay_anyway(cluster, monkeypatch):
    holder, _, substitute = in_order(cluster)
    await store_copies(holder, substitute)
    monkeypatch.setattr(holder.disk, "verify", Mock(wraps=holder.disk.verify))
    assert await delete_surplus(substitute) == 0
    assert not holder.disk.verify.called


@pytest.mark.parametrize(
    ("start", "place"), [(0, 0), (0, LAST_BYTE), (LAST_BYTE, LAST_BYTE)], ids=["start", "end", "range"]
)
async def test_damage_found_while_serving_a_peer_is_repaired(cluster, start, place):
    holder, other, reading = in_order(cluster)
    await store_copies(holder, other)
    damage(holder, place)
    with pytest.raises(StorageFault):
        await download(reading, holder, start)
    await async_wait_for(lambda: is_intact(holder))


async def test_damage_found_while_sending_a_substitute_is_repaired(cluster):
    holder, other, receiver = in_order(cluster)
    await store_copies(holder, other)
    damage(holder)
    copy = await holder.files.copies.send(BLOB, receiver.membership.me)
    assert not copy.is_durable
    await async_wait_for(lambda: is_intact(holder))


async def test_damage_is_repaired_after_the_other_holder_has_returned(cluster, monkeypatch, caplog):
    monkeypatch.setattr(own_copies, "PAUSE", 0.01)
    holder, other, _ = in_order(cluster)
    await store_copies(holder, other)
    damage(holder, 0)
    await other.kill()
    with pytest.raises(StorageFault):
        await holder.files.open(BLOB)
    await async_wait_for(lambda: "cannot be replaced now" in caplog.text)
    await other.listen()
    await async_wait_for(lambda: is_intact(holder))


async def test_two_damaged_copies_stay_in_place(cluster, caplog):
    holder, other, reading = in_order(cluster)
    await store_copies(holder, other)
    damage(holder)
    damage(other)
    with pytest.raises(StorageFault):
        await download(reading, holder)
    await async_wait_for(lambda: caplog.text.count("cannot be replaced now") == 2)
    assert cluster.having(BLOB) == {holder.id, other.id}
