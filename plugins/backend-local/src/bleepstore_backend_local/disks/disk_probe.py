"""Measures a disk for ``StorageBackend.disks()``, which must answer soon even if the disk does not."""

from __future__ import annotations

import asyncio
import errno
import os
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from bleepstore.storage import DiskState, DiskStatus, Unavailable

from bleepstore_backend_local.disks.further_disk import HANGS, DiskMissing, FurtherDisk

PATIENCE = 0.25
"""Seconds after the start of a measurement from which callers get the previous one."""
FIRST_PATIENCE = 2.0
"""Seconds to wait for the first measurement. Callers are then told that the disk does not answer."""


class DiskProbe:
    """Measures a further disk.

    Use it on one event loop. While a measurement is late, no further one begins.
    """

    def __init__(self, disk: FurtherDisk) -> None:
        self._disk = disk
        self._last: DiskStatus | None = None
        self._running: asyncio.Future[DiskStatus] | None = None
        self._late_at = 0.0

    async def status(self) -> DiskStatus:
        disk = self._disk
        if self._running is not None:  # it began before this call, so its result may be out of date
            await self._wait(self._running)
        if self._running is None:
            self._begin()
        if self._running is not None:
            await self._wait(self._running)
        if disk.fault or self._last is None:
            return DiskStatus(path=disk.root, state=disk.state, fault=disk.fault or HANGS)
        return replace(self._last, state=disk.state, write_fault=disk.write_fault or self._last.write_fault)

    async def _wait(self, running: asyncio.Future[DiskStatus]) -> None:
        await asyncio.wait((running,), timeout=max(0.0, self._late_at - time.monotonic()))

    def _begin(self) -> None:
        disk = self._disk
        try:
            self._running = asyncio.wrap_future(disk.probe(partial(measure, disk.root, disk.state)))
        except Unavailable:
            return
        self._running.add_done_callback(self._ended)
        self._late_at = time.monotonic() + (FIRST_PATIENCE if self._last is None else PATIENCE)

    def _ended(self, running: asyncio.Future[DiskStatus]) -> None:
        self._running = None
        if (error := running.exception()) is None:
            self._last = running.result()
        elif isinstance(error, DiskMissing):
            self._last = None


def measure(folder: str, state: DiskState) -> DiskStatus:
    """The status of a disk that is mounted. Call it in a thread."""
    try:
        disk = os.statvfs(folder)
        device = Path(folder).stat().st_dev
    except OSError as error:
        return DiskStatus(path=folder, state=state, fault=f"cannot be read ({error.strerror})")
    return DiskStatus(
        path=folder,
        state=state,
        write_fault="is read-only" if disk.f_flag & os.ST_RDONLY else _why_closed(Path(folder, "tmp")),
        size=disk.f_blocks * disk.f_frsize,
        free=disk.f_bavail * disk.f_frsize,
        file_system=device,
    )


def _why_closed(folder: Path) -> str:
    """Why a folder takes no new files. The cache of the system answers, so a disk can stay spun down."""
    if os.access(folder, os.W_OK | os.X_OK):
        return ""
    try:
        folder.stat()
    except OSError as error:
        return f"cannot be written ({error.strerror})"
    return f"cannot be written ({os.strerror(errno.EACCES)})"
