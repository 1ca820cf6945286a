"""The file of a blob that is being written to one of several disks."""

from __future__ import annotations

import copy
import errno
import os
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from bleepstore.storage import BackendFailed, OutOfSpace, StorageFault

from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.staging import LocalStaged
from bleepstore_backend_local.blobs.system_calls import allocate
from bleepstore_backend_local.disks.disk_list import read_list
from bleepstore_backend_local.disks.disk_selection import Choice
from bleepstore_backend_local.disks.free_space import space_for, usage_of
from bleepstore_backend_local.disks.further_disk import DiskMissing, DiskRetired, FurtherDisk

PIECE = 1024 * 1024
"""Bytes that are read back at a time. A disk is also measured each time after this many were written."""
SCARCE = 64
"""If a disk has space for fewer files of a size, such a file is allocated before it is written. Otherwise
parallel writes could each take a part of the last space, and all fail."""
PLENTY = 1024 * PIECE
"""A disk with more free bytes is measured only before a small file is written, and not again after it."""


class DiskRefused(Exception):
    """The disk cannot take the file, but another one may."""

    def __init__(self, fault: StorageFault) -> None:
        super().__init__(str(fault))
        self.fault = fault


class SpaceKept(OutOfSpace):
    """The disk has free space, but the database needs it. No byte of the piece was written."""


class DiskFile(LocalStaged):
    """A write to one disk. If that fails, the methods raise DiskRefused, and :meth:`pieces` has all bytes."""

    def __init__(self, choice: Choice, name: str, size: int | None, label: bytes | None) -> None:
        super().__init__(choice.space.disk, name, label, size)
        self.space = choice.space
        self.keep_free = choice.keep_free
        self.stored = 0
        """Number of bytes that are in the file, or in the tail of its direct writer."""
        self.refused = b""
        """The piece after them, if its write failed."""
        self._allocated = self._measured = self._promised = 0
        self._promise(space_for(PIECE if size is None else size))

    def _promise(self, size: int) -> None:
        self.space.promised += size - self._promised
        self._promised = size

    async def flush(self) -> None:
        """Wait until all pieces are written."""
        await self._finish()

    async def resume(self, keep_free: int) -> None:
        """Continue after SpaceKept, with a lower limit."""
        piece = self.refused
        self.refused = b""
        self._running = None  # otherwise the next write raises the same error
        self.keep_free = keep_free
        await self.write(piece)

    async def _finish(self) -> None:
        await super()._finish()
        if self._size is not None and self._ending is None:
            self._promise(max(0, space_for(self._size) - max(self._allocated, self.stored)))

    async def discard(self) -> None:
        self._promise(0)
        await super().discard()

    def note_published(self) -> None:
        self._promise(0)
        self.space.note_success()

    async def pieces(self) -> AsyncIterator[bytes]:
        """All bytes of this write. Compare a copy with :meth:`has_content_of`. Raises StorageFault."""
        tail = b"" if self._direct is None else self._direct.tail
        in_file = self.stored - len(tail)
        for start in range(0, in_file, PIECE):
            with faults(self.name):
                piece = await self._backend.call(self._read, start, min(PIECE, in_file - start))
            yield piece
        if rest := tail + self.refused:
            yield rest

    def has_content_of(self, source: DiskFile) -> bool:
        """Whether this copy has the checksums of the bytes that ``source`` received."""
        # After a failed sync, a file may not contain what was written to it.
        sums = copy.deepcopy(source._sums)
        if sums.size == source.stored:
            sums.update(source.refused)
        return sums.trailer(self.name) == self._sums.trailer(self.name)

    # --- in threads -------------------------------------------------------------------------------------

    def _read(self, start: int, length: int) -> bytes:
        assert self._path is not None
        with Path(self._path).open("rb") as file:
            file.seek(start)
            return file.read(length)

    def _create(self) -> None:
        super()._create()
        disk = self._backend
        if not isinstance(disk, FurtherDisk) and read_list(disk.root)[0].state != "active":
            raise DiskRetired(f"the disk {disk.root} accepts no new files")  # see FurtherDisk.create
        needed = space_for(self._size or 0)
        free = self._require(needed)
        is_space_scarce = free < SCARCE * needed
        if self._size and is_space_scarce and allocate(self._file, needed):
            self._allocated = needed
            self._require(0)

    def _require(self, size: int) -> int:
        """Measure the disk, and return its free bytes. Raises OutOfSpace unless ``size`` bytes fit."""
        usage = usage_of(self._file)
        self.space.usage = usage
        self._measured = self.stored
        if usage.free - size < self.keep_free:
            kind = SpaceKept if self.keep_free else OutOfSpace
            raise kind(f"{self.name}: {os.strerror(errno.ENOSPC)}")
        return usage.free

    def _write(self, data: bytes) -> None:
        self.refused = data
        with self._refusals():
            end = self.stored + len(data)
            if self._file < 0:
                self._create()
            if end > self._allocated and end - self._measured >= PIECE:
                self._require(len(data))
            super()._write(data)
        self.stored = end
        self.refused = b""

    def _publish(self) -> None:
        with self._refusals():
            super()._publish()
        usage = self.space.usage
        if self.stored >= PIECE or usage is None or usage.free < PLENTY:
            with suppress(OSError):
                self.space.usage = usage_of(self._backend.root)

    @contextmanager
    def _refusals(self) -> Iterator[None]:
        try:
            with faults(self.name):
                yield
        except (OutOfSpace, BackendFailed, DiskMissing, DiskRetired) as fault:
            # The journal is the same for all disks. An existing file belongs to another write of the blob.
            if not self._is_in_journal or isinstance(fault.__cause__, FileExistsError):
                raise
            raise DiskRefused(fault) from fault
