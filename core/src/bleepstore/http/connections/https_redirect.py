"""Redirects plain HTTP on a port with TLS, because people type addresses without ``https://``.

The first byte of a connection tells them apart: TLS begins with a handshake record (RFC 8446 section 5.1).
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Sequence
from socket import MSG_PEEK, socket

from starlette.responses import PlainTextResponse, RedirectResponse, Response
from starlette.types import Receive, Scope, Send

from bleepstore.http.connections.uvicorn_server import UvicornServer
from bleepstore.http.forwarded import PROXY_HEADERS

HANDSHAKE = b"\x16"
FIRST_BYTE_TIMEOUT = 60.0
"""Seconds. The event loop allows as many for a handshake."""
ACCEPT_PAUSE = 0.1
"""Seconds after a failed accept, for example without a free file descriptor."""
_HOST = re.compile(r"(\[[0-9a-fA-F:.]+\]|[\w.-]+)(:[0-9]{1,5})?", re.ASCII)


async def redirect_to_https(scope: Scope, receive: Receive, send: Send) -> None:
    """An ASGI application. A proxy gets an error, because its browser would be redirected without end."""
    headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in scope["headers"]}
    host = _HOST.fullmatch(headers.get("host", ""))
    response: Response = PlainTextResponse("This port uses HTTPS. Begin the address with https://.\n", 400)
    is_from_browser = scope["method"] in ("GET", "HEAD") and PROXY_HEADERS.isdisjoint(headers)
    if host and is_from_browser and scope["raw_path"].startswith(b"/"):
        target = b"?".join(filter(None, (scope["raw_path"], scope["query_string"]))).decode("latin-1")
        response = RedirectResponse(f"https://{host[1]}{host[2] or ':80'}{target}")
    response.headers["connection"] = "close"
    await response(scope, receive, send)


async def serve_both(sockets: Sequence[socket], secure: UvicornServer, plain: UvicornServer) -> None:
    """Give each connection to one of two servers, until cancelled. The sockets stay open."""
    loop = asyncio.get_running_loop()

    def accept(listening: socket) -> None:
        try:
            connection, _ = listening.accept()
        except (BlockingIOError, ConnectionError):
            return
        except OSError:
            loop.remove_reader(listening)
            tasks.create_task(resume(listening))
            return
        connection.setblocking(False)
        tasks.create_task(_hand_over(connection, secure, plain))

    async def resume(listening: socket) -> None:
        await asyncio.sleep(ACCEPT_PAUSE)
        loop.add_reader(listening, accept, listening)

    async with secure.listening(()), plain.listening(()), asyncio.TaskGroup() as tasks:
        with contextlib.ExitStack() as stack:
            for original in sockets:
                listening = stack.enter_context(original.dup())
                listening.setblocking(False)
                loop.add_reader(listening, accept, listening)
                stack.callback(loop.remove_reader, listening)
            await asyncio.Event().wait()


async def _hand_over(connection: socket, secure: UvicornServer, plain: UvicornServer) -> None:
    loop = asyncio.get_running_loop()
    is_readable = asyncio.Event()
    with connection, contextlib.suppress(OSError):  # the client has left or is silent, or TLS has failed
        loop.add_reader(connection, is_readable.set)
        try:
            await asyncio.wait_for(is_readable.wait(), FIRST_BYTE_TIMEOUT)
        finally:
            loop.remove_reader(connection)
        if first := connection.recv(1, MSG_PEEK):
            await (secure if first == HANDSHAKE else plain).adopt(socket(fileno=connection.detach()))
