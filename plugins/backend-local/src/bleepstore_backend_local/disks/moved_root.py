"""Gives the marks of the disks the new path of a ``root_dir`` that was moved.

With the old path, a later copy of ``root_dir`` would take the disks for its own.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterable
from pathlib import Path

from bleepstore_backend_local.disks.disk_list import ListedDisk
from bleepstore_backend_local.disks.disk_mark import Mark, read_mark, why_missing, write_mark
from bleepstore_backend_local.disks.timed_calls import absolute


def update_mark(root: Path, store: str, disk: ListedDisk) -> None:
    """Write the current path of ``root_dir`` to the mark of a disk.

    Errors are ignored: a disk that is missing or full gets the path at a later start.
    """
    expected = Mark(store=store, disk=disk.id, root=str(absolute(root)))
    if disk.state == "drained":
        return

    with contextlib.suppress(OSError, ValueError):
        is_outdated = read_mark(disk.path) != expected
        # Never write to an empty mount point, or to a disk of another store or copy.
        if is_outdated and not why_missing(disk.path, expected):
            write_mark(Path(disk.path), expected)


def update_marks_in_background(root: Path, store: str, disks: Iterable[ListedDisk]) -> None:
    # The start of a server must not wait for a disk that hangs.
    for disk in disks:
        threading.Thread(
            target=update_mark, args=(root, store, disk), name="bleepstore-mark", daemon=True
        ).start()
