"""On a backend of a third party, a node deletes a copy only if the others have proved to have their own."""

import asyncio
import contextlib
from unittest.mock import AsyncMock

import pytest
from bleepstore.storage import Aside, Blob, BlobMissing, OutOfSpace, Unavailable
from bleepstore_metadata_raft.files import shared_storage
from bleepstore_metadata_raft.files.blob_requests import BlobRequests
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.repair.surplus_copies import SurplusDeletion

from tests.support.cluster.folder_backend import FolderBackend
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

BLOB = Blob(name="0" * 32, size=4)


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(shared_storage, "VISIBLE_AFTER", 0)
    monkeypatch.setattr(shared_storage, "RETRY", 0.01)


async def restart(node, folder, *, probes=True):
    """Give a node a folder that has the blob. Unless it ``probes``, it promises its copies as 0.7 does."""
    await node.files.stop()
    node.disk = FolderBackend(node.root.parent / f"folder-{folder}")
    await node.disk.start("", fresh=True)
    node.disk.path(BLOB.name).write_bytes(b"data")
    node.files = node.backend(may_be_shared=probes)
    node.routes |= BlobRequests(node.files).routes


@pytest.fixture
async def with_folders(cluster):
    """Set the folders of the two holders and of the third node, which has a surplus copy."""
    nodes = [cluster[id] for id in cluster["a"].files.copies.placement.order(BLOB.name)]

    async def with_folders(folders, *, holders_probe=False):
        for node, folder in zip(nodes, folders, strict=True):
            await restart(node, folder, probes=holders_probe or node is nodes[2])
        return nodes

    return with_folders


async def probe(*nodes):
    for node in nodes:
        sharing = node.files.copies.sharing
        async with sharing.probe() as blob:
            await sharing.separate(blob)


async def delete_surplus(node):
    deletion = SurplusDeletion(node.files, CopySearch(node.files), [BLOB])
    await deletion.run()
    return deletion.deleted


def files_of(node):
    return {path.name for path in node.disk.folder.glob("blobs/*")}


@pytest.mark.parametrize("holders_probe", [False, True], ids=["holders of 0.7", "new holders"])
@pytest.mark.parametrize("folders", ["xxx", "xyx", "xyy"])
async def test_file_that_a_holder_shares_is_not_deleted(with_folders, folders, holders_probe):
    *holders, node = await with_folders(folders, holders_probe=holders_probe)
    await probe(*holders)
    assert await delete_surplus(node) == 0
    assert files_of(node) == {BLOB.name}


async def test_copy_stays_if_the_holders_share_one_file(with_folders):
    *holders, node = await with_folders("xxy", holders_probe=True)
    assert await delete_surplus(node) == 0
    await probe(*holders)
    assert await delete_surplus(node) == 0


async def test_surplus_copy_in_separate_storage_is_deleted_and_no_probe_stays(with_folders):
    *holders, node = await with_folders("xyz", holders_probe=True)
    await probe(*holders)
    assert await delete_surplus(node) == 1
    assert files_of(node) == set()
    assert await node.files.in_flight() == set()


async def test_holder_that_fails_to_look_for_the_probe_proves_nothing(with_folders, monkeypatch):
    holder, _, node = await with_folders("xyx")
    open_blob = holder.disk.open

    async def open_all_except_probe(blob, *span):
        if blob != BLOB:
            raise Unavailable("the service is busy")
        return await open_blob(blob, *span)

    monkeypatch.setattr(holder.disk, "open", open_all_except_probe)
    assert await delete_surplus(node) == 0


async def test_probe_that_becomes_visible_late_is_found(with_folders, monkeypatch):
    monkeypatch.setattr(shared_storage, "VISIBLE_AFTER", 0.1)
    holder, _, node = await with_folders("xyx")
    open_blob = holder.disk.open
    first_seen = {}

    async def open_late(blob, *span):
        now = asyncio.get_running_loop().time()
        if blob != BLOB and now < first_seen.setdefault(blob.name, now) + 0.09:
            raise BlobMissing(blob.name)
        return await open_blob(blob, *span)

    monkeypatch.setattr(holder.disk, "open", open_late)
    assert await delete_surplus(node) == 0


@pytest.mark.parametrize("mishap", ["is refused", "vanishes"])
async def test_probe_that_is_not_in_the_storage_proves_nothing(with_folders, monkeypatch, mishap):
    *_, node = await with_folders("xxx")
    if mishap == "is refused":
        monkeypatch.setattr(node.disk, "stage", AsyncMock(side_effect=OutOfSpace("the storage is full")))
    else:
        monkeypatch.setattr(node.disk, "path", lambda name: node.root / name)  # no other node sees it
        monkeypatch.setattr(node.disk, "open", AsyncMock(side_effect=BlobMissing("probe")))
    assert await delete_surplus(node) == 0


async def test_earlier_probe_does_not_count_after_a_holder_has_changed_its_storage(with_folders):
    holder, _, node = await with_folders("xyz")
    await probe(node)
    await restart(holder, "z", probes=False)
    assert await delete_surplus(node) == 0


async def test_sharing_is_known_until_the_node_proves_to_have_its_own_storage(with_folders):
    holder, _, node = await with_folders("xyx")
    await probe(node)
    await holder.kill()
    await restart(node, "x")
    await probe(node)
    assert node.files.copies.sharing.members == {holder.id}

    await restart(holder, "z")
    await holder.listen()
    await probe(node)
    assert node.files.copies.sharing.members == set()


async def test_node_that_joins_later_is_probed(cluster, with_folders):
    *_, node = await with_folders("xyz")
    sharing = node.files.copies.sharing
    watching = asyncio.create_task(sharing.watch(lambda: None))
    await async_wait_for(lambda: sharing.is_ruled_out)
    await cluster.add("d")
    await restart(cluster["d"], "z")
    cluster.tell()
    await async_wait_for(lambda: sharing.members == {"d"})
    watching.cancel()
    await asyncio.wait((watching,))


async def test_node_that_returns_with_shared_storage_is_found(cluster, with_folders):
    holder, _, node = await with_folders("xyz")
    sharing = node.files.copies.sharing
    is_ruled_out = asyncio.Event()
    watching = asyncio.create_task(sharing.watch(is_ruled_out.set))
    await async_wait_for(is_ruled_out.is_set)

    cluster.tell(out=(holder.id,))
    await restart(holder, "z")
    cluster.tell()
    await async_wait_for(lambda: sharing.members == {holder.id})
    watching.cancel()
    await asyncio.wait((watching,))


async def test_sharing_is_not_ruled_out_when_the_sharing_node_leaves_service(cluster, with_folders):
    holder, _, node = await with_folders("xyx")
    await probe(node)
    cluster.tell(out=(holder.id,))
    assert not node.files.copies.sharing.is_ruled_out


async def test_probe_of_a_dead_process_is_abandoned(with_folders):
    *_, node = await with_folders("xyz")
    async with node.files.copies.sharing.probe() as blob:
        assert list(await node.files.abandoned()) == []
        node.files.copies.marks.close()
        assert list(await node.files.abandoned()) == [blob.name]


@pytest.mark.parametrize(("folders", "remaining"), [("xxx", {BLOB.name}), ("xyz", set())])
async def test_broken_transfer_is_discarded_only_in_separate_storage(with_folders, folders, remaining):
    *_, node = await with_folders(folders)
    await probe(node)

    async def pieces():
        yield b"da"
        raise Unavailable("the request was cut off")

    with contextlib.suppress(Unavailable):
        await node.files.store_copy(BLOB.name, pieces())
    assert files_of(node) == remaining


async def test_unknown_file_in_shared_storage_is_not_moved(with_folders, store):
    *_, node = await with_folders("xxx")
    await Repair(node.files, store.engine).round()
    await probe(node)
    await node.files.set_aside(BLOB.name, Aside.TRASH)
    assert files_of(node) == {BLOB.name}
