"""Collects the bytes of a body until one call sends them.

A part of an upload may have 5 GiB, and its length and digest must be known before it is sent. Up to
:data:`SMALL` bytes stay in memory, if all spools of the process together are within their budget. Otherwise
the bytes are written to a temporary file without a name.
"""

from __future__ import annotations

import hashlib
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import IO, TypeAlias

from bleepstore_backend_aws.client import MIB

SMALL = 8 * MIB
"""Maximum number of bytes that one spool keeps in memory."""


class Pieces:
    """A list of pieces as a file that the SDK can send again. Joining them would need their memory twice."""

    def __init__(self, pieces: Sequence[bytes], size: int) -> None:
        self._pieces = pieces
        self._size = size
        self._index = self._offset = self._before = 0

    def read(self, size: int = -1, /) -> bytes:
        """Read up to ``size`` bytes of one piece, or all that are left if it is negative."""
        if size < 0:
            return b"".join(iter(lambda: self.read(self._size), b""))
        while self._index < len(self._pieces):
            piece = self._pieces[self._index]
            data = piece[self._offset : self._offset + size]
            self._offset += len(data)
            if data or not size:
                return data
            self._index += 1
            self._offset = 0
            self._before += len(piece)
        return b""

    def seek(self, offset: int, whence: int = 0, /) -> int:
        origin = {os.SEEK_SET: 0, os.SEEK_CUR: self.tell(), os.SEEK_END: self._size}[whence]
        left = offset + origin
        self._index = self._offset = self._before = 0
        for piece in self._pieces:
            if left < len(piece):
                break
            self._index += 1
            self._before += len(piece)
            left -= len(piece)
        else:
            left = 0
        self._offset = left
        return self.tell()

    def tell(self) -> int:
        return self._before + self._offset


Body: TypeAlias = Pieces | IO[bytes]


class Budget:
    """The memory that spools share. It has no lock, so only the event loop may call a shared one."""

    def __init__(self, limit: int, folder: Path | None = None) -> None:
        self.folder = folder
        self._left = limit

    def take(self, size: int) -> bool:
        """Reserve ``size`` bytes. Returns ``False`` if fewer are left."""
        if size > self._left:
            return False
        self._left -= size
        return True

    def give(self, size: int) -> None:
        """Return reserved bytes."""
        self._left += size


class Spool:
    """The bytes of one body or part."""

    def __init__(self, budget: Budget) -> None:
        self.size = 0
        self._budget = budget
        self._taken = 0
        self._pieces: list[bytes] = []
        self._file: IO[bytes] | None = None
        self._md5 = hashlib.md5(usedforsecurity=False)
        self._digest: bytes | None = None

    @property
    def is_in_memory(self) -> bool:
        return self._file is None

    def keep(self, data: bytes) -> bool:
        """Append in memory, without blocking. If it returns ``False``, call :meth:`spill` instead."""
        if self._file is not None or self.size + len(data) > SMALL or not self._budget.take(len(data)):
            return False
        self._taken += len(data)
        self.size += len(data)
        self._pieces.append(data)
        return True

    def spill(self, data: bytes) -> None:
        """Append to the file, in a thread. Bytes in memory are written there first. Raises OSError."""
        if self._file is None:
            self._file = tempfile.TemporaryFile(dir=self._budget.folder)  # noqa: SIM115
        pieces = [*self._pieces, data]
        self._pieces = []
        for piece in pieces:
            self._md5.update(piece)
            self._file.write(piece)
        self.size += len(data)

    def release(self) -> None:
        """Return the memory of bytes that are in the file now. Runs on the event loop."""
        if not self._pieces:
            self._budget.give(self._taken)
            self._taken = 0

    def body(self) -> tuple[Body, bytes]:
        """All bytes and their MD5, when the body is complete. May be called again."""
        if self._file is not None:
            self._file.seek(0)
            return self._file, self._md5.digest()
        if self._digest is None:
            for piece in self._pieces:
                self._md5.update(piece)
            self._digest = self._md5.digest()
        return Pieces(self._pieces, self.size), self._digest

    def close(self) -> None:
        """Release memory and file. Idempotent; runs on the event loop."""
        self._pieces = []
        self.release()
        file = self._file
        self._file = None
        if file is not None:
            file.close()
