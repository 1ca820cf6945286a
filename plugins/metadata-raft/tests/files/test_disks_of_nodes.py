"""Repair and reads while a disk of a node is missing, returns, or is forgotten."""

import asyncio
import logging
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.storage import DiskStatus
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.moving.mover import Mover, unpaced
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.repair_round import Repair

from tests.support.waiting import async_wait_for

from .conftest import Node, at_home, names_in

pytestmark = pytest.mark.anyio


def move_to_new_disk(node: Node) -> Path:
    """Give a node a second disk, which gets all of its files."""
    (disk := node.root.with_name("second")).mkdir()
    add_disk(node.root, disk)
    for path in node.root.glob("blobs/*/*"):
        path.rename(disk / path.relative_to(node.root))
    return disk


async def test_node_has_the_space_of_its_best_disk_and_keeps_that_of_the_metadata(cluster, monkeypatch):
    node = cluster["a"]
    gib = 1024**3
    move_to_new_disk(node)
    first = DiskStatus(path="first", size=gib, free=gib // 8, file_system=node.root.stat().st_dev)

    async def disks():
        return [first, DiskStatus(path="second", size=1000 * gib, free=73 * gib, file_system=-1)]

    monkeypatch.setattr(node.disk, "disks", disks)
    disk_set = node.disk.disk_set()
    assert await node.files.copies.free_space.available() > 72 * gib
    assert disk_set.left_free[first.file_system] == 192 * 1024**2


async def test_missing_disk_is_read_around_and_not_refilled(cluster, fill, read, rounds, caplog):
    blobs = await fill(24)
    disk = move_to_new_disk(cluster["a"])
    names = names_in(disk)
    rounds.start("abc")
    await rounds.wait_for_problems()
    away = disk.rename(disk.with_name("away"))
    text = (await rounds.wait_for_problems("too-few-copies"))["too-few-copies"]
    assert text.startswith(f"{len(names)} files ")
    assert "than 2 copies" in text
    assert "node's disks" in text
    assert str(disk) in text
    caplog.clear()
    for node in cluster.nodes.values():
        assert [len(await read(node, blob)) for blob in blobs] == [blob.size for blob in blobs]
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]
    assert not await CopySearch(cluster["b"].files).held(cluster["a"].membership.me, blobs, is_promise=True)
    assert not cluster["a"].names()
    away.rename(disk)
    await rounds.wait_for_problems()
    assert cluster["a"].names() == set()
    assert names_in(disk) == names


async def test_disk_that_returns_during_a_round_is_not_refilled(cluster, fill, store, monkeypatch):
    await fill(6)
    disk = move_to_new_disk(node := cluster["a"])
    away = disk.rename(disk.with_name("away"))
    missing_disks = node.files.missing_disks

    async def return_and_look():
        away.rename(disk)

        async def no_disk_is_missing() -> bool:
            return not await missing_disks()

        await async_wait_for(no_disk_is_missing)
        return []

    def after_the_count():
        monkeypatch.setattr(node.files, "missing_disks", return_and_look)

    await (repair := Repair(node.files, store.engine)).round(after_the_count)
    assert repair.fetched == 0
    assert repair.count.missing == 0
    assert repair.count.kept == len(names_in(disk))
    assert not node.names()


@pytest.mark.parametrize("is_stopped", [False, True])
async def test_files_of_a_forgotten_disk_are_fetched(cluster, fill, rounds, is_stopped):
    blobs = await fill(24)
    disk = move_to_new_disk(cluster["a"])
    disk.rename(disk.with_name("away"))
    rounds.start("abc")
    await rounds.wait_for_problems("too-few-copies")
    await rounds.stop("a" * is_stopped)
    write_list(cluster["a"].root, read_list(cluster["a"].root)[:1])
    rounds.start("a" * is_stopped)
    await async_wait_for(lambda: at_home(cluster, blobs))
    await rounds.wait_for_problems()


async def test_surplus_copy_stays_while_the_holder_lacks_its_disk(cluster, fill, store):
    (blob,) = await fill(1)
    (third,) = set("abc") - cluster.having(blob)
    await cluster["a"].files.copies.send(blob, cluster[third].membership.me)
    disk = move_to_new_disk(cluster["a"])
    disk.rename(disk.with_name("away"))
    await Repair(cluster[third].files, store.engine).round()
    assert third in cluster.having(blob)


async def test_node_with_a_missing_disk_deletes_its_surplus_copies(cluster, fill, store):
    (blob,) = await fill(1)
    (third,) = set("abc") - cluster.having(blob)
    await cluster["a"].files.copies.send(blob, cluster[third].membership.me)
    (disk := cluster[third].root.with_name("second")).mkdir()
    add_disk(cluster[third].root, disk)
    disk.rename(disk.with_name("away"))
    await (repair := Repair(cluster[third].files, store.engine)).round()
    assert repair.deleted == 1
    assert repair.count.surplus == 0
    assert cluster[third].names() == set()


@pytest.mark.parametrize("drained", [0, 1], ids=["root_dir", "second disk"])
async def test_files_that_a_disk_drain_moves_are_neither_lost_nor_unknown(cluster, fill, store, drained):
    node = cluster["a"]
    await fill(24)
    disk = move_to_new_disk(node)
    source, target = (disk, node.root) if drained else (node.root, disk)
    for path in target.glob("blobs/*/*"):
        (moved := source / path.relative_to(target)).parent.mkdir(exist_ok=True)
        path.rename(moved)
    names = names_in(source)
    disks = read_list(node.root)
    disks[drained] = replace(disks[drained], state="draining")
    write_list(node.root, disks)
    repair = Repair(node.files, store.engine)

    async def watch_samples():
        while not moving.done():
            assert not await node.files.has_lost_sample()
            await asyncio.sleep(0)

    async def move():
        with mover_lock(node.root):
            await Mover(node.disk.disk_set(), unpaced()).work()

    moving = asyncio.create_task(move())
    watching = asyncio.create_task(watch_samples())
    while not moving.done():
        await repair.round()
        assert repair.fetched == 0
        assert repair.failed == 0
        assert repair.count.kept == len(names)
    await asyncio.gather(moving, watching)
    assert names_in(source) == set()
    assert names_in(target) == names
