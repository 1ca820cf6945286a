"""Reads the pages of a database and of its write-ahead log, without changing or creating any file.

Authority: https://www.sqlite.org/fileformat2.html#the_database_header and #the_write_ahead_log.
"""

from __future__ import annotations

import contextlib
import errno
import os
import struct
from collections.abc import Iterator
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.wal_mismatch import FoldedNote

MAGIC = b"SQLite format 3\0"
USUAL_SIZE = 4096
"""SQLite's default size of pages. The server never sets another one."""
_LOG_HEADER, _FRAME_HEADER = struct.Struct(">4I8s2I"), struct.Struct(">2I8s2I")
_LOG_MAGIC = {0x377F0682: "<", 0x377F0683: ">"}
"""The byte order of the words in the checksums."""
_WORD = 0xFFFFFFFF


class PageFile:
    """The last committed state of each page."""

    def __init__(self, path: Path) -> None:
        """The database and its log may be missing. Raises OSError."""
        self.faults: list[str] = []
        """Descriptions of damage outside the pages."""
        self.is_cut = False
        """Whether pages are missing at the end."""
        self.has_lost_commits = False
        """Whether the log may have had changes that cannot be read."""
        self._frames: dict[int, int | None] = {}
        """The position of each page in the log. ``None``: its newest frame is damaged."""
        self._committed = 0
        """The number of pages after the last commit in the log."""
        self._file, self._log = _open(path), _open(path.with_name(f"{path.name}-wal"))
        length = 0 if self._file is None else os.fstat(self._file).st_size
        self.size = _page_size(_read(self._file, 0, 100), length)
        if self._log is not None and self._fits_log(path):
            self._read_log()
        self.count = self._committed or length // self.size
        """The number of the last page."""
        header = self.header()
        if self._file is None:
            self.faults.append(f"{path.name} is missing")
        elif header is None:
            self.faults.append(f"the header of {path.name} is damaged")
        elif int.from_bytes(header[28:32]) > self.count:
            self.faults.append(f"{path.name} is shorter than its header says")
        self.is_cut = not self.count or int.from_bytes((header or b"")[28:32]) > self.count

    def close(self) -> None:
        for file in (self._file, self._log):
            if file is not None:
                os.close(file)

    def header(self) -> bytes | None:
        page = self.read(1)
        return page[:100] if page is not None and page.startswith(MAGIC) else None

    def read(self, number: int) -> bytes | None:
        """A page; ``None`` if it is missing or the disk cannot read it."""
        if not 1 <= number <= self.count:
            return None
        if number in self._frames:
            at = self._frames[number]
            page = b"" if at is None else _read(self._log, at, self.size)
        else:
            page = _read(self._file, (number - 1) * self.size, self.size)
        return page if len(page) == self.size else None

    def _fits_log(self, path: Path) -> bool:
        try:
            FoldedNote(path).check()
        except MetadataFailed:
            self.faults.append(f"{path.name} is older than its write-ahead log, so the log is not used")
            self.has_lost_commits = True
            return False
        return True

    def _read_log(self) -> None:
        """Index the committed frames.

        SQLite ignores all frames from the first wrong checksum on. But each frame also stores the checksum up
        to itself, so later frames can be checked. If one of them is a commit, the log is damaged, and its end
        was not just torn by a crash.
        """
        pending: dict[int, int | None] = {}
        damaged = 0
        for at, page, pages, is_valid in self._log_frames():
            pending[page] = at if is_valid else None
            damaged += not is_valid
            if pages and is_valid:
                self._frames.update(pending)
                self._committed = pages
                self.has_lost_commits |= damaged > 0
                pending.clear()
        if self.has_lost_commits:
            self.faults.append("the write-ahead log has damaged frames")

    def _log_frames(self) -> Iterator[tuple[int, int, int, bool]]:
        """Position of the data, page number, size of the database after a commit, and validity."""
        step = _FRAME_HEADER.size + self.size
        start = _read(self._log, 0, _LOG_HEADER.size + step)
        if self._log is None or len(start) < _LOG_HEADER.size + step:
            return
        magic, _, _, _, salt, *stored = _LOG_HEADER.unpack_from(start)
        order = _LOG_MAGIC.get(magic, "=")
        before: tuple[int, int] | None = _checksum(start[:24], (0, 0), order)
        if list(before or ()) != stored:  # the first frame always belongs to the latest log
            salt, before = _FRAME_HEADER.unpack_from(start, _LOG_HEADER.size)[2], None
        for at in range(_LOG_HEADER.size, os.fstat(self._log).st_size - step + 1, step):
            frame = _read(self._log, at, step).ljust(step, b"\0")
            page, pages, own_salt, first, second = _FRAME_HEADER.unpack_from(frame)
            is_own, data = own_salt == salt and page > 0, frame[:8] + frame[_FRAME_HEADER.size :]
            is_valid = is_own and before is not None and _checksum(data, before, order) == (first, second)
            yield at + _FRAME_HEADER.size, page if is_own else 0, pages, is_valid
            before = first, second


def _checksum(data: bytes, before: tuple[int, int], order: str) -> tuple[int, int]:
    first, second = before
    for one, other in struct.iter_unpack(f"{order}2I", data):
        first = (first + one + second) & _WORD
        second = (second + other + first) & _WORD
    return first, second


def _page_size(header: bytes, length: int) -> int:
    """The size in the header, if the length of the file confirms it."""
    size = int.from_bytes(header[16:18])
    size = 65536 if size == 1 else size
    return size if size >= 512 and size * int.from_bytes(header[28:32]) == length else USUAL_SIZE


def _open(path: Path) -> int | None:
    with contextlib.suppress(FileNotFoundError):
        return os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    return None


def _read(file: int | None, at: int, length: int) -> bytes:
    """Empty if the file is missing or has a bad sector there."""
    try:
        return b"" if file is None else os.pread(file, length, at)
    except OSError as error:
        if error.errno not in (errno.EIO, errno.EBADMSG):
            raise
        return b""
