"""The free space that ``metadata.db`` needs on its file system. Without it, every write is refused.

If ``root_dir`` is on that file system and has less than :func:`needed_by_database`, files move to other disks
until it has :func:`kept_for_database`. New and moved files must leave that much, or they would move again.
"""

from __future__ import annotations

from pathlib import Path

from bleepstore.sqlite.disk_reserve import full_below

MARGIN = 4 * 1024 * 1024
"""Bytes by which the database and its log can grow before files have moved."""
MAX_MARGIN_SHARE = 16
"""On a small disk, the margin is at most the size of the disk divided by this number."""


def needed_by_database(disk_bytes: int) -> int:
    """The free bytes below which files move off a file system of this size."""
    return full_below(disk_bytes) + min(MARGIN, disk_bytes // MAX_MARGIN_SHARE)


def kept_for_database(disk_bytes: int) -> int:
    """The free bytes at which they stop moving."""
    return 2 * needed_by_database(disk_bytes)


def file_system_of(database: Path | None) -> int | None:
    """The device number of the database's file system, or ``None`` if it is not known."""
    try:
        return None if database is None else database.stat().st_dev
    except OSError:
        return None
