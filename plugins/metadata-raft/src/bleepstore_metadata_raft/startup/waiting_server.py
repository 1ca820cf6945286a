"""Answers on ``cluster.bind_addr`` while a new node waits, so that ``cluster status`` can give the reason."""

from __future__ import annotations

import contextlib
import ssl

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import Unavailable

from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, InternalServer, Routes
from bleepstore_metadata_raft.network.start_wait import StartWait
from bleepstore_metadata_raft.settings import ClusterSettings


class WaitingServer:
    """Answers other nodes while this node waits to start.

    It must not run next to the members of a store: it would refuse their requests for a former node.
    """

    def __init__(
        self,
        cluster: ClusterSettings,
        tls: ssl.SSLContext | None,
        wait: StartWait,
        routes: Routes | None = None,
    ) -> None:
        """Answer ``GET /status`` and the requests in ``routes``."""
        self._cluster = cluster
        self._tls = tls
        self._wait = wait
        self._routes: Routes = {("GET", "/status"): self._status, **(routes or {})}
        self._listening: contextlib.AsyncExitStack | None = None

    async def _status(self, _: Incoming) -> Answer:
        raise Unavailable(f"is waiting: {self._wait.reason or 'it has just started'}")

    async def start(self) -> None:
        """Begin to listen. Idempotent. Raises MetadataFailed."""
        if self._listening is not None:
            return
        cluster = self._cluster
        address = self._cluster.bind_addr
        secret = cluster.secret.reveal().encode()
        server = InternalServer("", secret, self._routes, self._tls)
        self._listening = contextlib.AsyncExitStack()
        try:
            await self._listening.enter_async_context(server.listen(address))
        except OSError as error:
            raise MetadataFailed(
                f"cluster.bind_addr: cannot listen on {address}: {error.strerror}"
            ) from error

    async def stop(self) -> None:
        """Stop listening. Idempotent."""
        listening, self._listening = self._listening, None
        if listening is not None:
            await listening.aclose()
