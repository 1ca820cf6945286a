"""Reserves disk space for deletions, so that clients can free a full disk through S3.

A deletion has to write too: a garbage row, and the change in the write-ahead log. The file ``-reserve`` next
to the database only occupies space. When the disk is full it is deleted, to make space for commands that free
something. All other commands are then refused, until there is space for the file again, or as much free space
in the database itself. The first command after a start makes the file, and it is deleted when the server
stops.

A batch job that deletes objects must store its tasks first. It may use most of the reserve for them.
"""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import sqlite3
import threading
from pathlib import Path

from bleepstore.metadata import Refused
from bleepstore.metadata.commands import Command, DeleteObject, Reserve
from bleepstore.metadata.job_commands import AddJobTasks, CreateJob
from bleepstore.metadata.job_records import is_deletion
from bleepstore.sqlite.apply.key_versions import only_hides
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.command_queue import weight
from bleepstore.sqlite.integrity import is_damage
from bleepstore.storage.disk_files import file_calls, lock, open_lock

MAX_RESERVE = 16 * 1024 * 1024
"""Maximum size in bytes: the most that a log can hold for which the database has no pages yet."""
SHARE = 8
"""On a small disk, the file takes at most the size of the disk divided by this number."""
SLACK = 1024 * 1024
"""Bytes that must be free in addition, before the file is made."""
LEFT_BY_JOBS = 4
"""Jobs leave one part in this many of the reserve for the deletions themselves."""
_FULL = frozenset({errno.ENOSPC, errno.EDQUOT})


def spends(command: Command, state: Transaction) -> bool:
    """Whether a command needs disk space without freeing any.

    That includes adding a delete marker: markers could use up the reserve, and then no version could be
    deleted.
    """
    if isinstance(command, Reserve):
        command = command.command
    elif getattr(command, "reservation", None) is not None:
        return False  # the write was already published upstream
    elif isinstance(command, DeleteObject):
        try:
            return only_hides(state, command)
        except Refused:
            return False  # there is no such bucket: applying the command reports that
        except sqlite3.Error as error:
            return not is_damage(error)  # applying the command reports damage
    elif isinstance(command, CreateJob | AddJobTasks):
        try:
            return not (
                _is_for_deletion(command, state) and weight(command) <= _space_for_jobs(state.connection)
            )
        except (sqlite3.Error, OSError):
            return True
    return not command.frees


def _is_for_deletion(command: CreateJob | AddJobTasks, state: Transaction) -> bool:
    if isinstance(command, CreateJob):
        return is_deletion(command.request)
    row = state.connection.execute("SELECT request FROM jobs WHERE seq = ?", (command.job,)).fetchone()
    return row is not None and is_deletion(row[0])


def _space_for_jobs(db: sqlite3.Connection) -> int:
    """Bytes by which the data in the database may still grow, if the reserve is given up."""
    path = Path(db.execute("PRAGMA database_list").fetchone()[2])
    pages, free_pages, page_size = (
        int(db.execute(f"PRAGMA {name}").fetchone()[0])
        for name in ("page_count", "freelist_count", "page_size")
    )
    disk = shutil.disk_usage(path.parent)
    space = disk.free + path.stat().st_size - (pages - free_pages) * page_size
    with contextlib.suppress(FileNotFoundError):
        space += path.with_name(f"{path.name}-reserve").stat().st_size
    return space - reserve_size(disk.total) // LEFT_BY_JOBS


def full_below(disk_bytes: int) -> int:
    """The free bytes below which a disk counts as full: a reserve that was given up cannot be made again."""
    return reserve_size(disk_bytes) + SLACK


def nearly_full_below(disk_bytes: int) -> int:
    """The free bytes below which a disk counts as nearly full. The larger the disk, the smaller the share."""
    return max(min(disk_bytes // 4, 256 * 1024**2), min(disk_bytes // 10, 5 * 1024**3), disk_bytes // 50)


def reserve_size(disk_bytes: int) -> int:
    """The bytes of the reserve on a disk of this size."""
    return min(MAX_RESERVE, disk_bytes // SHARE)


class DiskReserve:
    """The file ``-reserve``. Used only by the process with the writer role."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._file: int | None = None
        self._lock = threading.Lock()
        self.kept = False
        """Whether the file exists, or could not be made for another reason than a full disk."""

    @staticmethod
    def clear(path: Path) -> None:
        """Delete the file of a dead process, because a start needs disk space too."""
        with contextlib.suppress(OSError), open_lock(path) as file:
            if lock(file):
                path.unlink()

    def keep(self) -> bool:
        """Make the file if there is space for it. Returns whether commands may use disk space."""
        with self._lock:
            if not self.kept:
                try:
                    disk = shutil.disk_usage(self._path.parent)
                    size = reserve_size(disk.total)
                    if disk.free < size + SLACK:
                        return False
                    self._make(size)
                except OSError as error:
                    self._drop()
                    if error.errno in _FULL:
                        return False
                self.kept = True
        return True

    def _make(self, size: int) -> None:
        with open_lock(self._path, create=True) as file:
            self._file = os.dup(file.fileno())
        lock(self._file, shared=True)
        if hasattr(os, "posix_fallocate"):
            os.posix_fallocate(self._file, 0, size)
        else:
            file_calls.pwrite(self._file, bytes(size), 0)

    def give(self) -> bool:
        """Delete the file. Returns whether it existed."""
        with self._lock:
            self.kept = False
            return self._drop()

    def _drop(self) -> bool:
        file, self._file = self._file, None
        if file is None:
            return False
        with contextlib.suppress(OSError):
            self._path.unlink(missing_ok=True)
        os.close(file)
        return True
