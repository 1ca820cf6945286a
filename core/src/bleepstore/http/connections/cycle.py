"""One request on a connection: passes its body to the application, and writes its reply.

The application reads the body with ``receive``. ``s3.entry`` replies with ``begin``, ``piece`` and ``end``,
and ASGI applications with ``send``. The *head* of a reply is its status line and headers.

- If the reply begins before the body is received, the connection stays open only if the rest is small.
- If the client has closed the connection, writing raises :class:`ClientGone`.
- If the application fails, the connection is aborted, so that the client notices an incomplete reply.
- A request that changes data is dropped if its client has given up: see ``check_client``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, MutableMapping
from http import HTTPStatus
from typing import Any, Protocol, TypeAlias

from bleepstore.errors import S3Error
from bleepstore.http.connections.pause_detection import Standstill
from bleepstore.http.connections.receive_buffer import MIN_IN_PLACE, Receiver
from bleepstore.http.connections.unread_replies import Flow
from bleepstore.storage.piece_memory import PieceMemory
from bleepstore.turns import next_turn
from bleepstore.waiting_client import CLIENT, WaitingClient

Message = MutableMapping[str, Any]
Work: TypeAlias = "Callable[[RequestCycle], Awaitable[None]]"
"""A function that answers the request of a cycle."""
Outbox: TypeAlias = list[tuple[asyncio.Transport, bytes]]
"""Complete replies that ``runner`` sends together."""

MAX_DISCARDED = 64 * 1024
"""If at most this many bytes of a body are left after the reply, they are discarded. Otherwise the connection
is closed."""
GIVE_UP_TIME = 0.5
"""If a client closed its sending side longer ago than this, in seconds, it may have given up."""
PROBE = (b"HTTP/1.1 100 Continue\r\n", b"\r\n")
"""An interim reply in two pieces, to find out whether a client still reads. If it does not, its system
answers the first piece with a reset, and sending the second one fails. If it does, it ignores the interim
reply (RFC 9110 section 15.2)."""
REPLY_START = b"HTTP/1.1 "
"""Every reply begins with these bytes, so they can be sent before its status is known."""
PROBE_DELAY = 0.05
"""Seconds to wait for the reset after each piece."""
POLL_ROUNDS = 3
"""Rounds of the event loop after which it has noticed that a client closed the connection after a request."""
MAX_JOINED = 64 * 1024
"""Up to this size, headers and body are joined for one write, because a copy costs less than a call."""
MAX_PIECES = 1024
"""If more pieces of a body wait, they are tiny chunks. Reading then pauses until the request's next turn."""
SAFE_METHODS = frozenset(("GET", "HEAD", "OPTIONS"))
_STATUS_LINES = {s.value: f"HTTP/1.1 {s.value} {s.phrase}\r\n".encode() for s in HTTPStatus}

log = logging.getLogger("uvicorn.error")
"""The logger of connections. uvicorn's server and its own connections use the same one."""


class ClientGone(OSError):
    """The client closed the connection before the reply was complete."""


class ReplyCut(ClientGone):
    """Raised by the body of a reply, to close the connection after the bytes written so far."""


class ReplyBroken(Exception):
    """The reply failed after its start, and the error is logged. The connection must be aborted, so that the
    client notices that the reply is incomplete."""


class SharedState(Protocol):
    """The attributes of ``server_state.ServerState`` that a cycle uses."""

    common_headers: bytes
    standstill: Standstill | None


class Connection(Protocol):
    """The attributes of a connection that a cycle uses."""

    transport: asyncio.Transport
    flow: Flow
    receiver: Receiver
    peer: str
    headers: list[tuple[bytes, bytes]]

    @property
    def state(self) -> SharedState:
        """The state of the server."""

    def on_response_complete(self) -> None:
        """Called when the reply is written."""


class RequestCycle:
    """One request and its reply, on a connection."""

    __slots__ = (
        "_chunked",
        "_connection",
        "_head",
        "_reply_left",
        "_sent_early",
        "_waiter",
        "bodiless",
        "body_left",
        "buffered",
        "disconnected",
        "ended",
        "failure",
        "half_closed",
        "half_closed_at",
        "http10",
        "keep_alive",
        "may_share_task",
        "method",
        "more_body",
        "outbox",
        "pieces",
        "request_headers",
        "response_complete",
        "response_started",
        "sent",
        "status",
        "waiting_for_100_continue",
    )

    def __init__(
        self,
        connection: Connection,
        method: str,
        length: int | None,
        keep_alive: bool,
        expects_continue: bool = False,
        http10: bool = False,
    ) -> None:
        # The flags may be positional, because keywords make the call half as fast.
        self._connection = connection
        self._waiter: asyncio.Future[None] | None = None
        """The future on which ``receive`` waits."""
        self._head = b""
        """The head of the reply, until it is sent together with the first piece of the body."""
        self._sent_early = 0
        """Bytes of :data:`REPLY_START` that were sent before the rest of the next reply."""
        self._chunked = False
        self._reply_left: int | None = None
        """Bytes of the reply's body that are not written yet. ``None`` without a Content-Length."""

        self.request_headers = connection.headers
        """The header list of the request. The connection compares it by identity to recognize the request."""
        self.method = method
        self.http10 = http10
        self.bodiless = method == "HEAD"
        """Whether the reply must not have a body."""
        self.keep_alive = keep_alive
        self.waiting_for_100_continue = expects_continue

        self.body_left = length
        """Bytes of the request's body that have not arrived yet. ``None`` if the body is chunked."""
        self.pieces: list[bytes | PieceMemory] = []
        """The pieces of the body that wait for the application."""
        self.buffered = 0
        """Number of bytes in ``pieces``, except for tiny chunks beyond MAX_PIECES."""
        self.more_body = True
        """The end of the body has not arrived yet."""
        self.ended = False
        """The application has received the end of the body."""
        self.half_closed = False
        """The client has closed its sending side, but may still read."""
        self.half_closed_at = 0.0
        self.disconnected = False
        self.failure: S3Error | None = None
        """An error in the body that the protocol found. The next ``receive`` raises it."""

        self.response_started = False
        self.response_complete = False
        self.status = 0
        self.sent = 0
        self.may_share_task = False
        """Whether it is a read of the S3 API. See ``runner``."""
        self.outbox: Outbox | None = None
        """Takes a small, complete reply. ``runner`` sends it before the event loop runs anything else."""

    @property
    def lingers(self) -> bool:
        """Whether the client may still be sending. Closing at once could then make it lose the reply."""
        return self.more_body and not self.half_closed

    @property
    def has_sent_head(self) -> bool:
        """Whether the status of the reply was written, or the complete reply is in the outbox."""
        return self.response_complete or (self.response_started and not self._head)

    def wake(self) -> None:
        """Let :meth:`receive` continue, after bytes, the end of the body, or a disconnect."""
        waiter = self._waiter
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    def fail(self, error: S3Error) -> None:
        """Make the next :meth:`receive` raise ``error``, because the rest of the body cannot be read."""
        self.failure = error
        self.keep_alive = False
        self.wake()

    async def run(self, work: Work) -> None:
        """Answer the request. If ``work`` fails or does not complete the reply, abort the connection."""
        try:
            if self.method in SAFE_METHODS:
                await work(self)
            else:
                await self._run_write(work)
            if not self.response_complete and not self.disconnected:
                # After a failed write, ``disconnected`` is only set in the next turn of the loop.
                if not self._connection.transport.is_closing():
                    log.error("The application returned without completing its response.")
                self._connection.transport.abort()
        except ReplyCut:  # before its base class ClientGone, because an abort discards unsent bytes
            self._connection.transport.close()
        except (ClientGone, ReplyBroken):
            self._connection.transport.abort()
        except asyncio.CancelledError:
            self._connection.transport.abort()
            raise
        except Exception:
            log.exception("Exception in the application")
            self._connection.transport.abort()

    async def _run_write(self, work: Work) -> None:
        client = WaitingClient(self)
        token = CLIENT.set(client)
        try:
            if self.may_be_gone:
                await self.check_client()
            await work(self)
        finally:
            client.has_ended = True
            CLIENT.reset(token)  # the connection keeps the context, which must not keep this request

    def half_close(self) -> None:
        """Record that the client has closed its sending side. It may still read, or it has given up."""
        self.keep_alive = False
        self.half_closed = True
        self.half_closed_at = asyncio.get_running_loop().time()
        self.wake()

    @property
    def may_be_gone(self) -> bool:
        """Whether :meth:`check_client` must be called before a write is applied."""
        return self.half_closed or self.disconnected or self._was_paused()

    def _was_paused(self) -> bool:
        """Whether the process was paused recently, for example by SIGSTOP."""
        standstill = self._connection.state.standstill
        return standstill is not None and standstill.is_recent()

    @property
    def tls(self) -> tuple[str, str] | None:
        """The TLS version, such as ``1.3``, and the address of the peer; ``None`` without TLS."""
        ssl_object = self._connection.transport.get_extra_info("ssl_object")
        if ssl_object is None:
            return None
        name = ssl_object.version() or ""
        version = "1.0" if name == "TLSv1" else name.removeprefix("TLSv")
        return version, self._connection.peer

    @property
    def cipher(self) -> str:
        """Name of the cipher suite; ``-`` for a connection without TLS."""
        cipher = self._connection.transport.get_extra_info("cipher")
        if not cipher:
            return "-"
        name, _version, _bits = cipher
        return str(name)

    async def check_client(self) -> None:
        """Check that the client has not given up its write. Raises :class:`ClientGone`.

        The client may have sent a newer write that was already answered. This one must not replace it.
        """
        was_paused = self._was_paused()
        if was_paused:
            # The client may have left during the pause. Let the event loop notice that before the flags
            # below are read.
            for _ in range(POLL_ROUNDS):
                await asyncio.sleep(0)

        # A client that has left looks like one that has only stopped sending, until the server writes to it.
        may_have_left = self.half_closed and not self.disconnected
        allows_interim_reply = not self.http10 and not self.response_started
        if may_have_left and allows_interim_reply:
            now = asyncio.get_running_loop().time()
            if was_paused or now - self.half_closed_at > GIVE_UP_TIME:
                await self._probe()  # if the client has left, the connection sets ``disconnected``

        if self.disconnected:
            raise ClientGone

    async def _probe(self) -> None:
        first, second = PROBE
        for piece in (self._unsent(first), second):
            if not self._connection.transport.is_closing():
                self._connection.transport.write(piece)
                await asyncio.sleep(PROBE_DELAY)

    async def send_first_byte(self) -> bool:
        """Send one more byte of the reply, and wait for the reset with which a closed connection answers.

        Returns ``False`` if that is no longer possible, as after the reply has begun.
        An interim reply would do the same, but some proxies take an unexpected one for the final reply.
        """
        byte = REPLY_START[self._sent_early : self._sent_early + 1]
        if not byte or self.response_started or self._connection.transport.is_closing():
            return False
        self._connection.transport.write(byte)
        self._sent_early += 1
        await asyncio.sleep(2 * PROBE_DELAY)
        return True

    def _unsent(self, head: bytes) -> bytes:
        """The head of a reply, without the bytes that :meth:`send_first_byte` has sent."""
        sent, self._sent_early = self._sent_early, 0
        return head[sent:]

    # --- the request ------------------------------------------------------------------------------

    async def receive(self) -> Any:
        """The next ASGI message. The first call sends ``100 Continue`` if the client waits for it."""
        if self.waiting_for_100_continue and not self._connection.transport.is_closing():
            self._connection.transport.write(self._unsent(b"HTTP/1.1 100 Continue\r\n\r\n"))
            self.waiting_for_100_continue = False

        while True:
            if len(self.pieces) > MAX_PIECES:
                await next_turn()  # let other requests run
            if self.failure is not None:
                raise self.failure

            # Bytes that have arrived are delivered before a disconnect is reported.
            is_end_pending = not self.more_body and not self.ended
            if self.pieces or is_end_pending:
                pieces = [piece.take() if isinstance(piece, PieceMemory) else piece for piece in self.pieces]
                body = pieces[0] if len(pieces) == 1 else b"".join(pieces)
                self.pieces.clear()
                self.buffered = 0
                self.ended = not self.more_body
                return {"type": "http.request", "body": body, "more_body": self.more_body}

            is_truncated = self.half_closed and self.more_body
            if self.disconnected or self.response_complete or is_truncated:
                return {"type": "http.disconnect"}

            if self.more_body:
                self._connection.flow.resume_reading()
            self._waiter = asyncio.get_running_loop().create_future()
            await self._waiter

    def reserve(self, size: int) -> int:
        """Read the next piece of the body directly into its final memory, if it is large enough.

        ``size``: the number of bytes that the application wants. Returns the size of the piece that the next
        :meth:`receive` returns, or 0 if it returns the bytes received until then.
        """
        left = self.body_left or 0
        size = min(size, self.buffered + left)
        if left < MIN_IN_PLACE or size - self.buffered < MIN_IN_PLACE or self.response_complete:
            return 0

        # The bytes that have already arrived are the beginning of the piece.
        memory = PieceMemory(size)
        for piece in self.pieces:
            memory.append(piece.take() if isinstance(piece, PieceMemory) else piece)
        self.pieces.clear()
        self.buffered = 0
        self._connection.receiver.read_in_place(memory)
        return size

    # --- the reply --------------------------------------------------------------------------------

    def begin(self, status: int, lines: bytes, length: int | None, *, close: bool = False) -> None:
        """Prepare the head of the reply. It is sent with the first piece; see ``ReplyWriter.begin``."""
        if self.response_started:
            raise RuntimeError("a response was started twice")
        if close or (self.more_body and not self._may_discard_rest()):
            self.keep_alive = False

        status_forbids_body = status in (204, 304)
        head = [_STATUS_LINES[status], self._connection.state.common_headers, lines]
        if status_forbids_body:
            self.bodiless = True
        if length is not None:
            if not status_forbids_body:  # the reply to a HEAD has the length of the body that it omits
                head.append(b"Content-Length: %d\r\n" % length)
            self._reply_left = 0 if self.bodiless else length
        elif not self.bodiless:
            if self.http10:
                self.keep_alive = False  # the end of the connection is the end of the body
            else:
                self._chunked = True
                head.append(b"Transfer-Encoding: chunked\r\n")
        if not self.keep_alive:
            head.append(b"Connection: close\r\n")
        head.append(b"\r\n")

        self._head = b"".join(head)
        if self._sent_early:
            self._head = self._unsent(self._head)
        self.status = status
        self.response_started = True
        self.waiting_for_100_continue = False

    def _may_discard_rest(self) -> bool:
        # A client that got no 100 Continue may send the body or the next request: these bytes are ambiguous.
        if self.waiting_for_100_continue or self.failure is not None:
            return False
        return self.body_left is not None and self.body_left <= MAX_DISCARDED

    async def piece(self, data: bytes) -> None:
        """Write a piece of the body, and wait if the client reads slowly. Raises :class:`ClientGone`."""
        await self._wait_until_writable()
        if not data or self.bodiless:
            if self._head:
                self._write(b"")
            return

        self._write(data)
        self.sent += len(data)
        if self._connection.flow.write_paused:
            # Wait now, or the application would read its next piece, which would also wait in memory.
            await self._wait_until_writable()
        elif self._connection.transport.is_closing():
            raise ClientGone  # the write failed, but connection_lost waits for the next turn of the loop

    async def end(self, data: bytes = b"") -> None:
        """Write the last piece and complete the reply. Raises :class:`ClientGone`."""
        if self._connection.flow.write_paused or self.disconnected or self.response_complete:
            await self._wait_until_writable()

        if self.bodiless:
            data = b""
        self.sent += len(data)
        if self._chunked:
            self._chunked = False  # otherwise _write would wrap these bytes in another chunk
            last_chunk = b"0\r\n\r\n"
            data = b"%x\r\n%b\r\n%b" % (len(data), data, last_chunk) if data else last_chunk

        # Only a small reply of the declared length may wait in the outbox. Without keep-alive, the connection
        # would be closed before the outbox is sent.
        if self.outbox is not None and self.keep_alive and self._reply_left == len(data) <= MAX_JOINED:
            self.outbox.append((self._connection.transport, self._head + data))
        else:
            if data or self._head:
                self._write(data)
            if self._reply_left:
                raise RuntimeError("the response is shorter than its Content-Length")

        self.response_complete = True
        if self._waiter is not None:
            self.wake()
        self._connection.on_response_complete()

    @property
    def flow(self) -> Flow:
        """The flow control of the connection."""
        return self._connection.flow

    def abort_if_unread(self) -> None:
        """Abort the connection if a part of this reply still waits in the process for the client."""
        transport = self._connection.transport
        is_last_reply = not self.response_complete or transport.is_closing()
        if is_last_reply and not self.disconnected and transport.get_write_buffer_size():
            transport.abort()

    async def _wait_until_writable(self) -> None:
        if self._connection.flow.write_paused and not self.disconnected:
            await self._connection.flow.drain()
        if self.disconnected:
            raise ClientGone
        if self.response_complete:
            raise RuntimeError("a message was sent after the response was complete")

    def _write(self, data: bytes) -> None:
        """Write ``data``, after the head if that is not sent yet."""
        if self._reply_left is not None:
            self._reply_left -= len(data)
            if self._reply_left < 0:
                raise RuntimeError("the response is longer than its Content-Length")
        if self._chunked and data:  # an empty chunk would end the reply
            data = b"%x\r\n%b\r\n" % (len(data), data)

        head = self._head
        self._head = b""
        if not head:
            self._connection.transport.write(data)
        elif len(data) <= MAX_JOINED:
            self._connection.transport.write(head + data)
        else:
            self._connection.transport.writelines((head, data))

    # --- ASGI -------------------------------------------------------------------------------------

    async def send(self, message: Message) -> None:
        """Write one ASGI message."""
        if message["type"] == "http.response.start":
            self._start(message)
        elif message.get("more_body", False):
            await self.piece(message.get("body", b""))
        else:
            await self.end(message.get("body", b""))

    def _start(self, message: Message) -> None:
        lines: list[bytes] = []
        line_count = 0
        length = None
        close = False
        for name, value in message.get("headers", ()):
            if name == b"content-length":
                length = int(value)
            elif name == b"connection" and value.lower() == b"close":
                close = True
            elif name != b"transfer-encoding":
                lines += (name, b": ", value, b"\r\n")
                line_count += 1

        # Line breaks could split the reply. One check for all headers is faster than one for each.
        joined = b"".join(lines)
        has_extra_breaks = joined.count(b"\n") != line_count or joined.count(b"\r") != line_count
        if has_extra_breaks or b"\0" in joined:
            raise RuntimeError("a header value contains a line break or a null byte")
        self.begin(message["status"], joined, length, close=close)
