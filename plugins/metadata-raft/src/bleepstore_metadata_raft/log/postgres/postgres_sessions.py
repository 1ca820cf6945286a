"""The sessions of a node with one PostgreSQL server.

A statement is never cancelled: a commit that waits for a synchronous standby would end without it. If the
server does not answer in time, the session is closed instead. The server notices that only when the statement
ends, so no statement may wait long for a lock.

The pool of asyncpg is not used, because it cancels statements, and waits for the server to close a session.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, TypeVar

import asyncpg

from bleepstore_metadata_raft.log.postgres.postgres_dsn import Dsn, is_exposed

SESSIONS = 3
"""Maximum number of sessions for statements. One more listens, so PgBouncer's 20 serve five nodes."""
# PgBouncer refuses these settings as startup parameters: https://www.pgbouncer.org/config.html
# These come first, because their defaults can fail any query. With a stricter isolation, an append fails if
# it has waited for another one.
FIRST_SETTINGS = "SET statement_timeout = 0; SET default_transaction_isolation = 'read committed'"
# The join omits the settings that an older server lacks.
# With the TCP settings, the server ends the sessions of a node whose machine is gone.
SETTINGS = """
SELECT set_config(name, wanted.value, false)
FROM pg_settings JOIN (VALUES
    ('synchronous_commit',
     CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END),
    ('client_min_messages', 'warning'),
    ('lock_timeout', $1),
    ('idle_in_transaction_session_timeout', '0'),
    ('idle_session_timeout', '0'),
    ('transaction_timeout', '0'),
    ('tcp_keepalives_idle', '10'),
    ('tcp_keepalives_interval', '5'),
    ('tcp_keepalives_count', '4'),
    ('tcp_user_timeout', '30000')
) AS wanted (name, value) USING (name)
"""
# A default for the whole server stays in force: that is how a former primary is fenced off.
ALLOW_WRITES = """
SELECT set_config(name, 'off', false) FROM pg_settings
WHERE name = 'default_transaction_read_only' AND setting = 'on'
  AND source IN ('database', 'user', 'database user', 'global', 'client')
"""
# Selects the schema that has the table, or else one in which the role can create it. The default search path
# may be empty, or have changed since the table was created. A search path in the DSN is never left.
SELECT_SCHEMA = """
SELECT set_config('search_path', quote_ident(nspname), false) FROM (
    SELECT nspname
    FROM pg_namespace AS schema
    LEFT JOIN pg_class AS log ON relnamespace = schema.oid AND relname = 'bleepstore_log'
    CROSS JOIN array_position(current_schemas(false), nspname) AS place
    WHERE nspname !~ '^pg_' AND has_schema_privilege(schema.oid, 'USAGE')
      AND (log.oid IS NOT NULL OR has_schema_privilege(schema.oid, 'CREATE'))
      AND (place IS NOT NULL OR (
          (SELECT source <> 'client' FROM pg_settings WHERE name = 'search_path')
          AND CASE WHEN log.oid IS NULL THEN nspname = 'public' ELSE pg_get_userbyid(relowner) = user END
      ))
    ORDER BY log.oid IS NULL, place, nspname LIMIT 1
) AS best
"""
# The server is asked, because a pooler repeats the parameters that it saw before a failover.
IS_READ_ONLY = "SELECT current_setting('transaction_read_only')::boolean"
STANDBY_WAIT = "SyncRepWaitForLSN"
"""The source of PostgreSQL's warning about a cancelled wait for a standby. Its text is translated."""

T = TypeVar("T")


class NotPrimary(Exception):
    """The server accepts no writes."""


class NotReplicated(Exception):
    """The server has committed without its synchronous standby, because the wait was cancelled."""


class Sessions:
    """Opens sessions when they are needed, and keeps them until :meth:`close`."""

    def __init__(self, dsn: Dsn, host: tuple[str, int], timeout: float) -> None:
        """``host``: one of the hosts of ``dsn``. ``timeout``: seconds for each answer."""
        self._dsn = dsn
        self.host = host
        self._timeout = timeout
        self._turns = asyncio.Semaphore(SESSIONS)
        self._open: set[Any] = set()
        self._idle: list[Any] = []
        self._opening: set[asyncio.Task[Any]] = set()
        self.closed = asyncio.Event()
        self.is_exposed = False
        """Whether one of the sessions so far was remote and not encrypted."""

    def close(self) -> None:
        """Close all sessions without waiting for the server. Their statements fail. Idempotent."""
        self.closed.set()
        for opening in self._opening:
            opening.cancel()
        for session in list(self._open):
            session.terminate()

    async def listen(self, channels: Sequence[str], receive: Callable[[str, str], None]) -> None:
        """Pass channel and payload of notifications to ``receive``. If this session ends, all are closed."""
        session = await self._connect()
        session.add_termination_listener(lambda _: self.close())

        def notified(session: Any, pid: int, channel: str, payload: str) -> None:
            receive(channel, payload)

        for channel in channels:
            await self._answer(session, session.add_listener(channel, notified))

    async def fetch(self, query: str, *arguments: Any) -> Sequence[Any]:
        """Run a statement as a transaction, and return its rows."""
        rows: Sequence[Any] = await self._run(lambda session: session.fetch(query, *arguments))
        return rows

    async def execute(self, script: str) -> None:
        """Run several statements as one transaction."""
        await self._run(lambda session: session.execute(script))

    async def _run(self, call: Callable[[Any], Coroutine[Any, Any, T]]) -> T:
        async with asyncio.timeout(self._timeout):
            await self._turns.acquire()
        try:
            session = await self._idle_or_new()
            try:
                return await self._answer(session, call(session))
            finally:
                self._idle.append(session)
        finally:
            self._turns.release()

    async def _idle_or_new(self) -> Any:
        while self._idle:
            session = self._idle.pop()
            if not session.is_closed():
                return session
        return await self._connect()

    async def _connect(self) -> Any:
        """Open a session. :meth:`close` ends the attempt, because ``connect_timeout`` may be unlimited."""
        self._check_open()
        opening = started(self._open_session())
        self._opening.add(opening)
        opening.add_done_callback(self._opening.discard)
        await asyncio.wait((opening,))
        self._check_open()
        return opening.result()

    async def _open_session(self) -> Any:
        session = await self._dsn.connect(*self.host, self._timeout)
        self._open.add(session)
        session.add_termination_listener(self._open.discard)
        try:
            self._check_open()
            self.is_exposed |= is_exposed(session)
            await self._configure(session)
        except BaseException:
            session.terminate()
            raise
        return session

    async def _configure(self, session: Any) -> None:
        """Replace the defaults of the server, the database and the role. Raises NotPrimary."""
        await self._answer(session, session.execute(FIRST_SETTINGS))
        lock_timeout = f"{self._timeout / 2 * 1000:.0f}ms"
        await self._answer(session, session.fetch(SETTINGS, lock_timeout))
        if not self._dsn.needs_writable_default:
            await self._answer(session, session.execute(ALLOW_WRITES))
        if await self._answer(session, session.fetchval(IS_READ_ONLY)):
            raise NotPrimary("it is a standby, or has default_transaction_read_only = on")
        await self._answer(session, session.execute(SELECT_SCHEMA))

    def _check_open(self) -> None:
        if self.closed.is_set():
            raise ConnectionError("the connection was closed")

    async def _answer(self, session: Any, call: Coroutine[Any, Any, T]) -> T:
        """Wait for a call of a session. The session is closed if the call is late or fails."""
        sources: list[str] = []

        def warned(session: Any, message: Any) -> None:
            sources.append(message.server_source_function)

        answer = started(call)
        try:
            session.add_log_listener(warned)
            await asyncio.wait((answer,), timeout=self._timeout)
            if not answer.done():
                raise TimeoutError(f"no answer in {self._timeout:g} s")
            result = answer.result()
        except asyncpg.LockNotAvailableError:
            raise  # the session is fine, and this repeats for as long as a standby is missing
        except BaseException:
            session.terminate()
            raise
        finally:
            session.remove_log_listener(warned)
        if STANDBY_WAIT in sources:
            raise NotReplicated("the wait for the synchronous standby was cancelled")
        return result


def started(work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Start a task. If no caller waits for it any more, its error is ignored without a warning."""
    task = asyncio.create_task(work)
    task.add_done_callback(lambda done: done.cancelled() or done.exception())
    return task
