"""A move or a scrub removes a file only if another disk has a durable and intact copy."""

import asyncio
import errno
import os
import shutil
from pathlib import Path

import pytest
from bleepstore.storage import Aside, BackendFailed, Damaged, Unavailable
from bleepstore_backend_local.blobs.file_removal import FileRemover
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.moving import file_move, open_files
from bleepstore_backend_local.disks.moving.file_move import MOVE_ERRORS, FileMove
from bleepstore_backend_local.disks.moving.mover import unpaced
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from bleepstore_backend_local.disks.moving.open_files import Copy, NewCopy, OpenFile
from bleepstore_backend_local.disks.moving.route import Route

from tests.support.synced_files import SyncedFiles
from tests.support.syncs import fail_syncs, path_of

from . import test_file_moves
from .test_file_moves import DATA, damage

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]

store = test_file_moves.store


async def move_once(store):
    route = Route(store.storage.disk_set(), read_list(store.root)[1].id)
    with mover_lock(store.root):
        await FileMove(route, [store.blob.name], unpaced(), lambda _: None).run()


def before(monkeypatch, owner, step, event):
    """Call ``event`` before each call of a method."""
    method = getattr(owner, step)

    def call(*arguments, **options):
        event()
        return method(*arguments, **options)

    monkeypatch.setattr(owner, step, call)


@pytest.mark.parametrize(
    "case", ["pieces", "one piece", "missing folder", "relaxed", "sparse", "earlier copy", "scrub"]
)
async def test_copy_is_durable_when_the_source_is_removed(store, storage, tmp_path, monkeypatch, case):
    content = store.source.read_bytes()
    if case in ("missing folder", "relaxed", "sparse"):
        store.copy.parent.rmdir()
    synced = SyncedFiles(monkeypatch, tmp_path)
    if case == "one piece":
        monkeypatch.setattr(file_move, "PIECE", file_move.BUSY_PIECE)
    elif case in ("relaxed", "sparse"):
        # The writes of such a store create folders, and do not sync their names.
        storage.durable = case != "relaxed"
        storage.sparse = case == "sparse"
        store.copy.parent.mkdir()
    elif case in ("earlier copy", "scrub"):
        shutil.copy(store.source, store.copy)
    was_durable = []
    before(monkeypatch, FileRemover, "remove", lambda: was_durable.append(synced.read(store.copy) == content))
    if case == "scrub":
        await storage.verify(store.blob)
    else:
        await move_once(store)
    assert was_durable == [True]
    assert store.files() == [store.copy]


async def test_drained_disk_has_no_file_after_a_power_failure(store, tmp_path, monkeypatch):
    synced = SyncedFiles(monkeypatch, tmp_path)
    await store.start()
    assert b"drained" in synced.read(store.root / "disks.json")
    assert not synced.exists(store.source)


@pytest.mark.parametrize("failing", [Path.is_file, Path.is_dir])
async def test_failed_sync_keeps_the_source(store, storage, monkeypatch, failing):
    fail_syncs(monkeypatch, store.root, only=failing)
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [store.source]
    shutil.copy(store.source, store.copy)
    await storage.verify(store.blob)
    assert store.source.exists()


@pytest.mark.parametrize("fault", ["first block", "last block", "trailer", "truncated", "empty"])
async def test_damaged_earlier_copy_is_quarantined_and_not_used(store, monkeypatch, fault):
    content = store.source.read_bytes()
    store.copy.write_bytes(content)
    offsets = {"first block": 0, "last block": len(DATA) - 6, "trailer": len(content) - 6}
    lengths = {"truncated": len(DATA), "empty": 0}
    if fault in offsets:
        damage(store.copy, offsets[fault])
    else:
        os.truncate(store.copy, lengths[fault])
    synced = SyncedFiles(monkeypatch, store.root)
    await move_once(store)
    assert store.copy.read_bytes() == content
    assert synced.exists(store.root / "quarantine" / store.blob.name)


async def test_intact_earlier_copy_replaces_a_damaged_source(store, read):
    shutil.copy(store.source, store.copy)
    damage(store.source)
    await move_once(store)
    assert await read(store.blob) == DATA


@pytest.mark.parametrize("is_earlier", [False, True])
async def test_source_stays_if_its_copy_vanishes(store, monkeypatch, is_earlier):
    if is_earlier:
        shutil.copy(store.source, store.copy)
    before(monkeypatch, Copy, "sync_name", store.copy.unlink)
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [store.source]


@pytest.mark.parametrize("folder", ["tmp", "blobs/00"])
async def test_move_leaves_the_file_of_another_write_unchanged(store, monkeypatch, folder):
    path = store.root / folder / store.blob.name

    def write():
        path.unlink(missing_ok=True)
        path.write_bytes(b"other")

    before(monkeypatch, NewCopy, "publish", write)
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [path, store.source]
    assert path.read_bytes() == b"other"


@pytest.mark.parametrize(
    ("event", "is_earlier", "remaining"),
    [
        ("target drains", False, ["source"]),
        ("target drains", True, ["copy", "source"]),
        ("source is forgotten", False, ["copy", "source"]),
        ("source is deleted", False, []),
        ("source is deleted", True, ["copy"]),
    ],
)
async def test_change_before_the_removal_ends_the_move(store, monkeypatch, event, is_earlier, remaining):
    events = {
        "target drains": lambda: store.set_states("draining", "draining"),
        "source is forgotten": lambda: write_list(store.root, read_list(store.root)[:1]),
        "source is deleted": store.source.unlink,
    }
    if is_earlier:
        shutil.copy(store.source, store.copy)
    before(monkeypatch, OpenFile, "is_published", events[event])
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [getattr(store, name) for name in remaining]


async def test_move_does_not_begin_if_the_journal_is_broken(store, storage, monkeypatch):
    def fail(_):
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(storage.journal, "enter", fail)
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [store.source]


@pytest.mark.parametrize(
    ("states", "remaining"),
    [
        (("active", "active"), ["copy"]),
        (("active", "draining"), ["copy"]),
        (("draining", "active"), ["source"]),
        (("draining", "draining"), ["copy", "source"]),
    ],
)
async def test_scrub_keeps_the_copy_on_an_active_disk(store, storage, states, remaining):
    shutil.copy(store.source, store.copy)
    store.set_states(*states)
    await storage.verify(store.blob)
    assert store.files() == [getattr(store, name) for name in remaining]


async def test_scrub_keeps_both_copies_while_a_mover_runs(store, storage):
    shutil.copy(store.source, store.copy)
    with mover_lock(store.root):
        await storage.verify(store.blob)
    assert store.files() == [store.copy, store.source]


async def test_scrub_does_not_rely_on_a_copy_that_it_could_not_read(store, storage, monkeypatch):
    async def fail(*_, **__):
        raise Unavailable("too many open files")

    shutil.copy(store.source, store.copy)
    monkeypatch.setattr(storage, "open_file", fail)
    await storage.verify(store.blob)
    assert store.source.exists()


@pytest.mark.parametrize(("damaged", "intact"), [("copy", "source"), ("source", "copy")])
@pytest.mark.parametrize("is_verified", [False, True])
async def test_quarantine_keeps_the_intact_copy(store, storage, damaged, intact, is_verified):
    shutil.copy(store.source, store.copy)
    damage(getattr(store, damaged))
    if is_verified:
        with pytest.raises(Damaged):
            await storage.verify(store.blob)
    await storage.set_aside(store.blob.name, Aside.QUARANTINE)
    assert store.files() == [getattr(store, intact)]


async def test_cancelled_move_ends_only_after_it_has_removed_the_source(store, gate):
    paused = gate(NewCopy, "publish")
    move = asyncio.create_task(move_once(store))
    await paused.wait()
    move.cancel()
    paused.opened.set()
    await asyncio.wait([move])
    assert store.files() == [store.copy]


async def test_earlier_copy_with_the_same_damage_as_its_source_is_used(store):
    damage(store.source)
    shutil.copy(store.source, store.copy)
    await move_once(store)
    assert store.files() == [store.copy]
    assert not (store.root / "quarantine").exists()


async def test_move_off_an_active_disk_does_not_take_the_source_for_a_copy(store, storage):
    store.source.rename(store.copy)
    store.set_states("active", "active")
    route = Route(storage.disk_set(), "first", is_for_database=True)
    with mover_lock(store.root):
        await FileMove(route, [store.blob.name], unpaced(), lambda _: None).run()
    assert store.files() == [store.source]


async def test_drain_of_one_disk_lets_no_file_leave_another(store, storage):
    assert not Route(storage.disk_set(), "first").is_open()


async def test_small_damaged_file_moves_as_it_is(store):
    store.source.write_bytes(b"damaged")
    await move_once(store)
    assert store.copy.read_bytes() == b"damaged"


@pytest.mark.parametrize("is_earlier", [False, True])
async def test_copy_is_verified_on_the_disk_and_not_in_the_page_cache(store, monkeypatch, is_earlier):
    def reveal_damage(file, *_):
        path = path_of(file, store.root)
        if path is not None:
            damage(path)

    if is_earlier:
        shutil.copy(store.source, store.copy)
    monkeypatch.setattr(open_files, "uncache", reveal_damage)
    with pytest.raises(MOVE_ERRORS):
        await move_once(store)
    assert store.files() == [store.source]


async def test_trash_takes_all_copies_and_reports_a_failure(store, storage):
    shutil.copy(store.source, store.copy)
    damage(store.copy)
    obstacle = store.second / "trash"
    obstacle.touch()
    with pytest.raises(BackendFailed):
        await storage.set_aside(store.blob.name, Aside.TRASH)
    obstacle.unlink()
    assert await storage.set_aside(store.blob.name, Aside.TRASH) == f"{store.second}/trash/{store.blob.name}"
    assert store.files() == []
    assert await storage.set_aside(store.blob.name, Aside.TRASH) is None
