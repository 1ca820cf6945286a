"""The writer: applies queued commands to the database in groups, with one transaction and one sync each.

A *job* is a queued command with its outcome, which is a result or a *fault* (an exception). A *group* has the
jobs that arrived while the previous group was being synced, so grouping needs no timer. A caller gets its
result only after the commit.
"""

# A job gets one of these faults:
#
#   Refused               The command's own rules refuse it. The rest of its group is committed.
#   MetadataFull          The disk is full. Commands that free space are still tried. They get the space of
#                         the *reserve*, a file that only occupies space until the writer deletes it for them.
#   MetadataBusy          Another program keeps the database locked, the file was moved or replaced, or an
#                         earlier commit has failed.
#   MetadataDamaged       The command needs a damaged row or page.
#   MetadataUnavailable   The command raised an unexpected error, or the commit failed.
#
# If a command raises anything but Refused, its group is rolled back and each command is applied alone. The
# outcome is unknown only after a failed commit, or an unexpected error of the thread itself. This writer then
# refuses all later groups, and the engine replaces it.
#
# The event loop applies the commands, which takes some microseconds each. A thread commits the transaction,
# because that waits for the disk. If the thread also applied the commands, each statement would wait for the
# interpreter lock that the loop holds: measured, three quarters of a group's time. The thread applies a group
# only if one of its commands can take long, if the reserve is missing, or if the loop's attempt has failed.

from __future__ import annotations

import logging
import queue
import sqlite3
import threading
import time
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path

from bleepstore.metadata import (
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataUnavailable,
    Refused,
)
from bleepstore.metadata._served_bucket import RecordServedBucket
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
_PRIMARY_CODE = 0xFF
"""The mask that reduces an extended result code of SQLite to its primary code."""
_IS_SHORT = attrgetter("command.is_short")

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
        """Create a writer, which calls all three callbacks in its thread.

        ``committed``: after every commit, with its ``seq`` and ``bucket_seq``. ``empty_log``: when the disk
        is full, to reuse the space of the write-ahead log. ``failed``: after a commit with unknown outcome.
        """
        super().__init__(queue_bytes)
        self._connection = connection
        # The event loop must never wait for a lock. The thread polls for it instead.
        connection.execute("PRAGMA busy_timeout = 0")
        self._state = State(connection)
        self._committed_level = self._state.level
        """The feature level that was committed last."""
        self._reserve = reserve

        self._on_commit = committed
        self._empty_log = empty_log
        self._on_failure = failed

        _number, _name, file = connection.execute("PRAGMA database_list").fetchone()
        self._file: str = file
        self._file_identity = identity(self._file)
        """Device and inode of the open database."""
        self._disk_full_error: Exception | None = None
        """The error of the last :meth:`_apply`, if it failed because the disk was full."""
        self._groups: queue.SimpleQueue[tuple[list[QueuedCommand], bool] | None] = queue.SimpleQueue()
        """The work of the thread: a group, and whether the loop has applied it. ``None`` ends the thread."""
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
        """Apply the waiting commands, end the thread, and delete the reserve."""
        if not self._thread.is_alive():
            return
        await self.finish()  # first, because only the thread can commit the waiting commands
        self._groups.put(None)
        await self._loop.run_in_executor(None, self._thread.join)
        self._reserve.give()

    # --- on the loop ----------------------------------------------------------------------------------

    def run(self, jobs: list[QueuedCommand]) -> None:
        """Apply a group on the loop if possible, and pass it to the thread."""
        is_healthy = self.refusal is None and self._reserve.kept
        if is_healthy and all(map(_IS_SHORT, jobs)):
            if self._begin(jobs) and self._apply(jobs):
                self._groups.put((jobs, True))  # only the commit is left
                return
            if _is_refused(jobs):
                self.done(jobs)
                return

        self._groups.put((jobs, False))  # the thread must apply them too

    # --- in the writer's thread -----------------------------------------------------------------------

    def _run(self) -> None:
        while (group := self._groups.get()) is not None:
            jobs, applied = group
            try:
                self._finish_group(jobs, applied=applied)
            except Exception as error:
                log.exception("the writer failed")
                self._fail(jobs, error)

            # Answer only now. Before the commit, a crash could still lose an acknowledged write.
            try:
                self._loop.call_soon_threadsafe(self.done, jobs)
            except RuntimeError:  # the loop was closed: no caller waits
                continue

    def _finish_group(self, jobs: list[QueuedCommand], *, applied: bool) -> None:
        """Commit a group; unless ``applied``, apply it first."""
        if applied:
            self._commit(jobs)
            return
        if self.refusal is not None:
            _refuse(jobs, MetadataBusy(self.refusal))
            return

        if not self._has_free_space():
            jobs = self._keep_only_freeing(jobs, MetadataFull("the disk is full"))
        if not jobs:
            return

        deadline = time.monotonic() + LOCK_TIMEOUT
        while not self._begin(jobs):
            if _is_refused(jobs):
                return
            if time.monotonic() > deadline:
                _refuse(jobs, MetadataBusy("another program has the database locked"))
                return
            time.sleep(LOCK_POLL_INTERVAL)

        self._apply_and_commit(jobs)

    def _has_free_space(self) -> bool:
        """Whether commands may use space: on the disk, or free pages in the database."""
        if self._reserve.keep():  # this creates a missing reserve, if the disk has space for it
            return True
        return free_pages(self._connection) > SPARE_PAGES

    def _apply_and_commit(self, jobs: list[QueuedCommand], *, space_released: bool = False) -> None:
        """Apply and commit jobs, in a transaction that has begun."""
        # If no branch is taken, `_apply` has already given each job its fault.
        if self._apply(jobs):
            self._commit(jobs, space_released=space_released)
        elif self._disk_full_error is not None and len(jobs) == 1:
            self._handle_full_disk(jobs, self._disk_full_error, space_released=space_released)
        elif len(jobs) > 1 and all(job.fault is None for job in jobs):
            # One command broke the transaction. Apply each alone, so that the others can succeed.
            for job in jobs:
                self._retry([job])

    def _handle_full_disk(self, jobs: list[QueuedCommand], error: Exception, *, space_released: bool) -> None:
        """Retry the rolled-back jobs that free space, and refuse the others.

        ``space_released``: the failed attempt already had the space of :meth:`_release_space`.
        """
        fault = MetadataFull(str(error))
        freeing = self._keep_only_freeing(jobs, fault)
        if not freeing:
            return

        if not space_released:
            self._release_space()
            self._retry(freeing, space_released=True)
            return
        if len(freeing) == 1:
            _refuse(freeing, fault)
            return

        # Together they may need more space than the log has. Try each alone, until one does not fit.
        for index, job in enumerate(freeing):
            self._retry([job])
            if isinstance(job.fault, MetadataFull):
                _refuse(freeing[index:], fault)
                return

    def _release_space(self) -> None:
        """Delete the reserve, and let the next commit overwrite the write-ahead log."""
        self._reserve.give()
        self._empty_log()

    def _keep_only_freeing(self, jobs: list[QueuedCommand], fault: MetadataFull) -> list[QueuedCommand]:
        """Refuse the jobs that need space without freeing any, and return the others."""
        freeing: list[QueuedCommand] = []
        spending: list[QueuedCommand] = []
        for job in jobs:
            if spends(job.command, self._state):
                spending.append(job)
            else:
                freeing.append(job)
        _refuse(spending, fault)
        return freeing

    def _retry(self, jobs: list[QueuedCommand], *, space_released: bool = False) -> None:
        """Apply and commit rolled-back jobs in a new transaction."""
        if self.refusal is not None:  # the commit of an earlier job of the same group has failed
            _refuse(jobs, MetadataBusy(self.refusal))
            return

        _clear_outcomes(jobs)
        if self._begin(jobs):
            self._apply_and_commit(jobs, space_released=space_released)
        elif not _is_refused(jobs):
            _refuse(jobs, MetadataBusy("another program has the database locked"))

    # --- on the loop or in the thread, but never in both at once, because only one group is processed -----

    def _begin(self, jobs: list[QueuedCommand]) -> bool:
        """Begin a transaction. Returns whether it began."""
        try:
            self._connection.execute("BEGIN IMMEDIATE")
        except sqlite3.Error as error:
            # If another program has locked the database, the jobs get no fault: the caller may try again.
            is_locked = error.sqlite_errorcode & _PRIMARY_CODE == sqlite3.SQLITE_BUSY
            if not is_locked:
                _refuse(jobs, _metadata_error(error))
            return False
        return True

    def _apply(self, jobs: list[QueuedCommand]) -> bool:
        """Apply all jobs without a commit. After a failure, roll all back and return ``False``."""
        apply = self._state.apply
        self._disk_full_error = None
        try:
            for job in jobs:
                try:
                    job.result = apply(job.command)
                except Refused as refused:  # a command refuses before its own writes, so no rollback
                    job.fault = refused
            self._state.save()
        except Exception as error:
            self._roll_back()
            _clear_outcomes(jobs)
            # After a full disk, or if there are several jobs, they get no fault here. The thread handles
            # the full disk, and applies several jobs again one by one.
            if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL:
                self._disk_full_error = error
            elif len(jobs) == 1:
                record_damage(Path(self._file), error)  # it ignores errors that mean no damage
                jobs[0].fault = _metadata_error(error)
            return False

        # Check this before the commit, because the next start would not find a write to a moved file.
        if identity(self._file) != self._file_identity:
            self._roll_back()
            _refuse(jobs, MetadataBusy("the database file was moved or replaced"))
            return False
        return True

    def _commit(self, jobs: list[QueuedCommand], *, space_released: bool = False) -> None:
        """Commit the transaction, which syncs it."""
        try:
            self._connection.execute("COMMIT")
        except sqlite3.Error as error:
            if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
                # SQLite reports this before it has written the commit, so nothing was changed.
                self._roll_back()
                self._handle_full_disk(jobs, error, space_released=space_released)
            elif error.sqlite_errorcode == sqlite3.SQLITE_IOERR_SHMSIZE and not space_released:
                # This also means a full disk. But the log already has the whole transaction, and only the
                # next write to the log undoes it. So all jobs are retried, even those that free no space.
                self._roll_back()
                self._release_space()
                self._retry(jobs, space_released=True)
            else:
                # Usually the sync has failed. It is unknown what the disk would have after a power cut.
                self._fail(jobs, error)
            return

        # `bucket_seq` rises if a bucket, a user or a data key has changed. Readers then clear their caches.
        self._on_commit(self._state.seq, self._state.bucket_seq)
        if not self._reserve.kept and any(isinstance(job.command, CreateJob | AddJobTasks) for job in jobs):
            # A batch job is storing its tasks on a full disk. The database needs the remaining space for
            # their pages, so the log must not grow.
            self._empty_log()
        if self._state.level > self._committed_level:
            self._committed_level = self._state.level
            self._log_new_level(jobs)

    def _log_new_level(self, jobs: list[QueuedCommand]) -> None:
        """Log the new feature level, unless the jobs have only set up a new store."""
        is_new_store = self._state.seq <= 1
        of_setup = MarkForTests | SetDialect | RecordServedBucket
        if is_new_store and any(isinstance(job.command, of_setup) for job in jobs):
            return
        log_level(self._committed_level)

    def _roll_back(self) -> None:
        if self._connection.in_transaction:  # after some errors, SQLite has rolled back already
            self._connection.execute("ROLLBACK")
        self._state.load()  # its counters and caches still have the changes

    def _fail(self, jobs: list[QueuedCommand], error: Exception) -> None:
        """Report an unknown outcome to the jobs, and refuse all later groups."""
        log.critical("a commit failed (%s): metadata is read-only until the database can be reopened", error)
        self.refusal = f"metadata is read-only because a commit failed: {error}"
        self._on_failure()
        _refuse(jobs, MetadataUnavailable(self.refusal))


def _refuse(jobs: list[QueuedCommand], fault: Exception) -> None:
    for job in jobs:
        job.result = None
        job.fault = fault


def _is_refused(jobs: list[QueuedCommand]) -> bool:
    # After a failure of `_begin` or `_apply`, either all jobs have a fault or none has.
    return jobs[0].fault is not None


def _clear_outcomes(jobs: list[QueuedCommand]) -> None:
    for job in jobs:
        job.result = None
        job.fault = None


def _metadata_error(error: Exception) -> Exception:
    if is_damage(error):
        return MetadataDamaged(f"the metadata cannot be changed: {with_remedy(error)}")
    if isinstance(error, sqlite3.OperationalError):
        if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
            return MetadataFull(str(error))
        if error.sqlite_errorcode & _PRIMARY_CODE == sqlite3.SQLITE_BUSY:
            return MetadataBusy(str(error))
    log.error("a command could not be applied", exc_info=error)
    return MetadataUnavailable(f"{type(error).__name__}: {error}")
