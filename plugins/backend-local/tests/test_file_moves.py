"""The mover, with a delete, a write, a fault or a change of the list at each of its steps."""

import asyncio
import contextlib
import errno
import os
import random
import shutil
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.pacer import Pacer
from bleepstore.storage import Aside, Damaged, Target
from bleepstore_backend_local.blobs.file_removal import FileRemover
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.drain_progress import read_progress
from bleepstore_backend_local.disks.moving import drain, open_files
from bleepstore_backend_local.disks.moving.file_move import FileInUse, FileMove
from bleepstore_backend_local.disks.moving.mover import Mover, unpaced
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from bleepstore_backend_local.disks.moving.open_files import NewCopy, OpenFile
from bleepstore_backend_local.disks.moving.route import Route
from bleepstore_backend_local.disks.moving.server_task import move_files, waiting_drains

from tests.support.waiting import async_wait_for

from .conftest import new_name

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]

DATA = random.Random(1).randbytes(2 * 1024 * 1024 + 17)
STEPS = [
    (NewCopy, "create"),
    (NewCopy, "append"),
    (NewCopy, "publish"),
    (OpenFile, "is_published"),
    (OpenFile, "remove"),
]


class Store:
    """A blob on the draining disk ``second``. It moves to ``root_dir``."""

    def __init__(self, storage, root):
        self.storage = storage
        self.root = root
        self.second = root.with_name("second")
        self.away = root.with_name("away")
        self.task = None

    async def prepare(self):
        self.second.mkdir()
        add_disk(self.root, self.second)
        self.set_states("draining", "active")
        staged = await self.write(Target(bucket="photos", key="a", label=b"label"))
        self.blob = await staged.publish()
        await staged.settle()
        await async_wait_for(lambda: not self.storage.journal.living())
        self.source = self.path(self.second)
        self.copy = self.path(self.root)
        self.set_states("active", "draining")

    async def write(self, target=None):
        staged = await self.storage.stage(new_name(), target=target)
        await staged.write(DATA)
        return staged

    def path(self, disk):
        return disk / "blobs" / self.blob.name[-2:] / self.blob.name

    def set_states(self, *states):
        disks = zip(read_list(self.root), states, strict=True)
        write_list(self.root, [replace(disk, state=state) for disk, state in disks])

    def start(self, pacer=None):
        async def work():
            with mover_lock(self.root) as is_mover:
                assert is_mover
                await Mover(self.storage.disk_set(), pacer or unpaced()).work()

        self.task = asyncio.create_task(work())
        return self.task

    def files(self):
        folders = (self.root, self.second)
        return [path for disk in folders for pattern in ("tmp/*", "blobs/*/*") for path in disk.glob(pattern)]

    @property
    def state(self):
        return read_list(self.root)[1].state

    @property
    def progress(self):
        return read_progress(self.root, read_list(self.root)[1].id)


def damage(path, at=70_000):
    with path.open("r+b") as file:
        file.seek(at)
        file.write(b"damage")


@pytest.fixture
async def store(storage, root):
    store = Store(storage, root)
    await store.prepare()
    yield store
    if store.task is not None:
        store.task.cancel()
        await asyncio.wait([store.task])


async def test_move_keeps_content_label_and_time(store, storage, read, in_flight):
    label = await storage.read_label(store.blob.name)
    modified = store.source.stat().st_mtime_ns
    await store.start()
    assert store.state == "drained"
    assert store.files() == [store.copy]
    assert in_flight() == []
    assert await storage.read_label(store.blob.name) == label
    assert store.copy.stat().st_mtime_ns == modified
    assert await read(store.blob) == DATA


async def test_move_syncs_in_order_even_if_the_store_does_not(store, storage, monkeypatch):
    storage.durable = False
    steps = []

    def record(owner, name, text):
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: (steps.append(text(*args)), real(*args))[1])

    record(open_files, "sync_file", lambda _: f"file, published: {store.copy.exists()}")
    record(open_files, "sync_folder", lambda folder: f"{folder}, published: {store.copy.exists()}")
    record(FileRemover, "remove", lambda _, path: f"remove {path}")
    record(drain, "_sync_if_present", str)
    record(drain, "write_list", lambda *_: "drained")
    await store.start()
    expected = ["file, published: False", f"{store.copy.parent}, published: True", f"remove {store.source}"]
    expected += [str(store.source.parent), "drained"]
    assert [step for step in steps if step in expected] == expected


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step[1])
async def test_blob_is_readable_at_each_step_and_stays_deleted(store, storage, gate, read, in_flight, step):
    paused = gate(*step)
    store.start()
    await paused.wait()
    assert in_flight() == [store.blob.name]
    assert await read(store.blob) == DATA
    await storage.delete(store.blob.name)
    paused.opened.set()
    await store.task
    assert store.state == "drained"
    assert store.files() == []
    assert in_flight() == []


async def test_move_of_deleted_blob_keeps_a_new_file_of_the_same_name(store, storage, gate, read):
    paused = gate(OpenFile, "is_published")
    store.start()
    await paused.wait()
    await storage.delete(store.blob.name)
    repaired = await storage.stage(store.blob.name)
    await repaired.write(DATA)
    await repaired.publish()
    paused.opened.set()
    await store.task
    assert await read(store.blob) == DATA


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step[1])
async def test_unmount_at_each_step_loses_nothing_and_the_drain_continues(store, storage, gate, read, step):
    paused = gate(*step)
    store.start()
    await paused.wait()
    store.second.rename(store.away)
    store.second.mkdir()
    paused.opened.set()
    await async_wait_for(lambda: "is not mounted" in store.progress.waiting)
    assert [problem.kind for problem in waiting_drains(storage.disk_set())] == ["drain-waiting"]
    assert store.state == "draining"
    store.away.replace(store.second)
    await store.task
    assert store.state == "drained"
    assert store.files() == [store.copy]
    assert await read(store.blob) == DATA


@pytest.mark.parametrize("step", STEPS[:4], ids=lambda step: step[1])
async def test_cancelled_drain_leaves_the_file_on_its_disk(store, gate, step):
    paused = gate(*step)
    store.start()
    await paused.wait()
    store.set_states("active", "active")
    paused.opened.set()
    await store.task
    assert store.state == "active"
    assert store.files() == [store.source]


async def test_good_copy_of_an_interrupted_move_is_used(store):
    shutil.copy(store.source, store.copy)
    with store.copy.open("rb") as earlier:
        await store.start()
        assert os.path.samestat(os.fstat(earlier.fileno()), store.copy.stat())
    assert store.files() == [store.copy]


async def test_damaged_and_unfinished_copies_are_replaced(store, read):
    shutil.copy(store.source, store.copy)
    damage(store.copy)
    (store.root / "tmp" / store.blob.name).write_bytes(b"part")
    await store.start()
    assert store.files() == [store.copy]
    assert await read(store.blob) == DATA


@pytest.mark.parametrize("at", [70_000, len(DATA) + 140])
async def test_damaged_file_moves_as_it_is(store, storage, at):
    damage(store.source, at)
    damaged = store.source.read_bytes()
    await store.start()
    assert store.state == "drained"
    assert store.copy.read_bytes() == damaged
    with pytest.raises(Damaged):
        await storage.verify(store.blob)


@pytest.mark.parametrize("fault", ["wrong write", "wrong read", "failed sync"])
async def test_fault_of_a_disk_keeps_the_source_until_a_move_succeeds(store, read, monkeypatch, fault):
    real_write = open_files.write_all
    real_read = os.pread
    reads = []

    def wrong_read(file, length, at):
        reads.append(at)
        return bytes(length) if at == 0 and reads.count(0) == 1 else real_read(file, length, at)

    def failed_sync(_):
        raise OSError(errno.EIO, "Input/output error")

    with monkeypatch.context() as patch:
        if fault == "wrong write":
            patch.setattr(open_files, "write_all", lambda file, data: real_write(file, data[::-1]))
        elif fault == "wrong read":
            patch.setattr(os, "pread", wrong_read)
        else:
            patch.setattr(open_files, "sync_file", failed_sync)
        store.start()
        await async_wait_for(lambda: store.progress.remedy)
    assert store.progress.is_stuck == (
        fault == "wrong read"
    )  # only then may the remedy be to give the file up
    assert store.source.read_bytes().startswith(DATA)
    monkeypatch.setattr(drain, "RETRY_FAILED", 0)
    await store.task
    assert await read(store.blob) == DATA


@pytest.mark.parametrize("is_published", [False, True])
@pytest.mark.parametrize("is_committed", [False, True])
async def test_drain_waits_for_the_end_of_a_write(store, is_published, is_committed):
    store.set_states("draining", "active")
    staged = await store.write()
    if is_published:
        await staged.publish()
    await async_wait_for(lambda: len(store.files()) == 2)
    store.set_states("active", "draining")
    store.start()
    await async_wait_for(lambda: "upload" in store.progress.waiting)
    assert store.state == "draining"
    if is_committed and not is_published:
        await staged.publish()
    await (staged.settle() if is_committed else staged.discard())
    await store.task
    assert len(store.files()) == 1 + is_committed
    assert all(path.is_relative_to(store.root) for path in store.files())


async def test_file_from_a_short_cancellation_is_not_left_on_the_drained_disk(store, gate):
    paused = gate(drain, "files_outside_folders")
    store.start()
    await paused.wait()
    store.set_states("active", "active")
    store.copy.rename(store.source)
    store.set_states("active", "draining")
    paused.opened.set()
    await store.task
    assert store.state == "drained"
    assert store.files() == [store.copy]


async def test_move_works_without_room_for_the_journal(store, storage, monkeypatch):
    def full(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(storage.journal, "enter", full)
    await store.start()
    assert store.files() == [store.copy]


async def test_move_next_to_clients_has_large_pieces_and_pauses(store, monkeypatch):
    store.source.write_bytes(4 * DATA)
    pacer = unpaced()
    events = []
    append = NewCopy.append

    async def pace():
        events.append(0)

    monkeypatch.setattr(type(pacer), "load", 1.0)
    monkeypatch.setattr(pacer, "pace", pace)
    monkeypatch.setattr(NewCopy, "append", lambda copy, data: (events.append(len(data)), append(copy, data)))
    await store.start(pacer)
    assert max(events) == 4 * 1024 * 1024
    assert all(events[at + 1] == 0 for at, size in enumerate(events) if size)


def test_lock_admits_one_mover(tmp_path):
    (tmp_path / "journal").mkdir()
    with contextlib.ExitStack() as stack:
        assert [stack.enter_context(mover_lock(tmp_path)) for _ in range(2)] == [True, False]
    with mover_lock(tmp_path) as is_mover:
        assert is_mover


# --- two removers -------------------------------------------------------------------------------------


def is_lock_free(root):
    with mover_lock(root) as is_mover:
        return is_mover


@pytest.mark.parametrize("remover", ["move", "scrub"])
async def test_removal_that_ends_late_keeps_other_movers_out(store, storage, gate, read, remover):
    shutil.copy(store.source, store.copy)
    removing = gate(storage.disk_set().further[0].remover, "remove")
    task = store.start() if remover == "move" else asyncio.create_task(storage.verify(store.blob))
    await removing.wait()
    task.cancel()
    await asyncio.wait([task])
    store.set_states("draining", "active")
    assert not is_lock_free(store.root)
    await storage.verify(store.blob)  # it would keep the copy that is being removed
    removing.opened.set()
    await async_wait_for(lambda: is_lock_free(store.root))
    assert store.files() == [store.copy]
    assert await read(store.blob) == DATA


async def test_drain_that_waits_for_a_removal_is_a_problem_until_that_ends(store, storage, gate):
    shutil.copy(store.source, store.copy)
    disks = storage.disk_set()
    removing = gate(disks.further[0].remover, "remove")
    task = store.start()
    await removing.wait()
    task.cancel()
    await asyncio.wait([task])
    store.set_states("draining", "active")
    services = SimpleNamespace(directory=None, shared={Pacer: unpaced()})
    store.task = asyncio.create_task(move_files(services, disks))
    await async_wait_for(lambda: list(waiting_drains(disks)))
    (problem,) = waiting_drains(disks)
    assert problem.subject == str(store.root)
    assert "removal of a file" in problem.text
    removing.opened.set()
    await async_wait_for(lambda: read_list(store.root)[0].state == "drained")
    assert store.files() == [store.source]
    assert list(waiting_drains(disks)) == []


async def test_drain_says_that_it_waits_for_the_space_of_removed_files(store, storage, monkeypatch):
    disk = storage.disk_set().further[0]
    freed = asyncio.Event()
    monkeypatch.setattr(disk, "disk_timeout", 0.01)
    monkeypatch.setattr(disk.remover, "wait_until_freed", freed.wait)
    task = store.start()
    await async_wait_for(lambda: "not been freed yet" in store.progress.waiting)
    assert store.state == "draining"
    freed.set()
    await task
    assert store.state == "drained"


async def test_move_back_waits_for_a_move_that_has_no_journal_entry(store, storage, gate, read, monkeypatch):
    def refuse(_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(storage.journal, "enter", refuse)
    removing = gate(storage.disk_set().further[0].remover, "remove")
    store.start()
    await removing.wait()
    store.set_states("draining", "active")
    with pytest.raises(FileInUse):
        await FileMove(Route(storage.disk_set(), "first"), [store.blob.name], unpaced(), lambda _: None).run()
    removing.opened.set()
    await store.task
    assert await read(store.blob) == DATA


async def test_scrub_does_not_rely_on_the_file_of_an_unfinished_write(store, storage, read):
    staged = await storage.stage(store.blob.name)
    await staged.write(DATA)
    await staged.publish()
    await storage.verify(store.blob)
    await staged.discard()
    assert await read(store.blob) == DATA


async def test_two_scrubs_quarantine_only_the_damaged_copy(store, storage, read):
    shutil.copy(store.source, store.copy)
    damage(store.source)
    with pytest.raises(Damaged):
        await storage.verify(store.blob)
    store.source.unlink()  # by the other scrub
    assert await storage.set_aside(store.blob.name, Aside.QUARANTINE) is None
    assert await read(store.blob) == DATA
