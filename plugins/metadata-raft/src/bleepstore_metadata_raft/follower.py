"""Follows the log: applies its entries, or copies the database of another node if that is not possible."""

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

from bleepstore_metadata_raft.database_check import check_database
from bleepstore_metadata_raft.log import Log, LogShortened, LogTruncated, LogUnavailable
from bleepstore_metadata_raft.log_check import LogCheck
from bleepstore_metadata_raft.log_entry import Entry, StoreTaskCommand
from bleepstore_metadata_raft.replica import Applied, BaseMissing, CopyTooOld, Replica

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
    """Whether the loop applies it. In a thread, each seal would wait for the interpreter lock."""
    commands = (one.command if isinstance(one, StoreTaskCommand) else one for one in entry.commands)
    return all(command.is_short for command in commands)


class FetchCopy(Protocol):
    """Copies the database of another node."""

    def __call__(self, *, wait: bool) -> Awaitable[Path]:
        """``wait``: wait until a node provides a copy. Otherwise raises Unavailable."""


class Listener(Protocol):
    """The writer of the node."""

    def decode(self, data: bytes) -> Entry:
        """Raises Undecodable."""

    def process_applied(self, entries: Sequence[Applied]) -> None:
        """Called after these entries of the log were applied."""

    def database_replaced(self) -> None:
        """The database has changed without entries."""

    def copy_ended(self) -> None:
        """A copy that was fetched is in use now, or was discarded."""

    def fail(self, error: Exception) -> None:
        """The node cannot follow the log any more."""


class Follower:
    """The only one that changes the database of a node."""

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
        """``free_disk_space``: frees space on a full disk."""
        self._connection = connection
        self._path = Path(connection.execute("PRAGMA database_list").fetchone()[2])
        self._log = replicated
        self._replica = replica
        self._check = check
        self._listener = listener
        self._fetch = fetch
        self._free_disk_space = free_disk_space
        self._copy_check_at = math.inf if replica.joined else 0.0
        """Time at which a new node checks next whether a copy is faster than the rest of the log."""
        self._applying = asyncio.Lock()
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
        """Idempotent."""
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
        try:
            while True:
                try:
                    await self._follow_from(self._replica.index)
                except LogShortened:
                    self._check.doubt()
                    await self._check.passed()
                except (LogTruncated, BaseMissing, sqlite3.DatabaseError) as error:
                    if isinstance(error, sqlite3.DatabaseError) and not is_damage(error):
                        raise
                    log.warning("this node copies the metadata of another node: %s", error)
                    await self._wait_for_copy(error)
                    self.has_replaced_damage |= is_damage(error)
        except Exception as error:
            self._fail(error)

    async def _follow_from(self, index: int) -> None:
        async for entries in self._log.follow(index):
            if not self._check.may_apply:
                # The next check may pass with another leader, so these entries are read again after it.
                await self._check.passed()
                return
            decoded = [(number, self._listener.decode(data)) for number, data in entries]
            for _, group in groupby(decoded, lambda pair: _is_short(pair[1])):
                self._listener.process_applied(await self._apply([*group]))
            if time.monotonic() >= self._copy_check_at and await self._has_copied_database(entries[-1][0]):
                return

    async def _has_copied_database(self, index: int) -> bool:
        """If a new node lacks many entries, copy the database of another node. Returns whether it has."""
        try:
            is_far = (await self._log.status()).last > index + COPY_THRESHOLD
            if is_far:
                await self.replace_database(await self._fetch(wait=False))
        except (LogUnavailable, StorageFault):
            self._copy_check_at = time.monotonic() + COPY_INTERVAL
            return False
        self._copy_check_at = math.inf
        return is_far

    async def _wait_for_copy(self, reason: Exception) -> None:
        self.need = reason
        self.lacks_source_since = time.monotonic()
        try:
            while True:
                with contextlib.suppress(Unavailable):
                    return await self.replace_database(await self._fetch(wait=True))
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
        logged = False
        while True:
            async with self._applying:
                try:
                    if all(_is_short(entry) for _, entry in entries):
                        return self._replica.apply(entries)
                    return await in_thread(self._connection, self._replica.apply, entries)
                except MAY_BE_DAMAGE as error:
                    if not is_damage(error):
                        await check_database(self._path)
                    raise
                except sqlite3.OperationalError as error:
                    code = getattr(error, "sqlite_errorcode", 0)  # invalid text has none
                    if code != sqlite3.SQLITE_FULL and code & 0xFF != sqlite3.SQLITE_BUSY:
                        raise
                    if not logged:
                        log.warning("this node cannot apply the cluster's log now, trying again: %s", error)
                    logged = True
                    if code == sqlite3.SQLITE_FULL:
                        await self._free_disk_space()
            await asyncio.sleep(FULL_DISK_DELAY)

    async def spends(self, command: Command) -> bool:
        """See :meth:`Replica.spends`. It reads with the connection that a thread may be using."""
        async with self._applying:
            return self._replica.spends(command)

    async def execute_here(self, command: Command) -> Any:
        """Run a command that changes only the file of this node. Raises sqlite3.Error."""
        async with self._applying:
            try:
                return self._replica.execute_here(command)
            except sqlite3.Error as error:
                record_damage(self._path, error)
                raise
