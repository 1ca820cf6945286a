"""Writes are synced in the right order. A write that fails or is cancelled leaves nothing."""

import asyncio
import errno
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import ANY

import pytest
from bleepstore.storage import ENDINGS, BackendFailed, Blob, BlobMissing, OutOfSpace, Unavailable
from bleepstore.testing.storage import MIB, STORE, open_files, random_bytes
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs import staging, system_calls
from bleepstore_backend_local.blobs.blob_folder import WRITERS
from bleepstore_backend_local.blobs.format import trailer_size

from tests.support.syncs import fail_syncs, replace_syncs, watch_syncs
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
NAME = "0" * 31 + "a"


def failing(number: int, after: int = 0) -> Callable[..., Any]:
    """A system call that writes ``after`` times, and then fails with the error ``number``."""
    calls = iter(range(after))

    def fail(file: int, data: Any = b"", *_: Any) -> int:
        if next(calls, None) is None:
            raise OSError(number, os.strerror(number))
        return os.pwrite(file, data, os.fstat(file).st_size)

    return fail


async def test_file_is_synced_then_renamed_then_its_folder_is_synced(root, storage, monkeypatch):
    calls = []
    rename = os.rename

    def note(call: str, path: Path) -> None:
        calls.append((call, str(path.relative_to(root)), path.stat().st_size))

    def note_rename(old: str, new: str) -> None:
        rename(old, new)
        note("rename", Path(new))

    monkeypatch.setattr(os, "rename", note_rename)
    watch_syncs(monkeypatch, root, lambda path: note("sync", path))

    staged = await storage.stage(NAME)
    await staged.write(b"x" * 1000)
    await staged.publish()
    await staged.settle()

    file_size = 1000 + trailer_size(1000)
    assert calls == [
        ("sync", f"tmp/{NAME}", file_size),
        ("rename", f"blobs/0a/{NAME}", file_size),
        ("sync", "blobs/0a", ANY),
    ]


async def test_relaxed_durability_syncs_nothing(root, monkeypatch):
    replace_syncs(monkeypatch, failing(errno.EIO))
    storage = LocalBackend(root, durable=False)
    await storage.start(STORE, fresh=True)
    staged = await storage.stage(NAME)
    await staged.publish()
    await storage.stop()


async def test_relaxed_store_creates_folders_on_demand_in_each_process(root):
    blobs = root / "blobs"
    names = [NAME, "f" * 32]
    server = LocalBackend(root, durable=False)
    command = LocalBackend(root)
    await server.start(STORE, fresh=True)
    assert list(blobs.iterdir()) == []

    await command.attach(STORE)
    for storage, name in zip((server, command), names, strict=True):
        staged = await storage.stage(name)
        await staged.write(b"x")
        await staged.publish()
    assert {path.name for path in blobs.iterdir()} == {"0a", "ff"}

    for storage in (server, command):
        assert sorted(await storage.names(ENDINGS)) == sorted(names)
        await storage.stop()


async def test_name_is_in_the_journal_before_there_is_a_file(storage, in_flight, monkeypatch):
    journal_at_open = []
    open_file = os.open

    def note(path: Any, *rest: Any, **more: Any) -> int:
        if Path(path).name == NAME:
            journal_at_open.append(in_flight())
        return open_file(path, *rest, **more)

    monkeypatch.setattr(os, "open", note)

    staged = await storage.stage(NAME)
    await staged.write(b"x")
    await staged.publish()
    assert journal_at_open == [[NAME]]
    assert in_flight() == [NAME]

    await staged.settle()
    await storage.stop()
    assert in_flight() == []


async def test_partial_writes_of_the_kernel_are_continued(storage, read, monkeypatch):
    write = os.write
    monkeypatch.setattr(os, "write", lambda file, data: write(file, data[: max(1, len(data) // 2)]))
    staged = await storage.stage(NAME)
    await staged.write(random_bytes(200_000))
    blob = await staged.publish()
    assert await read(blob) == random_bytes(200_000)


# --- failures -----------------------------------------------------------------------------------


@pytest.mark.parametrize("after", [0, 1, 2], ids=["first piece", "second piece", "trailer"])
@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT, errno.EFBIG])
async def test_full_disk_is_out_of_space_and_leaves_nothing(
    storage, read, files, in_flight, monkeypatch, after, number
):
    before = open_files()
    monkeypatch.setattr(os, "write", failing(number, after))
    staged = await storage.stage(NAME)

    async def body() -> None:
        await staged.write(b"x" * 1000)
        await staged.write(b"x" * 1000)
        await staged.publish()

    with pytest.raises(OutOfSpace):
        await body()
    await staged.discard()
    assert files() == []
    assert in_flight() == []
    assert open_files() <= before

    monkeypatch.undo()
    staged = await storage.stage(NAME)
    await staged.write(b"fits again")
    blob = await staged.publish()
    assert await read(blob) == b"fits again"


async def test_write_that_failed_cannot_be_published(storage, files, monkeypatch):
    monkeypatch.setattr(os, "write", failing(errno.ENOSPC))
    staged = await storage.stage(NAME)
    await staged.write(b"lost")
    with pytest.raises(OutOfSpace):
        await staged.write(b"more")

    monkeypatch.undo()
    for _ in range(2):
        with pytest.raises(OutOfSpace):
            await staged.write(b"more")
        with pytest.raises(OutOfSpace):
            await staged.publish()

    await staged.discard()
    assert files() == []


_LIMITED = """
import asyncio, resource, sys
from pathlib import Path
from bleepstore.storage import OutOfSpace
from bleepstore_backend_local.backend import LocalBackend

async def main():
    resource.setrlimit(resource.RLIMIT_FSIZE, (1_500_000, 1_500_000))
    storage = LocalBackend(Path(sys.argv[1]))
    await storage.start(sys.argv[2], fresh=True)
    staged = await storage.stage("0" * 32)
    try:
        for _ in range(3):
            await staged.write(b"x" * 1_000_000)
        await staged.publish()
    except OutOfSpace as fault:
        print(fault)
    await staged.discard()
    small = await storage.stage("1" * 32)
    await small.write(b"x" * 1_000_000)
    await small.publish()
    await small.settle()
    await storage.stop()

asyncio.run(main())
"""


@pytest.mark.ci
async def test_file_that_the_system_refuses_to_extend_is_out_of_space(root, files):
    run = subprocess.run([sys.executable, "-c", _LIMITED, root, STORE], capture_output=True, text=True)
    assert run.stdout == f"{'0' * 32}: File too large\n"
    assert run.stderr == ""
    assert files() == ["1" * 32]


@pytest.mark.parametrize("kind", [Path.is_file, Path.is_dir], ids=["file", "folder"])
async def test_failed_sync_is_a_failure_and_not_tried_again(
    root, storage, files, in_flight, monkeypatch, kind
):
    staged = await storage.stage(NAME)
    await staged.write(b"perhaps")
    calls = fail_syncs(monkeypatch, root, only=kind)

    for _ in range(2):
        with pytest.raises(BackendFailed, match="Input/output error"):
            await staged.publish()
    assert len(calls) == 1

    await staged.discard()
    with pytest.raises(BlobMissing):
        await storage.open(Blob(name=NAME, size=7))
    assert files() == []
    assert in_flight() == []


async def test_file_that_cannot_be_closed_is_closed_once(storage, files, monkeypatch):
    """Another file soon gets the same descriptor."""
    staged = await storage.stage(NAME)
    await staged.write(b"x")
    close = os.close
    closed = []

    def fail(file: int) -> None:
        closed.append(file)
        close(file)
        if len(closed) == 1:
            raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(os, "close", fail)
    with pytest.raises(BackendFailed):
        await staged.publish()
    await staged.discard()
    assert len(closed) == 1
    assert files() == []


async def test_blob_that_cannot_be_removed_stays_in_the_journal(storage, in_flight, monkeypatch, caplog):
    staged = await storage.stage(NAME)
    await staged.write(b"x")
    await staged.publish()

    def fail(*_: Any, **__: Any) -> None:
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(Path, "unlink", fail)
    await staged.discard()
    assert "Permission denied" in caplog.text
    assert in_flight() == [NAME]


async def test_write_without_the_tmp_folder_is_a_backend_failure(root, storage):
    """The error is not BlobMissing, because no blob was requested."""
    (root / "tmp").rmdir()
    staged = await storage.stage(NAME)
    with pytest.raises(BackendFailed, match="No such file or directory"):
        await staged.publish()
    await staged.discard()


async def test_too_many_open_files_raise_unavailable(storage, put, monkeypatch):
    blob = await put(b"x")
    monkeypatch.setattr(os, "open", failing(errno.EMFILE))

    staged = await storage.stage(NAME)

    with pytest.raises(Unavailable):
        await staged.publish()
    await staged.discard()
    with pytest.raises(Unavailable):
        await storage.open(blob)


async def test_write_after_stop_is_refused_and_its_discard_is_quiet(storage):
    staged = await storage.stage(NAME)
    await storage.stop()
    with pytest.raises(Unavailable):
        await staged.write(b"too late")
    await staged.discard()
    await staged.settle()


# --- cancellation -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "operation", ["write_all", "sync_file", "sync_folder"], ids=["writing", "syncing", "publishing"]
)
async def test_discard_waits_for_the_thread_of_a_cancelled_write(storage, files, in_flight, gate, operation):
    """If the file were closed during a write, the bytes could end up in another file."""
    before = open_files()
    held = gate(staging, operation)
    staged = await storage.stage(NAME)

    async def body() -> None:
        await staged.write(b"x" * 1000)
        await staged.write(b"y" * 1000)
        await staged.publish()

    writing = asyncio.create_task(body())
    await held.wait()
    writing.cancel()
    await asyncio.wait((writing,))
    assert writing.cancelled()

    discarding = asyncio.create_task(staged.discard())
    for _ in range(10):
        await asyncio.sleep(0)
    assert not discarding.done()
    assert files() == [NAME]

    held.opened.set()
    await discarding
    assert files() == []
    assert in_flight() == []
    assert open_files() <= before


async def test_cancelled_discard_still_removes_the_file(storage, files, gate):
    held = gate(staging, "write_all")
    staged = await storage.stage(NAME)
    await staged.write(b"x")
    await held.wait()

    discarding = asyncio.create_task(staged.discard())
    await asyncio.sleep(0)
    discarding.cancel()
    await asyncio.wait((discarding,))
    assert discarding.cancelled()
    assert staged._ending is not None

    held.opened.set()
    await staged._ending
    assert files() == []


async def test_stop_waits_for_a_publish_in_progress(storage, in_flight, gate):
    held = gate(staging, "sync_file")
    staged = await storage.stage(NAME)
    publishing = asyncio.create_task(staged.publish())
    await held.wait()

    stopping = asyncio.create_task(storage.stop())
    for _ in range(10):
        await asyncio.sleep(0)
    assert not stopping.done()

    held.opened.set()
    await stopping
    await publishing
    assert in_flight() == [NAME]


async def test_slow_syncs_do_not_delay_reads(storage, put, read, gate):
    blob = await put(random_bytes(MIB))
    held = gate(staging, "sync_file")
    writes = [await storage.stage(f"{number:032x}") for number in range(2 * WRITERS)]
    publishing = [asyncio.create_task(write.publish()) for write in writes]
    await held.wait()

    data = await asyncio.wait_for(read(blob), 60)

    assert data == random_bytes(MIB)
    assert not any(task.done() for task in publishing)
    held.opened.set()
    await asyncio.gather(*publishing)


@pytest.mark.ci
async def test_cancelled_writes_leave_no_file_and_no_descriptor(storage, files, in_flight):
    async def write(number: int) -> None:
        staged = await storage.stage(f"{number:032x}")
        try:
            for _ in range(3):
                await staged.write(b"x" * 70_000)
            await staged.publish()
        except BaseException:
            await staged.discard()
            raise
        await staged.discard()

    await write(0)
    before = open_files()

    for number in range(1, 300):
        writing = asyncio.create_task(write(number))
        for _ in range(number % 30):
            await asyncio.sleep(0)
        writing.cancel()
        await asyncio.wait((writing,))
    await storage.stop()

    assert files() == []
    assert in_flight() == []
    assert open_files() <= before


async def test_discarded_second_copy_keeps_the_existing_blob(storage, put, read):
    """A node of a cluster may receive a blob that it already has."""
    blob = await put(b"whole")
    again = await storage.stage(blob.name)
    await again.write(b"wh")
    await again.discard()
    assert await read(blob) == b"whole"


@pytest.mark.parametrize("durable", [True, False])
async def test_disk_begins_to_write_while_more_of_a_body_comes(storage, monkeypatch, durable):
    spans = []
    monkeypatch.setattr(staging, "begin_writing", lambda _, start, length: spans.append((start, length)))
    storage.durable = durable
    staged = await storage.stage(NAME)
    for _ in range(11):
        await staged.write(bytes(MIB))
    await staged.publish()
    assert spans == ([(0, 4 * MIB), (4 * MIB, 4 * MIB)] if durable else [])


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has sync_file_range")
def test_disk_is_asked_for_a_span_of_a_file(tmp_path):
    assert system_calls._sync_file_range is not None
    with (tmp_path / "file").open("wb", buffering=0) as file:
        file.write(bytes(MIB))
        status = system_calls._sync_file_range(file.fileno(), 0, MIB, system_calls._WRITE)
    assert status == 0


async def test_name_that_is_settled_during_another_write_leaves_the_journal_after_it(
    storage, gate, in_flight
):
    settled = await storage.stage(NAME)
    other = await storage.stage("b" * 32)
    await settled.publish_whole(b"data", lambda: None)
    writing = gate(staging, "write_all")
    await other.write(b"data")
    await writing.wait()

    await settled.settle()
    writing.opened.set()

    await async_wait_for(lambda: in_flight() == [other.name])
    await other.discard()
