"""A drain of small files, with a delete, a fault or a change of the list at each step of their batch."""

import os
import secrets
import shutil
from unittest.mock import AsyncMock

import pytest
from bleepstore.pacer import Pacer
from bleepstore_backend_local.blobs.file_removal import FileRemover
from bleepstore_backend_local.blobs.format import BLOCK
from bleepstore_backend_local.disks.moving import drain, file_move, open_files
from bleepstore_backend_local.disks.moving.open_files import NewCopy

from tests.support.waiting import async_wait_for

from . import test_file_moves
from .test_file_moves import STEPS

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]

store = test_file_moves.store


@pytest.fixture
async def small(store, storage):
    """The draining disk has only these small blobs. Two of them share a folder."""
    store.source.unlink()
    store.set_states("draining", "active")
    blobs = []
    for ending in ("01", "01", "02", "03"):
        staged = await storage.stage(secrets.token_hex(15) + ending)
        blobs.append(await staged.publish_whole(staged.name.encode(), lambda: None))
        await staged.settle()
    await async_wait_for(lambda: not storage.journal.living())
    store.set_states("active", "draining")
    return blobs


async def assert_moved(store, read, blobs):
    assert sorted(store.files()) == sorted(store.storage.path(blob.name) for blob in blobs)
    assert [await read(blob) for blob in blobs] == [blob.name.encode() for blob in blobs]


async def test_batch_syncs_all_copies_and_folders_before_it_removes_a_source(store, small, read, monkeypatch):
    steps = []

    def record(owner, name):
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args: (steps.append(name), real(*args))[1])

    for owner, name in [(open_files, "sync_file"), (NewCopy, "compare"), (NewCopy, "publish")]:
        record(owner, name)
    record(open_files, "sync_folder")
    record(FileRemover, "remove")
    await store.start()
    assert (
        steps == ["sync_file"] * 4 + ["compare"] * 4 + ["publish"] * 4 + ["sync_folder"] * 3 + ["remove"] * 4
    )
    await assert_moved(store, read, small)
    assert store.progress.moved_files == 4
    assert store.storage.journal.living() == set()


async def test_batch_next_to_clients_keeps_its_size_and_pauses_once(store, small, gate, monkeypatch):
    monkeypatch.setattr(drain.Drain, "_count", AsyncMock())
    monkeypatch.setattr(Pacer, "pace", pace := AsyncMock())
    monkeypatch.setattr(Pacer, "load", 1.0)
    monkeypatch.setattr(drain, "BATCH_FILES", len(small))
    paused = gate(NewCopy, "publish")
    store.start()
    await paused.wait()
    assert len(list(store.root.glob("tmp/*"))) == len(small)
    assert pace.await_count == 1


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step[1])
async def test_delete_at_each_step_of_batch_affects_only_its_blob(store, small, storage, gate, read, step):
    paused = gate(*step)
    store.start()
    await paused.wait()
    await storage.delete(small.pop(2).name)
    paused.opened.set()
    await store.task
    await assert_moved(store, read, small)


@pytest.mark.parametrize("step", STEPS[:4], ids=lambda step: step[1])
async def test_cancelled_drain_leaves_a_batch_on_its_disk(store, small, gate, step):
    sources = store.files()
    paused = gate(*step)
    store.start()
    await paused.wait()
    store.set_states("active", "active")
    paused.opened.set()
    await store.task
    assert sorted(store.files()) == sorted(sources)


@pytest.mark.parametrize("fault", ["wrong write", "wrong read", "in use"])
async def test_fault_of_one_file_keeps_it_and_moves_the_rest_of_its_batch(store, small, monkeypatch, fault):
    content = small[2].name.encode()
    real_write = open_files.write_all
    real_read = os.pread

    def wrong_write(file, data):
        real_write(file, data[::-1] if data.startswith(content) else data)

    def wrong_read(*args):
        data = real_read(*args)
        return secrets.token_bytes(len(data)) if data.startswith(content) else data

    if fault == "wrong write":
        monkeypatch.setattr(open_files, "write_all", wrong_write)
    elif fault == "wrong read":
        monkeypatch.setattr(os, "pread", wrong_read)
    else:
        store.storage.journal.enter(small[2].name)
    store.start()
    await async_wait_for(lambda: store.progress.waiting)
    assert [path.name for path in store.second.glob("blobs/*/*")] == [small[2].name]
    assert store.progress.moved_files == 3
    assert store.progress.is_stuck == (fault == "wrong read")
    assert not store.storage.path(small[2].name).exists()


async def test_batch_on_slow_disk_has_one_call_for_each_step(store, small, storage, read, monkeypatch):
    calls = []
    change = storage.change
    monkeypatch.setattr(open_files, "CALL_SHARE", 0)
    monkeypatch.setattr(storage, "change", lambda *args: calls.append(args) or change(*args))
    await store.start()
    assert len(calls) >= 6 * len(small)
    await assert_moved(store, read, small)


async def test_batch_with_damaged_earlier_copy_keeps_the_good_content(store, small, read):
    store.storage.path(small[1].name).write_bytes(b"damaged")
    await store.start()
    await assert_moved(store, read, small)


async def test_intact_earlier_copy_replaces_only_its_own_source_in_a_batch(store, small, read):
    name = small[2].name
    shutil.copy(store.second / "blobs/02" / name, store.storage.path(name))
    await store.start()
    await assert_moved(store, read, small)


async def test_batch_moves_all_files_if_the_pieces_have_become_smaller(store, small, monkeypatch):
    monkeypatch.setattr(file_move, "piece_size", lambda _: BLOCK)
    for path in store.files():
        path.write_bytes(bytes(BLOCK))
    await store.start()
    assert [store.storage.path(blob.name).read_bytes() for blob in small] == [bytes(BLOCK)] * len(small)
    assert store.progress.failed_files == 0
