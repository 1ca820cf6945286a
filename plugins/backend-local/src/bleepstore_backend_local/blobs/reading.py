"""Reads a *span* (a range of bytes) from the file of a blob, and returns no byte that it has not checked.

The file has the data, and then a *trailer* with a checksum for each *block* of 64 KiB. A *piece* is the
blocks of one read. A wrong checksum or file size raises Damaged. Nothing is changed or repaired here.
"""

# Opening reads the trailer and the first piece, so that their errors are raised before a reply begins.
#
# Data in the page cache is read on the event loop, because switching to a thread would take longer. Other
# data is read in threads. The kernel then reads ahead, so the next piece may be in the cache. After
# MAX_MISSES misses in a row, threads read the rest, one piece ahead. If a blob cannot be opened from the
# cache, the caller opens it again in a thread.

from __future__ import annotations

import asyncio
import contextlib
import os
from array import array
from collections.abc import AsyncIterator
from concurrent.futures import Executor
from pathlib import Path
from typing import Self

from bleepstore.storage import Blob, BlobMissing, BlobReader, Damaged
from bleepstore.storage.disk_files import file_calls
from bleepstore.storage.piece_memory import PieceMemory
from bleepstore.turns import shielded

from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.format import BLOCK, check_blocks, read_trailer, trailer_size
from bleepstore_backend_local.blobs.system_calls import read_cached

PIECE = 16 * BLOCK
"""Size of the pieces that threads read: 1 MiB. Each needs a switch to a thread and back."""
CACHED_PIECE = 8 * BLOCK
"""Size of the pieces from the page cache: 512 KiB, which stay in the cache of the processor until they are
sent. Smaller pieces need too many calls."""
MAX_MISSES = 4
"""After this many pieces in a row that were not in the cache, the disk is slower than the client, or the file
system cannot tell what is cached."""


class LocalReader(BlobReader):
    """An open span of a blob. Created by :meth:`LocalReader.open` or :meth:`LocalReader.open_cached`."""

    may_use_event_loop = True
    executor: Executor | None = None
    """The disk's own threads, if it has any. They read the further pieces, and close the file."""

    def __init__(self, file: int, blob: Blob, start: int, end: int, *, from_disk: bool = False) -> None:
        self._file = file
        """The descriptor, or -1 once the reader is closed."""
        self._from_disk = from_disk
        self._blob = blob
        self._start = start
        self._end = end
        self._reads_ahead = False
        self._piece = b""
        """The piece that was read and checked, and is yielded next."""
        self._sums: array[int] = array("I")
        self._running: asyncio.Future[bytes] | None = None
        """The latest read in a thread."""

    @classmethod
    def open(
        cls, path: Path | str, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> Self:
        """Open the file, read its trailer and the first piece. Raises StorageFault.

        ``from_disk``: remove the file from the page cache before and after the read. The cache does not prove
        what is on the disk, and after the read it is more useful for other files.
        """
        end = blob.size if length is None else min(start + length, blob.size)
        with faults(blob.name, absent=BlobMissing):
            file = file_calls.open(path, os.O_RDONLY)
        reader = cls(file, blob, start, end, from_disk=from_disk)
        if from_disk:
            uncache(file)

        try:
            with faults(blob.name):
                # One more byte reveals a file that is too long.
                trailer = file_calls.pread(file, trailer_size(blob.size) + 1, blob.size)
            reader._sums = read_trailer(trailer, blob.size, blob.name)
            if end > start:
                reader._piece = reader._read(start - start % BLOCK)
        except BaseException:
            reader.release()
            raise
        return reader

    @classmethod
    def read_whole(cls, path: str, blob: Blob) -> bytes:
        """Read and check a blob of at most :data:`PIECE` bytes, in a thread. Raises StorageFault."""
        assert blob.size <= PIECE
        reader = cls.open(path, blob, 0, None)
        with faults(blob.name):
            reader.release()
        return reader._piece

    @classmethod
    def open_cached(cls, path: Path | str, blob: Blob, start: int, length: int | None) -> LocalReader | None:
        """Open a blob on the event loop, without waiting for the disk.

        Returns ``None`` if a read would wait, or after an error. Call :meth:`open` then. Raises
        FileNotFoundError.
        """
        end = blob.size if length is None else min(start + length, blob.size)
        if read_cached is None or end <= start:
            return None

        try:
            file = file_calls.open(path, os.O_RDONLY)
        except FileNotFoundError:
            raise
        except OSError:
            return None

        reader = cls(file, blob, start, end)
        # A trailer that is not in the cache looks damaged, too. `open` reports real damage.
        with contextlib.suppress(Damaged):
            trailer = memoryview(bytearray(trailer_size(blob.size) + 1))
            size = read_cached(file, trailer, blob.size)
            reader._sums = read_trailer(bytes(trailer[:size]), blob.size, blob.name)
            reader._piece = reader._read_cached(start - start % BLOCK)

        if reader._piece:
            return reader
        reader.release()
        return None

    @property
    def has_whole_span(self) -> bool:
        """Whether the first piece contains the whole span. Ask before the iteration."""
        return self._start + len(self._piece) >= self._end

    def _piece_length(self, at: int, usual_length: int) -> int:
        """Number of bytes to read for the piece at ``at``."""
        # Only whole blocks can be checked, so the last one is read beyond the end of the span.
        end_of_block = (self._end + BLOCK - 1) // BLOCK * BLOCK
        end = min(end_of_block, self._blob.size)
        remaining = end - at
        # Less than a block is not worth another read. An encrypted blob of 1 MiB has such a rest: its tags.
        if remaining < usual_length + BLOCK:
            return remaining
        return usual_length

    def _checked(self, data: bytes, at: int) -> bytes:
        """Check the piece at ``at``, where a block begins, and return its part in the span.

        Raises Damaged.
        """
        check_blocks(data, at // BLOCK, self._sums, self._blob.name)

        start = max(self._start - at, 0)
        end = self._end - at
        if start == 0 and end >= len(data):
            return data
        return data[start:end]

    def _read_ahead(self, at: int) -> None:
        """Let the kernel read twice as far ahead as usual, if much of the span is left (posix_fadvise(2)).

        ``POSIX_FADV_WILLNEED`` could read further, but it fills small pages, which makes reads much slower.
        """
        if not self._reads_ahead and self._end - at > PIECE:
            self._reads_ahead = True
            _advise(self._file, "POSIX_FADV_SEQUENTIAL")

    def _read(self, at: int) -> bytes:
        self._read_ahead(at)
        length = self._piece_length(at, PIECE)
        with faults(self._blob.name):
            data = file_calls.pread(self._file, length, at)
        if len(data) != length:
            raise Damaged(f"blob {self._blob.name} is truncated")
        return self._checked(data, at)

    def _read_in_thread(self, at: int) -> asyncio.Future[bytes]:
        return asyncio.get_running_loop().run_in_executor(self.executor, self._read, at)

    def _read_cached(self, at: int) -> bytes:
        """The piece at ``at``, or ``b""`` if it is not completely in the page cache."""
        assert read_cached is not None
        memory = PieceMemory(self._piece_length(at, CACHED_PIECE))
        memory.filled = read_cached(self._file, memory.free(), at)
        if memory.filled != memory.size:
            return b""
        return self._checked(memory.take(), at)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces. All except the last end with a block."""
        at = self._start
        tries_cache = self.may_use_event_loop and read_cached is not None and not self._from_disk
        misses = 0

        while self._piece:
            at += len(self._piece)
            running = None
            if at < self._end and not tries_cache:
                # Read the next piece while this one is sent.
                running = self._read_in_thread(at)
                self._running = running

            yield self._take_piece()
            if at >= self._end:
                return

            if running is None:
                self._piece = self._read_cached(at)
                if self._piece:
                    misses = 0
                    continue
                misses += 1
                tries_cache = misses < MAX_MISSES
                running = self._read_in_thread(at)
                self._running = running

            # If the caller is cancelled, the read continues, and ``close`` waits for it.
            self._piece = await shielded(running)

    def _take_piece(self) -> bytes:
        # The generator keeps no reference. So the memory of a piece that was decrypted is free for the next
        # read while it is still in the cache of the processor.
        piece = self._piece
        self._piece = b""
        return piece

    async def close(self) -> None:
        """Close the file after the running read. Idempotent."""
        running = self._running
        file = self._file
        if running is None or running.done():
            self.release()
            _retrieve_error(running)
            return

        # The descriptor stays open until the read ends, because another file could get its number. A callback
        # closes it, even if this wait is cancelled. A read that has not begun fails, because `_file` is -1.
        self._file = -1
        if file >= 0:
            running.add_done_callback(_retrieve_error)
            running.add_done_callback(lambda _: self._close(file))
        await asyncio.wait((running,))

    def release(self) -> None:
        """Close the file. Call it only if no read is running."""
        file = self._file
        self._file = -1
        if file >= 0:
            self._close(file)

    def _close(self, file: int) -> None:
        if self.executor is not None:
            # Closing a deleted file frees its blocks, which waits for a frozen file system.
            with contextlib.suppress(RuntimeError):  # no thread can start
                self.executor.submit(self._close_now, file)
                return
        self._close_now(file)

    def _close_now(self, file: int) -> None:
        if self._from_disk:
            uncache(file)
        os.close(file)


async def released_if_cancelled(opening: asyncio.Future[LocalReader]) -> LocalReader:
    """Wait for a reader that a thread opens. If the caller is cancelled, the reader is released later."""
    try:
        return await shielded(opening)
    except asyncio.CancelledError:
        opening.add_done_callback(_release_unwanted)
        raise


def _release_unwanted(opening: asyncio.Future[LocalReader]) -> None:
    if not opening.cancelled() and opening.exception() is None:
        opening.result().release()


def uncache(file: int, start: int = 0, length: int = 0) -> None:
    """Remove a span, or the whole file, from the page cache."""
    _advise(file, "POSIX_FADV_DONTNEED", start, length)


def _advise(file: int, advice: str, start: int = 0, length: int = 0) -> None:
    if hasattr(os, "posix_fadvise"):  # missing on macOS
        with contextlib.suppress(OSError):
            os.posix_fadvise(file, start, length, getattr(os, advice))


def _retrieve_error(running: asyncio.Future[bytes] | None) -> None:
    """Retrieve the exception of an abandoned read, so that asyncio does not log it."""
    if running is not None and not running.cancelled():
        running.exception()
