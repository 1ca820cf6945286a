"""Reads and deletes while a further disk is missing, hangs, or gets and loses files."""

import asyncio
import errno
import os
import random
import secrets
import shutil
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.storage import BlobMissing, Damaged, DiskUnavailable
from bleepstore.testing.storage import STORE
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs import staging
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.reading import PIECE, LocalReader
from bleepstore_backend_local.blobs.staging import LocalStaged
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks import disk_probe, disk_set, file_search, further_disk, read_batches
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.watched_threads import WatchedThreads

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

DATA = random.Random(1).randbytes(3 * PIECE + 5)
SHORT = 0.6
"""The timeout of tests in which a disk hangs."""


@pytest.fixture
def timeout():
    return 60


@pytest.fixture
async def storage(root, timeout):
    storage = LocalBackend(root, durable=False, disk_timeout=timeout)
    await storage.start(STORE, fresh=True)
    for name in ("second", "third"):
        (root.parent / name).mkdir()
        add_disk(root, root.parent / name)
    storage.disk_set()
    yield storage
    await storage.stop()
    await async_wait_for(lambda: not open_files(root.parent))


@pytest.fixture
def second(storage):
    return storage.disk_set().further[0]


@pytest.fixture
def third(storage):
    return storage.disk_set().further[1]


def open_files(folder):
    """Empty on systems without ``/proc``."""
    paths = []
    for link in Path("/proc/self/fd").glob("*"):
        with suppress(OSError):
            paths.append(link.readlink())
    return [path for path in paths if path.is_relative_to(folder)]


async def put_on(disk, data=DATA):
    staged = LocalStaged(disk, secrets.token_hex(16))
    await staged.write(data)
    blob = await staged.publish()
    await staged.settle()
    return blob


def copy(blob, source, target):
    target.path(blob.name).parent.mkdir(exist_ok=True)
    shutil.copy(source.path(blob.name), target.path(blob.name))


def damage(path, at):
    with path.open("r+b") as file:
        file.seek(at)
        file.write(b"damage")


def set_draining(root, disk):
    write_list(
        root, [replace(one, state="draining") if one.id == disk.id else one for one in read_list(root)]
    )


# --- missing ------------------------------------------------------------------------------------------


def unmount(folder):
    folder.rename(folder.with_name("away"))
    folder.mkdir()


def swap(folder):
    folder.rename(folder.with_name("away"))
    shutil.copytree(folder.with_name("third"), folder)


def lose_blobs(folder):
    shutil.rmtree(folder / "blobs")


def empty_blobs(folder):
    lose_blobs(folder)
    (folder / "blobs").mkdir()


@pytest.mark.parametrize("lose", [unmount, swap, lose_blobs, empty_blobs])
async def test_missing_disk_makes_only_its_files_unavailable(storage, second, third, read, lose, caplog):
    lost = await put_on(second)
    kept = await put_on(third)
    lose(Path(second.root))
    for _ in range(3):
        with pytest.raises(DiskUnavailable, match="second"):
            await read(lost)
    assert await read(kept) == DATA
    assert [bool(disk.fault) for disk in await storage.disks()] == [False, True, False]
    with pytest.raises(DiskUnavailable):
        await storage.delete(kept.name)
    assert not third.path(kept.name).exists()
    assert len(caplog.messages) == 1


async def test_read_error_of_further_disk_is_temporary(second, read, monkeypatch):
    def fail(*_):
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    blob = await put_on(second)
    monkeypatch.setattr(os, "pread", fail)
    with pytest.raises(DiskUnavailable, match="cannot be read"):
        await read(blob)


async def test_disk_unmounted_during_open_is_not_taken_for_empty(second, read, gate):
    blob = await put_on(second)
    opening = gate(further_disk.FurtherDisk, "_explained")
    reading = asyncio.create_task(second.open_file(blob, 0, None))
    await opening.wait()
    unmount(Path(second.root))
    opening.opened.set()
    with pytest.raises(DiskUnavailable):
        await reading


# --- hanging ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("timeout", [SHORT])
async def test_read_that_hangs_in_mid_stream_fails_and_the_disk_returns(storage, second, read, gate, caplog):
    blob = await put_on(second)
    other = await put_on(storage)
    reader = await storage.open(blob)
    reading = gate(os, "pread")
    with pytest.raises(DiskUnavailable, match="does not respond"):
        [piece async for piece in reader]
    await reader.close()
    assert (await storage.disks())[1].fault == "does not respond"
    with pytest.raises(DiskUnavailable):
        await storage.delete(other.name)
    assert not storage.path(other.name).exists()
    assert open_files(second.root)  # the thread still uses it
    reading.opened.set()
    await async_wait_for(lambda: not second.fault)
    assert not open_files(second.root)
    assert await read(blob) == DATA
    lost, returned = caplog.messages[:2]
    assert f"disk {second.root} " in lost
    assert "not respond" in lost
    assert "as missing" in lost
    assert f"disk {second.root} " in returned
    assert "in use again" in returned


@pytest.mark.parametrize("timeout", [SHORT])
async def test_reader_that_is_opened_too_late_is_closed(second, read, gate):
    blob = await put_on(second)
    reading = gate(LocalReader, "_read")
    answers = await asyncio.gather(*(read(blob) for _ in range(30)), return_exceptions=True)
    assert all(isinstance(answer, DiskUnavailable) for answer in answers)
    reading.opened.set()
    await async_wait_for(lambda: not second.fault)
    assert not open_files(second.root)


async def test_disk_that_hangs_delays_no_read_of_another(second, third, read, gate):
    blob = await put_on(third)
    gate(second, "_open_reader")
    assert await asyncio.gather(*(read(blob, 5, 10) for _ in range(30))) == [DATA[5:15]] * 30
    assert not second.fault


async def test_disks_answers_before_the_timeout(storage, second, gate, monkeypatch):
    monkeypatch.setattr(disk_probe, "FIRST_PATIENCE", 0.01)
    gate(second, "check_mark")
    assert (await storage.disks())[1].fault == "does not respond"
    assert not second.fault


@pytest.mark.parametrize("timeout", [SHORT])
async def test_write_that_hangs_fails_and_is_removed_when_it_ends(storage, second, read, gate, in_flight):
    blob = await put_on(second)
    await async_wait_for(lambda: not in_flight())
    writing = gate(staging, "write_all")
    staged = LocalStaged(second, secrets.token_hex(16))
    with pytest.raises(DiskUnavailable, match="does not respond to writes"):
        await staged.publish_whole(DATA, lambda: None)
    await staged.discard()
    assert in_flight() == [staged.name]
    assert await read(blob) == DATA
    await storage.delete(secrets.token_hex(16))
    status = (await storage.disks())[1]
    assert status.fault == ""
    assert status.write_fault == "does not respond to writes"
    writing.opened.set()
    await async_wait_for(lambda: not second.write_fault)
    assert in_flight() == []
    assert list(await storage.names(range(256))) == [blob.name]


@pytest.mark.parametrize("timeout", [SHORT])
async def test_stop_does_not_wait_for_a_write_that_hangs(storage, second, gate, in_flight):
    writing = gate(staging, "write_all")
    staged = LocalStaged(second, secrets.token_hex(16))
    await staged.write(DATA)
    await storage.stop()
    await staged.discard()
    assert in_flight() == [staged.name]
    writing.opened.set()


def watched(count, progress):
    return WatchedThreads(count, 0.25, error=TimeoutError, progress=progress, changed=lambda: None)


def test_long_call_is_not_overdue_while_the_device_works():
    ticks = threading.Semaphore(0)
    counter = iter(range(10**9))
    threads = watched(1, lambda: (ticks.release(), next(counter))[1])
    assert threads.submit(lambda: all(ticks.acquire(timeout=30) for _ in range(8))).result()
    threads.close(None)


def test_long_queue_is_not_overdue():
    ticks = threading.Semaphore(0)
    threads = watched(1, lambda: ticks.release() or 0)
    calls = [threads.submit(lambda: ticks.acquire(timeout=30)) for _ in range(12)]
    assert all(call.result() for call in calls)
    threads.close(None)


def test_call_that_never_returns_is_overdue_although_the_device_works():
    counter = iter(range(10**9))
    end = threading.Event()
    threads = watched(1, lambda: next(counter))
    assert isinstance(threads.submit(end.wait).exception(30), TimeoutError)
    end.set()
    threads.close(None)


# --- several copies, and moves --------------------------------------------------------------------------


@pytest.mark.parametrize("at", [0, 2 * PIECE + 7, len(DATA) + 2], ids=["start", "middle", "trailer"])
@pytest.mark.parametrize("damaged", range(3))
async def test_damaged_copy_does_not_hide_a_good_one(storage, second, third, read, damaged, at):
    disks = [storage, second, third]
    blob = await put_on(disks[damaged])
    good = disks[damaged - 1]
    copy(blob, disks[damaged], good)
    damage(disks[damaged].path(blob.name), at)
    assert await read(blob) == DATA
    assert await read(blob, 3, 3 * PIECE) == DATA[3 : 3 * PIECE + 3]
    good.path(blob.name).unlink()
    with pytest.raises(Damaged):
        await read(blob)


async def test_file_on_further_disk_needs_no_thread_for_root_dir(second, read, monkeypatch):
    blob = await put_on(second)
    monkeypatch.setattr("bleepstore_backend_local.backend.SLOW_OPEN", 60)
    monkeypatch.setattr(LocalReader, "open_cached", lambda path, *_: os.open(path, os.O_RDONLY))
    monkeypatch.delattr(BlobFolder, "open_file")
    assert await read(blob) == DATA


@pytest.fixture
def asked(monkeypatch):
    """The disks on which a file is opened. The look at ``root_dir`` works as with a warm cache."""
    disks = []
    real = further_disk.FurtherDisk._open_reader

    def open_reader(disk, *args, **kwargs):
        disks.append(disk)
        return real(disk, *args, **kwargs)

    monkeypatch.setattr(further_disk.FurtherDisk, "_open_reader", open_reader)
    monkeypatch.setattr("bleepstore_backend_local.backend.SLOW_OPEN", 60)
    monkeypatch.setattr(LocalReader, "open_cached", lambda path, *_: os.open(path, os.O_RDONLY))
    return disks


async def test_second_read_of_small_file_is_one_call_of_one_disk(storage, second, third, asked, monkeypatch):
    monkeypatch.setattr(file_search, "HEAD_START", 60)
    monkeypatch.setattr(read_batches, "TIMEOUT", 60)
    monkeypatch.setattr(further_disk, "MARK_AGE", 600)
    blob = await put_on(third, b"data")
    await (await storage.open(blob)).close()
    for disk in (second, third):
        monkeypatch.setattr(disk, "check_mark", None)
    monkeypatch.setattr(second, "begin_quick_open", None)
    reader = await storage.open(blob)
    assert asked.count(third) == 2
    assert open_files(third.root) == []
    assert [piece async for piece in reader] == [b"data"]


@pytest.mark.parametrize("hangs", [False, True])
@pytest.mark.parametrize("data", [b"data", DATA], ids=["small", "large"])
async def test_remembered_disk_does_not_hide_a_file_that_has_moved(
    second, third, read, asked, gate, hangs, data
):
    blob = await put_on(second, data)
    await read(blob)
    move(blob, second, third)
    if hangs:
        gate(second, "_open_reader")
    assert await read(blob) == data
    assert not second.fault


async def test_memory_of_places_is_bounded(storage, second, read, asked, monkeypatch):
    monkeypatch.setattr(disk_set, "MAX_PLACES", 2)
    blobs = [await put_on(second, b"data") for _ in range(3)]
    for blob in blobs:
        await read(blob)
    assert list(storage.disk_set()._places) == [blob.name for blob in blobs[1:]]


def move(blob, source, target):
    """The steps of a drain. If the source was deleted in between, the new file is removed."""
    target.path(blob.name).parent.mkdir(exist_ok=True)
    try:
        os.link(source.path(blob.name), target.path(blob.name))
        source.path(blob.name).unlink()
    except FileNotFoundError:
        target.path(blob.name).unlink(missing_ok=True)


async def race_with_moves(storage, second, third, root, action):
    """Call ``action`` for each of many blobs while a thread moves the blob. Returns them."""
    blobs = [await put_on(second, b"data") for _ in range(150)]
    set_draining(root, second)

    def move_after(delay, blob, target):
        threading.Event().wait(delay)
        move(blob, second, target)

    for number, blob in enumerate(blobs):
        target = (storage, third)[number % 2]
        await asyncio.gather(asyncio.to_thread(move_after, number % 15 / 10_000, blob, target), action(blob))
    return blobs


async def test_reads_find_files_that_move(storage, second, third, root, read):
    async def read_often(blob):
        assert await asyncio.gather(*(read(blob) for _ in range(4))) == [b"data"] * 4

    await race_with_moves(storage, second, third, root, read_often)


async def test_deletes_leave_no_file_that_moves(storage, second, third, root, read):
    blobs = await race_with_moves(storage, second, third, root, lambda blob: storage.delete(blob.name))
    assert not await storage.names(range(256))
    with pytest.raises(BlobMissing):
        await read(blobs[0])


async def test_read_finds_file_that_moves_to_a_disk_that_was_already_asked(storage, second, root, read, gate):
    async def miss(*_):
        raise BlobMissing("the first search has failed")

    storage.disk_set()._open_quickly = miss
    blob = await put_on(second)
    set_draining(root, second)
    storage.disk_set()
    asking = gate(second, "check_mark")
    reading = asyncio.create_task(read(blob))
    await asking.wait()
    move(blob, second, storage)
    asking.opened.set()
    assert await reading == DATA
