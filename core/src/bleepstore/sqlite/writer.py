"""The writer: queued commands applied in groups, one transaction and one sync each.

A group has the commands that arrived while the previous group was being synced, so that grouping needs no
timer. The event loop applies the commands, which takes some microseconds each. A thread commits the
transaction, because that waits for the disk. If the thread also applied the commands, each statement would
wait for the interpreter lock that the loop holds: measured, three quarters of a group's time. A group with a
command that can take long is applied in the thread as a whole.

If the machine lacks something, mostly disk space, a command or the whole group is refused.
"""

from __future__ import annotations

import contextlib
import logging
import queue
import sqlite3
import threading
import time
from collections.abc import Callable
from pathlib import Path

from bleepstore.metadata import (
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataUnavailable,
    Refused,
)
from bleepstore.metadata.commands.store_commands import SetDialect
from bleepstore.metadata.job_commands import AddJobTasks, CreateJob
from bleepstore.metadata.rehearsal_commands import MarkForTests
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.command_queue import QUEUE_BYTES, CommandQueue, QueuedCommand
from bleepstore.sqlite.disk_reserve import DiskReserve, spends
from bleepstore.sqlite.feature_levels import log_level
from bleepstore.sqlite.integrity import is_damage, record_damage, with_remedy
from bleepstore.sqlite.moved_database import identity
from bleepstore.sqlite.shrinking import SPARE_PAGES, free_pages

LOCK_TIMEOUT = 10.0
"""Seconds that a group waits while another program has the database locked."""
LOCK_POLL_INTERVAL = 0.02

log = logging.getLogger("bleepstore.sqlite")


class Writer(CommandQueue):
    """Owns the writing connection. Started, used and stopped on one event loop."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        reserve: DiskReserve,
        *,
        queue_bytes: int = QUEUE_BYTES,
        committed: Callable[[int, int], None] = lambda seq, bucket_seq: None,
        empty_log: Callable[[], None] = lambda: None,
        failed: Callable[[], None] = lambda: None,
    ) -> None:
        """All three callbacks are called in the writer's thread.

        ``committed``: after every commit, with its ``seq`` and ``bucket_seq``. ``empty_log``: when the disk
        is full, to reuse the space of the write-ahead log. ``failed``: after a commit with unknown outcome;
        this writer then takes no more commands.
        """
        super().__init__(queue_bytes)
        self._connection = connection
        # The loop must not wait for a lock, and the thread polls.
        connection.execute("PRAGMA busy_timeout = 0")
        self._state = State(connection)
        self._level = self._state.level
        """The feature level that was committed last."""
        self._reserve = reserve
        self._committed = committed
        self._empty_log = empty_log
        self._tell_failed = failed
        self._file: str = connection.execute("PRAGMA database_list").fetchone()[2]
        self._identity = identity(self._file)
        self._full: Exception | None = None
        """The error of the last group, if the disk was full."""
        self._groups: queue.SimpleQueue[tuple[list[QueuedCommand], bool] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="bleepstore-writer", daemon=True)

    @property
    def seq(self) -> int:
        """The last committed sequence number. Only valid before :meth:`start`."""
        return self._state.seq

    @property
    def has_failed(self) -> bool:
        return self.refusal is not None

    def start(self) -> None:
        super().start()
        self._thread.start()

    async def stop(self) -> None:
        """Apply the waiting commands, and end the thread."""
        if self._thread.is_alive():
            await self.finish()
            self._groups.put(None)
            await self._loop.run_in_executor(None, self._thread.join)
            self._reserve.give()

    # --- on the loop ----------------------------------------------------------------------------------

    def run(self, jobs: list[QueuedCommand]) -> None:
        """Apply a group here if all its commands are short; the thread does the rest."""
        applied = False
        if self.refusal is None and self._reserve.kept and all(job.command.is_short for job in jobs):
            applied = self._begin(jobs) and self._apply(jobs)
            if not applied and jobs[0].fault is not None:
                self.done(jobs)
                return
        self._groups.put((jobs, applied))

    # --- in the writer's thread -----------------------------------------------------------------------

    def _run(self) -> None:
        while (group := self._groups.get()) is not None:
            jobs, applied = group
            try:
                self._finish(jobs, applied=applied)
            except Exception as error:
                log.exception("the writer failed")
                self._fail(jobs, error)
            with contextlib.suppress(RuntimeError):  # the loop was closed: no caller waits
                self._loop.call_soon_threadsafe(self.done, jobs)

    def _finish(self, jobs: list[QueuedCommand], *, applied: bool) -> None:
        """Commit a group; unless ``applied``, apply it first."""
        if applied:
            self._commit(jobs)
            return
        if self.refusal is not None:
            _refuse(jobs, MetadataBusy(self.refusal))
            return
        jobs = jobs if self._has_room() else self._freeing(jobs, MetadataFull("the disk is full"))
        if not jobs:
            return
        deadline = time.monotonic() + LOCK_TIMEOUT
        while not self._begin(jobs):
            if jobs[0].fault is not None:
                return
            if time.monotonic() > deadline:
                _refuse(jobs, MetadataBusy("another program has the database locked"))
                return
            time.sleep(LOCK_POLL_INTERVAL)
        self._transact(jobs)

    def _has_room(self) -> bool:
        """Whether commands may use space: on the disk, or free pages in the database."""
        if self._reserve.keep():
            return True
        return free_pages(self._connection) > SPARE_PAGES

    def _transact(self, jobs: list[QueuedCommand], *, relieved: bool = False) -> None:
        """Apply and commit, in a transaction that has begun."""
        if self._apply(jobs):
            self._commit(jobs, relieved=relieved)
        elif self._full is not None and len(jobs) == 1:
            self._relieve(jobs, self._full, relieved=relieved)
        elif len(jobs) > 1 and all(job.fault is None for job in jobs):
            # One of the commands failed: apply each in its own transaction.
            for job in jobs:
                self._again([job])

    def _relieve(self, jobs: list[QueuedCommand], error: Exception, *, relieved: bool) -> None:
        """The disk is full and nothing was changed: apply only the commands that free space.

        They get the space of the reserve and of the write-ahead log. ``relieved``: they already have it.
        """
        fault = MetadataFull(str(error))
        freeing = self._freeing(jobs, fault)
        if not freeing:
            return
        if not relieved:
            self._reserve.give()
            self._empty_log()
            self._again(freeing, relieved=True)
        elif len(freeing) == 1:
            _refuse(freeing, fault)
        else:  # together they may need more space than the log has
            for number, job in enumerate(freeing):
                self._again([job])
                if isinstance(job.fault, MetadataFull):
                    _refuse(freeing[number:], fault)
                    return

    def _freeing(self, jobs: list[QueuedCommand], fault: MetadataFull) -> list[QueuedCommand]:
        """The jobs that free space. The others are refused."""
        freeing: list[QueuedCommand] = []
        spending: list[QueuedCommand] = []
        for job in jobs:
            (spending if spends(job.command, self._state) else freeing).append(job)
        _refuse(spending, fault)
        return freeing

    def _again(self, jobs: list[QueuedCommand], *, relieved: bool = False) -> None:
        """Apply jobs of a transaction that was rolled back in a new one."""
        for job in jobs:
            job.result = job.fault = None
        if self._begin(jobs):
            self._transact(jobs, relieved=relieved)
        elif jobs[0].fault is None:
            _refuse(jobs, MetadataBusy("another program has the database locked"))

    # --- on the loop or in the thread, but never in both at once, because only one group is processed -----

    def _begin(self, jobs: list[QueuedCommand]) -> bool:
        """Begin a transaction. Returns whether it began.

        If not, and the jobs have no fault, another program has locked the database: try again.
        """
        try:
            self._connection.execute("BEGIN IMMEDIATE")
        except sqlite3.Error as error:
            if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:
                _refuse(jobs, _translated(error))
            return False
        return True

    def _apply(self, jobs: list[QueuedCommand]) -> bool:
        """Apply all jobs. If one of them fails, roll all back and return ``False``.

        The jobs then have faults, except after a full disk, or if there are several jobs: the caller
        applies them again, one by one.
        """
        apply = self._state.apply
        self._full = None
        try:
            for job in jobs:
                try:
                    job.result = apply(job.command)
                except Refused as refused:
                    job.fault = refused
            self._state.save()
        except Exception as error:
            self._roll_back()
            for job in jobs:
                job.result = job.fault = None
            if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL:
                self._full = error  # for the thread
            elif len(jobs) == 1:
                record_damage(Path(self._file), error)
                jobs[0].fault = _translated(error)
            return False
        if identity(self._file) != self._identity:
            self._roll_back()
            _refuse(jobs, MetadataBusy("the database file was moved or replaced"))
            return False
        return True

    def _commit(self, jobs: list[QueuedCommand], *, relieved: bool = False) -> None:
        """Commit the transaction, which syncs it."""
        try:
            self._connection.execute("COMMIT")
        except sqlite3.Error as error:
            # SQLite reports a full disk before it has written the commit. After any other failure, mostly a
            # failed sync, it is unknown what the disk would have after a power cut.
            if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
                self._roll_back()
                self._relieve(jobs, error, relieved=relieved)
            elif error.sqlite_errorcode == sqlite3.SQLITE_IOERR_SHMSIZE and not relieved:
                # A full disk as well, but the log already has the whole transaction: only the next write to
                # the log undoes it.
                self._roll_back()
                self._reserve.give()
                self._empty_log()
                self._again(jobs, relieved=True)
            else:
                self._fail(jobs, error)
            return
        self._committed(self._state.seq, self._state.bucket_seq)
        if not self._reserve.kept and any(isinstance(job.command, CreateJob | AddJobTasks) for job in jobs):
            self._empty_log()  # so that the new pages get the rest of the disk, and not a growing log
        if self._state.level > self._level:
            self._level = self._state.level
            is_first = self._state.seq <= 1
            if not (is_first and any(isinstance(job.command, MarkForTests | SetDialect) for job in jobs)):
                log_level(self._level)

    def _roll_back(self) -> None:
        if self._connection.in_transaction:
            self._connection.execute("ROLLBACK")
        self._state.load()

    def _fail(self, jobs: list[QueuedCommand], error: Exception) -> None:
        log.critical("a commit failed (%s): metadata is read-only until the database can be reopened", error)
        self.refusal = f"metadata is read-only since a commit failed: {error}"
        self._tell_failed()
        _refuse(jobs, MetadataUnavailable(self.refusal))


def _refuse(jobs: list[QueuedCommand], fault: Exception) -> None:
    for job in jobs:
        job.result = None
        job.fault = fault


def _translated(error: Exception) -> Exception:
    if is_damage(error):
        return MetadataDamaged(f"the metadata cannot be changed: {with_remedy(error)}")
    if isinstance(error, sqlite3.OperationalError):
        if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
            return MetadataFull(str(error))
        if error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY:
            return MetadataBusy(str(error))
    log.error("a command could not be applied", exc_info=error)
    return MetadataUnavailable(f"{type(error).__name__}: {error}")
