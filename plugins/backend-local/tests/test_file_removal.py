"""Large files are freed in steps, and no reader notices it."""

import asyncio
import contextlib
import errno
import mmap
import os
import secrets
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest
from bleepstore.storage import BlobMissing
from bleepstore_backend_local.blobs import file_removal
from bleepstore_backend_local.blobs.file_removal import MIB, FileRemover
from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backup import blobs as backup_blobs

from tests.support.linux_only import needs_proc
from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.anyio, needs_proc]

DATA = secrets.token_bytes(3 * MIB + 5)
ALL_STEPS = [MIB * half // 2 for half in range(6, 0, -1)]


class Steps:
    """Records the steps. While ``allowed`` is not set, a step waits under its lease."""

    def __init__(self):
        self.sizes = []
        self.threads = set()
        self.begun = threading.Event()
        self.allowed = threading.Event()
        self.allowed.set()
        self._truncate = os.ftruncate

    def __call__(self, file, size):
        self.begun.set()
        assert self.allowed.wait(PATIENCE)
        self.sizes.append(size)
        self.threads.add(threading.current_thread().name)
        self._truncate(file, size)


@pytest.fixture(autouse=True)
def steps(monkeypatch, tmp_path):
    """Smaller sizes, and steps on the file system of the tests."""
    file_systems = {file_removal._file_system(tmp_path.stat().st_dev)}
    values = {"LARGE": MIB, "STEP": MIB // 2, "MIN_FREE": 1, "DELAY": 0, "FILE_SYSTEMS": file_systems}
    for name, value in values.items():
        monkeypatch.setattr(file_removal, name, value)
    monkeypatch.setattr(os, "ftruncate", steps := Steps())
    yield steps
    steps.allowed.set()


@pytest.fixture
def remover(steps):
    yield (remover := FileRemover())
    steps.allowed.set()
    remover.close()


@pytest.fixture
def large(tmp_path):
    """Creates a large file."""

    def large():
        path = tmp_path / secrets.token_hex(4)
        path.write_bytes(DATA)
        return path

    return large


def unlinked(folder):
    """The descriptors of this process for removed files below a folder."""
    descriptors = []
    for link in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            if (name := str(link.readlink())).startswith(f"{folder}/") and name.endswith(" (deleted)"):
                descriptors.append(link)
    return descriptors


# --- who removes in steps ---------------------------------------------------------------------------------


async def test_deleted_blob_is_missing_at_once_and_freed_in_steps(storage, put, read, steps, files, root):
    blob = await put(DATA)
    steps.allowed.clear()
    await storage.delete(blob.name)
    assert files() == []
    with pytest.raises(BlobMissing):
        await read(blob)
    steps.allowed.set()
    await storage.remover.wait_until_freed()
    assert steps.sizes == ALL_STEPS
    assert unlinked(root) == []
    assert steps.threads == {"bleepstore-remove"}


@pytest.mark.parametrize("published", [False, True])
async def test_discarded_write_is_freed_in_steps(storage, steps, files, in_flight, published):
    staged = await storage.stage(secrets.token_hex(16))
    await staged.write(DATA)
    if published:
        await staged.publish()
    await staged.discard()
    await storage.remover.wait_until_freed()
    assert steps.sizes == ALL_STEPS
    assert files() == []
    assert in_flight() == []


async def test_unfinished_file_of_a_dead_process_is_freed_in_steps(storage, steps, files, large):
    large().rename(storage.temporary(secrets.token_hex(16)))
    await storage.abandoned()
    await storage.remover.wait_until_freed()
    assert steps.sizes == ALL_STEPS
    assert files() == []


async def test_backup_frees_its_unused_blobs_in_steps(storage, put, steps, files, root, monkeypatch):
    async def known(names):
        return set()

    monkeypatch.setattr(backup_blobs, "Scan", lambda database: SimpleNamespace(known=known))
    await put(DATA)
    await backup_blobs.remove_unused_blobs(root / "metadata.db", root)
    assert steps.sizes == ALL_STEPS
    assert files() == []
    assert unlinked(root) == []


@pytest.mark.parametrize(
    ("name", "value"), [("LARGE", len(DATA)), ("FILE_SYSTEMS", {"other"}), ("MIN_FREE", 2**70)]
)
def test_small_file_other_file_system_or_full_disk_gets_a_plain_unlink(
    remover, steps, large, tmp_path, monkeypatch, name, value
):
    monkeypatch.setattr(file_removal, name, value)
    monkeypatch.setattr(file_removal, "DELAY", PATIENCE)
    remover.remove(path := large())
    assert not path.exists()
    assert unlinked(tmp_path) == []
    assert steps.sizes == []


def test_file_system_is_found_by_its_device():
    assert file_removal._file_system(Path("/proc/self").stat().st_dev) == "proc"
    assert file_removal._file_system(os.makedev(4095, 99999)) == ""


# --- readers ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("from_disk", [False, True], ids=["download", "scrub"])
async def test_open_blob_is_read_to_its_end(storage, put, steps, from_disk):
    blob = await put(DATA)
    reader = LocalReader.open(storage.path(blob.name), blob, 0, None, from_disk=from_disk)
    await storage.delete(blob.name)
    await storage.remover.wait_until_freed()
    assert b"".join([piece async for piece in reader]) == DATA
    await reader.close()
    assert steps.sizes == []


async def test_other_process_reads_its_open_file_to_the_end(remover, large):
    """The process may be another worker, an export, a backup or cp."""
    program = "import sys; f = open(sys.argv[1], 'rb'); print(flush=True); input(); print(len(f.read()))"
    pipe = subprocess.PIPE
    path = large()
    reader = await asyncio.create_subprocess_exec(
        sys.executable, "-c", program, path, stdin=pipe, stdout=pipe
    )
    await reader.stdout.readline()
    remover.remove(path)
    await remover.wait_until_freed()
    assert int((await reader.communicate(b"\n"))[0]) == len(DATA)


async def test_mapped_file_keeps_its_content(remover, steps, large):
    with (path := large()).open("rb") as file:
        mapping = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
    with mapping:
        remover.remove(path)
        await remover.wait_until_freed()
        assert steps.sizes == []  # otherwise the next line would end the process
        assert mapping[:] == DATA


@pytest.mark.parametrize("during_removal", [False, True])
async def test_hard_link_keeps_its_content(remover, large, tmp_path, monkeypatch, during_removal):
    path = large()
    link = tmp_path / "backup"
    unlink = Path.unlink
    if during_removal:
        monkeypatch.setattr(Path, "unlink", lambda path, **_: (link.hardlink_to(path), unlink(path)))
    else:
        link.hardlink_to(path)
    remover.remove(path)
    await remover.wait_until_freed()
    assert not path.exists()
    assert link.read_bytes() == DATA


async def test_target_of_a_symbolic_link_keeps_its_content(remover, large, tmp_path):
    (link := tmp_path / "link").symlink_to(path := large())
    remover.remove(link)
    await remover.wait_until_freed()
    assert not link.is_symlink()
    assert path.read_bytes() == DATA


async def test_failed_unlink_keeps_the_content(remover, large, tmp_path, monkeypatch):
    def refuse(path, **_):
        raise OSError(errno.EIO, "refused")

    path = large()
    descriptors = len(list(Path("/proc/self/fd").iterdir()))
    monkeypatch.setattr(Path, "unlink", refuse)
    with pytest.raises(OSError, match="refused"):
        remover.remove(path)
    await remover.wait_until_freed()
    assert path.read_bytes() == DATA
    assert len(list(Path("/proc/self/fd").iterdir())) <= descriptors


def test_steps_begin_after_a_delay(remover, steps, large, monkeypatch):
    monkeypatch.setattr(file_removal, "DELAY", 0.05)
    path = large()
    began = time.monotonic()
    remover.remove(path)
    assert steps.begun.wait(PATIENCE)
    assert time.monotonic() - began >= 0.05


OPEN_DURING_STEP = """
import os, sys
from bleepstore_backend_local.blobs.file_removal import _truncate_if_unused

def open_again(file, size):
    try:
        os.open(f"/proc/self/fd/{file}", os.O_RDONLY | os.O_NONBLOCK)
    except BlockingIOError:
        print("leased")

os.ftruncate = open_again
file = os.open(sys.argv[1], os.O_WRONLY)
for size in (2, 1):
    _truncate_if_unused(file, size)
"""


def test_open_during_a_step_does_not_end_the_process(large):
    command = [sys.executable, "-c", OPEN_DURING_STEP, large()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stderr
    assert done.stdout == 2 * "leased\n", done.stderr


# --- space and time ---------------------------------------------------------------------------------------


async def test_disk_that_becomes_full_ends_the_steps(remover, steps, large, tmp_path, monkeypatch):
    steps.allowed.clear()
    for _ in range(3):
        remover.remove(large())
    assert steps.begun.wait(PATIENCE)
    monkeypatch.setattr(file_removal, "MIN_FREE", 2**70)
    steps.allowed.set()
    await remover.wait_until_freed()
    assert steps.sizes == ALL_STEPS[:1]
    assert unlinked(tmp_path) == []


async def test_failed_step_frees_the_file_and_the_next_one(remover, large, tmp_path, monkeypatch):
    def fail(file, size):
        raise OSError(errno.EIO, "failed")

    monkeypatch.setattr(os, "ftruncate", fail)
    for _ in range(2):
        remover.remove(large())
    await remover.wait_until_freed()
    assert unlinked(tmp_path) == []


async def test_stop_frees_waiting_files_without_steps(storage, put, steps, root, monkeypatch):
    monkeypatch.setattr(file_removal, "DELAY", 10 * PATIENCE)
    for _ in range(3):
        await storage.delete((await put(DATA)).name)
    assert len(unlinked(root)) == 3
    await asyncio.wait_for(storage.stop(), PATIENCE)
    assert unlinked(root) == []
    assert steps.sizes == []


async def test_waiting_files_have_no_name_that_a_crash_could_leave(storage, put, steps, root):
    before = set(root.rglob("*"))
    steps.allowed.clear()
    await storage.delete((await put(DATA)).name)
    assert steps.begun.wait(PATIENCE)
    (descriptor,) = unlinked(root)
    assert descriptor.stat().st_nlink == 0
    assert set(root.rglob("*")) == before
    assert not os.get_inheritable(int(descriptor.name))
    steps.allowed.set()


@pytest.mark.parametrize(("limit", "value"), [("BACKLOG_FILES", 2), ("BACKLOG_BYTES", 6 * MIB)])
async def test_backlog_delays_deletes_but_takes_no_thread_of_requests(
    storage, put, read, steps, files, monkeypatch, limit, value
):
    monkeypatch.setattr(file_removal, limit, value)
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
    first, second, third = [await put(DATA) for _ in range(3)]
    steps.allowed.clear()
    await storage.delete(first.name)
    await storage.delete(second.name)
    delayed = asyncio.create_task(storage.delete(third.name))
    await asyncio.sleep(0)
    await storage.verify(third)  # in the only thread, after anything that the delete has submitted
    assert await read(await put(b"small")) == b"small"
    assert not delayed.done()
    steps.allowed.set()
    await delayed
    assert third.name not in files()


@pytest.mark.parametrize(("overdue", "sizes"), [(PATIENCE, [3 * MIB, 2 * MIB, MIB]), (0, [2 * MIB])])
async def test_backlog_is_freed_in_larger_steps_without_pauses(
    remover, steps, large, monkeypatch, overdue, sizes
):
    waits = []
    monkeypatch.setattr(file_removal, "OVERDUE", overdue)
    monkeypatch.setattr(file_removal, "LARGEST_STEP", 2 * MIB)
    monkeypatch.setattr(file_removal, "BACKLOG_FILES", 1)
    monkeypatch.setattr(remover._closed, "wait", waits.append)
    remover.remove(large())
    await remover.wait_until_freed()
    assert steps.sizes == sizes
    assert len(waits) == 1  # the delay before the first step


def test_number_of_waiting_files_has_a_maximum(remover, large, tmp_path, monkeypatch):
    monkeypatch.setattr(file_removal, "MAX_FILES", 2)
    monkeypatch.setattr(file_removal, "DELAY", PATIENCE)
    for _ in range(4):
        remover.remove(large())
    assert len(unlinked(tmp_path)) == 2
    assert list(tmp_path.iterdir()) == []
