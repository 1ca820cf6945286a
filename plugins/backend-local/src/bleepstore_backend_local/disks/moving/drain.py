"""Empties one draining disk, and then lists it as drained."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import shlex
import time
from collections.abc import AsyncIterator, Collection, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from bleepstore.backoff import Backoff
from bleepstore.pacer import Pacer
from bleepstore.storage import BackendFailed, StorageFault
from bleepstore.storage.disk_files import sync_folder
from bleepstore.terminal import counted
from bleepstore.turns import shielded

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.root_files import DISK_LIST
from bleepstore_backend_local.disks.disk_list import locked_list, write_list
from bleepstore_backend_local.disks.drain_progress import (
    MAX_PATHS,
    DrainProgress,
    read_progress,
    write_progress,
)
from bleepstore_backend_local.disks.further_disk import DiskMissing, DiskRetired, FurtherDisk
from bleepstore_backend_local.disks.moving.disk_content import (
    FOLDERS,
    StoredFile,
    files_outside_folders,
    list_folder,
    stored_files,
)
from bleepstore_backend_local.disks.moving.file_move import MOVE_ERRORS, FileInUse, FileMove, piece_size
from bleepstore_backend_local.disks.moving.open_files import FileChanged, TargetFailed
from bleepstore_backend_local.disks.moving.route import NoCapacity, Route

PARALLEL_MOVES = 4
"""Files that are moved at once while no client is active. A file system can sync several files at once."""
BATCH_FILES = 32
"""Maximum number of small files that move together. No move begins while this many files
move, because the threads of several large batches would only compete for the interpreter."""
DESCRIPTORS_PER_FILE = 4
REPORT_INTERVAL = 0.25
MIN_DELAY = 0.1
"""The shortest pause between two rounds that leave files, in seconds."""
MAX_DELAY = 2.0
"""The longest such pause."""
RETRY_FAILED = 30.0
"""Seconds after which a file that failed is read again. Reads of bad sectors delay all other reads."""

ADD_CAPACITY = "Add, mount or repair a disk, or delete objects. The drain then continues."
MOUNT = "Mount the disk, and the drain continues. If it is dead, run `bleepstore disks forget DIR {}`."
CHECK_DISK = "Check the disk and the permissions of its files. The drain will retry."
GIVE_UP = CHECK_DISK + " To abandon the files, unmount the disk and run `bleepstore disks forget DIR {}`."

log = logging.getLogger("bleepstore.local")


@dataclass(slots=True)
class _Round:
    """The reasons why files stay after one visit of all folders."""

    in_use: int = 0
    no_capacity: str = ""
    too_large: float = math.inf
    """The smallest size for which no disk had enough free space."""
    failed: dict[str, str] = field(default_factory=dict)


class Drain:
    """Moves all files off one disk.

    It keeps no state that a crash could lose: each round lists the files that are left.
    """

    def __init__(self, route: Route, pacer: Pacer) -> None:
        self._route = route
        self._disk = route.source
        self._root = Path(route.disks.first.root)
        self._pacer = pacer
        self.progress = replace(read_progress(self._root, route.id), waiting="", remedy="", is_stuck=False)
        self._reported_at = 0.0
        self._unsaved: DrainProgress | None = None
        self._saving: asyncio.Task[None] | None = None
        self._batch_files = _most_files_of_batch()
        self._round = _Round()
        self._failed: dict[str, tuple[float, str]] = {}
        """Time and error of the last attempt, by name."""

    async def run(self) -> None:
        """Return when the disk is drained, or when it is not draining any more."""
        try:
            await self._run_rounds()
        finally:
            await self._wait_until_saved()

    async def _run_rounds(self) -> None:
        delays = Backoff(MIN_DELAY, MAX_DELAY)
        is_counted = False
        self._report()
        while self._route.is_open():
            moved = self.progress.moved_files
            began = time.monotonic()
            try:
                if not is_counted:
                    await self._count()
                    is_counted = True
                await self._move_files()
                has_files_left = self._wait_for_remaining()
                if not has_files_left and await self._finish():
                    return
            except DiskMissing as missing:
                self._wait(str(missing), MOUNT.format(shlex.quote(missing.path)))
            except (OSError, StorageFault, BackendFailed) as error:
                self._wait(_described(error), CHECK_DISK)
            if self.progress.moved_files > moved:
                delays.reset()
            else:  # a round over many files is expensive, even if none moves
                await asyncio.sleep(min(time.monotonic() - began, RETRY_FAILED))
            await asyncio.sleep(delays.next_delay())

    async def _count(self) -> None:
        left = 0
        async for files in stored_files(self._disk):
            left += sum(file.size for file in files)
            self._advanced(0)
            await self._pacer.pace()
        self.progress.left_bytes = left

    async def _move_files(self) -> None:
        """Try each file once. A file that cannot move does not stop the others."""
        self._round = _Round()
        await self._route.disks.visit(BlobFolder.remove_unfinished, changes=True)
        running: dict[asyncio.Task[None], int] = {}
        try:
            async for batch in self._batches():
                while not self._may_begin_move(running.values()):
                    await _wait_for_one(running)
                if not self._route.is_open():
                    return
                task = asyncio.create_task(self._move(batch), name=f"move {batch[0].name}")
                running[task] = len(batch)
        except asyncio.CancelledError:
            for task in running:
                task.cancel()
            raise
        finally:
            results = await asyncio.gather(*running, return_exceptions=True)
        for error in filter(None, results):
            raise error

    def _may_begin_move(self, running: Collection[int]) -> bool:
        """Whether another move may begin. ``running`` has the number of files of each running move."""
        max_moves = 1 if self._pacer.load else PARALLEL_MOVES
        return len(running) < max_moves and sum(running) < self._batch_files

    async def _batches(self) -> AsyncIterator[list[StoredFile]]:
        """The files that are due. A file is alone if it is large or has failed before."""
        batch: list[StoredFile] = []
        async for files in stored_files(self._disk):
            if not any(map(self._is_due, files)):  # otherwise their moves pause
                await self._pacer.pace()
            for file in filter(self._is_due, files):
                bytes_left = piece_size(self._pacer) - file.size
                if bytes_left < 0 or file.name in self._failed:
                    yield [file]
                    continue
                is_full = len(batch) >= self._batch_files or sum(other.size for other in batch) > bytes_left
                if is_full:
                    yield batch
                    batch = []
                batch.append(file)
        if batch:
            yield batch

    def _is_due(self, file: StoredFile) -> bool:
        failed_at, error = self._failed.get(file.name, (0.0, ""))
        if error and time.monotonic() < failed_at + RETRY_FAILED:
            self._round.failed[file.name] = error
            return False
        return file.size < self._round.too_large

    async def _move(self, files: Sequence[StoredFile]) -> None:
        """Move a file or a batch. Raises DiskMissing if the draining disk is missing."""
        copied = 0

        def advanced(size: int) -> None:
            nonlocal copied
            copied += size
            self._advanced(size)

        move = FileMove(self._route, [file.name for file in files], self._pacer, advanced)
        left: list[StoredFile] = []
        failure: Exception | None = None
        try:
            await move.run()
        except MOVE_ERRORS as error:
            left = [file for file in files if file.name not in move.moved]
            failure = error
        else:
            self.progress.waiting = ""
            self.progress.remedy = ""
            self.progress.is_stuck = False
        self.progress.moved_files += len(move.moved)

        # Correct the progress: the pieces of a failed copy do not count, and a file that needed no copy does.
        finished_bytes = sum(file.size for file in files if file not in left)
        self._advanced(finished_bytes - copied)
        if failure is not None and len(files) == 1:
            self._note_failure(files[0], failure)
        await self._pacer.pace()
        if len(files) > 1:  # only a move of one file shows which file fails
            for file in left:
                if self._is_due(file) and self._route.is_open():
                    await self._move([file])

    def _note_failure(self, file: StoredFile, error: Exception) -> None:
        if isinstance(error, DiskMissing) and isinstance(self._disk, FurtherDisk) and self._disk.fault:
            raise error  # the draining disk itself is missing, so no other file can move either
        if isinstance(error, FileInUse | FileChanged | DiskRetired):
            self._round.in_use += 1
        elif isinstance(error, NoCapacity | DiskMissing):
            self._round.no_capacity = str(error)
            self._round.too_large = min(self._round.too_large, file.size)
        elif isinstance(error, TargetFailed):
            self._round.no_capacity = str(error)
        else:
            text = f"{self._disk.path(file.name)}: {_described(error, file.name)}"
            if file.name not in self._failed:
                log.warning("cannot move %s", text)
            self._failed[file.name] = time.monotonic(), text
            self._round.failed[file.name] = text

    def _wait_for_remaining(self) -> bool:
        """Report why the round has left files. Returns whether it has."""
        result = self._round
        progress = self.progress
        progress.failed_files = len(result.failed)
        progress.failures = [*result.failed.values()][:MAX_PATHS]
        if result.no_capacity:
            self._wait(result.no_capacity, ADD_CAPACITY)
        elif result.in_use:
            self._wait(f"{counted(result.in_use, 'file')} in use by uploads")
        elif result.failed:
            reason = f"{counted(len(result.failed), 'file')} cannot be moved ({progress.failures[0]})"
            self._wait(reason, GIVE_UP.format(shlex.quote(self._disk.root)), is_stuck=True)
        return bool(result.no_capacity or result.in_use or result.failed)

    async def _finish(self) -> bool:
        """List the disk as drained if it has no blobs. Returns whether it did."""
        listed = _version_of_list(self._root)
        if not self._route.is_open():
            return False

        # A write renames its file from tmp/ to blobs/. In this order, the file is seen in one of them.
        others: list[str] = []
        for folder in ("tmp", *FOLDERS):
            listing = await list_folder(self._disk, folder)
            if listing.blobs:
                self._wait(f"{counted(len(listing.blobs), 'upload')} to the disk in progress")
                return False
            others += (f"{folder}/{name}" for name in listing.others)
            await self._disk.change(_sync_if_present, f"{self._disk.root}/{folder}")
            self._advanced(0)
            if self._pacer.is_due:
                await self._pacer.pace()
        others += await self._disk.call(files_outside_folders, self._disk.root)
        if not await self._is_space_freed():
            self._wait("the space used by its removed files has not been freed yet")
            return False
        self.progress.other_files = len(others)
        self.progress.other_paths = others[:MAX_PATHS]
        self.progress.left_bytes = 0
        self._wait("")
        await self._wait_until_saved()  # `disks drain` prints the report as soon as the disk is drained
        if not await self._route.disks.first.change(self._list_as_drained, listed):
            return False
        log.info("the disk %s is drained", self._disk.root)
        if others:
            log.warning("%s still has %s that no object uses", self._disk.root, counted(len(others), "file"))
        return True

    async def _is_space_freed(self) -> bool:
        """Wait until the space of removed files is free, and return whether it is."""
        # The wait is limited, so that the next round notices a disk that hangs.
        try:
            await asyncio.wait_for(self._disk.remover.wait_until_freed(), self._disk.disk_timeout)
        except TimeoutError:
            return False
        return True

    def _list_as_drained(self, listed: tuple[int, int]) -> bool:
        with locked_list(self._root) as disks:
            if _version_of_list(self._root) != listed:  # the disk may have been active for a moment
                return False
            drained = [
                replace(disk, state="drained") if disk.id == self._route.id else disk for disk in disks
            ]
            write_list(self._root, drained)
        return True

    def _advanced(self, size: int) -> None:
        progress = self.progress
        progress.steps += 1
        progress.moved_bytes += size
        if progress.left_bytes is not None:
            progress.left_bytes = max(progress.left_bytes - size, 0)
        if time.monotonic() >= self._reported_at + REPORT_INTERVAL:
            self._report()

    def _wait(self, reason: str, remedy: str = "", *, is_stuck: bool = False) -> None:
        if remedy and remedy != self.progress.remedy:
            log.warning("the drain of %s is waiting: %s", self._disk.root, reason)
        self.progress.waiting = reason
        self.progress.remedy = remedy
        self.progress.is_stuck = is_stuck
        self._report()

    def _report(self) -> None:
        """Have a thread save the progress. The event loop must not wait for a frozen ``root_dir``."""
        self._unsaved = replace(self.progress)
        self._reported_at = time.monotonic()
        if self._saving is None or self._saving.done():
            self._saving = asyncio.create_task(self._save(), name="save the progress of a drain")

    async def _save(self) -> None:
        while (progress := self._unsaved) is not None:
            self._unsaved = None
            await self._route.disks.first.change(write_progress, self._root, self._route.id, progress)

    async def _wait_until_saved(self) -> None:
        if self._saving is not None:
            await shielded(self._saving)


def _most_files_of_batch() -> int:
    # Two batches use at most a quarter of the descriptors that the process may open.
    import resource

    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if limit == resource.RLIM_INFINITY:
        return BATCH_FILES
    return max(1, min(BATCH_FILES, limit // 4 // (2 * DESCRIPTORS_PER_FILE)))


async def _wait_for_one(running: dict[asyncio.Task[None], int]) -> None:
    done, _ = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
    for task in done:
        del running[task]
        task.result()


def _version_of_list(root: Path) -> tuple[int, int]:
    status = (root / DISK_LIST).stat()
    return status.st_ino, status.st_mtime_ns


def _sync_if_present(folder: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        sync_folder(folder)


def _described(error: Exception, name: str = "") -> str:
    if not isinstance(error, OSError):
        return str(error)
    if error.filename in (None, name):
        return str(error.strerror)
    return f"{error.filename}: {error.strerror}"
