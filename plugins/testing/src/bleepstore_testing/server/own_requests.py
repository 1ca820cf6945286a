"""Sends the requests of :class:`bleepstore.testing.Server` itself, which are neither failed nor counted.

It starts no thread and no event loop: tests may fork, and may check that they leave no thread behind.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import sqlite3
from collections.abc import AsyncIterator, Coroutine, Mapping
from copy import copy
from http.client import HTTPException, HTTPResponse
from typing import Any, TypeVar
from urllib.parse import urlsplit

from bleepstore.client.signed_client import Client
from bleepstore.client.transport import UNREACHABLE, ClientError, Reply, Request, Transport
from bleepstore.secret import Secret

OWN = {"x-bleepstore-rehearsal": "own"}
TIMEOUT = 60.0
"""Seconds that the server may take for a reply."""

T = TypeVar("T")


class OwnClient:
    """Waits for the calls of a :class:`Client`. Any thread may use it. The methods raise ClientError."""

    def __init__(self, endpoint: str, access_key: str, secret_key: str, region: str) -> None:
        self._transport = _SocketTransport(endpoint)
        self._client = _RealTimeClient(self._transport, access_key, Secret(secret_key), region)

    def request(self, method: str, path: str, query: Mapping[str, str] | None, body: bytes = b"") -> bytes:
        """The body of the reply to a request of S3."""
        return _result(_result(self._client.request(method, path, query, OWN, body)).read())

    def admin(self, method: str, *path: str, content: Any, **query: str | int | None) -> dict[str, Any]:
        """Call the admin API. See :meth:`Client.admin`."""
        return _result(self._client.admin(method, *path, content=content, **query))

    async def await_admin(self, *path: str, **query: str | int) -> dict[str, Any]:
        """A GET of the admin API. The event loop of the caller runs until the reply arrives."""
        client = copy(self._client)
        client.transport = transport = _AwaitedTransport(f"http://{self._transport.host}")
        try:
            return await client.admin("GET", *path, content=None, **query)
        finally:
            transport.close()

    def close(self) -> None:
        """Close the idle connections."""
        self._transport.close()


class _RealTimeClient(Client):
    def _signing_time(self) -> float:
        """The real time, for signatures.

        freezegun and time-machine replace the clocks of Python, but not the clock that SQLite reads.
        """
        with contextlib.closing(sqlite3.connect(":memory:")) as database:
            return int(database.execute("SELECT strftime('%s', 'now')").fetchone()[0])


def _result(call: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine that never suspends, because its transport blocks."""
    try:
        call.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    call.close()
    raise ClientError(400, "InvalidArgument", "The request is too large.")  # the client wanted a thread


class _SocketTransport(Transport):
    """A transport that blocks until it has the whole reply.

    Each thread that sends at the same time has its own connection.
    """

    def __init__(self, endpoint: str) -> None:
        self._address = urlsplit(endpoint)
        self.host = self._address.netloc
        self._idle: list[tuple[int, socket.socket]] = []
        """Connections with the process that opened them."""

    async def send(self, request: Request) -> Reply:
        try:
            while connection := self._idle_connection():
                with contextlib.suppress(ConnectionError):  # the server closes idle connections
                    return await self._exchange(connection, request)
            address = self._address.hostname, self._address.port
            return await self._exchange(socket.create_connection(address, TIMEOUT), request)
        except (OSError, HTTPException) as error:
            raise ClientError(502, UNREACHABLE, f"http://{self.host} does not answer: {error}") from error

    def close(self) -> None:
        while connection := self._idle_connection():
            connection.close()

    def _idle_connection(self) -> socket.socket | None:
        with contextlib.suppress(IndexError):
            while True:
                process, connection = self._idle.pop()
                if process == os.getpid():
                    return connection
                connection.close()  # after a fork; it stays open in the parent
        return None

    async def _wait_for_reply(self, connection: socket.socket) -> None:
        """Return at once, so that reading the reply blocks."""

    async def _exchange(self, connection: socket.socket, request: Request) -> Reply:
        assert isinstance(request.body, bytes)
        lines = [f"{name}: {value}" for name, value in {"host": self.host, **request.headers}.items()]
        head = "\r\n".join([f"{request.method} {request.target} HTTP/1.1", *lines, "", ""])
        try:
            connection.sendall(head.encode("latin-1") + request.body)
            await self._wait_for_reply(connection)
            with HTTPResponse(connection, method=request.method) as response:
                response.begin()
                body = response.read()
        except BaseException:
            connection.close()
            raise
        if response.will_close:
            connection.close()
        else:
            self._idle.append((os.getpid(), connection))
        headers = {name.lower(): value for name, value in response.getheaders()}
        return Reply(response.status, headers, _pieces(body), self.aclose)


class _AwaitedTransport(_SocketTransport):
    """Suspends until the reply begins. It uses no timer, because the test may have frozen the clock."""

    async def _wait_for_reply(self, connection: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        is_readable = asyncio.Event()
        try:
            loop.add_reader(connection.fileno(), is_readable.set)
        except NotImplementedError:  # the default loop of Windows, where a read of no bytes waits for data
            await loop.sock_recv(connection, 0)
            return
        try:
            await is_readable.wait()
        finally:
            loop.remove_reader(connection.fileno())


async def _pieces(body: bytes) -> AsyncIterator[bytes]:
    yield body
