"""Small blobs are sent and restored in batches, with the format and the checks of single files."""

import asyncio
import errno
import os
import random
import threading
from pathlib import Path

import pytest
from bleepstore.storage import Blob, OutOfSpace, Target
from bleepstore.storage.forwarding import ForwardingBackend
from bleepstore_backend_files.backups.backup_target import FilesBackupTarget
from bleepstore_backend_files.settings import FolderSettings
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backup import small_blobs
from bleepstore_backup.blobs import started
from bleepstore_backup.small_blobs import WholeBlob, batches_of, write_small_blobs
from bleepstore_backup.targets.files import TargetFailed, TargetFiles, blob_file
from bleepstore_backup.targets.local_record import locked_record
from bleepstore_backup.targets.saved_blobs import SavedBlobs, send_batch, send_blob
from bleepstore_backup.targets.saving.sending import Sending

from tests.faults.backups.saved_blobs import change
from tests.support.synced_files import SyncedFiles
from tests.support.syncs import fail_syncs, replace_syncs, watch_syncs

pytestmark = pytest.mark.anyio

SIZES = (1, 65_528, 65_529, 65_530, small_blobs.MAX_SMALL)
"""With its label, the third blob fills exactly one block of the encryption."""
WHOLE = [WholeBlob(f"{size:030x}7f", b"label", random.Random(size).randbytes(size)) for size in SIZES]
BLOBS = [Blob(name=blob.name, size=len(blob.data)) for blob in WHOLE]
NAMES = [blob.name for blob in BLOBS]


@pytest.fixture
async def empty(tmp_path):
    async with started(tmp_path / "objects", "0" * 32) as backend:
        yield backend


@pytest.fixture
async def source(empty):
    for blob in WHOLE:
        staged = await empty.stage(blob.name, target=Target(bucket="", key="", label=blob.label))
        await staged.publish_whole(blob.data, lambda: None)
        await staged.settle()
    return empty


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "target").mkdir()
    return tmp_path / "target"


@pytest.fixture
async def files(folder):
    backend = FilesBackupTarget(FolderSettings(path=folder))
    await backend.start("backups", fresh=True)
    yield TargetFiles(folder.as_uri(), backend, [bytes(32)])
    await backend.stop()


async def send(files, source, directory):
    async def blobs():
        for blob in BLOBS:
            yield blob

    with locked_record(directory, files.url) as record:
        sending = Sending(files, record, source)
        await sending.find(blobs())
        await sending.send()
        return sending.faults


async def read_each(backend):
    """Read with the methods for single blobs."""
    return await small_blobs.read_small_blobs(ForwardingBackend(backend), BLOBS)


def names_in(folder):
    """The names of all blobs and unfinished files."""
    return sorted(path.name for pattern in ("blobs/*/*", "tmp/*") for path in folder.glob(pattern))


def fail_with(number):
    def fail(*_, **__):
        raise OSError(number, os.strerror(number))

    return fail


def test_batches_are_bounded_in_files_and_bytes():
    sizes = [1] * 33 + [small_blobs.MAX_SMALL] * 3 + [small_blobs.MAX_SMALL + 1]
    batches = batches_of(Blob(name="", size=size) for size in sizes)
    assert [len(batch) for batch in batches] == [32, 2, 1, 2]


async def test_batch_syncs_its_folder_once_and_is_read_like_single_files(
    files, source, folder, tmp_path, monkeypatch
):
    synced = []
    watch_syncs(monkeypatch, folder, synced.append)
    await send(files, source, tmp_path)
    assert synced.count(folder / "blobs/7f") == 1
    assert await read_each(SavedBlobs(files)) == WHOLE
    assert files.sent_bytes == sum(path.stat().st_size for path in folder.glob("blobs/*/*"))


async def test_batch_is_durable_before_it_counts_as_sent(files, source, folder, monkeypatch):
    synced = SyncedFiles(monkeypatch, folder)
    assert [*await send_batch(files, source, BLOBS)] == NAMES
    for name in NAMES:
        path = folder / blob_file(name)
        assert synced.read(path) == path.read_bytes()


async def test_damaged_and_missing_blobs_are_reported_and_the_others_sent(files, source, folder, tmp_path):
    change(source.path(NAMES[1]), 0)
    source.path(NAMES[2]).unlink()
    assert [*await send(files, source, tmp_path)] == NAMES[1:3]
    assert names_in(folder) == [NAMES[0], *NAMES[3:]]


@pytest.mark.parametrize("has_links", [True, False])
async def test_batch_replaces_no_file(files, source, folder, tmp_path, monkeypatch, has_links):
    await send_blob(files, source, BLOBS[1])
    existing = folder / blob_file(NAMES[1])
    content = existing.read_bytes()
    if not has_links:
        monkeypatch.setattr(os, "link", fail_with(errno.EPERM))
    await send(files, source, tmp_path)
    assert existing.read_bytes() == content
    assert names_in(folder) == NAMES


async def test_write_that_finds_the_file_of_a_killed_run_syncs_its_name(files, source, folder, monkeypatch):
    synced = SyncedFiles(monkeypatch, folder)
    with monkeypatch.context() as patch:
        replace_syncs(patch, lambda _: None)
        await send_blob(files, source, BLOBS[0])
    await send_blob(files, source, BLOBS[0])
    assert synced.exists(folder / blob_file(NAMES[0]))


@pytest.mark.parametrize("kind", [Path.is_file, Path.is_dir])
async def test_failed_sync_fails_the_batch(files, source, folder, monkeypatch, kind):
    fail_syncs(monkeypatch, folder, only=kind)
    with pytest.raises(TargetFailed, match="Input/output error"):
        await send_batch(files, source, BLOBS)


async def test_full_target_keeps_no_draft(files, source, folder, monkeypatch):
    replace_syncs(monkeypatch, fail_with(errno.ENOSPC))
    with pytest.raises(TargetFailed, match="target is full"):
        await send_batch(files, source, BLOBS)
    assert names_in(folder) == []


async def test_cancelled_batch_leaves_only_complete_files(files, source, folder, monkeypatch):
    has_begun = threading.Event()
    may_continue = threading.Event()
    replace_syncs(monkeypatch, lambda _: (has_begun.set(), may_continue.wait(60)))
    task = asyncio.create_task(send_batch(files, source, BLOBS))
    assert await asyncio.to_thread(has_begun.wait, 60)
    task.cancel()
    await asyncio.wait([task])
    may_continue.set()
    await files.backend.stop()
    assert names_in(folder) == NAMES


@pytest.mark.parametrize("fault", ["changed", "cut", "empty", "huge", "swapped", "link", "pipe", "size"])
async def test_read_of_a_batch_leaves_out_an_invalid_file(files, source, folder, fault):
    for blob in BLOBS:
        await send_blob(files, source, blob)
    path = folder / blob_file(NAMES[3])
    blobs = [*BLOBS]
    match fault:
        case "changed":
            change(path)
        case "cut" | "empty" | "huge":
            os.truncate(path, {"cut": path.stat().st_size - 17, "empty": 0, "huge": 10_000_000}[fault])
        case "swapped":
            path.write_bytes((folder / blob_file(NAMES[2])).read_bytes())
        case "link":
            path.symlink_to(path.rename(folder / "moved"))
        case "pipe":
            path.unlink()
            os.mkfifo(path)
        case "size":
            blobs[3] = Blob(name=NAMES[3], size=SIZES[3] - 1)
    assert await SavedBlobs(files).read_batch(blobs) == [*WHOLE[:3], WHOLE[4]]
    assert files.received_bytes < small_blobs.MAX_BYTES


@pytest.mark.parametrize("has_two_disks", [False, True])
async def test_restored_batch_keeps_its_labels(empty, tmp_path, has_two_disks):
    second = tmp_path / "second"
    if has_two_disks:
        second.mkdir()
        add_disk(Path(empty.root), second)
    assert await write_small_blobs(empty, WHOLE) == NAMES
    assert bool(names_in(second)) == has_two_disks
    assert await read_each(empty) == WHOLE
    assert sorted(await small_blobs.read_small_blobs(empty, BLOBS)) == WHOLE
    assert await small_blobs.read_labels(empty, NAMES) == dict.fromkeys(NAMES, b"label")
    assert await small_blobs.absent_blobs(empty, BLOBS) == []


async def test_restore_to_a_full_disk_leaves_no_unfinished_file(empty, monkeypatch):
    replace_syncs(monkeypatch, fail_with(errno.ENOSPC))
    with pytest.raises(OutOfSpace):
        await write_small_blobs(empty, WHOLE)
    assert names_in(Path(empty.root)) == []
