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

PostgreSQL shows a commit that no standby has if its wait is cancelled, or if the primary restarts. So a node
reads only up to the last entry that is known to be *replicated*: a commit that included or followed it has
ended normally. The node that made this commit sends the index in its notification. Without a notification,
the reader appends nothing in a commit of its own.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any

import asyncpg
from bleepstore.turns import is_set_within, shielded

from bleepstore_metadata_raft.log.log_contract import (
    FULL,
    Generation,
    Log,
    LogRisk,
    LogShortened,
    LogStatus,
    LogTruncated,
    LogUnavailable,
)
from bleepstore_metadata_raft.log.postgres.postgres_connection import NOTIFY, PostgresConnection
from bleepstore_metadata_raft.log.postgres.postgres_sessions import NotReplicated, Sessions, started

# The lock is for nodes that start together: if two sessions create the same table, PostgreSQL refuses one.
CREATE = """
SELECT pg_advisory_xact_lock(hashtext('bleepstore_log'));
CREATE TABLE IF NOT EXISTS bleepstore_log (index bigint PRIMARY KEY, last bigint, entry bytea);
INSERT INTO bleepstore_log VALUES (0, 0) ON CONFLICT DO NOTHING;
"""
EXISTS = "SELECT to_regclass('bleepstore_log') IS NOT NULL"
APPEND = """
WITH head AS (
    UPDATE bleepstore_log SET last = last + cardinality($1::bytea[]) WHERE index = 0 RETURNING last
), appended AS (
    INSERT INTO bleepstore_log
    SELECT last - cardinality($1::bytea[]) + place, NULL, entry
    FROM head, unnest($1::bytea[]) WITH ORDINALITY AS new (entry, place)
)
SELECT last FROM head
"""
# A node can go silent between its statement and the message that commits it. No timeout of PostgreSQL covers
# that state. A commit that waits for a standby has another wait event, and is left alone.
# So is the open transaction of an administrator, which is not active.
END_SILENT_WRITERS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE datname = current_database() AND usename = session_user AND state = 'active'
  AND backend_xid IS NOT NULL AND wait_event = 'ClientRead'
  AND state_change < now() - make_interval(secs => $1)
  AND pid IN (
    SELECT pid FROM pg_locks WHERE relation = 'bleepstore_log'::regclass AND mode = 'RowExclusiveLock'
  )
"""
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
# An unprivileged role sees the standbys, but not their states. With the setting, no commit ends without one.
HAS_SYNCHRONOUS_STANDBY = """
SELECT trim(current_setting('synchronous_standby_names')) <> '' AND EXISTS (
    SELECT FROM pg_stat_replication WHERE sync_state IS NULL OR sync_state IN ('sync', 'quorum')
)
"""
NEWS = "bleepstore_log"
"""The channel for notifications of new entries. The payload is a replicated index."""
MESSAGES = "bleepstore_messages"
"""The channel for messages between nodes."""
TIMEOUT = 2.0
"""Seconds in which PostgreSQL must answer."""
RISK_TIMEOUT = 1.0
"""Seconds for which a check for problems waits for PostgreSQL."""
SILENCE = 0.7
"""Seconds without a notification after which a node checks for new entries."""
RETRY_DELAY = 0.2
"""Seconds between two attempts to read."""
BATCH = 32
"""Maximum number of entries that are read together."""
NEWS_DELAY = 0.1
"""Seconds for which a reader waits for the notification of an entry that is already visible."""
COMMITS_WAIT = "commits in PostgreSQL at cluster.dsn do not finish; its synchronous standby may be missing"
NO_WRITES = "no recent write has reached PostgreSQL at cluster.dsn"

logger = logging.getLogger("bleepstore.cluster")


class PostgresLog(Log):
    """The log, as one node uses it."""

    def __init__(self, dsn: str) -> None:
        """Prepare the log, without connecting to it.

        ``dsn``: ``postgresql://user:password@host/database``. Among several hosts, it uses the primary.
        """
        self._connection = PostgresConnection(
            dsn,
            timeout=TIMEOUT,
            receivers={NEWS: self._receive_news, MESSAGES: self._receive_message},
            prepare=self._prepare,
        )
        self._receive: Callable[[bytes], None] = lambda message: None
        self._news = asyncio.Event()
        self._replicated = 0
        """Index up to which entries are known to be replicated."""
        self._waiting: list[bytes] = []
        """Entries for the next transaction."""
        self._next: asyncio.Task[None] | None = None
        self._appending = asyncio.Lock()
        self._failure: BaseException | None = None
        """The error of the last attempt to append entries."""
        self._has_synchronous_standby = True

    async def start(self) -> None:
        self._connection.start()

    async def stop(self) -> None:
        await self._connection.stop()

    @property
    def connections(self) -> int:
        return self._connection.count

    async def _prepare(self, sessions: Sessions) -> None:
        """Create the table if it is missing."""
        self._replicated = 0  # this server may have another history
        # CREATE needs the lock of the counter, which a commit holds for as long as a standby is missing.
        ((exists,),) = await sessions.fetch(EXISTS)
        if not exists or not await sessions.fetch(LAST):
            await sessions.execute(CREATE)

    def _receive_news(self, payload: str) -> None:
        if payload.isdecimal():  # a node that is too old sends no index
            if int(payload) == self._replicated:
                return  # this node has made the commit
            self._replicated = max(self._replicated, int(payload))
        self._news.set()

    def _receive_message(self, payload: str) -> None:
        self._receive(base64.b64decode(payload))

    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        self._receive = receive

    async def send(self, message: bytes) -> None:
        await self._notify(MESSAGES, base64.b64encode(message).decode())

    async def _notify(self, channel: str, payload: str) -> None:
        with contextlib.suppress(LogUnavailable):
            await self._fetch(NOTIFY, channel, payload)

    async def _fetch(self, query: str, *arguments: Any) -> Sequence[Any]:
        return await self._connection.fetch(query, *arguments)

    async def propose(self, name: str, entry: bytes) -> None:
        """Insert a row, and notify the nodes."""
        self._waiting.append(entry)
        await self._next_commit()

    async def _next_commit(self) -> None:
        """Wait for a transaction that begins after this call. Raises LogUnavailable."""
        if self._next is None:
            self._next = started(self._append())
        await shielded(self._next)

    @property
    def fault(self) -> str:
        """The reason why the last entries could not be appended, if the database has reported one."""
        return FULL[0] if isinstance(self._failure, asyncpg.DiskFullError) else ""

    @property
    def outage(self) -> str:
        if self._connection.outage:
            return self._connection.outage
        if isinstance(self._failure, asyncpg.LockNotAvailableError | NotReplicated | TimeoutError):
            return COMMITS_WAIT
        return NO_WRITES

    async def risks(self) -> Sequence[LogRisk]:
        if self._connection.has_several_hosts:
            with contextlib.suppress(LogUnavailable, TimeoutError):
                async with asyncio.timeout(RISK_TIMEOUT):
                    ((self._has_synchronous_standby,),) = await self._fetch(HAS_SYNCHRONOUS_STANDBY)
        risks = [LogRisk.NOT_ENCRYPTED] if self._connection.is_exposed else []
        return risks if self._has_synchronous_standby else [*risks, LogRisk.NO_SYNCHRONOUS_STANDBY]

    async def _append(self) -> None:
        async with self._appending:
            entries, self._waiting, self._next = self._waiting, [], None
            try:
                rows = await self._fetch(APPEND, entries)
            except LogUnavailable as error:
                self._failure = error.__cause__
                if isinstance(self._failure, asyncpg.LockNotAvailableError):
                    await self._fetch(END_SILENT_WRITERS, TIMEOUT)
                raise
            if entries:  # even a full disk may have space for the counter
                self._failure = None
        for (last,) in rows:
            self._receive_news(str(last))
            await self._notify(NEWS, str(last))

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
                entries = await self._read(after)
            except LogUnavailable as error:
                logger.debug("cannot read the log from entry %d: %s", after + 1, error)
                await asyncio.sleep(RETRY_DELAY)
                continue
            if entries:
                yield entries
                after, _ = entries[-1]
            else:
                await is_set_within(self._news, SILENCE)

    async def _read(self, after: int) -> Sequence[tuple[int, bytes]]:
        """The next replicated entries. Raises LogUnavailable, LogShortened and LogTruncated."""
        # This is counted before the rows are read: a failover may replace a row that was not replicated.
        replicated = min(self._replicated - after, BATCH)
        rows = await self._fetch(READ, after, max(replicated, 1))
        if not rows:
            ((last,),) = await self._fetch(LAST)
            if last < after:
                raise LogShortened(
                    f"the log ends with entry {last}, but this node has applied {after}: the "
                    "database has lost entries, or is a different database"
                )
            return ()
        if rows[0]["index"] > after + 1:
            raise LogTruncated(f"it needs entry {after + 1}, but the log starts at {rows[0]['index']}")
        if replicated > 0:
            return [(row["index"], row["entry"]) for row in rows]

        # Both ways set the news, so the caller reads again at once.
        await is_set_within(self._news, NEWS_DELAY)
        if self._replicated <= after:
            await self._next_commit()
        return ()
