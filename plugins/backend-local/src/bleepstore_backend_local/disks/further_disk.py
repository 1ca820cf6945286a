"""A disk other than ``root_dir``. It may be unmounted, replaced or hang at any time.

So the event loop never touches it, it has threads of its own, and operations check its mark. No file of
it stays open between operations, so that it can be unmounted.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from time import monotonic
from typing import ParamSpec, TypeVar

from bleepstore.storage import BackendFailed, Blob, BlobMissing, DiskState, DiskUnavailable, Unavailable

from bleepstore_backend_local.blobs.blob_folder import WRITERS, BlobFolder
from bleepstore_backend_local.blobs.blob_paths import blob_path
from bleepstore_backend_local.blobs.faults import TOO_MANY_FILES, faults
from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.disks.disk_list import ListedDisk, read_list
from bleepstore_backend_local.disks.disk_mark import Mark, why_missing
from bleepstore_backend_local.disks.disk_readers import FurtherReader, read_errors
from bleepstore_backend_local.disks.timed_calls import absolute
from bleepstore_backend_local.disks.watched_threads import WatchedThreads

READERS = 8
"""Number of threads for everything except writes."""
CLOSE_PATIENCE = 1.0
"""Seconds that a stop waits for reads, and for the freeing of large files."""
MARK_AGE = 1.0
"""Seconds for which a check of the mark is enough for reads that find their file."""
HANGS = "does not respond"
HANGS_FOR_WRITES = "does not respond to writes"
_READS_FIELD = 0
"""The field of a block device's statistics that counts completed reads."""
_WRITES_FIELD = 4
"""The field that counts completed writes."""

log = logging.getLogger("bleepstore.local")

P = ParamSpec("P")
T = TypeVar("T")


class DiskMissing(DiskUnavailable):
    """A disk is not mounted, is another one, or does not answer."""

    def __init__(self, disk: str, reason: str) -> None:
        super().__init__(f"the disk {disk} {reason}")
        self.add_note(str(self))
        self.path = disk
        self.reason = reason


class DiskRetired(Unavailable):
    """A drain of the disk began after the write had chosen it. Nothing was written."""


class FurtherDisk(BlobFolder):
    def __init__(self, listed: ListedDisk, first: BlobFolder, store_id: str) -> None:
        super().__init__(Path(listed.path), durable=first.durable, disk_timeout=first.disk_timeout)
        self.id = listed.id
        self.state: DiskState = listed.state
        self.journal = first.journal
        self.direct_size = first.direct_size
        self.direct_on_btrfs = first.direct_on_btrfs
        self._mark = Mark(store=store_id, disk=listed.id, root=str(absolute(first.root)))
        self._first = first
        self._mark_fault = ""
        self._checked_at = -math.inf
        self._device: int | None = None
        self._logged = ""
        self._log_lock = threading.Lock()
        self._reads = self._watched(READERS, HANGS, _READS_FIELD, _WRITES_FIELD)
        self._probes = self._watched(1, HANGS, _READS_FIELD, _WRITES_FIELD)
        self._writes = self._watched(WRITERS, HANGS_FOR_WRITES, _WRITES_FIELD)

    def _watched(self, count: int, reason: str, *counters: int) -> WatchedThreads:
        return WatchedThreads(
            count,
            self.disk_timeout,
            error=partial(DiskMissing, self.root, reason),
            progress=lambda: _completed_requests(self._device, *counters),
            changed=self._log_change,
        )

    @property
    def fault(self) -> str:
        """The last known reason why the disk is missing. Empty if it is present."""
        return HANGS if self._reads.hangs or self._probes.hangs else self._mark_fault

    @property
    def write_fault(self) -> str:
        """The fault while writes hang, and otherwise an empty text. Reads may still work."""
        return HANGS_FOR_WRITES if self._writes.hangs else ""

    def _log_change(self) -> None:
        with self._log_lock:
            before = self._logged
            self._logged = self.fault or self.write_fault
            if self._logged == before or self.state == "drained":
                return
            if self.fault:
                log.warning("the disk %s %s: treating it as missing", self.root, self._logged)
            elif self._logged:
                log.warning("the disk %s %s: using it only for reads", self.root, self._logged)
            else:
                log.warning("the disk %s is in use again", self.root)

    def check_mark(self) -> None:
        """Check that the right disk is mounted.

        Raises DiskMissing, and Unavailable if the process has too many open files. Call it in a thread.
        """
        reason = why_missing(self.root, self._mark) or self._why_without_blobs()
        if reason and any(os.strerror(number) in reason for number in TOO_MANY_FILES):
            raise Unavailable(f"{self.root}: {reason}")
        self._checked_at = monotonic()
        if reason != self._mark_fault:
            self._mark_fault = reason
            self._log_change()
        if reason:
            raise DiskMissing(self.root, reason)

    def _why_without_blobs(self) -> str:
        """The reason why ``blobs/`` is unusable, or an empty text."""
        # A further disk always has all folders. The last one also shows that `blobs/` was not emptied.
        try:
            self._device = os.stat(f"{self.root}/blobs/ff").st_dev  # noqa: PTH116 - four times as fast
        except (FileNotFoundError, NotADirectoryError):
            return "has lost the folders in blobs/"
        except OSError as error:
            return f"cannot be read ({error.strerror})"
        return ""

    def _start(
        self, threads: WatchedThreads, work: Callable[[], T], undo: Callable[[T], None] | None = None
    ) -> Future[T]:
        if self._reads.hangs or self._probes.hangs:
            raise DiskMissing(self.root, HANGS)
        return threads.submit(work, undo)

    def _checked(self, work: Callable[[], T]) -> T:
        """Run ``work`` between two checks of the mark: a disk that was just unmounted looks empty."""
        self.check_mark()
        try:
            return work()
        finally:
            self.check_mark()

    def _explained(self, work: Callable[[], T]) -> T:
        """Run ``work``. If it fails because the disk is missing, raise DiskMissing instead."""
        try:
            return work()
        except (BackendFailed, BlobMissing):
            self.check_mark()
            raise

    async def call(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run file operations in a thread of this disk. Raises DiskMissing, and the errors of ``work``.

        ``work`` must be short: if it takes longer than the timeout, the disk may count as missing.
        """
        checked = partial(self._checked, partial(work, *args, **kwargs))
        return await asyncio.wrap_future(self._start(self._reads, checked))

    async def change(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run work like :meth:`call`, in a thread for writes."""
        checked = partial(self._checked, partial(work, *args, **kwargs))
        return await asyncio.wrap_future(self._start(self._writes, checked))

    def probe(self, work: Callable[[], T]) -> Future[T]:
        """Run work like :meth:`call`, in a thread that waits for no request. Raises DiskMissing."""
        return self._start(self._probes, partial(self._checked, work))

    def _submit(self, work: Callable[[], T]) -> Future[T]:
        return self._start(self._writes, partial(self._explained, work))

    async def clean_up(self, work: Callable[[], None]) -> None:
        """Run the last operation of a failed write.

        If the disk hangs, ``work`` runs after the writes that hang, and this does not wait for it.
        """
        with contextlib.suppress(DiskMissing):
            finished = self._writes.finish(work)
            if not self.fault:
                await asyncio.wrap_future(finished)

    def leave_soon(self, name: str) -> None:
        # The journal is in `root_dir`, and must not wait for this disk.
        self._first.leave_soon(name)

    async def delete_file(self, name: str) -> None:
        # Look for the file first: on a disk that is frozen or read-only, each unlink fails.
        if not await self.call(self._has_file, name):
            return

        # The wait is limited, because the backlog of a disk that hangs never ends. The removal reports that.
        timeout = 0 if self.write_fault else self.disk_timeout
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                await self.remover.wait_for_backlog()

        try:
            await self.change(self.remove, name)
        except BackendFailed as error:
            cause = error.__notes__[0]
            raise DiskMissing(self.root, f"cannot be written ({cause})") from error

    def _has_file(self, name: str) -> bool:
        for path in (self.temporary(name), self.path(name)):  # in the order in which a write renames it
            with read_errors(self.root), faults(name), contextlib.suppress(FileNotFoundError):
                path.lstat()
                return True
        return False

    async def open_file(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> LocalReader:
        """Open the file of a blob on this disk. Raises BlobMissing, DiskMissing and other StorageFaults."""
        opening = self.begin_open(blob, start, length, from_disk=from_disk)
        try:
            return await asyncio.wrap_future(opening)
        except asyncio.CancelledError:
            abandon(opening)
            raise

    def begin_open(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool
    ) -> Future[LocalReader]:
        """Start :meth:`open_file`. The caller must close the reader, or :func:`abandon` the future."""

        def open_reader() -> LocalReader:
            self.check_mark()
            with read_errors(self.root):
                return self._explained(partial(self._open_reader, blob, start, length, from_disk=from_disk))

        return self._start(self._reads, open_reader, LocalReader.release)

    def begin_quick_open(self, blob: Blob, start: int, length: int | None) -> Future[LocalReader]:
        """Start :meth:`open_quickly` in a thread, like :meth:`begin_open`."""
        return self._start(self._reads, partial(self.open_quickly, blob, start, length), LocalReader.release)

    def begin_reads(self, work: Callable[[], None]) -> Future[None]:
        """Start work that calls :meth:`open_quickly` and leaves no file open. Raises Unavailable."""
        return self._start(self._reads, work)

    def open_quickly(self, blob: Blob, start: int, length: int | None) -> LocalReader:
        """Open a file in this thread, and trust a recent check of the mark. Its faults thus prove nothing.

        A reader is right on any disk, because the trailer of the file has the name of the blob.
        """
        if self._mark_fault or monotonic() >= self._checked_at + MARK_AGE:
            self.check_mark()
        return self._open_reader(blob, start, length)

    def _open_reader(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> LocalReader:
        path = blob_path(self.root, blob.name)
        reader = FurtherReader.open(path, blob, start, length, from_disk=from_disk)
        if reader.has_whole_span:
            reader.release()  # saves a second switch to a thread
        reader.disk = self.root
        reader.threads = self._reads
        return reader

    def create(self, path: str) -> int:
        """Create a file in ``tmp/``. Raises OSError, DiskMissing, DiskRetired.

        The list is read after the file exists. So a drain that begins later finds the file, and waits for it.
        """
        self.check_mark()
        file = super().create(path)
        try:
            listed = read_list(self._mark.root)
            is_active = any(disk.id == self.id and disk.state == "active" for disk in listed)
            if not is_active:
                raise DiskRetired(f"the disk {self.root} accepts no new files")
        except BaseException:
            os.close(file)
            Path(path).unlink(missing_ok=True)
            raise
        return file

    def close(self) -> None:
        """Wait for the running writes unless the disk hangs, and accept no more operations."""
        self._writes.close(0 if self.fault == HANGS else None)
        self._reads.close(0 if self.fault == HANGS else CLOSE_PATIENCE)
        self._probes.close(0)
        self.remover.close(CLOSE_PATIENCE)


def abandon(opening: Future[LocalReader]) -> None:
    """Cancel a call of :meth:`FurtherDisk.begin_open`, or release its reader."""
    if not opening.cancel() and opening.exception() is None:
        opening.result().release()


def _completed_requests(device: int | None, *fields: int) -> int:
    """The sum of these counters of a block device, which tells a slow disk from one that hangs.

    It is 0 if there are no counters, as for network file systems and on macOS.
    Source: "Block layer statistics in /sys/block/<dev>/stat" in the documentation of Linux.
    """
    if device is None or not hasattr(os, "major"):
        return 0
    try:
        counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        return sum(int(counters[field]) for field in fields)
    except (OSError, ValueError, IndexError):
        return 0
