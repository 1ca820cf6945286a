"""After changes of members and disks, repair gives every node the copies that it should have."""

import asyncio
import shutil
import threading
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.metadata.commands import ForgetGarbage
from bleepstore.storage import Unavailable, Unsupported
from bleepstore.testing.metadata import Store
from bleepstore_metadata_raft.files.repair import repair_round as repair_module
from bleepstore_metadata_raft.files.repair import repair_schedule, slice_ranges
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule

from tests.support.waiting import async_wait_for

from .conftest import Cluster, at_home

pytestmark = pytest.mark.anyio


async def repair(cluster: Cluster, store: Store) -> dict[str, tuple[int, int, int]]:
    """Run a round on each node, and return the results."""
    did = {}
    for id, node in cluster.nodes.items():
        work = Repair(node.files, store.engine)
        await work.round()
        did[id] = (work.fetched, work.deleted, work.failed)
    return did


async def test_repair_changes_nothing_if_all_copies_are_in_place(cluster, store, fill):
    blobs = await fill()
    assert await repair(cluster, store) == dict.fromkeys("abc", (0, 0, 0))
    assert at_home(cluster, blobs)


async def test_new_empty_disk_is_filled(cluster, store, fill, read):
    blobs = await fill()
    lost = {blob.name for blob in blobs if "b" in cluster.having(blob)}
    for folder in (cluster["b"].root / "blobs").iterdir():
        for path in folder.iterdir():
            path.unlink()
    assert await repair(cluster, store) == {"a": (0, 0, 0), "b": (len(lost), 0, 0), "c": (0, 0, 0)}
    assert lost
    assert at_home(cluster, blobs)


@pytest.fixture
def without_scrub(cluster, monkeypatch):
    """The disks of all nodes cannot list their files, like the backend of a third party."""
    for node in cluster.nodes.values():
        capabilities = replace(node.disk.capabilities, scrub=False)
        monkeypatch.setattr(node.disk, "capabilities", capabilities)
        monkeypatch.setattr(node.disk, "names", AsyncMock(side_effect=Unsupported))


@pytest.mark.usefixtures("without_scrub")
async def test_backend_without_scrub_gets_a_lost_copy_back(cluster, store, fill):
    blobs = await fill()
    node = cluster[min(cluster.having(blobs[0]))]
    node.path(blobs[0]).unlink()
    results = await repair(cluster, store)
    assert results[node.id] == (1, 0, 0)
    assert at_home(cluster, blobs)


@pytest.mark.usefixtures("without_scrub")
async def test_backend_without_scrub_is_not_counted_during_an_outage(cluster, store, fill, monkeypatch):
    await fill()
    monkeypatch.setattr(cluster["a"].disk, "open", AsyncMock(side_effect=Unavailable))
    with pytest.raises(Unavailable):
        await Repair(cluster["a"].files, store.engine).round()


async def test_incomplete_copy_of_dead_process_is_replaced(cluster, store, fill):
    (blob,) = await fill(1)
    node = cluster[min(cluster.having(blob))]
    node.path(blob).rename(node.disk.temporary(blob.name))
    await Repair(node.files, store.engine).round()
    assert at_home(cluster, [blob])
    assert not node.disk.temporary(blob.name).exists()


async def test_blobs_move_to_a_new_member_and_back_when_it_is_removed(cluster, store, fill, read):
    blobs = await fill(24)
    content = {blob.name: await read(cluster["a"], blob) for blob in blobs}
    await cluster.add("d")
    assert not at_home(cluster, blobs)
    await repair(cluster, store)  # other nodes delete copies only after the new one has them
    await repair(cluster, store)
    assert at_home(cluster, blobs)
    assert any("d" in cluster.having(blob) for blob in blobs)
    gone = cluster.remove("d")
    await gone.kill()
    await repair(cluster, store)
    assert at_home(cluster, blobs)
    assert {blob.name: await read(cluster["b"], blob) for blob in blobs} == content
    await gone.files.stop()


async def test_node_keeps_a_copy_until_all_holders_have_theirs(cluster, store, fill, put):
    (blob,) = await fill(1)
    (third,) = set("abc") - cluster.having(blob)
    holder = sorted(cluster.having(blob))[0]
    cluster[third].path(blob).parent.mkdir(exist_ok=True)
    shutil.move(cluster[holder].path(blob), cluster[third].path(blob))
    extra = Repair(cluster[third].files, store.engine)
    await extra.round()
    assert third in cluster.having(blob)
    number = cluster[holder].membership.number
    await Repair(cluster[holder].files, store.engine).round()
    cluster[holder].membership.number = number + 1  # it knows a newer list of members
    await extra.round()
    assert cluster.having(blob) == set("abc")
    cluster[holder].membership.number = number
    await extra.round()
    assert cluster.having(blob) == set("abc") - {third}


async def test_two_nodes_never_rely_on_each_other(cluster, store, fill):
    """A node that is about to delete its copy tells other nodes that it has none."""
    (blob,) = await fill(1)
    one, two = (cluster[id] for id in sorted(cluster.having(blob)))
    question = {"members": one.membership.number, "blobs": [(blob.name, blob.size)], "verify": False}
    for leaving, held in (set(), [blob.name]), ({blob.name}, []):
        two.files.being_deleted = leaving
        assert await one.files.client.ask(two.membership.me, "POST", "/held", question) == held


async def test_deleted_objects_leave_no_file_on_any_node(cluster, store, fill):
    blobs = await fill()
    for number in range(len(blobs)):
        await store.delete(await store.engine.bucket("bucket"), f"key-{number}")
    for node in cluster.nodes.values():
        for garbage in await store.engine.garbage(100):
            await node.files.delete(garbage.blob)
    await repair(cluster, store)
    assert [node.names() for node in cluster.nodes.values()] == [set()] * 3


async def test_file_without_object_is_moved_to_trash_if_no_node_has_it_in_flight(cluster, store):
    """Until its write is committed, a copy on another node belongs to no object."""
    await store.make_bucket()
    staged = await cluster["a"].files.stage(cluster["a"].files.new_name("4" * 32))
    await staged.write(b"a slow client")
    blob = await staged.publish()
    (other,) = cluster.having(blob) - {"a"}
    (third,) = set("abc") - cluster.having(blob)
    await repair(cluster, store)
    assert cluster.having(blob) == {"a", other}
    await staged.settle()

    async def write_has_ended() -> bool:
        return blob.name not in await cluster["a"].files.in_flight()

    await async_wait_for(write_has_ended)
    await cluster[third].kill()  # the others cannot know whether it has the blob in flight
    await repair(cluster, store)
    assert cluster.having(blob) == {"a", other}
    await cluster[third].listen()
    await repair(cluster, store)
    assert cluster.having(blob) == set()
    assert (cluster[other].root / "trash" / blob.name).exists()


@pytest.mark.parametrize("size", [4, None], ids=["one piece", "stream"])
async def test_remote_copy_stays_while_the_disk_of_its_writer_stalls(cluster, store, monkeypatch, size):
    writer = cluster["a"]
    has_resumed = threading.Event()
    enter = writer.disk.journal.enter

    def enter_late(name):
        has_resumed.wait()
        enter(name)

    monkeypatch.setattr(writer.disk.journal, "enter", enter_late)
    staged = await writer.files.stage(writer.files.new_name("4" * 32), size=size)
    other = cluster[writer.files.copies.others(staged.name)[0].id]
    try:
        await staged.write(b"data")
        publishing = asyncio.create_task(staged.publish())
        await async_wait_for(other.disk.path(staged.name).exists)
        await async_wait_for(lambda: not other.disk.journal.all())
        await Repair(other.files, store.engine).round()
    finally:
        has_resumed.set()
    blob = await publishing
    await staged.settle()
    assert cluster.having(blob) == {"a", other.id}


async def test_write_with_unknown_outcome_stays_in_flight_without_an_open_mark(cluster):
    files = cluster["a"].files
    staged = await files.stage(files.new_name("4" * 32))
    await staged.write(b"data")
    blob = await staged.publish()
    await async_wait_for(lambda: not files.copies.marks.all())
    assert blob.name in await cluster["b"].files.in_flight()


async def test_repair_runs_after_each_change_of_nodes_in_service(cluster, store, fill):
    blob = next(blob for blob in await fill() if "a" in cluster.having(blob))
    work = asyncio.create_task(RepairSchedule(cluster["a"].files, store.engine).run())
    for out in ("b",), ():
        cluster["a"].path(blob).unlink()
        cluster.tell(out=out)
        await async_wait_for(lambda: cluster["a"].path(blob).exists())
    work.cancel()
    await asyncio.wait((work,))


async def test_unknown_file_is_checked_again_if_a_node_did_not_answer(cluster, store, fill, monkeypatch):
    monkeypatch.setattr(repair_schedule, "WAITING_DELAY", 0.01)
    await fill()
    orphan = cluster["a"].disk.path("4" * 32)
    orphan.parent.mkdir(exist_ok=True)
    orphan.write_bytes(b"a write that a power cut has interrupted")
    await cluster["b"].kill()
    schedule = RepairSchedule(cluster["a"].files, store.engine)
    work = asyncio.create_task(schedule.run())
    await async_wait_for(lambda: schedule.is_idle)
    assert orphan.exists()

    await cluster["b"].listen()
    await async_wait_for(lambda: not orphan.exists())
    work.cancel()
    await asyncio.wait((work,))


async def test_rows_are_compared_in_batches(cluster, store, fill, monkeypatch):
    monkeypatch.setattr(repair_module, "BATCH", 2)
    monkeypatch.setattr(slice_ranges, "MIN_NAMES", 1)
    blobs = await fill()
    for blob in blobs:
        if "c" in cluster.having(blob):
            cluster["c"].path(blob).unlink()
    await repair(cluster, store)
    assert at_home(cluster, blobs)


@pytest.mark.parametrize("damage", ["new disk", "all copies lost", "unknown files"])
async def test_number_of_scans_does_not_grow_with_the_batches(cluster, store, fill, put, monkeypatch, damage):
    monkeypatch.setattr(repair_module, "BATCH", 1)
    for blob in await fill(24):
        if damage == "unknown files":
            await put(cluster["c"], b"no row names this")
        for id in {"new disk": "c", "all copies lost": "abc"}.get(damage, ""):
            cluster[id].path(blob).unlink(missing_ok=True)
    scans = {name: Mock(wraps=getattr(store.engine, name)) for name in ("blobs", "holders", "known")}
    for name, scan in scans.items():
        monkeypatch.setattr(store.engine, name, scan)
    await Repair(cluster["c"].files, store.engine).round()
    assert sum(scan.call_count for scan in scans.values()) <= 5


async def test_empty_node_divides_a_large_store_into_ranges(cluster, store, monkeypatch):
    monkeypatch.setattr(slice_ranges, "MIN_NAMES", 50)
    await store.put(await store.make_bucket(), "key", blob="0" * 32, size=1)
    ranges = [endings async for endings, _ in slice_ranges.slice_ranges(cluster["a"].files, store.engine)]
    assert len(ranges) in (3, 4)
    assert [ending for endings in ranges for ending in endings] == list(range(256))


@pytest.mark.parametrize("is_collected", [False, True])
async def test_blob_deleted_after_the_scan_is_neither_fetched_nor_lost(
    cluster, store, fill, monkeypatch, is_collected
):
    (blob,) = await fill(1)
    cluster["a"].path(blob).unlink()
    scan = store.engine.blobs

    async def scan_and_delete(endings):
        async for scanned in scan(endings):
            yield scanned
        await store.delete(await store.engine.bucket("bucket"), "key-0")
        if is_collected:
            for node in cluster.nodes.values():
                await node.files.delete(blob.name)
            await store.engine.apply(ForgetGarbage(id="", at=0, blobs=(blob.name,)))

    work = Repair(cluster["a"].files, store.engine)
    await work.round(lambda: monkeypatch.setattr(store.engine, "blobs", scan_and_delete))
    assert "a" not in cluster.having(blob)
    assert work.failed == 0
    assert work.count.missing == 0


async def test_file_stays_if_the_scan_misses_its_moving_reference(cluster, store, fill, monkeypatch):
    blobs = await fill()
    scan = store.engine.blobs

    async def scan_without_first(endings):
        async for blob in scan(endings):
            if blob.name != blobs[0].name:
                yield blob

    monkeypatch.setattr(store.engine, "blobs", scan_without_first)
    await repair(cluster, store)
    assert at_home(cluster, blobs)


async def test_repair_on_node_that_is_not_a_member_changes_nothing(cluster, store, fill):
    """It has not joined yet or was removed, so it does not know which copies it should have."""
    blobs = await fill()
    names = cluster["c"].names()
    others = [node.membership.me for id, node in cluster.nodes.items() if id != "c"]
    for members in others, []:
        cluster["c"].membership.update(members, 99, ())
        await Repair(cluster["c"].files, store.engine).round()
        assert cluster["c"].names() == names
    assert len(blobs) > len(names) > 0


async def test_files_of_a_removed_node_get_their_second_copy_at_once(cluster, store, fill):
    blobs = await fill()
    works = [RepairSchedule(cluster[id].files, store.engine) for id in "ab"]
    rounds = [asyncio.create_task(work.run()) for work in works]
    await asyncio.sleep(0.1)  # let the first rounds end
    gone = cluster.remove("c")
    await gone.kill()
    await async_wait_for(lambda: all(cluster.having(blob) == {"a", "b"} for blob in blobs))
    for task in rounds:
        task.cancel()
    await asyncio.wait(rounds)
    await gone.files.stop()
