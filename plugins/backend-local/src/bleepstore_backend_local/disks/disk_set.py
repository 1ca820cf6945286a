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
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TypeVar

from bleepstore.storage import BackendFailed, Blob, BlobMissing, DiskStatus, StorageFault

from bleepstore_backend_local.blob_folder import BlobFolder
from bleepstore_backend_local.disks.disk_list import ListedDisk, parse, read_text
from bleepstore_backend_local.disks.further_disk import DiskMissing, FurtherDisk
from bleepstore_backend_local.faults import faults
from bleepstore_backend_local.reading import LocalReader

T = TypeVar("T")


class DiskSet:
    """Use it on one event loop."""

    def __init__(self, first: BlobFolder, store_id: str) -> None:
        """Raises OSError, BackendFailed."""
        self.first = first
        self.listed: Sequence[ListedDisk] = ()
        """All disks in the list, ``root_dir`` first."""
        self.further: Sequence[FurtherDisk] = ()
        """The disks that may have files, except ``root_dir``."""
        self.version = 0
        """Increases when the list changes."""
        self._store_id = store_id
        self._known: dict[tuple[str, str], FurtherDisk] = {}
        self._text: bytes | None = None
        self._load(read_text(first.root))

    def refresh(self) -> None:
        """Read the list again. If it is gone or damaged, the disks stay as they are. Raises StorageFault."""
        with faults(self.first.root):
            text = read_text(self.first.root)
        if text is not None and text != self._text:
            with contextlib.suppress(BackendFailed):
                self._load(text)

    def _load(self, text: bytes | None) -> None:
        self.listed, self._text = parse(self.first.root, text), text
        self.further = [disk for disk in map(self._disk, self.listed[1:]) if disk.state != "drained"]
        self.version += 1

    def _disk(self, listed: ListedDisk) -> FurtherDisk:
        key = listed.id, listed.path
        if key not in self._known:
            self._known[key] = FurtherDisk(listed, self.first, self._store_id)
        self._known[key].state = listed.state
        return self._known[key]

    def close(self) -> None:
        for disk in self._known.values():
            disk.close()

    async def open(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> LocalReader:
        """Open a blob on any disk. Raises BlobMissing only if all disks have answered that they lack it."""
        searched = -1
        while True:
            version = self.version
            try:
                return await self._search(blob, start, length, from_disk=from_disk)
            except (BlobMissing, DiskMissing):
                self.refresh()
                may_have_moved = searched != version and any(one.state == "draining" for one in self.further)
                if version == self.version and not may_have_moved:
                    raise
                searched = version

    async def _search(self, blob: Blob, start: int, length: int | None, *, from_disk: bool) -> LocalReader:
        try:
            return await self.first.open_file(blob, start, length, from_disk=from_disk)
        except StorageFault as error:
            fault = error
        asked = [
            asyncio.create_task(disk.open_file(blob, start, length, from_disk=from_disk))
            for disk in self.further
        ]
        reader = None
        try:
            for answer in asyncio.as_completed(asked):
                try:
                    reader = await answer
                    return reader
                except StorageFault as error:
                    fault = max(fault, error, key=_importance)
        finally:
            for task in asked:
                task.add_done_callback(partial(_release_other, reader))
        raise fault

    async def visit(self, work: Callable[[BlobFolder], T]) -> tuple[list[T], list[StorageFault]]:
        """Call ``work`` for each disk in a thread of this disk, in the direction in which files move.

        Returns the results, and the faults of the disks that have none. If the list changes in that time,
        the disks are visited again, so ``work`` must be idempotent.
        """
        results: list[T] = []
        self.refresh()
        while True:
            version, failures = self.version, list[StorageFault]()
            draining = [disk for disk in self.further if disk.state == "draining"]
            for disk in (*draining, self.first, *(disk for disk in self.further if disk not in draining)):
                try:
                    with faults(disk.root):
                        results.append(await disk.call(work, disk))
                except StorageFault as fault:
                    failures.append(fault)
            self.refresh()
            if version == self.version:
                return results, failures

    async def statuses(self) -> list[DiskStatus]:
        """The state of all listed disks, ``root_dir`` first."""
        self.refresh()
        return await asyncio.gather(*map(self._status, self.listed))

    async def _status(self, listed: ListedDisk) -> DiskStatus:
        disk = self._disk(listed) if listed.path else self.first
        try:
            return await disk.call(_measure, disk.root, listed)
        except DiskMissing as missing:
            return DiskStatus(path=disk.root, state=listed.state, fault=missing.reason)
        except OSError as error:
            return DiskStatus(path=disk.root, state=listed.state, fault=f"cannot be read ({error.strerror})")


def _measure(folder: str, listed: ListedDisk) -> DiskStatus:
    disk = os.statvfs(folder)
    return DiskStatus(
        path=folder,
        state=listed.state,
        size=disk.f_blocks * disk.f_frsize,
        free=disk.f_bavail * disk.f_frsize,
        file_system=Path(folder).stat().st_dev,
    )


def _importance(fault: StorageFault) -> int:
    """An error of the file comes first, then a missing disk that may have the file."""
    return 0 if isinstance(fault, BlobMissing) else 1 if isinstance(fault, DiskMissing) else 2


def _release_other(used: LocalReader | None, opening: asyncio.Future[LocalReader]) -> None:
    """A file is on two disks for a moment while it moves."""
    if not opening.cancelled() and opening.exception() is None and opening.result() is not used:
        opening.result().release()
