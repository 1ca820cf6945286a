"""Reads a file in one state. Other programs write in place, so each piece is checked after it was read."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import AsyncIterator
from pathlib import Path

from bleepstore.storage import Blob, BlobReader, TokenMismatch
from bleepstore.storage.threads import Calls

from bleepstore_backend_files.single_files.states import fingerprint_in, has_same_bytes, token_of

PIECE = 1024 * 1024
READING = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY
"""O_NONBLOCK keeps a pipe that has taken the name of a file from blocking the thread."""
LEASE_TIMEOUT = 50.0
"""Seconds. Linux ends a lease 45 seconds after another program has asked for the file: see fcntl(2)."""
PAUSE = 0.005
"""Seconds for another program to end a call."""


def open_file(folder: int, name: str) -> int:
    """Open a file for reading. If another program has a lease on it, as Samba does, wait for its end."""
    end = time.monotonic() + LEASE_TIMEOUT
    while time.monotonic() < end:
        with contextlib.suppress(BlockingIOError):
            return os.open(name, READING, dir_fd=folder)
        time.sleep(PAUSE)
    return os.open(name, READING, dir_fd=folder)


class OpenFile:
    """A span of an open file. It is closed at its end, or when no thread and no reader refers to it."""

    def __init__(self, descriptor: int, blob: Blob, start: int = 0, length: int | None = None) -> None:
        self._descriptor: int | None = descriptor
        self._blob = blob
        self._at = start
        self._end = blob.size if length is None else min(start + length, blob.size)
        self._token = blob.token or ""
        """The last state in which the file had the bytes of the blob."""
        self._place = _place_of(descriptor) if self._end - start > PIECE else None

    @property
    def has_ended(self) -> bool:
        """Whether the span was read, or the file was closed."""
        return self._descriptor is None

    def read(self, *, first: bool = False) -> bytes:
        """The next piece. Blocks. Raises TokenMismatch."""
        assert self._descriptor is not None
        try:
            wanted = max(min(PIECE, self._end - self._at), 0)
            piece = os.pread(self._descriptor, wanted, self._at) if wanted else b""
            is_truncated = wanted and not piece
            if is_truncated or not self._is_unchanged(self._descriptor, first=first):
                raise TokenMismatch(f"{self._blob.name}: another program has changed the file")
        except BaseException:
            self.close()
            raise
        self._at += len(piece)
        if self._at >= self._end:
            self.close()
        return piece

    def _is_unchanged(self, descriptor: int, *, first: bool) -> bool:
        """Whether the open file still has the same bytes.

        Each change that touches no byte explains only one new ctime.
        """
        for pause in (0, PAUSE):  # a call sets the ctime and the other fields one after the other
            if pause:
                time.sleep(pause)
            status = os.fstat(descriptor)
            token = token_of(status)
            if token == self._token:
                return True
            place = None if self._place is None else _place_of(descriptor)
            if fingerprint_in(token) != fingerprint_in(self._token):
                return False
            # A file that is replaced or deleted keeps its bytes while it is open.
            is_unlinked = not first and not status.st_nlink
            if has_same_bytes(self._token, token) or is_unlinked or place != self._place:
                if first or token.partition("+")[0] != self._token.partition("+")[0]:
                    self._token = token
                    self._place = place
                return True
        return False

    def close(self) -> None:
        """Close the file. Idempotent. No thread may be reading."""
        descriptor = self._descriptor
        self._descriptor = None
        if descriptor is not None:
            os.close(descriptor)

    __del__ = close


def _place_of(descriptor: int) -> tuple[int, str] | None:
    """The inode of an open file's folder, and its name there. Only Linux reports them."""
    try:
        path = Path(f"/proc/self/fd/{descriptor}").readlink()
        return path.parent.stat().st_ino, path.name
    except OSError:
        return None


class FileReader(BlobReader):
    """Gets the first piece from the call that opened the file, so a small object needs only that call."""

    def __init__(self, calls: Calls, name: str, file: OpenFile | None, first: bytes) -> None:
        """Create a reader. If ``file`` is ``None``, ``first`` is the whole span."""
        self._calls = calls
        self._name = name
        self._file = file
        self._first = first

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces."""
        piece = self._first
        self._first = b""
        if piece:
            yield piece
        del piece
        while self._file is not None and not self._file.has_ended:
            yield await self._calls.run(self._name, self._file.read)

    async def close(self) -> None:
        """Release the file. If a thread still reads it, it is closed after that."""
        self._file = None
        self._first = b""
