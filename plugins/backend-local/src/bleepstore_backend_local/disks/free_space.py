"""What a process knows about the free space of each disk, so that it can choose one without asking them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import os
import tempfile
from dataclasses import dataclass, replace
from time import monotonic

from bleepstore.storage import BackendFailed, DiskStatus, StorageFault
from bleepstore.storage.disk_files import sync_file

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.format import trailer_size
from bleepstore_backend_local.disks.further_disk import FurtherDisk
from bleepstore_backend_local.disks.timed_calls import absolute

MAX_AGE = 1.0
"""Seconds after which a disk is measured again. Other workers and other programs use it too."""
AVOIDED_WHEN_FULL = 2.0
"""Seconds for which a full disk is the last choice. Its free space does not show a quota."""
AVOIDED_WHEN_FAILING = 30.0
"""Seconds for which a disk is the last choice after a write to it failed."""
BLOCK = 4096
SPARE_INODES = 16
"""A disk with fewer is full. The database, the journals and the list of disks need some."""

log = logging.getLogger("bleepstore.local")


def space_for(size: int) -> int:
    """The bytes that the file of a blob takes, with its trailer, in whole blocks."""
    return -(-(size + trailer_size(size)) // BLOCK) * BLOCK


@dataclass(frozen=True, slots=True)
class Usage:
    """One measurement of a file system. Sizes are bytes."""

    file_system: int
    size: int
    used: int
    free: int
    free_inodes: float
    is_read_only: bool
    time: float

    @property
    def has_inodes(self) -> bool:
        return self.free_inodes >= SPARE_INODES


def usage_of(file: int | str) -> Usage:
    """Measure the file system of a descriptor or path. Raises OSError."""
    began = monotonic()
    disk = os.statvfs(file)
    return Usage(
        file_system=os.stat(file).st_dev,  # noqa: PTH116 - also a descriptor
        size=disk.f_blocks * disk.f_frsize,
        used=(disk.f_blocks - disk.f_bfree) * disk.f_frsize,
        free=disk.f_bavail * disk.f_frsize,
        free_inodes=disk.f_favail if disk.f_files else math.inf,  # btrfs reports no inodes
        is_read_only=bool(disk.f_flag & os.ST_RDONLY),
        time=began,
    )


def _write_unnamed_file(folder: str) -> None:
    with tempfile.TemporaryFile(dir=f"{folder}/tmp", buffering=0) as file:
        file.write(bytes(BLOCK))
        sync_file(file.fileno())


class DiskSpace:
    """One disk. Use it on the event loop; only ``usage`` is also set by the threads that write."""

    def __init__(self, disk: BlobFolder) -> None:
        self.disk = disk
        self.usage: Usage | None = None
        """The last measurement. ``None`` before the first one, and if it failed."""
        self.promised = 0
        """Bytes that the running writes of this process will still add."""
        self.chosen = 0
        """Increases with each choice of a disk, so the smallest number has waited longest."""
        self.write_fault = ""
        """Why the last write failed, such as "cannot be written (...)". Not set for a full disk."""
        self.was_short = False
        """Whether the database lacked space here, so that files were moved off."""
        self.avoided_until = self._asked = -math.inf
        self._measuring: set[asyncio.Task[None]] = set()
        self._trial: asyncio.Task[None] | None = None

    @property
    def is_missing(self) -> bool:
        return isinstance(self.disk, FurtherDisk) and bool(self.disk.fault)

    @property
    def obstacle(self) -> str:
        """Why no write must be tried now, such as "is read-only". Empty if one may succeed."""
        if isinstance(self.disk, FurtherDisk):
            reason = self.disk.fault or self.disk.write_fault
            if reason:
                return reason
        return "is read-only" if self.usage and self.usage.is_read_only else ""

    def measure(self) -> asyncio.Task[None]:
        """Begin a measurement in a thread of the disk. The task raises no error."""
        self._asked = monotonic()
        task = asyncio.create_task(self._measure(), name=f"measure {self.disk.root}")
        self._measuring.add(task)
        task.add_done_callback(self._measuring.discard)
        return task

    def measure_if_old(self) -> asyncio.Task[None] | None:
        """Start a measurement, unless one is recent or running."""
        usage = None if self.is_missing else self.usage
        last = max(self._asked, usage.time) if usage else self._asked
        return self.measure() if not self._measuring and monotonic() - last >= MAX_AGE else None

    async def _measure(self) -> None:
        usage = None
        with contextlib.suppress(OSError, StorageFault, RuntimeError):  # the last: the server is stopping
            usage = await self.disk.call(usage_of, self.disk.root)
        self.usage = usage
        if usage and self.write_fault:
            # A test write clears the disk's problem, even if no upload chooses the disk.
            trial = self.begin_trial_write()
            if trial is not None:
                await trial

    def begin_trial_write(self) -> asyncio.Task[None] | None:
        """Update ``write_fault`` in the background, unless the disk has just failed or is known to fail."""
        is_running = self._trial is not None and not self._trial.done()
        if is_running or self.obstacle or monotonic() < self.avoided_until:
            return None
        self._trial = asyncio.create_task(self._try_writing(), name=f"try {self.disk.root}")
        return self._trial

    async def _try_writing(self) -> None:
        try:
            with faults(self.disk.root):
                await self.disk.change(_write_unnamed_file, self.disk.root)
        except BackendFailed as fault:
            self.note_failure(fault.__notes__[0])
        except (StorageFault, RuntimeError):  # the disk is full or missing, or the server is stopping
            if self.write_fault:
                self.avoided_until = monotonic() + AVOIDED_WHEN_FAILING
        else:
            self.note_success()

    async def wait_for_first_usage(self, seconds: float) -> None:
        """Wait until the running measurement of a disk without any is this old."""
        if self.usage is None and self._measuring and not self.is_missing:
            await asyncio.wait(self._measuring, timeout=max(0, self._asked + seconds - monotonic()))

    def note_full(self) -> None:
        self.avoided_until = max(self.avoided_until, monotonic() + AVOIDED_WHEN_FULL)

    def note_failure(self, cause: str) -> None:
        fault = f"cannot be written ({cause})"
        if not self.write_fault:
            log.warning("the disk %s %s: new files go to the other disks", self.disk.root, fault)
        self.write_fault = fault
        self.avoided_until = monotonic() + AVOIDED_WHEN_FAILING

    def note_success(self) -> None:
        if self.write_fault:
            log.warning("the disk %s is writable again", self.disk.root)
            self.write_fault = ""
            self.avoided_until = -math.inf


class DiskSpaces(dict[BlobFolder, DiskSpace]):
    """The space of each disk that was asked for."""

    def __missing__(self, disk: BlobFolder) -> DiskSpace:
        self[disk] = DiskSpace(disk)
        return self[disk]

    def with_write_fault(self, status: DiskStatus) -> DiskStatus:
        """Add the error of the last write, which a measurement cannot show."""
        for space in self.values():
            if (
                space.write_fault
                and absolute(space.disk.root) == absolute(status.path)
                and status.state == "active"
            ):
                space.measure_if_old()
                if not (status.fault or status.write_fault):
                    return replace(status, write_fault=space.write_fault)
        return status
