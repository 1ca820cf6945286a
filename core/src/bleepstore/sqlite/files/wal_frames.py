"""Reads the frames of a write-ahead log without SQLite.

SQLite ignores all frames from the first wrong checksum on. But each frame also stores the checksum up to
itself, so later frames can be checked. Authority: https://www.sqlite.org/fileformat2.html#the_write_ahead_log.
"""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from bleepstore.storage.disk_files import file_calls

USUAL_SIZE = 4096
"""SQLite's default size of pages. The server never sets another one."""
FRAME_HEADER = struct.Struct(">2I8s2I")
_LOG_HEADER = struct.Struct(">4I8s2I")
_LOG_MAGIC = {0x377F0682: "<", 0x377F0683: ">"}
"""The byte order of the words in the checksums."""
_WORD = 0xFFFFFFFF
_SALT_FRAMES = 32
"""Number of frames in which the salt is searched if the header of the log is damaged."""


class Frame(NamedTuple):
    at: int
    """The position of the page's content in the log."""
    page: int
    """The number of the page; 0 if the frame does not have the salt of this log."""
    pages: int
    """The size of the database if the frame ends a commit, otherwise 0."""
    is_valid: bool
    """Whether its checksum continues the checksum that the previous frame has stored."""


def read_frames(log: int, page_size: int) -> Iterator[Frame]:
    """All frames of an open log. The file may end with zeros or with frames of older logs. Raises OSError."""
    step = FRAME_HEADER.size + page_size
    places = range(_LOG_HEADER.size, os.fstat(log).st_size - step + 1, step)
    if not places:
        return
    header = read_at(log, 0, _LOG_HEADER.size).ljust(_LOG_HEADER.size, b"\0")
    magic, _, _, _, salt, *stored = _LOG_HEADER.unpack(header)
    order = _LOG_MAGIC.get(magic, "=")
    before: tuple[int, int] | None = _checksum(header[:24], (0, 0), order)
    if magic not in _LOG_MAGIC or list(before or ()) != stored:
        salt = _salt_of_frames(log, places[:_SALT_FRAMES])
        before = None
    for at in places:
        frame = read_at(log, at, step).ljust(step, b"\0")
        page, pages, own_salt, first, second = FRAME_HEADER.unpack_from(frame)
        is_own = own_salt == salt and page > 0
        data = frame[:8] + frame[FRAME_HEADER.size :]
        is_valid = is_own and before is not None and _checksum(data, before, order) == (first, second)
        yield Frame(at + FRAME_HEADER.size, page if is_own else 0, pages, is_valid)
        before = first, second


def _salt_of_frames(log: int, places: range) -> bytes:
    """The first salt that two successive frames share. The latest log is at the beginning of the file."""
    salts = [read_at(log, at + 8, 8) for at in places]
    return next((salt for salt, following in pairwise(salts) if salt == following and any(salt)), salts[0])


def _checksum(data: bytes, before: tuple[int, int], order: str) -> tuple[int, int]:
    first, second = before
    for one, other in struct.iter_unpack(f"{order}2I", data):
        first = (first + one + second) & _WORD
        second = (second + other + first) & _WORD
    return first, second


def read_at(file: int | None, at: int, length: int) -> bytes:
    """Read bytes of a file. The result is empty if the file is missing or has a bad sector there."""
    try:
        return b"" if file is None else file_calls.pread(file, length, at)
    except OSError as error:
        if error.errno not in (errno.EIO, errno.EBADMSG):
            raise
        return b""
