"""Calls a server by HTTP/1.1, and streams both ways.

Only a few hundred kilobytes of a body are in memory. Before a large body, the server is asked with
``Expect: 100-continue``, so that a refused upload ends before it has begun. Redirects are not followed: the
requests are signed for one server. Replies are parsed with httptools: h11 doubles the processor time.

A request is sent again after 408 on a connection that was idle, and without ``Expect`` after 417 (RFC 9110,
15.5.9 and 10.1.1), unless a part of its streamed body was consumed. The server has not carried it out.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import socket
from collections.abc import AsyncIterator
from dataclasses import replace
from ssl import SSLContext, SSLError
from time import monotonic
from urllib.parse import quote, urlsplit

import httptools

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
from bleepstore.http.outgoing_tls import connection_fault, tls_context
from bleepstore.secret import SecretUrl

TIMEOUT = 60.0
"""Seconds that the server may take for its next bytes, or to take ours."""
CONNECT_TIMEOUT = 10.0
CONTINUE_TIMEOUT = 1.0
"""Seconds to wait for ``100 Continue``: some servers do not send it."""
MIN_EXPECTED = 64 * 1024
"""Size in bytes of the smallest body for which the server is asked first."""
BUFFER = 256 * 1024
"""Bytes of a reply that are received ahead. It also limits the size of its headers."""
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
        timeout: float | None = None,
    ) -> None:
        """Create a transport to ``http://HOST:PORT`` or ``https://...``, which may end with a path.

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
            message = f"{endpoint!r} is not an http:// or https:// server address."
            raise ClientError(502, UNREACHABLE, message)
        self.endpoint = endpoint
        self.host = parts.netloc
        self.root = quote(parts.path.rstrip("/"), safe="/-._~%")
        self._address = parts.hostname, port
        self.tls = (tls or tls_context(None)) if parts.scheme == "https" else None
        """The context of new connections."""
        self.timeout = timeout
        """Seconds that replace CONNECT_TIMEOUT and TIMEOUT for further requests."""
        try:
            self._proxy = proxy_for(proxy, endpoint)
        except ValueError as error:
            raise ClientError(502, UNREACHABLE, f"{error}.") from None
        self._forwarder = self._proxy if self.tls is None else None
        """The proxy if it reads the requests. In a tunnel it does not."""
        self._max_idle = max_idle
        self._repeats_writes = repeats_writes
        self._expects = True
        """Whether the server is asked before a large body. It is not after it has answered 417."""
        self._idle: list[_Connection] = []

    async def send(self, request: Request) -> Reply:
        """Send a request on an idle or a new connection. See :class:`Transport`."""
        if self._forwarder is not None:
            target = f"http://{self.host}{request.target}"
            headers = {**request.headers, **self._forwarder.headers}
            request = replace(request, target=target, headers=headers)
        # A server may close an idle connection at the moment in which a request is sent. Then only requests
        # that can be sent twice are repeated.
        if not self._repeats_writes and request.method not in ("GET", "HEAD"):
            return await self._exchange(self._idle_connection() or await self._connect(), request)
        repeatable = isinstance(request.body, bytes) and (request.method != "POST" or request.is_idempotent)
        if repeatable and (connection := self._idle_connection()):
            try:
                return await self._exchange(connection, request)
            except ClientError as error:
                if isinstance(error.__cause__, TimeoutError):
                    raise
        return await self._exchange(await self._connect(), request)

    async def check(self) -> None:
        """Connect and disconnect. Raises ClientError UNREACHABLE."""
        (await self._connect()).abort()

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
            async with asyncio.timeout(self.timeout or CONNECT_TIMEOUT):
                return _Connection(*await _open(*self._address, self.tls))
        except OSError as error:
            raise self._unreachable(error) from error

    async def _connect_through(self, proxy: Proxy) -> tuple[_Reader, asyncio.StreamWriter]:
        """Connect to the proxy, and open a tunnel if the server uses TLS. Raises OSError."""
        with contextlib.ExitStack() as on_failure:
            try:
                async with asyncio.timeout(self.timeout or CONNECT_TIMEOUT):
                    reader, writer = await _open(proxy.host, proxy.port, None)
                    on_failure.callback(writer.transport.abort)
                    if self.tls is not None:
                        writer.write(proxy.tunnel_request(*self._address))
                        try:
                            reply = await reader.readuntil(b"\r\n\r\n")
                        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError):
                            reply = b""
                        proxy.check_tunnel(reply)
            except OSError as error:
                raise proxy.unreachable(error) from error
            if self.tls is not None:
                async with asyncio.timeout(self.timeout or CONNECT_TIMEOUT):
                    await writer.start_tls(self.tls, server_hostname=self._address[0])
                reader.read_from(writer.transport)
            on_failure.pop_all()
        return reader, writer

    def _unreachable(self, error: OSError) -> ClientError:
        reason = "timed out" if isinstance(error, TimeoutError) else connection_fault(error)
        return ClientError(502, UNREACHABLE, f"{self.endpoint} does not answer: {reason}.")

    async def _exchange(self, connection: _Connection, request: Request) -> Reply:
        """Send a request. Raises ClientError UNREACHABLE, and errors of the request's body."""
        reply = connection.begin(request.method, self.timeout or TIMEOUT)
        asks = self._expects and _is_large(request)
        reading = asyncio.create_task(connection.read_head(), name="reply")
        reading.add_done_callback(lambda task: task.cancelled() or task.exception())  # it may not be awaited
        try:
            is_sent = await connection.write(request, self.host, reading, asks=asks)
            try:
                async with asyncio.timeout(connection.timeout):
                    await reading
                if reply.status == 407 and self._forwarder is not None:
                    raise self._forwarder.refusal(reply.status)
            except OSError as error:
                raise self._unreachable(error) from error
        except BaseException:
            reading.cancel()
            connection.abort()
            raise
        if refuses_expect := asks and reply.status == 417:
            self._expects = False
        has_expired = reply.status == 408 and connection.idle_since is not None
        if (refuses_expect or has_expired) and not connection.has_consumed_body:
            connection.abort()
            return await self._exchange(await self._connect(), request)
        body = _Body(self, connection, reusable=is_sent and reply.status != 408)
        if reply.is_complete and not reply.pieces:
            body.end()  # even if the caller does not read
        return Reply(reply.status, reply.headers, body.pieces(), body.aclose, header_text(reply.reason))

    def keep(self, connection: _Connection) -> None:
        """Use the connection for another request."""
        if len(self._idle) < self._max_idle:
            connection.rest()
            self._idle.append(connection)
        else:
            connection.abort()


def _is_large(request: Request) -> bool:
    return int(request.headers.get("content-length", 0)) >= MIN_EXPECTED


async def _open(host: str, port: int, tls: SSLContext | None) -> tuple[_Reader, asyncio.StreamWriter]:
    loop = asyncio.get_running_loop()
    reader = _Reader(limit=BUFFER, loop=loop)
    protocol = asyncio.StreamReaderProtocol(reader, loop=loop)
    try:
        transport, _ = await loop.create_connection(lambda: protocol, host, port, ssl=tls)
    except OSError as error:
        # asyncio replaces the reason with the address, and joins the errors of several addresses in a text.
        if numbers := re.findall(r"\[Errno (\d+)\] Connect call failed", str(error)):
            raise OSError(int(numbers[-1]), os.strerror(int(numbers[-1]))) from error
        raise
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)


class _Body:
    """The body of a reply. When it ends, the connection is free for the next request."""

    def __init__(self, transport: HttpTransport, connection: _Connection, *, reusable: bool) -> None:
        self._transport = transport
        self._connection: _Connection | None = connection
        self._reusable = reusable

    async def pieces(self) -> AsyncIterator[bytes]:
        try:
            while self._connection is not None and (piece := await self._connection.read_piece()):
                yield piece
        except OSError as error:
            await self.aclose()
            message = f"{self._transport.endpoint} ended the response before it was complete."
            raise ClientError(502, REPLY_ABORTED, message) from error
        self.end()

    def end(self) -> None:
        """Mark the reply as complete."""
        connection, self._connection = self._connection, None
        if connection is not None:
            if self._reusable and connection.reply.stays_open:
                self._transport.keep(connection)
            else:
                connection.abort()

    async def aclose(self) -> None:
        self._reusable = False
        self.end()


class _Reader(asyncio.StreamReader):
    """Keeps the reply of a server that refuses an upload and closes the connection.

    Then a write fails, and asyncio would discard all that was not read yet: the reason of the refusal.
    """

    _socket: socket.socket | None = None
    alert: SSLError | None = None
    """The error of TLS that ended the connection, such as a refused client certificate."""

    def is_silent(self) -> bool:
        """Whether neither unread bytes nor the end of the connection have arrived."""
        return not (self._buffer or self.at_eof())  # type: ignore[attr-defined]

    def read_from(self, transport: asyncio.BaseTransport) -> None:
        """Use the transport of ``start_tls``. A full buffer must pause it, as it controls the old one."""
        self._transport = transport

    def watch(self, connection: socket.socket) -> None:
        """Keep what the system receives until :meth:`release`. Call this before a body is sent."""
        self._socket = socket.fromfd(connection.fileno(), connection.family, connection.type)

    def release(self) -> None:
        """Close the copy of the socket. Otherwise the connection would stay open."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def set_exception(self, exc: Exception) -> None:
        """Record the loss of the connection. The bytes that have arrived can still be read."""
        self.alert = exc if isinstance(exc, SSLError) else None
        if self._socket is not None:
            with contextlib.suppress(OSError):
                self.feed_data(self._socket.recv(BUFFER))
        self.feed_eof()


class _ParsedReply:
    """Collects one reply from the callbacks of httptools."""

    def __init__(self, method: str, may_continue: asyncio.Event) -> None:
        self._method = method
        self._continue = may_continue
        self.status = 0
        """0 until the head of the final reply is complete."""
        self.reason = b""
        self.headers: dict[str, str] = {}
        self.pieces: list[bytes] = []
        self.is_complete = self.stays_open = False
        self.fault = ""
        """Why no more can be parsed."""
        self._overhead = 0
        """Bytes since the last piece of the body."""
        self._left = 0
        """Bytes of the body that are still to come, if it has a length."""
        self._parser = httptools.HttpResponseParser(self)
        self._parser.set_dangerous_leniencies(  # dangerous only for proxies
            lenient_headers=True, lenient_chunked_length=True, lenient_optional_cr_before_lf=True
        )

    def feed(self, data: bytes) -> None:
        """Parse received bytes. ``b""``: the connection has ended."""
        if not data:
            is_framed = "content-length" in self.headers or "transfer-encoding" in self.headers
            self.is_complete = bool(self.status) and not is_framed
            self.fault = "it closed the connection"
            return
        if self._left:  # the parser would copy the bytes
            self.stays_open &= len(data) <= self._left
            self.on_body(data[: self._left])
            self.is_complete = not self._left
            return
        try:
            if self._overhead >= BUFFER:
                raise httptools.HttpParserError
            self._overhead += len(data)
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade):
            self.fault = "its response is not HTTP"
            self.stays_open = False

    def on_message_begin(self) -> None:
        if self.status:
            raise ValueError("unexpected second response")
        self.reason = b""
        self.headers = {}

    def on_status(self, reason: bytes) -> None:
        self.reason += reason

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.status:  # otherwise it is a trailer
            key = name.decode("latin-1").lower()
            text = header_text(value.strip())
            self.headers[key] = f"{self.headers[key]}, {text}" if key in self.headers else text

    def on_headers_complete(self) -> None:
        self._continue.set()
        if (status := self._parser.get_status_code()) >= 200:
            self.status = status
            self.stays_open = self._parser.should_keep_alive()
            self._overhead = 0
            self.is_complete = self._method == "HEAD" or status in (204, 304)
            if "transfer-encoding" not in self.headers:
                self._left = int(self.headers.get("content-length", 0))

    def on_body(self, piece: bytes) -> None:
        if self.is_complete:
            raise ValueError("unexpected response body")
        self.pieces.append(piece)
        self._overhead, self._left = 0, max(0, self._left - len(piece))

    def on_message_complete(self) -> None:
        self.is_complete = bool(self.status)


class _Connection:
    """A connection, which answers one request at a time."""

    def __init__(self, reader: _Reader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._continue = asyncio.Event()
        """Whether the server has asked for the body, or refused it."""
        self.idle_since: float | None = None
        """``None`` during the first request."""
        self.has_consumed_body = False
        """Whether the request has a streamed body that cannot be sent again."""

    def begin(self, method: str, timeout: float) -> _ParsedReply:
        """Prepare for a request. ``timeout``: seconds for the server to send or take the next bytes."""
        self.timeout = timeout
        self.reply = _ParsedReply(method, self._continue)
        self._continue.clear()
        self.has_consumed_body = False
        return self.reply

    def is_usable(self) -> bool:
        """Whether an idle connection can be used again. Some servers send 408 before they close one."""
        is_recent = self.idle_since is not None and monotonic() - self.idle_since < MAX_IDLE_TIME
        return is_recent and self._reader.is_silent() and not self._writer.is_closing()

    def rest(self) -> None:
        """Mark the connection as idle."""
        self._reader.release()
        self.idle_since = monotonic()

    def abort(self) -> None:
        self._writer.transport.abort()
        self._reader.release()

    # --- the request --------------------------------------------------------------------------------

    async def write(self, request: Request, host: str, reading: asyncio.Task[None], *, asks: bool) -> bool:
        """Send the request, with ``Expect`` if ``asks``. ``reading`` is the task that reads the reply's head.

        Returns whether the whole body was sent. If the server answers earlier, the rest is not sent.
        """
        is_large = _is_large(request)
        headers = {"host": host, **request.headers, **({"expect": "100-continue"} if asks else {})}
        lines = [f"{request.method} {request.target} HTTP/1.1"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        head = "\r\n".join([*lines, "", ""]).encode("latin-1")
        if not head.count(b"\n") == head.count(b"\r") == len(lines) + 1:
            raise ClientError(400, "InvalidArgument", "A header contains a line break.")
        if isinstance(request.body, bytes) and not is_large:
            return self._write(head + request.body)
        if not self._write(head):
            return False
        if is_large and self._writer.get_extra_info("ssl_object") is None:
            self._reader.watch(self._writer.get_extra_info("socket"))
        if asks:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(CONTINUE_TIMEOUT):
                    await self._continue.wait()
        if isinstance(request.body, bytes):
            return await self._write_piece(request.body, reading)
        if self.reply.status:
            return False
        self.has_consumed_body = True
        async for piece in request.body:
            if not await self._write_piece(piece, reading):
                return False
        return True

    def _write(self, data: bytes | memoryview) -> bool:
        """Returns ``False`` if the connection is closed. uvloop would raise RuntimeError."""
        if not self._writer.is_closing():
            self._writer.write(data)
        return not self._writer.is_closing()

    async def _write_piece(self, piece: bytes, reading: asyncio.Task[None]) -> bool:
        """Returns ``False`` if the server has answered, closed the connection or takes no more."""
        for at in range(0, len(piece), BUFFER):
            if reading.done() or not self._write(memoryview(piece)[at : at + BUFFER]):
                return False
            draining = asyncio.ensure_future(self._writer.drain())
            await asyncio.wait({draining, reading}, timeout=self.timeout, return_when=asyncio.FIRST_COMPLETED)
            if not draining.done():
                draining.cancel()
                return False
            if draining.exception() is not None:
                return False
        return True

    # --- the reply ----------------------------------------------------------------------------------

    async def read_head(self) -> None:
        """Wait for status and headers of the final reply. Raises OSError."""
        try:
            while not self.reply.status:
                await self._receive()
        finally:
            self._continue.set()

    async def read_piece(self) -> bytes:
        """The next bytes of the body; ``b""`` at its end. Raises OSError."""
        while not (self.reply.pieces or self.reply.is_complete):
            async with asyncio.timeout(self.timeout):
                await self._receive()
        pieces, self.reply.pieces = self.reply.pieces, []
        return b"".join(pieces)

    async def _receive(self) -> None:
        if self.reply.fault:
            raise self._reader.alert or ConnectionError(self.reply.fault)
        self.reply.feed(await self._reader.read(BUFFER))
