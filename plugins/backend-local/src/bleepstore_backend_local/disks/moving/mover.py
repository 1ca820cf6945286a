"""Runs the drains of a store, and frees space for its database. A lock lets only one process move files."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace

from bleepstore.pacer import Pacer

from bleepstore_backend_local.disks.disk_list import FIRST
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.drain_progress import read_progress, write_progress
from bleepstore_backend_local.disks.moving.drain import Drain
from bleepstore_backend_local.disks.moving.full_root_dir import free_database_space, is_too_full
from bleepstore_backend_local.disks.moving.route import Route

POLL_INTERVAL = 0.25
"""Seconds between two looks at the list of disks and at the free space."""
RETRY_FREEING = 2.0
"""Seconds after which freeing space is tried again, if too few files could move."""
REMOVAL_HANGS = "the removal of a file from another disk has not finished"
END_REMOVAL = "Repair the unresponsive disk, or restart the server. The drain then continues."


def unpaced() -> Pacer:
    """A pacer that sees no clients."""
    return Pacer(memoryview(bytearray(8)).cast("d"))


class Mover:
    def __init__(self, disks: DiskSet, pacer: Pacer, database: int | None = None) -> None:
        """Create the mover. ``database`` is the file system of ``metadata.db``."""
        self._disks = disks
        self._pacer = pacer
        self._database = database
        self._drains: dict[str, asyncio.Task[None]] = {}
        self._freeing: asyncio.Task[None] | None = None
        self._freeing_due = 0.0

    def has_work(self) -> bool:
        """Whether a disk is draining, or the database needs space. Raises OSError, StorageFault."""
        return bool(self._draining()) or self._must_free_space()

    async def work(self) -> None:
        """Return when there is no more work. Call it under :func:`mover_lock`."""
        try:
            while running := self._start_tasks():
                done, _ = await asyncio.wait(running, timeout=POLL_INTERVAL)
                for task in done:
                    task.result()
        finally:
            running = self._running()
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    async def report_hanging_removal(self) -> None:
        """Record why no drain runs. Call it while a removal of this process keeps the lock."""
        root = self._disks.first.root
        for disk_id in self._draining():
            progress = read_progress(root, disk_id)
            if progress.waiting != REMOVAL_HANGS:
                hanging = replace(progress, waiting=REMOVAL_HANGS, remedy=END_REMOVAL)
                await self._disks.first.change(write_progress, root, disk_id, hanging)

    def _start_tasks(self) -> list[asyncio.Task[None]]:
        for disk_id in self._draining():
            if disk_id not in self._drains or self._drains[disk_id].done():
                drain = Drain(Route(self._disks, disk_id), self._pacer)
                self._drains[disk_id] = asyncio.create_task(drain.run(), name=f"drain {disk_id}")
        is_freeing = self._freeing is not None and not self._freeing.done()
        if not is_freeing and self._must_free_space():
            self._freeing = asyncio.create_task(self._free_space(), name="relief")
        return self._running()

    def _running(self) -> list[asyncio.Task[None]]:
        return [task for task in (*self._drains.values(), self._freeing) if task and not task.done()]

    def _draining(self) -> list[str]:
        self._disks.refresh()
        return [disk.id for disk in self._disks.listed if disk.state == "draining"]

    def _must_free_space(self) -> bool:
        if self._disks.listed[0].state == "draining" or time.monotonic() < self._freeing_due:
            return False
        return is_too_full(self._disks.first.root, self._database)

    async def _free_space(self) -> None:
        # These moves do not give way to clients, whose writes fail until the space is free.
        if not await free_database_space(Route(self._disks, FIRST, is_for_database=True), unpaced()):
            self._freeing_due = time.monotonic() + RETRY_FREEING
