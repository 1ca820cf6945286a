"""A few blocks in ``root_dir`` with which the list of disks can be changed while its disk is full.

The server pads its file ``lock`` with spaces when it starts. A command cuts off as much as it needs.
"""

from __future__ import annotations

import contextlib
import errno
import os
from pathlib import Path

from bleepstore.storage.disk_files import sync_file, write_file

SPARE = 64 * 1024
STEP = 8 * 1024
"""Bytes that are freed at a time, because a running write may take them. One step stays, with the token."""
FULL = (errno.ENOSPC, errno.EDQUOT)


def pad_lock(lock: int) -> None:
    """Append the spare space to the open lock file, as far as the disk has free space."""
    with contextlib.suppress(OSError):
        os.write(lock, b" " * SPARE)


def replace_in_root(path: Path, text: str) -> None:
    """Replace a small file in ``root_dir`` atomically, even if the disk is full. Raises OSError."""
    while True:
        try:
            write_file(path, text.encode())
            return
        except OSError as error:
            if error.errno not in FULL:
                raise
            if not _free_step(path.with_name("lock")):
                remedy = f"free {SPARE // 1024} KiB on its disk, and run the command again"
                raise OSError(error.errno, f"{error.strerror}: {remedy}", str(path)) from error


def _free_step(path: Path) -> bool:
    with contextlib.suppress(FileNotFoundError), path.open("r+b") as lock:
        size = path.stat().st_size
        if size >= 2 * STEP:
            lock.truncate(size - STEP)
            sync_file(lock.fileno())
            return True
    return False
