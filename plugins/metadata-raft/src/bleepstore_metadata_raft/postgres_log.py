"""The log as a table of PostgreSQL, for users who already operate a PostgreSQL server.

The row with index 0 is the counter. A transaction that appends entries locks this row until its commit is on
disk, so entries become visible in order and without gaps. Each node runs one such transaction at a time.
Entries that arrive in the meantime are written together by the next one::

    index | last | entry
        0 |    2 |
        1 |      | the first entry
        2 |      | the second entry

A commit waits for the synchronous standbys in the configuration of PostgreSQL. If a standby that is not
synchronous takes over, it may lack the last entries. Nodes that have already applied them stop then.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from typing import Any, TypeVar

import asyncpg
from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.log import (
    FULL,
    Generation,
    Log,
    LogShortened,
    LogStatus,
    LogTruncated,
    LogUnavailable,
)

# The lock is for nodes that start together: if two sessions create the same table, PostgreSQL refuses one.
CREATE = """
SELECT pg_advisory_xact_lock(hashtext('bleepstore_log'));
CREATE TABLE IF NOT EXISTS bleepstore_log (index bigint PRIMARY KEY, last bigint, entry bytea);
INSERT INTO bleepstore_log VALUES (0, 0) ON CONFLICT DO NOTHING;
"""
APPEND = """
WITH head AS (UPDATE bleepstore_log SET last = last + cardinality($1::bytea[]) WHERE index = 0 RETURNING last)
INSERT INTO bleepstore_log
SELECT last - cardinality($1::bytea[]) + place, NULL, entry
FROM head, unnest($1::bytea[]) WITH ORDINALITY AS new (entry, place)
"""
# Does not wait for the disk, as a lost notification is harmless: nodes also check for entries regularly.
NOTIFY = "SELECT set_config('synchronous_commit', 'off', true), pg_notify($1, $2)"
READ = "SELECT index, entry FROM bleepstore_log WHERE index > $1 ORDER BY index LIMIT $2"
LAST = "SELECT last FROM bleepstore_log WHERE index = 0"
TRUNCATE = """
DELETE FROM bleepstore_log
WHERE index > 0 AND index < least($1, (SELECT last FROM bleepstore_log WHERE index = 0))
"""
RENEW = """
WITH head AS (UPDATE bleepstore_log SET last = greatest(last, $1::bigint - 1) WHERE index = 0)
DELETE FROM bleepstore_log WHERE index > 0 AND index < $1::bigint
"""
STATUS = """
SELECT head.last, pg_total_relation_size('bleepstore_log') AS size,
       coalesce((SELECT min(index) FROM bleepstore_log WHERE index > 0), 1) AS first,
       coalesce(host(inet_server_addr()), 'local') AS server
FROM bleepstore_log AS head WHERE index = 0
"""
NEWS = "bleepstore_log"
"""The channel for notifications of new entries."""
MESSAGES = "bleepstore_messages"
"""The channel for messages between nodes."""
TIMEOUT = 2.0
"""Seconds in which PostgreSQL must answer."""
SILENCE = 0.7
"""Seconds without a notification after which a node checks for new entries."""
RETRY_DELAY = 0.2
"""Seconds between two attempts to connect."""
BATCH = 32
"""Maximum number of entries that are read together."""
SESSION = {
    "target_session_attrs": "read-write",
    "server_settings": {"synchronous_commit": "on", "application_name": "bleepstore"},
}
"""Only the primary has all entries. Its commits must wait for the disk, whatever its configuration says."""
CONNECTIONS = 8
"""Maximum number of connections, in addition to the one for notifications."""
FAULTS = (
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,  # for example if the server closes an idle session
    TimeoutError,
    OSError,
)

T = TypeVar("T")

logger = logging.getLogger("bleepstore.cluster")


class PostgresLog(Log):
    """The log, as one node uses it."""

    def __init__(self, dsn: str) -> None:
        """Prepare the log, without connecting to it.

        ``dsn``: ``postgresql://user:password@host/database``. Among several hosts, it uses the primary.
        """
        self._dsn = dsn
        self._pool: Any = None
        self._listening: asyncio.Task[None] | None = None
        self._receive: Callable[[bytes], None] = lambda message: None
        self._news = asyncio.Event()
        self._waiting: list[bytes] = []
        """Entries for the next transaction."""
        self._next: asyncio.Task[None] | None = None
        self._appending = asyncio.Lock()
        self._fault = ""

    async def start(self) -> None:
        self._pool = await asyncpg.create_pool(
            self._dsn, min_size=0, max_size=CONNECTIONS, timeout=TIMEOUT, **SESSION
        )
        self._listening = asyncio.create_task(self._listen(), name="log-connection")

    async def stop(self) -> None:
        if self._listening is not None:
            self._listening.cancel()
            await asyncio.wait((self._listening,))
            self._listening = None
            self._pool.terminate()

    async def _listen(self) -> None:
        """Create the table if it is missing, and receive notifications."""
        logged = False
        while True:
            ended = asyncio.Event()
            try:
                connection = await asyncpg.connect(self._dsn, timeout=TIMEOUT, **SESSION)
                try:
                    connection.add_termination_listener(lambda _, ended=ended: ended.set())
                    await connection.execute(CREATE, timeout=TIMEOUT)
                    await connection.add_listener(NEWS, lambda *_: self._news.set())
                    await connection.add_listener(MESSAGES, self._receive_message)
                    logged = False
                    await ended.wait()
                finally:
                    connection.terminate()
            except FAULTS as error:
                if not logged:
                    logger.warning(
                        "PostgreSQL cannot be used as the Raft log, retrying: %s",
                        str(error) or type(error).__name__,
                    )
                logged = True
            await asyncio.sleep(RETRY_DELAY)

    def _receive_message(self, connection: Any, pid: int, channel: str, payload: str) -> None:
        self._receive(base64.b64decode(payload))

    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        self._receive = receive

    async def send(self, message: bytes) -> None:
        await self._notify(MESSAGES, base64.b64encode(message).decode())

    async def _notify(self, channel: str, payload: str) -> None:
        with contextlib.suppress(LogUnavailable):
            await self._fetch(NOTIFY, channel, payload)

    async def _fetch(self, query: str, *arguments: Any) -> Sequence[Any]:
        """Run a statement as a transaction, and return its rows. Raises LogUnavailable.

        The statement is never cancelled: PostgreSQL would commit without waiting for its standby.
        """
        return await asyncio.shield(_started(self._run(query, *arguments)))

    async def _run(self, query: str, *arguments: Any) -> Sequence[Any]:
        try:
            async with self._pool.acquire(timeout=TIMEOUT) as connection:
                rows = asyncio.ensure_future(connection.fetch(query, *arguments))
                await asyncio.wait((rows,), timeout=TIMEOUT)
                if not rows.done() or rows.exception() is not None:
                    connection.terminate()
                return await rows  # type: ignore[no-any-return]
        except FAULTS as error:
            raise LogUnavailable(repr(error)) from error

    async def propose(self, name: str, entry: bytes) -> None:
        """Insert a row, and notify the nodes."""
        self._waiting.append(entry)
        if self._next is None:
            self._next = _started(self._append())
        await asyncio.shield(self._next)

    @property
    def fault(self) -> str:
        """The reason why the last entries could not be appended, if the database has reported one."""
        return self._fault

    async def _append(self) -> None:
        async with self._appending:
            entries, self._waiting, self._next = self._waiting, [], None
            try:
                await self._fetch(APPEND, entries)
            except LogUnavailable as error:
                is_full = isinstance(error.__cause__, asyncpg.DiskFullError)
                self._fault = FULL[0] if is_full else ""
                raise
            self._fault = ""
        await self._notify(NEWS, "")

    async def truncate(self, below: int) -> None:
        """Delete rows, but never the last one."""
        await self._fetch(TRUNCATE, below)

    async def renew(self, generation: Generation) -> None:
        """Keep the table. All nodes run this statement, and only the first one changes something."""
        await self._fetch(RENEW, generation.first)
        self.generation = generation

    async def entry(self, index: int) -> bytes | None:
        rows = await self._fetch(READ, index - 1, 1)
        return rows[0]["entry"] if rows and rows[0]["index"] == index else None

    async def status(self) -> LogStatus:
        (row,) = await self._fetch(STATUS)
        return LogStatus(
            first=row["first"],
            last=row["last"],
            size=row["size"],
            leader=row["server"],
            members=(row["server"],),
        )

    async def follow(self, after: int) -> AsyncIterator[Sequence[tuple[int, bytes]]]:
        """Select new rows after each notification, and at least every SILENCE."""
        while True:
            self._news.clear()
            try:
                rows = await self._fetch(READ, after, BATCH)
                if not rows:
                    ((last,),) = await self._fetch(LAST)
                    if last < after:
                        raise LogShortened(
                            f"the log ends with entry {last}, but this node has applied {after}: the "
                            "database has lost entries, or is a different database"
                        )
            except LogUnavailable as error:
                logger.debug("cannot read the log from entry %d: %s", after + 1, error)
                await asyncio.sleep(RETRY_DELAY)
                continue
            if rows:
                if rows[0]["index"] > after + 1:
                    raise LogTruncated(
                        f"it needs entry {after + 1}, but the log starts at {rows[0]['index']}"
                    )
                yield [(row["index"], row["entry"]) for row in rows]
                after = rows[-1]["index"]
                continue
            await is_set_within(self._news, SILENCE)


def _started(work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Start a task. If no caller waits for it any more, its error is ignored without a warning."""
    task = asyncio.create_task(work)
    task.add_done_callback(lambda done: done.cancelled() or done.exception())
    return task
