"""Keeps the database of this node up to date with the cluster's log.

The follower reads the entries of the log in order, and applies them to the *replica*, which is this node's
database. It applies entries only while ``log_check`` confirms that the log continues this node's history. It
never skips an entry that fails:

- If the disk is full or the database is busy, it tries again until it succeeds.
- If the database is damaged, or the log lacks entries that the node needs, it replaces the whole database
  with a *copy* of another node's. It waits until it gets a copy that is not older than its own database.
- Any other error stops the node.

A new node also takes a copy if it lacks many entries, because that is faster.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import sqlite3
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from itertools import groupby
from pathlib import Path
from typing import Any, Protocol

from bleepstore.metadata.commands import Command
from bleepstore.sqlite.integrity import is_damage, record_damage
from bleepstore.sqlite.statement_threads import in_thread
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.log.log_contract import Log, LogShortened, LogTruncated, LogUnavailable
from bleepstore_metadata_raft.log.log_entry import Entry, StoreTaskCommand
from bleepstore_metadata_raft.replication.database_check import check_database
from bleepstore_metadata_raft.replication.log_check import LogCheck
from bleepstore_metadata_raft.replication.replica import Applied, BaseMissing, CopyTooOld, Replica

FULL_DISK_DELAY = 1.0
"""Seconds between two attempts to apply entries on a full disk."""
COPY_THRESHOLD = 1000
"""If a new node lacks more entries than this, it copies the database of another node instead."""
COPY_INTERVAL = 2.0
"""If no node provides a copy, as during an election, a new node applies entries for these seconds first."""
OLD_COPY_DELAY = 1.0
"""Seconds before the next copy, if a copy lacked entries that this node has applied."""
MAY_BE_DAMAGE = (sqlite3.IntegrityError, AssertionError, AttributeError, LookupError, TypeError, ValueError)
"""A command may fail with these if it has used a damaged row before any check."""

log = logging.getLogger("bleepstore.cluster")


def _is_short(entry: Entry) -> bool:
    """Whether an entry is applied on the event loop, because all its commands are quick."""
    # In a thread, the checksum of each row would wait for the interpreter lock.
    for command in entry.commands:
        bare = command.command if isinstance(command, StoreTaskCommand) else command
        if not bare.is_short:
            return False
    return True


class FetchCopy(Protocol):
    """Copies the database of another node."""

    def __call__(self, *, wait: bool) -> Awaitable[Path]:
        """Return the path of the copy. If no node provides one now, ``wait`` or raise Unavailable."""


class Listener(Protocol):
    """The part of the node's writer that the follower calls."""

    def decode(self, data: bytes) -> Entry:
        """Decode an entry. Raises Undecodable."""

    def process_applied(self, entries: Sequence[Applied]) -> None:
        """Handle entries of the log that were just applied."""

    def database_replaced(self) -> None:
        """Handle a change of the database that no entry has caused."""

    def copy_ended(self) -> None:
        """Record that a fetched copy is in use now, or was discarded."""

    def fail(self, error: Exception) -> None:
        """Stop the node, because it cannot follow the log any more."""


class Follower:
    """Makes all changes to the database of a node, one at a time."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        replicated: Log,
        replica: Replica,
        check: LogCheck,
        listener: Listener,
        *,
        fetch: FetchCopy,
        free_disk_space: Callable[[], Awaitable[None]],
    ) -> None:
        """Prepare to follow the log ``replicated``. ``free_disk_space`` is called if the disk is full."""
        self._connection = connection
        _, _, filename = connection.execute("PRAGMA database_list").fetchone()
        self._path = Path(filename)
        self._log = replicated
        self._replica = replica
        self._check = check
        self._listener = listener
        self._fetch = fetch
        self._free_disk_space = free_disk_space
        self._copy_check_at = math.inf if replica.joined else 0.0
        """Time at which a new node checks next whether a copy is faster than the rest of the log."""
        self._applying = asyncio.Lock()
        """Held while the loop or a thread uses the connection."""
        self._pausing = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None
        self._is_stopped = False
        self.need: Exception | None = None
        """The reason why this node cannot continue before it has a copy."""
        self.has_replaced_damage = False
        """Set when that reason was damage, and the copy is in use."""
        self.lacks_source_since = math.inf
        """The time since which no node provides this copy."""

    def start(self) -> None:
        self._task = asyncio.create_task(self._follow(), name="follower")

    async def stop(self) -> None:
        """Stop following the log. Idempotent."""
        self._is_stopped = True
        await self._cancel()

    async def _cancel(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait((self._task,))

    @contextlib.asynccontextmanager
    async def paused(self) -> AsyncIterator[None]:
        """Apply no entries during the block, so that it can replace the database or the log.

        Raises StorageFault. Any other error in the block stops the node.
        """
        async with self._pausing:
            # With the lock, the task is not cancelled in the middle of a transaction.
            async with self._applying:
                await self._cancel()
            try:
                yield
            except StorageFault:
                raise
            except Exception as error:
                self._fail(error)
            finally:
                if not self._is_stopped:
                    self.start()

    def _fail(self, error: Exception) -> None:
        self._is_stopped = True
        self._listener.fail(error)

    async def _follow(self) -> None:
        """Follow the log until an error occurs that neither waiting nor a copy can fix."""
        try:
            while True:
                try:
                    await self._follow_from(self._replica.index)
                except LogShortened:
                    # The log seems to have lost entries that this node has applied.
                    self._check.doubt()
                    await self._check.passed()
                except (LogTruncated, BaseMissing, sqlite3.DatabaseError) as error:
                    if isinstance(error, sqlite3.DatabaseError) and not is_damage(error):
                        raise
                    self._replica.check_replaceable()
                    log.warning("this node is copying the metadata from another node: %s", error)
                    await self._wait_for_copy(error)
                    if is_damage(error):
                        self.has_replaced_damage = True
        except Exception as error:
            self._fail(error)

    async def _follow_from(self, index: int) -> None:
        """Apply the entries after ``index``. Returns if reading must begin again at the replica's index."""
        async for entries in self._log.follow(index):
            if not self._check.may_apply:
                # The next check may pass with another leader, so these entries are read again after it.
                await self._check.passed()
                return

            decoded = [(number, self._listener.decode(data)) for number, data in entries]
            # Each run of short or of long entries is one transaction.
            for _, group in groupby(decoded, lambda pair: _is_short(pair[1])):
                applied = await self._apply(list(group))
                self._listener.process_applied(applied)

            if time.monotonic() >= self._copy_check_at:
                last_index, _data = entries[-1]
                if await self._copy_if_far_behind(last_index):
                    return

    async def _copy_if_far_behind(self, index: int) -> bool:
        """Copy the database of another node if many entries follow ``index``. Returns whether it did."""
        try:
            status = await self._log.status()
            is_far_behind = status.last > index + COPY_THRESHOLD
            if is_far_behind:
                copy = await self._fetch(wait=False)
                await self.replace_database(copy)
        except (LogUnavailable, StorageFault):
            self._copy_check_at = time.monotonic() + COPY_INTERVAL
            return False
        self._copy_check_at = math.inf
        return is_far_behind

    async def _wait_for_copy(self, reason: Exception) -> None:
        """Replace the database, however long it takes to get a usable copy."""
        self.need = reason
        self.lacks_source_since = time.monotonic()
        try:
            while True:
                with contextlib.suppress(Unavailable):
                    copy = await self._fetch(wait=True)
                    await self.replace_database(copy)
                    return
                await asyncio.sleep(OLD_COPY_DELAY)
        finally:
            self.need = None
            self.lacks_source_since = math.inf

    async def replace_database(self, copy: Path) -> None:
        """Use a copy of another node's database, and delete its file. Raises Unavailable if it is too old."""
        try:
            await self.change(self._replica.replace, copy)
        except CopyTooOld as error:
            raise Unavailable(str(error)) from error
        finally:
            self._listener.copy_ended()
            await asyncio.to_thread(copy.unlink, missing_ok=True)
        # Under load the node lacks many entries now, but it would lack as many after another copy.
        self._copy_check_at = math.inf

    async def change(self, function: Callable[..., None], *arguments: Any) -> None:
        """Call a method of the replica that changes it without an entry."""
        async with self._applying:
            await in_thread(self._connection, function, *arguments)
        self._listener.database_replaced()

    async def _apply(self, entries: Sequence[tuple[int, Entry]]) -> list[Applied]:
        """Apply entries in one transaction. Retries while the disk is full or the database is busy."""
        has_warned = False
        while True:
            async with self._applying:
                try:
                    if all(_is_short(entry) for _, entry in entries):
                        return self._replica.apply(entries)
                    return await in_thread(self._connection, self._replica.apply, entries)
                except MAY_BE_DAMAGE as error:
                    # If the check finds damage, it raises that instead, and the node takes a copy.
                    if not is_damage(error):
                        await check_database(self._path)
                    raise
                except sqlite3.OperationalError as error:
                    code = getattr(error, "sqlite_errorcode", 0)  # the error for invalid text has none
                    is_full = code == sqlite3.SQLITE_FULL
                    is_busy = code & 0xFF == sqlite3.SQLITE_BUSY  # the low byte is the primary result code
                    if not (is_full or is_busy):
                        raise

                    if not has_warned:
                        log.warning("this node cannot apply the Raft log, retrying: %s", error)
                        has_warned = True
                    if is_full:
                        await self._free_disk_space()
            await asyncio.sleep(FULL_DISK_DELAY)

    async def spends(self, command: Command) -> bool:
        """Whether a command needs space on the disk and does not free any."""
        async with self._applying:  # this reads with the connection that a thread may be using
            return self._replica.spends(command)

    async def execute_here(self, command: Command) -> Any:
        """Run a command that changes only the file of this node. Raises sqlite3.Error."""
        async with self._applying:
            try:
                return self._replica.execute_here(command)
            except sqlite3.Error as error:
                record_damage(self._path, error)
                raise
