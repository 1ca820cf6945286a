"""A node waits for the files that other nodes can give it, and for no others."""

import asyncio

import pytest
from bleepstore_metadata_raft.files.reports import file_gate
from bleepstore_metadata_raft.status.other_nodes import OtherMembers

from tests.support.waiting import async_wait_for

from .test_copy_problems import failing_disks
from .test_disks_of_nodes import move_to_new_disk
from .test_full_nodes import fresh_measurements, full  # noqa: F401

pytestmark = [pytest.mark.anyio, pytest.mark.full]


@pytest.fixture(autouse=True)
def no_wait_for_rounds(monkeypatch):
    monkeypatch.setattr(file_gate, "ROUND_WAIT", 0)


def empty(node):
    names = node.names()
    for path in (node.root / "blobs").glob("*/*"):
        path.unlink()
    return names


async def state(node):
    return await OtherMembers(node.files.client).own_files()


async def wait_for_state(node, expected):
    async def is_reached():
        return await state(node) == expected

    await async_wait_for(is_reached, expected)


async def wait_until_stalled(rounds):
    schedule = rounds.schedules["a"]
    await async_wait_for(lambda: schedule.stalled_since and schedule.is_current)


@pytest.mark.ci
async def test_empty_node_waits_until_it_has_all_files(cluster, fill, rounds, monkeypatch):
    await fill()
    names = empty(node := cluster["a"])
    released = asyncio.Event()
    stage = node.disk.stage

    async def slow_stage(*arguments, **options):
        await released.wait()
        return await stage(*arguments, **options)

    monkeypatch.setattr(node.disk, "stage", slow_stage)
    assert await state(node) == "counting"
    rounds.start("a")
    await wait_for_state(node, "fetching")
    released.set()
    await wait_for_state(node, "complete")
    assert node.names() == names


async def test_only_a_node_that_began_empty_waits_for_the_others(cluster, fill, rounds, monkeypatch):
    await fill(24)
    names = empty(cluster["a"])
    released = asyncio.Event()
    lost = min(set(cluster["b"].names()) - set(names))
    next((cluster["b"].root / "blobs").glob(f"*/{lost}")).unlink()
    stage = cluster["b"].disk.stage

    async def slow_stage(*arguments, **options):
        await released.wait()
        return await stage(*arguments, **options)

    monkeypatch.setattr(cluster["b"].disk, "stage", slow_stage)
    rounds.start("abc")
    await wait_for_state(cluster["c"], "complete")

    async def has_own_files():
        return await file_gate.file_state(rounds.schedules["a"]) == "complete"

    await async_wait_for(has_own_files)
    assert await state(cluster["a"]) == "fetching"
    released.set()
    await wait_for_state(cluster["a"], "complete")


async def test_files_that_no_node_has_are_not_awaited(cluster, fill, rounds):
    await fill(24)
    empty(cluster["a"])
    empty(cluster["b"])
    rounds.start("a")
    await wait_for_state(cluster["a"], "incomplete")
    assert cluster["a"].names()


async def test_files_of_a_silent_node_are_awaited_for_a_limited_time(cluster, fill, rounds, monkeypatch):
    await fill(24)
    names = empty(cluster["a"])
    await cluster["b"].kill()
    rounds.start("a")
    await wait_until_stalled(rounds)
    assert await state(cluster["a"]) == "fetching"
    monkeypatch.setattr(file_gate, "SILENT_NODE_WAIT", 0)
    await wait_for_state(cluster["a"], "incomplete")
    await cluster["b"].listen()
    await wait_for_state(cluster["a"], "complete")
    assert cluster["a"].names() == names


async def test_failing_copies_are_awaited_for_a_limited_time(cluster, fill, rounds, monkeypatch):
    await fill()
    empty(cluster["a"])
    with failing_disks(cluster, "a"):
        rounds.start("a")
        await wait_until_stalled(rounds)
        assert await state(cluster["a"]) == "fetching"
        monkeypatch.setattr(file_gate, "FAULT_WAIT", 0)
        await wait_for_state(cluster["a"], "incomplete")


@pytest.mark.parametrize(("full_nodes", "expected"), [("a", "complete"), ("abc", "incomplete")])
async def test_node_without_space_waits_only_for_substitutes(cluster, fill, rounds, full_nodes, expected):
    blobs = await fill()
    empty(cluster["a"])
    with full(cluster, full_nodes):
        rounds.start("a")
        await wait_for_state(cluster["a"], expected)
        assert all(len(cluster.having(blob)) == 2 for blob in blobs) == (expected == "complete")


async def test_too_few_nodes_are_not_awaited(cluster, fill, rounds):
    await fill()
    for gone in (cluster.remove("b"), cluster.remove("c")):
        await gone.kill()
        await gone.files.stop()
    rounds.start("a")
    await wait_for_state(cluster["a"], "incomplete")


async def test_missing_disk_is_not_awaited(cluster, fill, rounds):
    await fill()
    disk = move_to_new_disk(cluster["a"])
    disk.rename(disk.with_name("away"))
    rounds.start("a")
    await wait_for_state(cluster["a"], "incomplete")


async def test_count_that_is_always_outdated_is_trusted_in_the_end(cluster, fill, rounds, monkeypatch):
    await fill()
    rounds.start("a")
    schedule = rounds.schedules["a"]
    run_round = schedule.repair.round

    async def outdated_round(counted, **options):
        schedule.recount()
        await run_round(counted, **options)

    monkeypatch.setattr(schedule.repair, "round", outdated_round)
    await wait_for_state(cluster["a"], "complete")
    assert not schedule.is_current
