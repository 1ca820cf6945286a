"""Turns, and a server with our limits and timeouts, for a console that shares the event loop with S3.

uvicorn's own protocol takes headers of any size, and waits for them without end.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Sequence
from socket import socket
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.connections.cycle import RequestCycle, Work
from bleepstore.http.connections.protocol import HttpProtocol
from bleepstore.http.connections.server_state import ServerState
from bleepstore.http.connections.uvicorn_server import UvicornServer, protocol_options
from bleepstore.http.outgoing_tls import load_certificate
from bleepstore.settings import Settings
from bleepstore.turns import MAX_TURN, in_turns

__all__ = ["MAX_TURN", "in_turns", "page_options", "serve_pages"]

HEADER_BYTES = 64 * 1024
"""A URL can have several keys and a query, and browsers add the cookies of all ports."""
CLOSE_TIMEOUT = 5
"""Seconds for running requests when the server stops."""


class _Entry:
    """Leaves all valid requests to the application. It renews the date, because no timer does so here."""

    def __init__(self, state: ServerState) -> None:
        self._state = state
        self.budget = BodyBudget(0)

    def work(
        self, raw_path: bytes, query: bytes, headers: Sequence[tuple[bytes, bytes]], client: str, scheme: str
    ) -> Work | None:
        self._state.renew_date()
        return None

    def refusal(self, error: S3Error, raw_path: bytes, client: str, scheme: str) -> Work:
        async def refuse(cycle: RequestCycle) -> None:
            text = error.message.encode()
            cycle.begin(error.status, b"Content-Type: text/plain; charset=utf-8\r\n", len(text))
            await cycle.end(text)

        self._state.renew_date()
        return refuse


class _PageProtocol(HttpProtocol):
    def eof_received(self) -> None:
        """A browser that closes its side has left."""


def page_options(settings: Settings) -> dict[str, Any]:
    """Arguments for ``uvicorn.Config``. The application's ``receive`` raises S3Error for a broken body."""
    state = ServerState(settings, name=None)
    state.entry = _Entry(state)
    state.header_bytes = HEADER_BYTES
    return protocol_options(state, _PageProtocol)


async def serve_pages(application: Any, sockets: Sequence[socket], settings: Settings) -> None:
    """Serve an ASGI application with :func:`page_options` and ``server.tls`` until cancelled.

    The application gets no lifespan events. The sockets stay open. With TLS, plain HTTP is redirected.
    """
    tls = None
    if (certificate := settings.server.tls.certificate) is not None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        load_certificate(tls, certificate, settings.server.tls.key)
    server = UvicornServer(application, grace=CLOSE_TIMEOUT, tls=tls, **page_options(settings))
    if tls is not None:
        from bleepstore.http.connections.https_redirect import redirect_to_https, serve_both

        plain = UvicornServer(redirect_to_https, grace=0, tls=None, **page_options(settings))
        await serve_both(sockets, server, plain)
        return
    async with server.listening([listening.dup() for listening in sockets]):
        await asyncio.Event().wait()
