"""Restricts the database files to their owner, because they contain small objects."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.storage.disk_files import file_calls, is_present

PRIVATE = 0o600


def keep_private(path: Path) -> None:
    """Make a database file that only its owner can read, or restrict the existing one to its owner.

    Call this before SQLite opens the database, because it gives ``-wal`` and ``-shm`` the same mode.
    Raises OSError if the file cannot be made.
    """
    files = (path, path.with_name(f"{path.name}-wal"), path.with_name(f"{path.name}-shm"))
    # Without modes, the files that SQLite makes would get the permissions of their folder.
    for file in files[:1] if system.HAS_USER_IDS else files:
        if not is_present(file):
            os.close(file_calls.open(file, os.O_RDWR | os.O_CREAT, PRIVATE))
    # By name: closing a descriptor of the database would release the locks of this process's connections.
    for file in files:
        # Some file systems have no modes, and the server must start there too.
        with contextlib.suppress(OSError):
            system.make_private(file)
