"""A node deletes its copy only after enough better nodes have promised to keep theirs."""

import os
from unittest.mock import AsyncMock

import pytest
from bleepstore.metadata import MetadataUnavailable
from bleepstore.storage import Blob, Unavailable
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.repair.surplus_copies import SurplusDeletion

from tests.support.waiting import async_wait_for

from .test_full_nodes import full

pytestmark = pytest.mark.anyio

BLOB = Blob(name="0" * 32, size=4)


async def store_copies(nodes):
    for node in nodes:
        staged = await node.disk.stage(BLOB.name)
        await staged.publish_whole(b"data", lambda: None)
        await staged.settle()
    await async_wait_for(lambda: not any(node.disk.journal.all() for node in nodes))


def in_order(cluster):
    """The two holders of the blob, and then the other nodes in order of preference."""
    return [cluster[id] for id in cluster["a"].files.copies.placement.order(BLOB.name)]


async def delete_surplus(node):
    result = SurplusDeletion(node.files, CopySearch(node.files), [BLOB])
    await result.run()
    return result


async def promises(node):
    return bool(await CopySearch(node.files).held(node.membership.me, [BLOB], is_promise=True))


def before_answer(node, event):
    """Await ``event`` when another node asks this one for its copies."""
    answer = node.routes["POST", "/held"]

    async def handle(incoming):
        await event()
        return await answer(incoming)

    node.routes["POST", "/held"] = handle


@pytest.mark.parametrize(
    ("states", "outcome"),
    [
        # The first two nodes are the holders. "self" decides about its copy.
        ("copy copy self none", "deleted"),
        ("self copy copy copy", "substitute"),
        ("none copy self none", "waits"),
        ("copy none self none", "waits"),
        ("copy none copy self", "waits"),
        ("copy down copy self", "waits"),
        ("copy truncated self none", "waits"),
        ("copy deleting self none", "waits"),
        ("copy other-members self none", "waits"),
        ("copy full self none", "substitute"),
        ("copy full self copy", "substitute"),
        ("copy full copy self", "deleted"),
        ("copy full none self", "substitute"),
        ("copy full down self", "substitute"),
        ("copy full deleting self", "waits"),
        ("full full copy self", "substitute"),
    ],
)
async def test_copy_is_deleted_only_if_two_better_nodes_keep_theirs(cluster, states, outcome):
    await cluster.add("d")
    nodes = dict(zip(in_order(cluster), states.split(), strict=True))
    await store_copies([node for node, state in nodes.items() if state not in ("none", "full")])
    for node, state in nodes.items():
        if state == "self":
            deciding = node
        elif state == "down":
            await node.kill()
        elif state == "truncated":
            os.truncate(node.path(BLOB), 2)
        elif state == "deleting":
            node.files.being_deleted.add(BLOB.name)
        elif state == "other-members":
            node.membership.number += 1
    expected = cluster.having(BLOB)
    if outcome == "deleted":
        expected.remove(deciding.id)
    with full(cluster, [node.id for node, state in nodes.items() if state == "full"]):
        result = await delete_surplus(deciding)
    assert cluster.having(BLOB) == expected
    assert result.deleted == (outcome == "deleted")
    assert result.substitutes == (outcome == "substitute")


async def test_node_promises_nothing_while_it_decides(cluster):
    holder, _, node = in_order(cluster)
    await store_copies([holder, node])
    answers = []

    async def ask_back():
        answers.append(await promises(node))

    before_answer(holder, ask_back)
    await delete_surplus(node)
    await ask_back()
    assert answers == [False, True]


@pytest.mark.parametrize("deletion", ["begins", "ends"])
async def test_copy_is_not_promised_if_its_deletion_overlaps_the_answer(cluster, monkeypatch, deletion):
    files = cluster["a"].files
    if deletion == "ends":
        files.being_deleted.add(BLOB.name)

    async def has(blob):
        files.being_deleted ^= {blob.name}
        return True

    monkeypatch.setattr(files, "has", has)
    assert not await promises(cluster["a"])


async def test_copy_stays_if_the_members_change_during_the_decision(cluster):
    holder, other, node = in_order(cluster)
    await store_copies([holder, other, node])

    async def change_members():
        node.membership.update(node.membership.members, 99, ())

    before_answer(holder, change_members)
    await delete_surplus(node)
    assert node.path(BLOB).exists()


async def test_copy_that_cannot_be_deleted_is_not_counted(cluster, monkeypatch):
    async def fail(_):
        raise Unavailable("the disk is read-only")

    await store_copies(in_order(cluster))
    node = in_order(cluster)[2]
    monkeypatch.setattr(node.disk, "delete", fail)
    assert (await delete_surplus(node)).deleted == 0


async def test_drained_node_is_not_empty_while_it_substitutes_for_a_full_holder(cluster, store):
    cluster.tell(draining=("a",))
    await store_copies([cluster["a"], cluster["b"]])
    await store.put(await store.make_bucket(), "key", blob=BLOB.name, size=BLOB.size)
    repair = Repair(cluster["a"].files, store.engine)
    with full(cluster, "c"):
        await repair.round()
    assert repair.count.surplus == 1
    assert cluster.having(BLOB) == {"a", "b"}


@pytest.mark.parametrize("news", ["nothing", "object", "garbage", "no answer"])
async def test_unknown_file_is_trashed_only_if_the_current_metadata_lacks_it(
    cluster, store, monkeypatch, news
):
    bucket = await store.make_bucket()

    async def catch_up():
        if news == "no answer":
            raise MetadataUnavailable("the log has no leader")
        if news != "nothing":
            await store.put(bucket, "key", blob=BLOB.name, size=BLOB.size)
        if news == "garbage":  # a download may still need it
            await store.delete(bucket, "key")

    node = cluster["a"]
    await store_copies([node])
    monkeypatch.setattr(store.engine, "current", catch_up)
    await Repair(node.files, store.engine).round()
    folder = "trash" if news == "nothing" else "blobs/00"
    assert (node.root / folder / BLOB.name).exists()


async def test_delete_of_garbage_leaves_the_copies_of_other_nodes(cluster):
    await store_copies(in_order(cluster))
    await cluster["a"].files.delete(BLOB.name)
    assert cluster.having(BLOB) == {"b", "c"}


@pytest.mark.parametrize(
    ("is_full", "is_draining", "is_asked"), [(False, False, True), (True, False, False), (True, True, True)]
)
async def test_holder_is_asked_to_repair_if_that_can_free_the_copy(cluster, is_full, is_draining, is_asked):
    holder, lacking, node = in_order(cluster)
    await store_copies([holder, node])
    holder.routes["POST", "/recount"] = AsyncMock(return_value=b"")
    lacking.routes["POST", "/recount"] = AsyncMock(return_value=b"")
    if is_draining:
        cluster.tell(draining=(node.id,))
    with full(cluster, lacking.id if is_full else ""):
        await delete_surplus(node)
    assert lacking.routes["POST", "/recount"].called == is_asked
    assert not holder.routes["POST", "/recount"].called


async def test_copy_is_counted_although_its_node_knows_other_members(cluster):
    await store_copies([cluster["b"]])
    cluster["b"].membership.number += 1
    assert await CopySearch(cluster["a"].files).count([BLOB], 2) == {BLOB.name: 1}


async def test_copy_stays_while_a_full_holder_does_not_say_what_it_has(cluster):
    await cluster.add("d")
    holder, silent, substitute, node = in_order(cluster)
    await store_copies([holder, substitute, node])
    silent.routes["POST", "/held"] = AsyncMock(side_effect=Unavailable("the disk does not answer"))
    with full(cluster, silent.id):
        await delete_surplus(node)
    assert node.path(BLOB).exists()
