"""Fingerprints and tokens of files, from what stat(2) reports.

A token is ``INODE-SIZE-MTIME-CTIME+MODE.USER.GROUP.LINKS``. Those of 0.5 end before the ``+``.
"""

from __future__ import annotations

import os
from operator import attrgetter

ANY = "*"
"""This expected token matches each state of a file."""
TICKS = (1, 100, 1_000, 1_000_000, 10_000_000, 1_000_000_000, 2_000_000_000)
"""The steps of the clocks of file systems in nanoseconds. FAT has the largest."""
FLOAT_ERROR = 1_000
"""Nanoseconds by which a date changes if a program keeps it as a floating-point number."""

token_fields = attrgetter(
    "st_ino", "st_size", "st_mtime_ns", "st_ctime_ns", "st_mode", "st_uid", "st_gid", "st_nlink"
)


def fingerprint_of(status: os.stat_result) -> str:
    """Inode, size and time of the last write. A rename keeps all three."""
    return f"{status.st_ino:x}-{status.st_size:x}-{status.st_mtime_ns:x}"


def token_of(status: os.stat_result) -> str:
    """The fingerprint, the time of the last change, and the fields that can explain a new such time."""
    return "%x-%x-%x-%x+%x.%x.%x.%x" % token_fields(status)  # noqa: UP031 - an f-string is much slower


def outdated_token_of(status: os.stat_result) -> str:
    """A token with the ctime 0. It fits no state of the file, so the file counts as changed."""
    return f"{fingerprint_of(status)}-0"


def fingerprint_in(token: str) -> str:
    """The fingerprint of the file that has this token."""
    return token.rpartition("-")[0]


def size_and_date_in(token: str) -> tuple[int, int]:
    """The part of a token that stays if the inode changes, as it does with each mount of FAT."""
    _, size, date = fingerprint_in(token).split("-", 2)
    return int(size, 16), int(date, 16)


def is_state(recorded: str | None, token: str) -> bool:
    """Whether ``token`` is the state that this release or 0.5 has recorded."""
    return recorded == token or recorded == token.partition("+")[0]


def has_same_bytes(recorded: str | None, token: str) -> bool:
    """Whether a file is in its recorded state, or mode, owner or links explain its new ctime."""
    if is_state(recorded, token):
        return True
    state, _, fields = (recorded or "").partition("+")
    return fields not in ("", token.partition("+")[2]) and fingerprint_in(state) == fingerprint_in(token)


def is_copy_of(original: tuple[int, int], copy: tuple[int, int]) -> bool:
    """Whether size and mtime are those of an original, after a program or file system has cut the date."""
    size, date = original
    copy_size, copy_date = copy
    if size != copy_size:
        return False
    cut = date - copy_date
    return abs(cut) < FLOAT_ERROR or any(cut == date % tick for tick in TICKS)
