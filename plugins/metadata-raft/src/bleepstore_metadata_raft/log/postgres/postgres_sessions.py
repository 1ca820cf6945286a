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

SESSIONS = 3
"""Maximum number of sessions for statements. One more listens, so PgBouncer's 20 serve five nodes."""
# PgBouncer refuses these settings as startup parameters: https://www.pgbouncer.org/config.html
# With the TCP settings, the server ends the sessions of a node whose machine is gone.
SETTINGS = """
SELECT set_config(name, wanted.value, false)
FROM pg_settings JOIN (VALUES
    ('synchronous_commit',
     CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END),
    ('client_min_messages', 'warning'),
    ('lock_timeout', $1),
    ('tcp_keepalives_idle', '10'),
    ('tcp_keepalives_interval', '5'),
    ('tcp_keepalives_count', '4'),
    ('tcp_user_timeout', '30000')
) AS wanted (name, value) USING (name)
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

    def __init__(self, dsn: str, host: str, port: int, timeout: float) -> None:
        """``host`` and ``port`` replace those of ``dsn``. ``timeout``: seconds for each answer."""
        self._dsn = dsn
        self._host = host
        self._port = port
        self._timeout = timeout
        self._turns = asyncio.Semaphore(SESSIONS)
        self._open: set[Any] = set()
        self._idle: list[Any] = []
        self.closed = asyncio.Event()

    def close(self) -> None:
        """Close all sessions without waiting for the server. Their statements fail. Idempotent."""
        self.closed.set()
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
        self._check_open()
        session = await asyncpg.connect(
            self._dsn,
            host=self._host,
            port=self._port,
            timeout=self._timeout,
            target_session_attrs="any",
            server_settings={"application_name": "bleepstore"},
        )
        self._open.add(session)
        session.add_termination_listener(self._open.discard)
        try:
            self._check_open()
            if await self._answer(session, session.fetchval(IS_READ_ONLY)):
                raise NotPrimary("it is a standby, or read-only")
            lock_timeout = f"{self._timeout / 2 * 1000:.0f}ms"
            await self._answer(session, session.fetch(SETTINGS, lock_timeout))
        except BaseException:
            session.terminate()
            raise
        return session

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
