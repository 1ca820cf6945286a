"""Reads the pages of a database and of its write-ahead log, without changing or creating any file.

Authority: https://www.sqlite.org/fileformat2.html#the_database_header and #the_write_ahead_log.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.files.wal_frames import USUAL_SIZE, read_at, read_frames
from bleepstore.sqlite.files.wal_mismatch import FoldedNote
from bleepstore.storage.disk_files import file_calls

MAGIC = b"SQLite format 3\0"


class PageFile:
    """The last committed state of each page."""

    def __init__(self, path: Path) -> None:
        """Open a database and its log, both of which may be missing. Raises OSError."""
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
        self._file = _open(path)
        self._log = _open(path.with_name(f"{path.name}-wal"))
        length = 0 if self._file is None else os.fstat(self._file).st_size
        self.size = _page_size(read_at(self._file, 0, 100), length)
        if self._log is not None and self._fits_log(path):
            self._read_log(self._log, length)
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
            page = b"" if at is None else read_at(self._log, at, self.size)
        else:
            page = read_at(self._file, (number - 1) * self.size, self.size)
        return page if len(page) == self.size else None

    def _fits_log(self, path: Path) -> bool:
        try:
            FoldedNote(path).check()
        except MetadataFailed:
            self.faults.append(f"{path.name} is older than its write-ahead log, so the log is not used")
            self.has_lost_commits = True
            return False
        return True

    def _read_log(self, log: int, length: int) -> None:
        """Index the committed frames. ``length``: the size of the database file.

        Unlike SQLite, this continues after an invalid frame. If a valid commit follows, changes may be lost.
        """
        pending: dict[int, int | None] = {}
        damaged = 0
        for at, page, pages, is_valid in read_frames(log, self.size):
            pending[page] = at if is_valid else None
            damaged += not is_valid
            if pages and is_valid:
                self._frames.update(pending)
                self._committed = pages
                self.has_lost_commits |= damaged > 0
                pending.clear()
        if self._is_checkpointed(pending):
            self._frames = {page: at for page, at in self._frames.items() if page not in pending}
            self._committed = max(self._committed, length // self.size)
            self.has_lost_commits = True
        if self.has_lost_commits:
            self.faults.append("the write-ahead log has damaged frames")

    def _is_checkpointed(self, frames: Mapping[int, int | None]) -> bool:
        """Whether the file has the frames after the last valid commit. Then their commit is damaged."""
        return any(frames.values()) and all(
            read_at(self._log, at, self.size) == read_at(self._file, (page - 1) * self.size, self.size)
            for page, at in frames.items()
            if at is not None
        )


def _page_size(header: bytes, length: int) -> int:
    """The size in the header, if the length of the file confirms it."""
    size = int.from_bytes(header[16:18])
    size = 65536 if size == 1 else size
    return size if size >= 512 and size * int.from_bytes(header[28:32]) == length else USUAL_SIZE


def _open(path: Path) -> int | None:
    with contextlib.suppress(FileNotFoundError):
        return file_calls.open(path, os.O_RDONLY)
    return None
