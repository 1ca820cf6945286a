"""Runs a ``uvicorn.Server`` with our connections, in an event loop that also has other work.

uvicorn listens, keeps the sets of connections and tasks, and shuts down gracefully. The caller handles
signals, and starts and stops the application.
Authority: https://uvicorn.dev/settings/. It describes the options, but no members of the server other than
``serve``. Decision 0004 lists those that are used here.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
from collections.abc import AsyncIterator, Iterator, Sequence
from functools import partial
from typing import Any

from bleepstore.http.connections.protocol import HttpProtocol
from bleepstore.http.connections.server_state import ServerState
from bleepstore.http.connections.uvicorn_import import Config, Server

MIN_GRACE = 0.001
"""With a timeout of 0 seconds, uvicorn logs that it was exceeded even if no request is running."""


def protocol_options(state: ServerState, protocol: type[HttpProtocol] = HttpProtocol) -> dict[str, Any]:
    """Arguments for ``uvicorn.Config`` with which its connections are instances of ``protocol``."""

    class Connection(protocol):  # type: ignore[valid-type,misc]
        def __init__(self, config: Config, server_state: Any, **_: Any) -> None:
            state.app = config.loaded_app
            state.connections = server_state.connections
            state.runner.tasks = server_state.tasks
            super().__init__(state)

    # With proxy headers, uvicorn lets each local client choose its address and scheme. See ``forwarded``.
    return {"http": Connection, "ws": "none", "proxy_headers": False, "access_log": False}


class UvicornServer(Server):
    """A server that answers requests during the block of :meth:`listening`."""

    def __init__(self, application: Any, *, grace: float, tls: ssl.SSLContext | None, **options: Any) -> None:
        """Configure uvicorn with ``options``. At a stop, running requests get ``grace`` seconds."""
        config = Config(
            application,
            interface="asgi3",
            lifespan="off",
            log_config=None,
            workers=1,  # otherwise it reads WEB_CONCURRENCY
            timeout_graceful_shutdown=max(grace, MIN_GRACE),  # type: ignore[arg-type]  # it accepts a float
            **options,
        )
        config.load()
        config.ssl = tls  # uvicorn 0.34 has no option for a context, and would choose its own ciphers
        super().__init__(config)
        self._listens = asyncio.Event()
        self._stops = asyncio.Event()

    @contextlib.asynccontextmanager
    async def listening(self, sockets: Sequence[socket.socket]) -> AsyncIterator[None]:
        """Accept connections during the block. Then close the sockets and wait for running requests."""
        serving = asyncio.create_task(self.serve(list(sockets)), name="uvicorn")
        serving.add_done_callback(lambda _: self._listens.set())
        try:
            await self._listens.wait()
            if serving.done():
                serving.result()  # raises the reason why it cannot listen
            yield
        finally:
            self._stops.set()
            await serving

    async def adopt(self, connection: socket.socket) -> None:
        """Serve a connection that the caller has accepted. Raises OSError."""
        config = self.config
        protocol_class: Any = config.http_protocol_class
        protocol = partial(protocol_class, config=config, server_state=self.server_state)
        await asyncio.get_running_loop().connect_accepted_socket(protocol, connection, ssl=config.ssl)

    async def main_loop(self) -> None:
        """Wait for the end of the block. uvicorn's own loop would wake ten times a second to check that."""
        self._listens.set()
        await self._stops.wait()

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        """Do nothing: the process has signal handlers of its own."""
        yield
