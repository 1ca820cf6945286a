"""The connection of a node to PostgreSQL: to the primary among the hosts of ``cluster.dsn``.

A machine that hangs does not close its connections. So the node sends itself a notification whenever it has
received none for a while. If that does not arrive, it closes all sessions and looks for the primary again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

import asyncpg
from bleepstore.settings import ConfigError
from bleepstore.turns import is_set_within, shielded

from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.postgres.postgres_dsn import Dsn
from bleepstore_metadata_raft.log.postgres.postgres_sessions import (
    NotPrimary,
    NotReplicated,
    Sessions,
    started,
)

# Does not wait for the disk or a standby, as a lost notification is harmless.
NOTIFY = "SELECT set_config('synchronous_commit', 'off', true), pg_notify($1, $2)"
PINGS = "bleepstore_pings"
"""The channel on which nodes test their connection."""
PING_INTERVAL = 0.7
"""Seconds without a notification after which the connection is tested. Nodes report more often."""
RETRY_DELAY = 0.2
"""Seconds between two searches for the primary."""
UNREACHABLE = "no PostgreSQL primary is available at cluster.dsn"
POOLED = (
    "cluster.dsn leads to a pooler that shares the sessions of PostgreSQL between clients, but nodes need "
    "session pooling (pool_mode = session), not transaction pooling"
)


class SharedSession(Exception):
    """A session loses its state between transactions: https://www.pgbouncer.org/features.html."""


SIGNS_OF_POOLING = (
    SharedSession,
    asyncpg.DuplicatePreparedStatementError,
    asyncpg.InvalidSQLStatementNameError,
)
FAULTS = (
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,  # for example if the server closes an idle session
    NotPrimary,
    NotReplicated,
    SharedSession,
    TimeoutError,
    OSError,
)

logger = logging.getLogger("bleepstore.cluster")


class PostgresConnection:
    """The sessions with one server at a time."""

    def __init__(
        self,
        dsn: str,
        *,
        timeout: float,
        receivers: Mapping[str, Callable[[str], None]],
        prepare: Callable[[Sessions], Awaitable[None]],
    ) -> None:
        """Prepare the connection.

        ``timeout``: seconds in which a host must answer. ``receivers`` get the payloads of notifications, by
        channel. ``prepare`` is called for each new connection before it is used.
        """
        self._dsn = dsn
        self._timeout = timeout
        self._receivers = receivers
        self._prepare = prepare
        self._sessions: Sessions | None = None
        self._last: Sessions | None = None
        """The present or last connection."""
        self.has_several_hosts = False
        self.count = 0
        """Number of connections so far."""
        self.outage = UNREACHABLE
        """The reason why there is no connection. Empty if there is one."""
        self._logged: set[str] = set()
        """The warnings since the last connection."""
        self._heard = asyncio.Event()
        self._has_searched = asyncio.Event()
        self._running: asyncio.Task[None] | None = None

    @property
    def is_exposed(self) -> bool:
        """Whether the present or last connection is remote and not encrypted."""
        return self._last is not None and self._last.is_exposed

    def start(self) -> None:
        self._running = asyncio.create_task(self._run(), name="log-connection")

    async def stop(self) -> None:
        """Disconnect. Idempotent."""
        if self._running is not None:
            self._running.cancel()
            await asyncio.wait((self._running,))
            self._running = None

    async def fetch(self, query: str, *arguments: Any) -> Sequence[Any]:
        """Run a statement as a transaction, and return its rows. Raises LogUnavailable.

        The statement continues if the caller is cancelled.
        """
        if not self._has_searched.is_set():
            await is_set_within(self._has_searched, self._timeout)
        sessions = self._sessions
        if sessions is None:
            raise LogUnavailable(self.outage)
        try:
            return await shielded(started(sessions.fetch(query, *arguments)))
        except FAULTS as error:
            if isinstance(error, NotPrimary | asyncpg.ReadOnlySQLTransactionError):
                sessions.close()
            raise LogUnavailable(repr(error)) from error

    async def _run(self) -> None:
        while True:
            await self._search_and_use()
            self._has_searched.set()
            await asyncio.sleep(RETRY_DELAY)

    async def _search_and_use(self) -> None:
        """Try each host with its own timeout. Return when the connection ends, or if there is no primary."""
        try:
            dsn = Dsn(self._dsn)
        except ConfigError as error:  # a file that it names has changed since the start
            self._warn(str(error))
            return
        self.has_several_hosts = dsn.has_several_hosts

        failures: dict[int, Exception] = {}
        # The last primary comes first: a former one may be silent, or still consider itself the primary.
        primary = self._last.host if self._last else None
        for host in sorted(dsn.hosts, key=lambda host: host != primary):
            sessions = Sessions(dsn, host, self._timeout)
            try:
                await self._connect(sessions)
            except (*FAULTS, UnicodeError) as error:  # the latter for an invalid host name
                failures[dsn.hosts.index(host) + 1] = error
            else:
                self._last = sessions
                await self._use(sessions)
                return
            finally:
                sessions.close()

        is_pooled = any(isinstance(error, SIGNS_OF_POOLING) for error in failures.values())
        self.outage = POOLED if is_pooled else UNREACHABLE
        # Hosts are numbered, because the name of one contains the end of a password with an unescaped "@".
        reasons = [f"host {number}: {_reason(error)}" for number, error in sorted(failures.items())]
        self._warn(POOLED if is_pooled else f"{UNREACHABLE}: {'; '.join(reasons)}")

    async def _connect(self, sessions: Sessions) -> None:
        await sessions.listen([PINGS, *self._receivers], self._receive)
        # With transaction pooling, an idle session receives no notification from another one.
        self._heard.clear()
        await sessions.fetch(NOTIFY, PINGS, "")
        if not await is_set_within(self._heard, self._timeout):
            raise SharedSession
        await self._prepare(sessions)

    async def _use(self, sessions: Sessions) -> None:
        """Provide the sessions until they are closed or the server is silent."""
        self._sessions = sessions
        self.count += 1
        self.outage = ""
        self._logged.clear()
        self._has_searched.set()
        try:
            while not await is_set_within(sessions.closed, PING_INTERVAL):
                if not self._heard.is_set():
                    # The ping is not awaited, because it may queue behind statements without an answer.
                    started(sessions.fetch(NOTIFY, PINGS, ""))
                if not await is_set_within(self._heard, self._timeout):
                    logger.warning("PostgreSQL is not responding; looking for the primary in cluster.dsn")
                    return
                self._heard.clear()
        finally:
            self._sessions = None
            self.outage = UNREACHABLE

    def _receive(self, channel: str, payload: str) -> None:
        self._heard.set()
        if channel != PINGS:
            self._receivers[channel](payload)

    def _warn(self, reason: str) -> None:
        if reason not in self._logged:
            self._logged.add(reason)
            logger.warning("PostgreSQL cannot be used as the Raft log, retrying: %s", reason)


def _reason(error: Exception) -> str:
    return str(error) or type(error).__name__
