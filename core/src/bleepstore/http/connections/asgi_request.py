"""Passes a request of a connection to the ASGI application.

Authority: https://asgi.readthedocs.io/en/latest/specs/www.html
"""

from __future__ import annotations

import urllib.parse
from typing import Protocol, TypeAlias

from bleepstore.http.connections.cycle import RequestCycle, Work
from bleepstore.http.connections.server_state import ServerState

SocketAddress: TypeAlias = tuple[str, int | None]


class AsgiConnection(Protocol):
    """The attributes of a connection that a scope contains."""

    state: ServerState
    server: SocketAddress | None
    client: SocketAddress | None
    scheme: str
    headers: list[tuple[bytes, bytes]]


def socket_address(address: object) -> SocketAddress | None:
    """Host and port as in a scope. A Unix socket has a path and no port."""
    if isinstance(address, tuple):
        return address[0], address[1]
    return (address, None) if isinstance(address, str) else None


def asgi_work(connection: AsgiConnection, version: str, method: str, raw_path: bytes, query: bytes) -> Work:
    """A function that lets the ASGI application answer the request whose head was received last."""
    path = raw_path.decode("ascii")
    scope = {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": version,
        "server": connection.server,
        "client": connection.client,
        "scheme": connection.scheme,
        "root_path": "",
        "headers": connection.headers,
        "state": {},
        "method": method,
        "raw_path": raw_path,
        "query_string": query,
        "path": urllib.parse.unquote(path) if "%" in path else path,
    }
    app = connection.state.app

    async def answer(cycle: RequestCycle) -> None:
        await app(scope, cycle.receive, cycle.send)

    return answer
