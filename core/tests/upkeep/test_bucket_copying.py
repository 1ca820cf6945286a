"""The steps of snapshots and forks, and the task that continues them."""

import asyncio
import re
from functools import partial
from typing import NamedTuple

import pytest
from bleepstore.metadata import MetadataFull, Reason, Refused
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket
from bleepstore.metadata.commands import PutBucketDocument, SetQuota
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore.pacer import SHARE, Pacer
from bleepstore.sqlite.feature_reads import copy_quota
from bleepstore.upkeep import bucket_copying, plugin
from bleepstore.upkeep.bucket_copying import GIVEN_UP, begin_copy, copy_rows, drop_rows, finish_all
from bleepstore_testing.kits.metadata.kit_store import refused

from core.tests.upkeep.test_tasks import tasks_of
from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture(autouse=True)
def small_steps(monkeypatch):
    """Each command copies or releases one object, and each turn has one command."""
    values = {
        "COPIED_ROWS": 1,
        "DROPPED_ROWS": 1,
        "MIN_ROWS": 1,
        "TURN": 0,
        "HEAD_START": 0,
        "ROUND_PAUSE": 0,
    }
    for name, value in values.items():
        monkeypatch.setattr(bucket_copying, name, value)
    monkeypatch.setattr(plugin, "COPY_POLL_INTERVAL", 0.001)


@pytest.fixture
async def snapshot(store, bucket):
    """The id of a snapshot of three objects that has just begun."""
    for key in "abc":
        await store.put(bucket, key)
    return await begin(store, bucket.id, "monday")


@pytest.fixture
def commands(store, monkeypatch):
    """The commands that the engine gets."""
    sent = []
    apply = store.engine.apply

    async def record(command):
        sent.append(command)
        return await apply(command)

    monkeypatch.setattr(store.engine, "apply", record)
    return sent


async def begin(store, source, name, *, is_fork=False):
    return await store.apply(BeginCopy, source=source, is_fork=is_fork, name=name)


class Progress(NamedTuple):
    state: str
    objects: int


async def progress_of(store, target):
    """Returns ``None`` if the copy no longer exists."""
    copy = await store.engine.copy_reads.copy(target)
    if copy is None:
        return None
    usage = await store.engine.usage(copy.bucket.owner, target)
    return Progress(copy.state, usage.objects)


def fill_disk(store, monkeypatch):
    apply = store.engine.apply

    async def apply_if_it_frees(command):
        if not command.frees:
            raise MetadataFull("the disk is full")
        return await apply(command)

    monkeypatch.setattr(store.engine, "apply", apply_if_it_frees)


async def test_copy_and_removal_stop_when_their_time_is_over(services, store, snapshot):
    assert not await copy_rows(services, snapshot, 0)
    assert await progress_of(store, snapshot) == Progress("copying", objects=1)
    assert await copy_rows(services, snapshot)

    await store.apply(DropBucket, target=snapshot)
    assert not await drop_rows(services, snapshot, 0)
    assert await progress_of(store, snapshot) == Progress("dropped", objects=2)
    assert await drop_rows(services, snapshot)
    assert await progress_of(store, snapshot) is None


async def test_two_callers_copy_each_object_once(services, store, snapshot):
    finished = await asyncio.gather(copy_rows(services, snapshot), copy_rows(services, snapshot))
    assert finished == [True, True]
    assert await progress_of(store, snapshot) == Progress("ready", objects=3)


async def test_pages_are_smaller_under_load(services, snapshot, commands, monkeypatch):
    monkeypatch.setattr(bucket_copying, "COPIED_ROWS", 400)
    monkeypatch.setattr(Pacer, "load", 1)
    await copy_rows(services, snapshot)
    assert commands[-1].rows == 400 * SHARE


async def test_copy_that_was_dropped_is_refused(services, store, snapshot):
    await store.apply(DropBucket, target=snapshot)
    with refused(Reason.NO_SUCH_BUCKET):
        await copy_rows(services, snapshot)


async def test_copy_on_a_full_disk_leaves_nothing(services, store, snapshot, monkeypatch):
    await copy_rows(services, snapshot, 0)
    fill_disk(store, monkeypatch)
    with pytest.raises(MetadataFull):
        await copy_rows(services, snapshot)
    assert await progress_of(store, snapshot) is None
    assert await store.engine.scan_rows("SELECT * FROM blobs", ()) == []


async def test_copy_that_another_caller_finished_survives_a_full_disk(services, store, snapshot, monkeypatch):
    await copy_rows(services, snapshot)
    fill_disk(store, monkeypatch)
    assert await copy_rows(services, snapshot)
    assert await progress_of(store, snapshot) == Progress("ready", objects=3)


async def test_task_reports_a_copy_that_it_gave_up(services, store, snapshot, monkeypatch):
    fill_disk(store, monkeypatch)
    await finish_all(services)
    assert await progress_of(store, snapshot) is None
    (problem,) = services.problems.recorded(GIVEN_UP)
    assert "snapshot monday of bucket" in problem.text


async def test_task_works_on_all_copies_in_turns(services, store, bucket, snapshot, commands):
    other = await begin(store, bucket.id, "tuesday")
    await finish_all(services)
    targets = [command.target for command in commands if isinstance(command, CopyRows)]
    assert targets == [snapshot, other] * 3


async def test_task_leaves_a_short_copy_to_its_request(services, store, snapshot, commands, monkeypatch):
    monkeypatch.setattr(bucket_copying, "HEAD_START", 3600)
    task = asyncio.create_task(finish_all(services))
    await async_wait_for(lambda: "copies" in services.reports)
    await copy_rows(services, snapshot)
    task.cancel()
    await asyncio.wait((task,))
    assert sum(isinstance(command, CopyRows) for command in commands) == 3


async def test_task_finishes_a_fork_before_it_releases_the_dropped_source(services, store, snapshot):
    await copy_rows(services, snapshot)
    fork = await begin(store, snapshot, "trial", is_fork=True)
    await store.apply(DropBucket, target=snapshot)
    assert not await drop_rows(services, snapshot)

    await finish_all(services)

    assert await progress_of(store, fork) == Progress("ready", objects=3)
    assert await progress_of(store, snapshot) is None


async def test_task_finds_work_from_before_and_after_its_start(services, store, snapshot):
    async def has_progress(expected):
        return await progress_of(store, snapshot) == expected

    (copies,) = (task for task in tasks_of() if task.name == "copies")
    task = asyncio.create_task(copies.run(services))
    await async_wait_for(lambda: has_progress(Progress("ready", objects=3)))
    await async_wait_for(lambda: services.reports["copies"].text == "nothing to do")

    await store.apply(DropBucket, target=snapshot)
    await async_wait_for(lambda: has_progress(None))

    task.cancel()
    await asyncio.wait((task,))


@pytest.fixture
async def versioned(store, bucket, monkeypatch):
    """Three objects with an older version each. One has an annotation."""
    monkeypatch.setattr(copy_quota, "PAGE", 2)
    await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
    for key in "abcabc":
        await store.put(bucket, key)
    note = Annotation(name="note", size=4, etag="e", modified=1, blob=store.new_blob())
    place = {"bucket": bucket.id, "key": "c", "seq": (await store.object(bucket, "c")).seq}
    await store.apply(PutAnnotation, **place, annotation=note, data=b"text")
    return bucket


async def try_copies(services, bucket, count, *, is_fork=True):
    """Begin this many copies at once, and return the reason of each refusal or ``None``."""
    common = {"source": bucket.id, "is_fork": is_fork}
    copies = [BeginCopy(**services.stamp(), **common, name=f"copy-{number}") for number in range(count)]
    begun = (begin_copy(services, bucket.owner, command) for command in copies)
    results = await asyncio.gather(*begun, return_exceptions=True)
    return [None if isinstance(result, int) else result.reason for result in results]


@pytest.mark.parametrize("is_fork", [True, False])
@pytest.mark.parametrize(("quota", "fitting"), [(8, 0), (9, 1), (12, 2)])
async def test_copies_that_the_quota_refuses_send_no_command(
    services, store, versioned, commands, is_fork, quota, fitting
):
    await store.apply(SetQuota, owner=versioned.owner, bucket=0, max_objects=quota, max_bytes=None)
    commands.clear()
    reasons = await try_copies(services, versioned, 60, is_fork=is_fork)
    assert reasons == [None] * fitting + [Reason.QUOTA_EXCEEDED] * (60 - fitting)
    assert len(commands) == fitting


async def test_reader_and_writer_need_the_same_bytes_for_a_copy(services, store, versioned, commands):
    set_quota = partial(store.apply, SetQuota, owner=versioned.owner, bucket=0, max_objects=None)
    await set_quota(max_bytes=1)
    with pytest.raises(Refused) as refusal:
        await begin(store, versioned.id, "trial", is_fork=True)
    used, needed = map(int, re.findall(r"(?:has|needs) (\d+)", refusal.value.detail))

    await set_quota(max_bytes=used + needed - 1)
    commands.clear()
    assert await try_copies(services, versioned, 1) == [Reason.QUOTA_EXCEEDED]
    assert commands == []

    await set_quota(max_bytes=used + needed)
    assert await try_copies(services, versioned, 1) == [None]
    assert await try_copies(services, versioned, 1) == [Reason.BUCKET_EXISTS]
