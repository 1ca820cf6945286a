"""Checkpoints in a thread: copies the write-ahead log into the database while the writer commits.

By default SQLite runs a checkpoint inside the COMMIT that makes the log too long. With millions of keys the
pages are scattered over the file, and that COMMIT takes 100 ms, or seconds on a busy disk. So a thread with
its own connection runs the checkpoints, until little is left. But SQLite starts to overwrite the log from its
beginning (a reset) only when all of it is checkpointed, which never happens while commits follow each other.
So the writer checkpoints the last few pages, between two groups.

Before 3.51.3 SQLite loses pages if the log is reset while a checkpoint starts that found it complete
(https://sqlite.org/wal.html#walresetbug). So the thread starts no checkpoint before two transactions have
ended since the last one ended, and ``PRAGMA data_version`` shows that the log was written since then. The log
then holds something that is not checkpointed, and cannot be reset before this checkpoint has copied it.
"""

from __future__ import annotations

import logging
import mmap
import os
import shutil
import sqlite3
import threading
import time
from pathlib import Path

from bleepstore.metadata import MetadataBusy
from bleepstore.sqlite.disk_reserve import DiskReserve, reserve_size
from bleepstore.sqlite.files.wal_mismatch import FoldedNote
from bleepstore.sqlite.schema import connect
from bleepstore.storage.disk_files import sync_file

LOG_PAGES = 4000
"""The log is reset after this many pages (16 MiB)."""
INTERVAL = 0.25
"""Seconds between two checkpoints, while there are commits: a page that changes often is written to the
database only once in that time."""
SHORT = 0.02
"""Only a few commits arrive during a checkpoint that takes fewer seconds than this."""
MAX_ATTEMPTS = 5
"""Checkpoints in a row after which the writer must copy the rest, however much it is."""
LAST_ATTEMPTS = 20

SYNCHRONOUS_FULL = 2
"""Value of ``PRAGMA synchronous`` with which each commit is synced."""
PAGE = 4096
"""Bytes of a page, SQLite's default."""
LOG_BYTES = LOG_PAGES * (PAGE + 24) + 32
"""``LOG_PAGES`` in bytes, with the headers of the pages."""
ROOMY = 16
"""A disk has enough space if this many logs fit into the free part."""
STEP = 1024 * 1024
"""Bytes per write while the log is lengthened: a commit may have to wait for one write."""

log = logging.getLogger("bleepstore.sqlite")


def lengthen(log_file: Path) -> None:
    """Allocate the log in advance, so that commits are synced in half the time.

    After a write that made the file longer, a sync also has to write the file system's journal. SQLite ends a
    log at the first page that does not follow the previous one, and ignores the rest of the file, which
    usually is an older log. This function only appends bytes, so that it overwrites nothing while others
    commit. It does nothing if the disk has little free space.
    """
    if not hasattr(mmap, "MAP_PRIVATE"):
        return  # on Windows, an append is not atomic either
    try:
        disk = shutil.disk_usage(log_file.parent)
        if disk.free < ROOMY * LOG_BYTES:
            return
        # Never create the file: the folder may have been moved and replaced by another one.
        with open(log_file, "ab", buffering=0, opener=_open_existing) as file:
            while (size := file.seek(0, os.SEEK_END)) < LOG_BYTES:
                # The heap would keep ``bytes``. A private mapping that is only read takes no memory.
                with mmap.mmap(-1, min(LOG_BYTES - size, STEP), mmap.MAP_PRIVATE) as zeros:
                    file.write(zeros)
                sync_file(file.fileno())
    except OSError as error:
        log.debug("the write-ahead log could not be preallocated: %s", error)


def _open_existing(path: str, flags: int) -> int:
    return os.open(path, flags & ~os.O_CREAT)


def fold_log(connection: sqlite3.Connection) -> None:
    """Checkpoint the whole log and truncate it. No other connection may write or run checkpoints.

    Needed after a failed sync: the system may have dropped pages of the log that never reached the disk, and
    a power cut would then lose everything after them. Ends with a commit, to show that the disk accepts one.
    Raises MetadataBusy while another connection reads the old log, and sqlite3.Error.
    """
    busy, _, _ = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
    if busy:
        raise MetadataBusy("the write-ahead log cannot be checkpointed while another process reads it")
    connection.execute("BEGIN IMMEDIATE")
    connection.execute("UPDATE state SET seq = seq")
    connection.execute("COMMIT")


class Checkpoints:
    """Runs all checkpoints of the database to which the connection ``writing`` writes."""

    def __init__(self, path: Path, writing: sqlite3.Connection, reserve: DiskReserve) -> None:
        # The ``reserve`` is given up if the database cannot grow.
        self._writing = writing
        self._reserve = reserve
        writing.execute("PRAGMA wal_autocheckpoint = 0")
        self._syncs = writing.execute("PRAGMA synchronous").fetchone() == (SYNCHRONOUS_FULL,)
        self._path = path
        self._connection = connect(path, read_only=False)
        self._connection.execute("PRAGMA synchronous = NORMAL")  # a checkpoint syncs the database
        self._connection.execute("PRAGMA checkpoint_fullfsync = ON")
        # A checkpoint copies pages without the cache, for which SQLite would reserve twenty pages.
        self._connection.execute("PRAGMA cache_size = 2")
        self._connection.execute("PRAGMA shrink_memory")
        self._note = FoldedNote(path)
        self._commits = 0
        self._folded = 0
        """Number of commits at the end of the last checkpoint."""
        self._folded_version: int | None = None
        """The ``data_version`` at the end of the last checkpoint. A commit that writes nothing keeps it."""
        self._folding = threading.Lock()
        self._due = 0
        """How often the writer still tries to checkpoint the rest. Readers of older states can prevent it."""
        self._failing = False
        self._max_growth = self._growth_limit()
        if self._max_growth is not None and self._growth() > 0:
            # A killed server has left its log, and its reserve was deleted. Deletions must not fill that
            # space with more log, or the database could never grow enough for a checkpoint.
            self._fold(self._connection)
        self._news = threading.Event()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="bleepstore-checkpoints", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """End, after the current checkpoint. The writer must have ended. Idempotent."""
        self._ended.set()
        self._news.set()
        self._thread.join()
        self._connection.close()

    def committed(self) -> None:
        """Count a commit, and run a due checkpoint. The writer calls this before its next transaction."""
        if self._commits == 0:
            self._note.folded()
        self._commits += 1
        max_growth = self._max_growth
        is_urgent = max_growth is not None and self._needs_checkpoint(max_growth)
        if (self._due or is_urgent) and self._folding.acquire(blocking=is_urgent):
            try:
                pages, folded = self._fold(self._writing)
                self._due = max(self._due - 1, 0) if folded < pages else 0
            finally:
                self._folding.release()
        if not self._news.is_set():
            self._news.set()

    def empty_log(self) -> None:
        """Checkpoint the whole log, so that the next commit overwrites it: the disk has no space left.

        Called by the writer between two transactions. Waits for readers of older states, up to the timeout.
        """
        with self._folding:
            self._fold(self._connection, "RESTART")
            self._due = 0

    def _needs_checkpoint(self, max_growth: int) -> bool:
        # On a disk with little space, the log must not take what the database or the objects need.
        if self._growth() > (0 if self._failing else max_growth):
            return True
        if is_long := Path(f"{self._path}-wal").stat().st_size > LOG_BYTES:
            self._writing.execute(f"PRAGMA journal_size_limit = {LOG_BYTES}")  # the next reset shortens it
        return is_long

    def _growth(self) -> int:
        """Bytes by which the next checkpoint will lengthen the database file."""
        (pages,) = self._writing.execute("PRAGMA page_count").fetchone()
        return int(pages) * PAGE - self._path.stat().st_size

    def _growth_limit(self) -> int | None:
        """Bytes by which the log may lengthen the database. ``None`` if the disk has enough space.

        The reserve must be able to give as much, or a full disk would take neither checkpoints nor deletions.
        """
        try:
            disk = shutil.disk_usage(self._path.parent)
        except OSError:  # the folder was moved, but the files are open and checkpoints continue
            return None
        return reserve_size(disk.total) // 2 if disk.free < ROOMY * LOG_BYTES else None

    def _run(self) -> None:
        self._news.wait()
        if self._syncs and not self._ended.is_set():
            lengthen(self._path.with_name(f"{self._path.name}-wal"))
        delay = INTERVAL
        tries = 0
        folded = -1
        while not self._ended.wait(delay):
            self._news.wait()
            self._news.clear()
            if self._due or self._commits < self._folded + 2:
                continue
            begun = time.monotonic()
            before = folded
            with self._folding:
                if self._folded_version is not None and self._folded_version == self._data_version():
                    continue
                pages, folded = self._fold(self._connection)
                self._max_growth = self._growth_limit()
            tries += 1
            # If a long read, such as a backup, holds the log, the writer must not inherit all that is left.
            if pages < LOG_PAGES or before == folded < pages:
                delay = INTERVAL
                tries = 0
            elif time.monotonic() - begun < SHORT or tries == MAX_ATTEMPTS:
                delay = INTERVAL
                tries = 0
                self._due = LAST_ATTEMPTS
            else:
                delay = 0.0  # continue at once with the newer commits, which takes less time

    def _data_version(self) -> int | None:
        """SQLite's ``data_version``; ``None`` after an error, which the next checkpoint then reports."""
        try:
            return int(self._connection.execute("PRAGMA data_version").fetchall()[0][0])
        except sqlite3.Error:
            return None

    def _fold(self, connection: sqlite3.Connection, mode: str = "PASSIVE") -> tuple[int, int]:
        """Run a checkpoint. Returns the number of pages in the log, and how many of them are checkpointed."""
        pages = folded = 0
        try:
            ((seq,),) = connection.execute("SELECT seq FROM state").fetchall()
            _, pages, folded = connection.execute(f"PRAGMA wal_checkpoint({mode})").fetchone()
            if pages == folded:
                self._note.folded(seq)
            self._failing = False
        except sqlite3.Error as error:
            if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL and self._reserve.give():
                return self._fold(connection, mode)  # at once, or the log would grow into the free space
            if not self._failing:
                log.warning("a checkpoint failed, so the write-ahead log will grow: %s", error)
            self._failing = True
        self._folded = self._commits
        self._folded_version = self._data_version() if pages == folded and not self._failing else None
        return pages, folded
