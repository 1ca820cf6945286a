"""The disks of a store, as one process uses them.

Files move in one direction: from draining disks to ``root_dir`` or the others, and from ``root_dir`` to the
others. A move creates the new file before it removes the old one. Deletes and listings visit the disks in the
same direction, so a file cannot pass them. Reads must not wait for a disk that hangs. They ask the disks at
once, and ask again if a file may have passed them.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import TypeVar

from bleepstore.storage import (
    BackendFailed,
    Blob,
    BlobMissing,
    BlobReader,
    DiskStatus,
    StorageFault,
)

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.blobs.root_files import DISK_LIST, has_several_disks
from bleepstore_backend_local.disks.database_space import file_system_of
from bleepstore_backend_local.disks.disk_list import ListedDisk, parse, read_text
from bleepstore_backend_local.disks.disk_probe import DiskProbe, measure
from bleepstore_backend_local.disks.disk_readers import ResumingReader
from bleepstore_backend_local.disks.drain_progress import read_progress
from bleepstore_backend_local.disks.file_search import FileSearch
from bleepstore_backend_local.disks.free_space import DiskSpaces
from bleepstore_backend_local.disks.further_disk import FurtherDisk
from bleepstore_backend_local.disks.read_batches import ReadBatches
from bleepstore_backend_local.disks.timed_calls import absolute

MAX_PLACES = 8192
"""Number of files whose last disk a process remembers. They take about 1.5 MB."""

T = TypeVar("T")


class DiskSet:
    """The listed disks of a store. Use it on one event loop."""

    def __init__(self, first: BlobFolder, store_id: str) -> None:
        """Read the list of disks. Raises OSError, BackendFailed."""
        self.first = first
        self.listed: Sequence[ListedDisk] = ()
        """All disks in the list, ``root_dir`` first."""
        self.further: Sequence[FurtherDisk] = ()
        """The disks that may have files, except ``root_dir``."""
        self.version = 0
        """Increases when the list changes."""
        self.spaces = DiskSpaces()
        self.database_file_system = file_system_of(first.database)
        self.left_free: dict[int, int] = {}
        """The bytes that other parts of the server need, by file system."""
        self.moving: set[str] = set()
        """The blobs that this process is moving. On a full ``root_dir``, the journal may lack them."""
        self.damaged: set[str] = set()
        """The blobs of which this process has found a bad copy, and not set it aside yet."""
        self._store_id = store_id
        self._known: dict[tuple[str, str], FurtherDisk] = {}
        self._probes: dict[FurtherDisk, DiskProbe] = {}
        self._places = OrderedDict[str, FurtherDisk]()
        self._batches = ReadBatches()
        self._written_at = 0
        self._text: bytes | None = None
        self._list_file: object = None
        """Identifies the file of the list that :meth:`refresh_if_replaced` has last read."""
        self._load(read_text(first.root))

    def refresh(self) -> None:
        """Read the list again. If it is lost or damaged, the disks stay as they are. Raises StorageFault."""
        with faults(self.first.root):
            text = read_text(self.first.root)
            # Without its last further disk, a store has the first format and no list.
            is_lost = text is None and self._text is not None and has_several_disks(self.first.root)
        if not is_lost and text != self._text:
            with contextlib.suppress(BackendFailed):
                self._load(text)

    def refresh_if_replaced(self) -> None:
        """Refresh the list after a check with one system call, which can miss two changes in one clock tick.

        That is enough for the choice of a disk, because a write reads the list after it has created its file.
        """
        list_file = None
        with contextlib.suppress(OSError):
            status = os.stat(f"{self.first.root}/{DISK_LIST}")  # noqa: PTH116 - four times as fast
            list_file = status.st_ino, status.st_ctime_ns, status.st_size
        if list_file is None or list_file != self._list_file:
            self.refresh()
            self._list_file = list_file

    def _load(self, text: bytes | None) -> None:
        self.listed = parse(self.first.root, text)
        self._text = text
        self.further = [disk for disk in map(self._disk, self.listed[1:]) if disk.state != "drained"]
        self.version += 1

    def _disk(self, listed: ListedDisk) -> FurtherDisk:
        key = listed.id, listed.path
        if key not in self._known:
            disk = FurtherDisk(listed, self.first, self._store_id)
            self._known[key] = disk
            self._probes[disk] = DiskProbe(disk)
        self._known[key].state = listed.state
        return self._known[key]

    def close(self) -> None:
        for disk in self._known.values():
            disk.close()

    async def open(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False, skip_first: bool = False
    ) -> LocalReader:
        """Open a blob on any disk. Raises BlobMissing only if all disks have answered that they lack it.

        ``skip_first``: the caller has just seen that ``root_dir`` lacks it.
        """
        if not from_disk:
            if not skip_first:
                with contextlib.suppress(StorageFault):
                    return await self.first.open_file(blob, start, length)
            with contextlib.suppress(StorageFault):
                return await self._open_quickly(blob, start, length)
        searched_version = -1
        while True:
            version = self.version
            try:
                return await self._open_with_checks(blob, start, length, from_disk=from_disk)
            except StorageFault:
                self.refresh()
                # A moving file can pass the search. So search again whenever the list has changed, and
                # once more while a disk is draining.
                is_new_version = searched_version != version
                may_have_moved = is_new_version and any(disk.state == "draining" for disk in self.further)
                if version == self.version and not may_have_moved:
                    raise
                searched_version = version

    async def _open_with_checks(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool
    ) -> LocalReader:
        try:
            return await self.first.open_file(blob, start, length, from_disk=from_disk)
        except StorageFault as fault:
            search = FileSearch(lambda disk: disk.begin_open(blob, start, length, from_disk=from_disk), fault)
        _, reader = await search.run(self.further)
        return reader

    async def _open_quickly(self, blob: Blob, start: int, length: int | None) -> LocalReader:
        """Ask the further disks, the likely one first. Its StorageFault proves nothing."""
        disk = self._places.get(blob.name)
        reader = None
        if disk is not None and disk in self.further:
            reader = await self._batches.read(disk, blob, start, length)
        if disk is None or reader is None:
            search = FileSearch(
                lambda disk: disk.begin_quick_open(blob, start, length), BlobMissing(blob.name)
            )
            disk, reader = await search.run(self.further, disk)
        self._places[blob.name] = disk
        self._places.move_to_end(blob.name)
        if len(self._places) > MAX_PLACES:
            self._places.popitem(last=False)
        return reader

    def resuming(
        self, reader: LocalReader, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> BlobReader:
        """Wrap the reader of this span, so that it continues with another copy after a fault."""
        if reader.has_whole_span:
            return reader

        def reopen(done: int) -> Awaitable[LocalReader]:
            return self.open(
                blob, start + done, None if length is None else length - done, from_disk=from_disk
            )

        return ResumingReader(reader, reopen)

    async def visit(
        self, work: Callable[[BlobFolder], T], *, changes: bool = False
    ) -> tuple[list[T], list[StorageFault]]:
        """Call ``work`` for each disk in a thread of this disk. See :meth:`each`.

        ``changes``: whether ``work`` changes the disk.
        """
        if changes:
            return await self.each(lambda disk: disk.change(work, disk))
        return await self.each(lambda disk: disk.call(work, disk))

    async def each(self, step: Callable[[BlobFolder], Awaitable[T]]) -> tuple[list[T], list[StorageFault]]:
        """Await ``step`` for each disk, in the direction in which files move, and otherwise concurrently.

        Returns the results, and the faults of the disks that have none. If the list changes in that time,
        the disks are visited again, so ``step`` must be idempotent.
        """
        results: list[T] = []
        failures: list[StorageFault] = []

        async def attempt(disk: BlobFolder) -> None:
            try:
                with faults(disk.root):
                    results.append(await step(disk))
            except StorageFault as fault:
                failures.append(fault)

        self.refresh()
        while True:
            version = self.version
            draining = [disk for disk in self.further if disk.state == "draining"]
            others = [disk for disk in self.further if disk not in draining]
            await asyncio.gather(*map(attempt, draining))
            await attempt(self.first)
            await asyncio.gather(*map(attempt, others))
            self.refresh()
            if version == self.version:
                return results, failures
            failures.clear()

    def active(self) -> list[BlobFolder]:
        """The disks that get new files, also missing ones."""
        first = [self.first] if self.listed[0].state == "active" else []
        return first + [disk for disk in self.further if disk.state == "active"]

    def begin_trial_writes(self, statuses: Sequence[DiskStatus]) -> None:
        """Let later ``statuses`` show the errors that only other workers have had. Raises StorageFault.

        It does nothing if no file was written since the last call, so that idle disks can spin down.
        """
        with faults(self.first.root):
            before = self._written_at
            self._written_at = self.first.journal.last_change()
        writable = {status.path for status in statuses if not (status.fault or status.write_fault)}
        for disk in self.active():
            if str(absolute(disk.root)) in writable and self._written_at != before:
                self.spaces[disk].begin_trial_write()

    async def statuses(self) -> list[DiskStatus]:
        """The state of all listed disks, ``root_dir`` first. It does not wait long for a further disk."""
        self.refresh()
        first = self.first.call(measure, str(absolute(self.first.root)), self.listed[0].state)
        further = (self._probes[self._disk(listed)].status() for listed in self.listed[1:])
        listed = self.listed
        statuses = map(self.spaces.with_write_fault, await asyncio.gather(first, *further))
        return list(map(self._with_progress, listed, statuses))

    def _with_progress(self, listed: ListedDisk, status: DiskStatus) -> DiskStatus:
        if listed.state != "draining":
            return status
        return replace(status, progress=read_progress(self.first.root, listed.id).share)
