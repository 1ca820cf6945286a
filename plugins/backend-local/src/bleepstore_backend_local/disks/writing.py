"""Writes a blob to the least full disk, and continues on another one if that disk cannot take it.

The bytes that were written are read back, compared with their checksums, and written to a new file. So a
write or sync that failed is never repeated on the same file. Each file has its own entry in the journal.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable
from functools import cache

from bleepstore.storage import BackendFailed, Blob, Buffer, OutOfSpace, StagedBlob, StorageFault, Unavailable
from bleepstore.turns import shielded

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.disks.disk_file import DiskFile, DiskRefused, SpaceKept
from bleepstore_backend_local.disks.disk_selection import Chooser, least_for_database
from bleepstore_backend_local.disks.disk_set import DiskSet

MAX_ATTEMPTS = 2
"""Number of times that a write tries one disk. The first time, it may have lost a race for the last space."""


async def stage(disks: DiskSet, name: str, size: int | None, label: bytes | None) -> StagedBlob:
    """Begin a write. Raises OutOfSpace, or Unavailable if a missing or failing disk may have free space."""
    choice = await Chooser(disks, size or 0).choose()
    return MovableBlob(disks, DiskFile(choice, name, size, label), size, label)


class MovableBlob(StagedBlob):
    """A blob that is being written to a store with several disks."""

    verifies_pieces = True

    def __init__(self, disks: DiskSet, file: DiskFile, size: int | None, label: bytes | None) -> None:
        self.name = file.name
        self._disks = disks
        self._size = size
        self._label = label
        self._file = file
        self._files = [file]
        """All files of this write, because a move can be cancelled at any step."""
        self._attempts = Counter[BlobFolder]()

    async def write(self, data: Buffer) -> None:
        await self._flush()
        with contextlib.suppress(DiskRefused):  # the next flush raises it again
            await self._file.write(data)

    async def write_unverified(self, data: bytes, verify: Callable[[], None]) -> None:
        """Append a piece. ``verify`` is called even if the piece is refused, and its error comes first."""
        await self._flush()
        with contextlib.suppress(DiskRefused):
            await self._file.write_unverified(data, verify)

    async def _flush(self) -> None:
        while True:
            try:
                return await self._file.flush()
            except DiskRefused as refusal:
                await self._move(refusal.fault)

    async def publish(self, *, expect: str | None = None) -> Blob:
        while True:
            await self._flush()
            with contextlib.suppress(DiskRefused):
                return self._published(await self._file.publish())

    async def publish_whole(self, data: bytes, verify: Callable[[], None]) -> Blob:
        verify_once = cache(verify)  # a second call would hash the bytes twice
        while True:
            try:
                return self._published(await self._file.publish_whole(data, verify_once))
            except DiskRefused as refusal:
                await self._give_up(self._file, refusal.fault)
                self._file = await self._next_file(len(data))

    def _published(self, blob: Blob) -> Blob:
        self._file.note_published()
        return blob

    async def settle(self) -> None:
        await self._file.settle()

    async def discard(self) -> None:
        await shielded(asyncio.gather(*(file.discard() for file in self._files)))

    async def _move(self, fault: StorageFault) -> None:
        """Replace the refused file by one with the same content. Raises StorageFault."""
        source = self._file
        size = max(self._size or 0, source.stored + len(source.refused))
        if source.stored:
            self._note(source, fault)
        else:
            await self._give_up(source, fault)
        while True:
            try:
                target = await self._next_file(size, source if source.stored else None)
            except (OutOfSpace, Unavailable):
                if await self._resume(source, fault):
                    return
                raise
            try:
                await _copy(source, target, fault)
                break
            except DiskRefused as refusal:
                await self._give_up(target, refusal.fault)
        self._file = target
        await source.discard()

    async def _resume(self, file: DiskFile, fault: StorageFault) -> bool:
        """Continue a write that stopped to leave space for the database. Returns whether it continues."""
        # No other disk has free space, so the file may take most of the space of the database.
        usage = file.space.usage
        if not (isinstance(fault, SpaceKept) and file.stored and usage):
            return False
        least = least_for_database(usage.size)
        if file.keep_free <= least:
            return False
        with contextlib.suppress(DiskRefused):
            await file.resume(least)
        return True

    async def _next_file(self, size: int, source: DiskFile | None = None) -> DiskFile:
        excluded = [disk for disk, attempts in self._attempts.items() if attempts >= MAX_ATTEMPTS]
        if source is not None:
            excluded.append(source.space.disk)

        self._disks.refresh()
        choice = await Chooser(self._disks, size, excluded).choose()
        file = DiskFile(choice, self.name, self._size, self._label)
        self._files.append(file)
        return file

    async def _give_up(self, file: DiskFile, fault: StorageFault) -> None:
        self._note(file, fault)
        await file.discard()

    def _note(self, file: DiskFile, fault: StorageFault) -> None:
        self._attempts[file.space.disk] += 1
        if isinstance(fault, BackendFailed):
            self._attempts[file.space.disk] = MAX_ATTEMPTS
            file.space.note_failure(getattr(fault.__cause__, "strerror", None) or str(fault))
        elif isinstance(fault, OutOfSpace) and isinstance(fault.__cause__, OSError):
            file.space.note_full()


async def _copy(source: DiskFile, target: DiskFile, fault: StorageFault) -> None:
    """Copy an unfinished file to another disk.

    Raises DiskRefused for the target, and Unavailable if the source cannot be read: the client retries.
    """
    lost = Unavailable(f"the disk {source.space.disk.root} failed during a write: {fault}")
    try:
        async for piece in source.pieces():
            await target.write(piece)
    except BackendFailed as error:
        raise lost from error
    await target.flush()
    if not target.has_content_of(source):
        raise lost from fault
