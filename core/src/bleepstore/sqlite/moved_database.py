"""Detects that the database file was moved, deleted, or hidden by another file system mounted over it.

SQLite continues to write to such a file, where the data would be lost. A process that opens the path again
would make a new, empty store.
"""

from __future__ import annotations

import logging
import os
from pathlib import Path

from bleepstore.metadata import MetadataBusy
from bleepstore.metadata._store_layout import BACKUP_MARKER as BACKUP_MARKER

MOVED = (
    "%s is not the database that was opened: it was moved or deleted, or another file system is mounted "
    "over it. Nothing is written until it is back. Do not restart the server before that: it would "
    "create a new, empty store"
)


log = logging.getLogger("bleepstore.sqlite")


def identity(file: str | Path) -> tuple[int, int] | None:
    """Device and inode of a file; ``None`` if it does not exist."""
    try:
        found = os.stat(file)  # noqa: PTH116 - takes a fifth of the time of Path.stat, for every group
    except OSError:
        return None
    return found.st_dev, found.st_ino


class DatabasePath:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._identity: tuple[int, int] | None = None
        self._was_kept = True

    def remember(self) -> None:
        """Remember which file is at the path. Call this after the database was opened."""
        self._identity = identity(self._path)

    def fault(self) -> str | None:
        """A message for the operator if another file, or none, is at the path now."""
        if self._identity is None or identity(self._path) == self._identity:
            return None
        return MOVED % self._path

    def check(self) -> None:
        """Check that the database is at its path, before a file is opened or made there.

        Raises MetadataBusy.
        """
        fault = self.fault()
        if fault is not None:
            raise MetadataBusy(fault)

    def watch(self) -> None:
        """Log once that the database file is gone, and once that it is back."""
        fault = self.fault()
        if (fault is None) != self._was_kept:
            self._was_kept = fault is None
            if fault is None:
                log.warning("%s is back in place and accepts writes", self._path)
            else:
                log.error(fault)
