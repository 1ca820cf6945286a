"""Calls a server by HTTP/1.1, and streams both ways.

Only a few hundred kilobytes of a body are in memory. Before a large body, the server is asked with
``Expect: 100-continue``, so that a refused upload ends before it has begun. Redirects are not followed: the
requests are signed for one server.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Mapping
from ssl import SSLContext
from time import monotonic
from typing import Any
from urllib.parse import quote, urlsplit

from bleepstore.client.transport import (
    REPLY_ABORTED,
    UNREACHABLE,
    ClientError,
    Reply,
    Request,
    Transport,
    header_text,
)
from bleepstore.http.outgoing_proxy import Proxy, proxy_for
from bleepstore.secret import SecretUrl

TIMEOUT = 60.0
"""Seconds that the server may take for its next bytes, or to take ours."""
CONNECT_TIMEOUT = 10.0
CONTINUE_TIMEOUT = 1.0
"""Seconds to wait for ``100 Continue``: some servers do not send it."""
MIN_EXPECTED = 64 * 1024
"""Size in bytes of the smallest body for which the server is asked first."""
BUFFER = 256 * 1024
"""Bytes of a reply that are received ahead. Also the maximum size of its headers."""
MAX_IDLE = 8
"""Default of the maximum number of idle connections."""
MAX_IDLE_TIME = 10.0
"""Seconds after which an idle connection is not used again, because servers close them."""


class HttpTransport(Transport):
    """Calls a server at an address. It belongs to one event loop."""

    def __init__(
        self,
        endpoint: str,
        tls: SSLContext | None = None,
        *,
        max_idle: int = MAX_IDLE,
        repeats_writes: bool = True,
        proxy: SecretUrl | None = None,
    ) -> None:
        """``endpoint``: ``http://HOST:PORT`` or ``https://...``, with a path if the server has one.

        ``tls``: the default accepts certificates of the authorities of the system, or of those in
        ``AWS_CA_BUNDLE``. ``max_idle``: maximum number of connections that are kept for further requests.
        ``repeats_writes``: ``False`` is for callers that retry writes themselves. Only GET and HEAD are then
        sent twice, and all requests use idle connections. ``proxy``: ``http://USER:PASSWORD@HOST:PORT`` of an
        HTTP proxy, or ``environment`` for that of ``HTTPS_PROXY``, ``HTTP_PROXY`` and ``NO_PROXY``. The
        default is a direct connection. Raises ClientError UNREACHABLE for an invalid address.
        """
        try:
            parts = urlsplit(endpoint)
            port = parts.port or {"http": 80, "https": 443}[parts.scheme]
        except (ValueError, KeyError):
            parts = None
        if parts is None or not parts.hostname or "@" in parts.netloc or not endpoint.isprintable():
            message = f"{endpoint!r} is not an http:// or https:// address of a server."
            raise ClientError(502, UNREACHABLE, message)
        self.endpoint = endpoint
        self.host = parts.netloc
        self.root = quote(parts.path.rstrip("/"), safe="/-._~%")
        self._address = parts.hostname, port
        self._tls = None
        if parts.scheme == "https":
            from bleepstore.auth.signed_connection import tls_context

            self._tls = tls or tls_context(None)
        try:
            self._proxy = proxy_for(proxy, endpoint)
        except ValueError as error:
            raise ClientError(502, UNREACHABLE, f"{error}.") from None
        self._forwarder = self._proxy if self._tls is None else None
        """The proxy if it reads the requests. In a tunnel it does not."""
        self._max_idle = max_idle
        self._repeats_writes = repeats_writes
        self._idle: list[_Connection] = []

    async def send(self, request: Request) -> Reply:
        """See :class:`Transport`."""
        if self._forwarder is not None:
            target = f"http://{self.host}{request.target}"
            headers = {**request.headers, **self._forwarder.headers}
            request = Request(method=request.method, target=target, headers=headers, body=request.body)
        # A server may close an idle connection at the moment in which a request is sent. Then only requests
        # that can be sent twice are repeated.
        if not self._repeats_writes and request.method not in ("GET", "HEAD"):
            return await self._exchange(self._idle_connection() or await self._connect(), request)
        repeatable = isinstance(request.body, bytes) and request.method != "POST"
        connection = self._idle_connection() if repeatable else None
        if connection is not None:
            with contextlib.suppress(ClientError):
                return await self._exchange(connection, request)
        return await self._exchange(await self._connect(), request)

    async def aclose(self) -> None:
        """Close idle connections."""
        while self._idle:
            self._idle.pop().abort()

    def _idle_connection(self) -> _Connection | None:
        while self._idle:
            connection = self._idle.pop()
            if connection.is_usable():
                return connection
            connection.abort()
        return None

    async def _connect(self) -> _Connection:
        try:
            if self._proxy is not None:
                return _Connection(*await self._connect_through(self._proxy))
            async with asyncio.timeout(CONNECT_TIMEOUT):
                return _Connection(*await _open(*self._address, self._tls))
        except OSError as error:
            raise self._unreachable(error) from error

    async def _connect_through(self, proxy: Proxy) -> tuple[_Reader, asyncio.StreamWriter]:
        """Raises OSError."""
        with contextlib.ExitStack() as on_failure:
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT):
                    reader, writer = await _open(proxy.host, proxy.port, None)
                    on_failure.callback(writer.transport.abort)
                    if self._tls is not None:
                        writer.write(proxy.tunnel_request(*self._address))
                        try:
                            reply = await reader.readuntil(b"\r\n\r\n")
                        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError):
                            reply = b""
                        proxy.check_tunnel(reply)
            except OSError as error:
                raise proxy.unreachable(error) from error
            if self._tls is not None:
                async with asyncio.timeout(CONNECT_TIMEOUT):
                    await writer.start_tls(self._tls, server_hostname=self._address[0])
                reader.read_from(writer.transport)
            on_failure.pop_all()
        return reader, writer

    def _unreachable(self, error: OSError) -> ClientError:
        from bleepstore.auth.signed_connection import connection_fault

        reason = "it takes too long" if isinstance(error, TimeoutError) else connection_fault(error)
        return ClientError(502, UNREACHABLE, f"{self.endpoint} does not answer: {reason}.")

    async def _exchange(self, connection: _Connection, request: Request) -> Reply:
        """Send a request. Raises ClientError UNREACHABLE, and errors of the request's body."""
        reading = asyncio.create_task(connection.read_head(), name="reply")
        reading.add_done_callback(lambda task: task.cancelled() or task.exception())  # it may not be awaited
        try:
            whole = await connection.write(request, reading)
            try:
                async with asyncio.timeout(TIMEOUT):
                    status, headers = await reading
                if status == 407 and self._forwarder is not None:
                    raise self._forwarder.refusal(status)
            except OSError as error:
                raise self._unreachable(error) from error
        except BaseException:
            reading.cancel()
            connection.abort()
            raise
        empty = request.method == "HEAD" or status in (204, 304) or headers.get("content-length") == "0"
        body = _Body(self, connection, headers, reusable=whole)
        if empty:
            body.end()
        return Reply(status, headers, body.pieces(), body.aclose)

    def keep(self, connection: _Connection) -> None:
        """Use the connection for another request."""
        if len(self._idle) < self._max_idle:
            connection.rest()
            self._idle.append(connection)
        else:
            connection.abort()


async def _open(host: str, port: int, tls: SSLContext | None) -> tuple[_Reader, asyncio.StreamWriter]:
    loop = asyncio.get_running_loop()
    reader = _Reader(limit=BUFFER, loop=loop)
    protocol = asyncio.StreamReaderProtocol(reader, loop=loop)
    transport, _ = await loop.create_connection(lambda: protocol, host, port, ssl=tls)
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)


class _Body:
    """The body of a reply. When it ends, the connection is free for the next request."""

    def __init__(
        self, transport: HttpTransport, connection: _Connection, headers: Mapping[str, str], *, reusable: bool
    ) -> None:
        self._transport = transport
        self._connection: _Connection | None = connection
        self._headers = headers
        self._reusable = reusable and headers.get("connection", "").lower() != "close"

    def end(self) -> None:
        """The reply is complete."""
        connection, self._connection = self._connection, None
        if connection is not None:
            if self._reusable:
                self._transport.keep(connection)
            else:
                connection.abort()

    async def pieces(self) -> AsyncIterator[bytes]:
        if self._connection is None:
            return
        try:
            async for piece in self._connection.read_body(self._headers):
                yield piece
        except (OSError, ValueError) as error:
            await self.aclose()
            message = f"{self._transport.endpoint} ended the reply before it was complete."
            raise ClientError(502, REPLY_ABORTED, message) from error
        self.end()

    async def aclose(self) -> None:
        self._reusable = False
        self.end()


class _Reader(asyncio.StreamReader):
    """Keeps the reply of a server that refuses an upload and closes the connection.

    Then a write fails, and asyncio would discard all that was not read yet: the reason of the refusal.
    """

    _socket: socket.socket | None = None

    def read_from(self, transport: asyncio.BaseTransport) -> None:
        """After ``start_tls``: a full buffer must pause the new transport, which controls the old one."""
        self._transport = transport

    def watch(self, connection: socket.socket) -> None:
        """Before a body is sent: keep what the system has received until :meth:`release`."""
        self._socket = socket.fromfd(connection.fileno(), connection.family, connection.type)

    def release(self) -> None:
        """Close the copy of the socket. Without this the connection would stay open."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def set_exception(self, exc: Exception) -> None:
        """The connection is lost. What has arrived can still be read."""
        if self._socket is not None:
            with contextlib.suppress(OSError):
                self.feed_data(self._socket.recv(BUFFER))
        self.feed_eof()


class _Connection:
    """A connection, which answers one request at a time."""

    def __init__(self, reader: _Reader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._continue = asyncio.Event()
        """Whether the server has asked for the body, or refused it."""
        self.idle_since = 0.0

    def is_usable(self) -> bool:
        """Whether an idle connection can be used again."""
        open_ = not (self._reader.at_eof() or self._writer.is_closing())
        return open_ and monotonic() - self.idle_since < MAX_IDLE_TIME

    def rest(self) -> None:
        """The connection is idle from now on."""
        self._reader.release()
        self.idle_since = monotonic()

    def abort(self) -> None:
        self._writer.transport.abort()
        self._reader.release()

    # --- the request --------------------------------------------------------------------------------

    async def write(self, request: Request, reading: asyncio.Task[Any]) -> bool:
        """Send the request. ``reading``: the task that reads the head of the reply.

        Returns whether the whole body was sent. If the server answers earlier, the rest is not sent.
        """
        self._continue.clear()
        asks = int(request.headers.get("content-length", 0)) >= MIN_EXPECTED
        lines = [f"{request.method} {request.target} HTTP/1.1"]
        lines += [f"{name}: {value}" for name, value in request.headers.items()]
        lines += ["expect: 100-continue"] if asks else []
        head = "\r\n".join([*lines, "", ""]).encode("latin-1")
        if isinstance(request.body, bytes) and not asks:
            return self._write(head + request.body)
        if not self._write(head):
            return False
        if asks:
            if self._writer.get_extra_info("ssl_object") is None:
                self._reader.watch(self._writer.get_extra_info("socket"))
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(CONTINUE_TIMEOUT):
                    await self._continue.wait()
        if isinstance(request.body, bytes):
            return await self._write_piece(request.body, reading)
        async for piece in request.body:
            if not await self._write_piece(piece, reading):
                return False
        return True

    def _write(self, data: bytes | memoryview) -> bool:
        """Returns ``False`` if the connection is closed. uvloop would raise RuntimeError."""
        if not self._writer.is_closing():
            self._writer.write(data)
        return not self._writer.is_closing()

    async def _write_piece(self, piece: bytes, reading: asyncio.Task[Any]) -> bool:
        """Returns ``False`` if the server has answered, closed the connection or takes no more."""
        for at in range(0, len(piece), BUFFER):
            if reading.done() or not self._write(memoryview(piece)[at : at + BUFFER]):
                return False
            draining = asyncio.ensure_future(self._writer.drain())
            await asyncio.wait({draining, reading}, timeout=TIMEOUT, return_when=asyncio.FIRST_COMPLETED)
            if not draining.done():
                draining.cancel()
                return False
            if draining.exception() is not None:
                return False
        return True

    # --- the reply ----------------------------------------------------------------------------------

    async def read_head(self) -> tuple[int, dict[str, str]]:
        """Status and headers of the reply. Raises OSError."""
        try:
            while True:
                head = await self._reader.readuntil(b"\r\n\r\n")
                first, *lines = head[:-4].split(b"\r\n")
                version, status = first.split(b" ")[:2]
                if version not in (b"HTTP/1.1", b"HTTP/1.0"):
                    raise ValueError(version)
                if int(status) >= 200:
                    break
                self._continue.set()
        except asyncio.IncompleteReadError as error:
            raise ConnectionError("it closed the connection") from error
        except (asyncio.LimitOverrunError, ValueError) as error:
            raise ConnectionError("its reply is not HTTP") from error
        finally:
            self._continue.set()
        headers: dict[str, str] = {"connection": "close"} if version == b"HTTP/1.0" else {}
        for line in lines:
            name, _, value = line.partition(b":")
            key, text = name.decode("latin-1").lower(), header_text(value.strip())
            headers[key] = f"{headers[key]}, {text}" if key in headers else text
        return int(status), headers

    async def read_body(self, headers: Mapping[str, str]) -> AsyncIterator[bytes]:
        """The body of the reply. Raises OSError, and ValueError for invalid framing."""
        if "chunked" in headers.get("transfer-encoding", "").lower():
            while size := int((await self._line()).partition(b";")[0], 16):
                async for piece in self._read(size):
                    yield piece
                await self._line()
            while await self._line():  # trailers
                pass
        elif "content-length" in headers:
            async for piece in self._read(int(headers["content-length"])):
                yield piece
        else:
            while piece := await self._some(BUFFER):
                yield piece

    async def _read(self, size: int) -> AsyncIterator[bytes]:
        if size < 0:
            raise ValueError(size)
        while size:
            piece = await self._some(min(size, BUFFER))
            if not piece:
                raise ConnectionError("it closed the connection")
            size -= len(piece)
            yield piece

    async def _some(self, size: int) -> bytes:
        async with asyncio.timeout(TIMEOUT):
            return await self._reader.read(size)

    async def _line(self) -> bytes:
        async with asyncio.timeout(TIMEOUT):
            line = await self._reader.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("it closed the connection")
        return line.strip()
