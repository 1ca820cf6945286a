"""Serves the console with uvicorn, inside the event loop of a process that has other work."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator, Sequence
from socket import socket
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import uvicorn
    from bleepstore.settings import Settings

CLOSE_TIMEOUT = 5
"""Seconds for running requests when the server stops."""


async def first_visitor(sockets: Sequence[socket]) -> None:
    """Wait until a connection can be accepted. It stays in the backlog."""
    loop, arrived = asyncio.get_running_loop(), asyncio.Event()
    watched = [listening.dup() for listening in sockets]
    for listening in watched:
        loop.add_reader(listening, arrived.set)
    try:
        await arrived.wait()
    finally:
        for listening in watched:
            loop.remove_reader(listening)
            listening.close()


async def answer(application: Any, sockets: Sequence[socket], settings: Settings) -> None:
    """Serve an ASGI application until cancelled."""
    server = _server(application, settings)
    serving = asyncio.create_task(server.serve([listening.dup() for listening in sockets]), name="console")
    try:
        await asyncio.shield(serving)
    finally:
        server.should_exit = True
        await asyncio.wait((serving,))


def _server(application: Any, settings: Settings) -> uvicorn.Server:
    import uvicorn
    from bleepstore.client.pages import page_options

    class Server(uvicorn.Server):
        @contextlib.contextmanager
        def capture_signals(self) -> Iterator[None]:
            """Do nothing: the process has signal handlers of its own."""
            yield

    return Server(
        uvicorn.Config(
            application,
            lifespan="off",
            log_config=None,
            timeout_graceful_shutdown=CLOSE_TIMEOUT,
            ssl_certfile=settings.server.tls.certificate,
            ssl_keyfile=settings.server.tls.key,
            **page_options(settings),
        )
    )
