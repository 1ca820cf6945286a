"""The count of copies is never green while a file lacks one, and draining moves all files away."""

import asyncio
import contextlib
import secrets

import pytest
from bleepstore.storage import BackendFailed
from bleepstore_metadata_raft.files.repair import repair_schedule
from bleepstore_metadata_raft.files.repair.copy_count import Progress
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.reports import copy_problems as checks

from tests.support.waiting import async_wait_for

from .conftest import Cluster, Rounds, at_home

pytestmark = pytest.mark.anyio


@contextlib.contextmanager
def failing_disks(cluster: Cluster, ids: str):
    async def stage(*_, **__):
        raise BackendFailed("the disk is read-only")

    with pytest.MonkeyPatch.context() as patch:
        for id in ids:
            patch.setattr(cluster[id].disk, "stage", stage)
        yield


async def test_removal_is_a_problem_at_once_and_until_all_copies_exist(cluster, fill, rounds):
    blobs = await fill()
    alone = sum("c" in cluster.having(blob) for blob in blobs)
    rounds.start("ab")
    await rounds.wait_for_problems()
    with failing_disks(cluster, "ab"):
        gone = cluster.remove("c")
        assert await rounds.problems()
        await async_wait_for(lambda: all(one.is_current for one in rounds.schedules.values()))
        await async_wait_for(lambda: any(one.repair.count.fault for one in rounds.schedules.values()))
        await rounds.wait_for_problems("too-few-copies")
        assert await rounds.gauge("files_with_too_few_copies") == alone
    await rounds.wait_for_problems()
    assert all(cluster.having(blob) == {"a", "b"} for blob in blobs)
    assert await rounds.gauge("files_with_too_few_copies") == 0
    await gone.kill()
    await gone.files.stop()


@pytest.mark.full
async def test_old_nodes_free_all_surplus_files_after_a_slow_node_has_joined(cluster, fill, rounds):
    blobs = await fill(48)
    rounds.start("abc")
    await cluster.add("d")
    with failing_disks(cluster, "d"):
        rounds.start("d")
        await rounds.wait_for_problems("files-moving")
        assert await rounds.gauge("files_with_too_few_copies") == 0
        await async_wait_for(lambda: any(one.repair.count.surplus for one in rounds.schedules.values()))
        await asyncio.sleep(0.5)  # the rounds that follow a change of the members are over
    await async_wait_for(lambda: at_home(cluster, blobs))


async def test_disk_that_is_emptied_while_the_node_runs_is_noticed(cluster, fill, rounds):
    rounds.start("abc")
    await rounds.wait_for_problems()
    blobs = await fill(48)
    with failing_disks(cluster, "b"):
        for path in (cluster["b"].root / "blobs").glob("*/*"):
            path.unlink()
        assert await rounds.problems()
        await rounds.wait_for_problems("too-few-copies")
    await rounds.wait_for_problems()
    assert at_home(cluster, blobs)


async def test_write_with_too_few_copies_is_a_problem_until_the_holder_has_its_copy(
    tmp_path, store, put, monkeypatch
):
    monkeypatch.setattr(repair_schedule, "POLL_INTERVAL", 0.05)
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", sync=1)
    rounds = Rounds(cluster, store)
    bucket = await store.make_bucket()
    rounds.start("ab")
    await rounds.wait_for_problems()
    await async_wait_for(lambda: not any(cluster[id].files.copies.notes.owed() for id in "ab"))
    await rounds.wait_for_problems()
    await cluster["b"].kill()  # too short for the log to notice
    blob = await put(cluster["a"], b"only here")
    await store.put(bucket, "key", blob=blob.name, size=blob.size)
    assert (await rounds.wait_for_problems("too-few-copies:b"))["too-few-copies:b"].startswith(
        "1 file was written"
    )
    await rounds.stop("a")
    rounds.start("a")
    await rounds.wait_for_problems("too-few-copies:b")
    await cluster["b"].listen()
    await rounds.wait_for_problems()
    assert cluster.having(blob) == {"a", "b"}
    await rounds.stop("ab")
    await cluster.stop()


async def test_cluster_with_fewer_nodes_than_replicas_has_too_few_copies(cluster, store, put, rounds):
    for id in "bc":
        await (gone := cluster.remove(id)).kill()
        await gone.files.stop()
    rounds.start("a")
    await rounds.wait_for_problems()
    staged = await cluster["a"].files.stage(secrets.token_hex(16))
    await staged.write(b"alone")
    blob = await staged.publish()
    await store.put(await store.make_bucket(), "key", blob=blob.name, size=blob.size)
    await staged.settle()
    assert "the cluster has 1 node." in (await rounds.wait_for_problems("too-few-copies"))["too-few-copies"]


async def test_file_without_copy_is_critical_until_its_object_is_deleted(cluster, store, fill, rounds):
    (blob,) = await fill(1)
    (third,) = set("abc") - cluster.having(blob)
    for id in cluster.having(blob):
        cluster[id].path(blob).unlink()
    await cluster[third].kill()
    rounds.start("abc")
    await rounds.wait_for_problems("files-without-copy:unreachable")
    await cluster[third].listen()
    await rounds.wait_for_problems("files-without-copy")
    problems = await checks.copy_problems(rounds.schedules["a"])
    assert {problem.severity for problem in problems} == {"critical"}
    await store.delete(await store.engine.bucket("bucket"), "key-0")
    await rounds.wait_for_problems()


async def test_drained_node_keeps_its_files_until_others_have_them_and_gets_them_back(
    cluster, fill, put, rounds
):
    blobs = await fill()
    names = cluster["c"].names()
    rounds.start("abc")
    with failing_disks(cluster, "ab"):
        cluster.tell(draining=("c",))
        problems = await rounds.wait_for_problems("node-draining", "files-moving")
        assert f"handing {len(names)} files over" in problems["node-draining"]
        assert cluster["c"].names() == names
    await rounds.wait_for_problems()
    assert not cluster["c"].names()
    assert all(cluster.having(blob) == {"a", "b"} for blob in blobs)
    await rounds.stop("abc")
    for id in "abc":
        assert cluster.having(await put(cluster[id], b"new")) == {"a", "b", id}
    cluster.tell()
    rounds.start("abc")
    await async_wait_for(lambda: at_home(cluster, blobs))


async def test_drained_node_keeps_files_if_too_few_other_nodes_remain(cluster, fill, rounds):
    blobs = await fill()
    cluster.tell(draining=("b", "c"))
    rounds.start("abc")
    assert "cannot be drained" in (await rounds.wait_for_problems("node-draining"))["node-draining"]
    await async_wait_for(lambda: at_home(cluster, blobs))
    assert all(len(cluster.having(blob)) == 2 for blob in blobs)


async def test_last_copies_are_those_that_no_other_answering_node_has(cluster, store, fill):
    blobs = await fill(24)
    assert await CopySearch(cluster["a"].files).last_copies(store.engine, "c") == 0
    cluster["b"].files.being_deleted |= {blob.name for blob in blobs}
    assert await CopySearch(cluster["a"].files).last_copies(store.engine, "c") == 0
    await cluster["b"].kill()
    search = CopySearch(cluster["a"].files)
    expected = sum(cluster.having(blob) == {"b", "c"} for blob in blobs)
    assert await search.last_copies(store.engine, "c") == expected
    assert search.silent == {"b"}


def test_time_left_follows_from_the_speed_so_far():
    progress = Progress()
    progress.update(100, 1000)
    assert progress.describe(1005) == "0 of 100 are done."
    progress.update(75, 1100)
    assert progress.describe(1100) == "25 of 100 are done, about 5 minutes left."
    progress.update(0, 1200)
    progress.update(10, 5000)
    progress.update(5, 5020)
    assert progress.describe(5020) == "5 of 10 are done, about 20 seconds left."


async def test_blob_that_moves_while_nodes_are_asked_is_read(cluster, put, read):
    blob = await put(cluster["a"], b"moving")
    (other,) = cluster.having(blob) - {"a"}
    cluster["a"].path(blob).unlink()
    get = cluster[other].routes["GET", "/blobs"]

    async def move_and_get(incoming):
        cluster[other].path(blob).rename(cluster["a"].path(blob))
        return await get(incoming)

    cluster[other].routes["GET", "/blobs"] = move_and_get
    assert await read(cluster["a"], blob) == b"moving"
