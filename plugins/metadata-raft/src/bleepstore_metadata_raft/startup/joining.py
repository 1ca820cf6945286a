"""Waits until a starting node is in service, and tells the operator what a new node is waiting for."""

from __future__ import annotations

import asyncio
import math
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from time import monotonic

from bleepstore_metadata_raft.log.log_contract import Log
from bleepstore_metadata_raft.network.start_wait import StartWait
from bleepstore_metadata_raft.replication.log_role import LogRole
from bleepstore_metadata_raft.replication.writer import LogWriter
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.start_check import INTERVAL, StartCheck
from bleepstore_metadata_raft.startup.waiting_server import WaitingServer

FOUNDING_TIME = 20.0
"""Seconds after which a new log is overdue, and the node tells ``cluster status`` what it waits for."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Joining:
    cluster: ClusterSettings
    tls: ssl.SSLContext | None
    log: Log
    role: LogRole | None
    may_found: bool
    start_check: StartCheck
    other_addresses: Callable[[], Awaitable[set[str]]]

    async def wait(self, writer: LogWriter, *, is_starting: bool) -> None:
        """Wait until this node is in service. Only a new node may wait long. Raises MetadataFailed."""
        joining = asyncio.create_task(writer.joined(), name="joining")
        wait = StartWait()
        server = WaitingServer(self.cluster, self.tls, wait)
        # A node that may found (create) the log answers `cluster status` once the log is overdue.
        answers_at = monotonic() + FOUNDING_TIME if self.may_found else math.inf
        try:
            while True:
                done, _ = await asyncio.wait((joining,), timeout=INTERVAL)
                if done:
                    break

                if writer.replica.joined:
                    await server.stop()
                else:
                    wait.report(await self._reason())
                    if monotonic() > answers_at:
                        await server.start()
                await self.start_check.check(asks_itself=is_starting, is_starting=is_starting)
            joining.result()  # raises if joining has failed
        finally:
            joining.cancel()
            await server.stop()

    async def _reason(self) -> str:
        """The reason why a new node still waits, as a text for the operator."""
        if self.cluster.log == "postgres":
            return f"it has not read the log in PostgreSQL yet: {self.log.outage}"

        if names := self.log.unresolved_names:
            return f"it cannot resolve {', '.join(names)}, the names in the certificates of its peers"

        peers = ", ".join(sorted(await self.other_addresses()) or self.cluster.peers)
        needs = "three nodes" if self.role is LogRole.CLUSTERED else "the node that keeps it"
        return f"it has not read the Raft log yet, which needs {needs}; its peers are {peers or 'none'}"
