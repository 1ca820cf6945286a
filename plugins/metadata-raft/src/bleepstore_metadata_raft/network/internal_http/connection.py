"""One HTTP/1.1 connection between two nodes, for both the client and the server.

A connection holds one incoming message at a time, because nodes do not pipeline requests. httptools parses
it. That library has no limit on the size of a head, and heads are parsed before authentication, so the limit
is enforced here. Outgoing bodies are always chunked.
"""

from __future__ import annotations

import asyncio
import contextlib
import mmap
import socket
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Generic, TypeVar, cast

import httptools
from bleepstore.storage import Buffer

MAX_HEAD = 16 * 1024
"""Maximum size of a head in bytes. It also limits trailers and the extensions of chunks."""
READ = 1024 * 1024 + MAX_HEAD
"""Maximum size of one read in bytes: four full frames with their heads."""
MAX_UNREAD = 1024 * 1024
"""The connection stops reading from its socket while more bytes than this wait for their consumer."""
MAX_UNSENT = 128 * 1024
"""Fewer bytes than this wait until the next turn of the event loop, so that a small message is one write."""
BYTES_PER_TURN = 2 * 1024 * 1024
"""Other tasks run after a connection has sent this many bytes."""
SILENCE = 30.0
"""Seconds without progress after which the other node counts as gone, unless it is known to be alive."""
TCP_KEEPALIVE = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 4}
"""The kernel ends a connection after 30 seconds if the other machine is gone or has restarted: see tcp(7)."""
CLOSED = "the connection was closed"

Parser = TypeVar("Parser", httptools.HttpRequestParser, httptools.HttpResponseParser)


def new_read_buffer() -> memoryview:
    """Memory for reads from sockets. Connections can share it, because the parser copies the data at once."""
    # Unlike a bytearray, a mapping takes no memory until it is used.
    return memoryview(mmap.mmap(-1, READ, access=mmap.ACCESS_COPY))


def _enable_keepalive(tcp: socket.socket | None) -> None:
    if tcp is None:  # with TLS, the connection may already be lost
        return
    with contextlib.suppress(OSError):
        tcp.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in TCP_KEEPALIVE.items():
            if hasattr(socket, name):  # macOS lacks one
                tcp.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


@dataclass(slots=True)
class Message:
    """The part of a request or reply that has arrived."""

    target: bytes = b""
    """Path and query of a request."""
    headers: dict[bytes, bytes] = field(default_factory=dict)
    """The names are in lower case."""
    pieces: deque[bytes] = field(default_factory=deque)
    """The unread part of the body."""
    has_begun: bool = False
    has_head: bool = False
    is_complete: bool = False
    keeps_alive: bool = False

    def header(self, name: str) -> bytes:
        """The value of a header, or ``b""`` if it is missing."""
        return self.headers.get(name.encode(), b"")


class Connection(asyncio.BufferedProtocol, Generic[Parser]):
    """One task uses a connection: it checks the attributes, and calls :meth:`wait` until they change."""

    transport: asyncio.Transport

    def __init__(
        self,
        parser: type[Parser],
        read_buffer: memoryview,
        on_open: Callable[[Connection[Parser]], None] | None = None,
    ) -> None:
        self.parser: Parser = parser(self)
        self.message = Message()
        self.fault = ""
        """Why no more data will arrive. Empty while the connection works."""
        self.is_congested = False
        """Whether the other node reads more slowly than this one sends."""
        self.is_peer_alive: Callable[[], bool] = lambda: False
        """See :meth:`wait_for_peer`."""
        self._on_open: Callable[[Connection[Parser]], None] | None = on_open
        self._read_buffer = read_buffer
        self._loop = asyncio.get_running_loop()
        self._waiter: asyncio.Future[None] | None = None
        self._has_changed = False
        self._overhead = 0
        """Bytes of the unfinished head, or bytes since the last piece of the body."""
        self._unread = 0
        self._is_paused = False
        self._unsent: list[Buffer] = []
        self._unsent_size = 0
        self._sent_in_turn = 0
        self._abort_timer: asyncio.TimerHandle | None = None

    @property
    def is_open(self) -> bool:
        return not self.fault and not self.transport.is_closing()

    async def wait(self, seconds: float | None = None) -> bool:
        """Wait until data arrives, congestion ends or the connection fails. ``False``: the time ran out."""
        self._has_changed = False
        self._waiter = self._loop.create_future()
        timer = None if seconds is None else self._loop.call_later(seconds, self._wake)
        try:
            await self._waiter
        finally:
            if timer is not None:
                timer.cancel()
        # This includes a change between the timer and the next step of this task.
        return self._has_changed

    async def wait_for_peer(self) -> None:
        """Like :meth:`wait`, but abort the connection if the other node is silent and not known to be alive.

        A transfer runs at the speed of an S3 client, so a node that is alive may pause for any time. TCP
        cannot tell the difference, because the kernel of a frozen process still answers.
        """
        if not await self.wait(SILENCE) and not self.is_peer_alive():
            self.abort()

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def _note_change(self) -> None:
        self._has_changed = True
        self._wake()

    def close(self) -> None:
        """Close the connection after all data is sent, or after SILENCE. Idempotent."""
        self._flush()
        if not self.transport.is_closing():
            if self.transport.get_write_buffer_size():
                self._abort_timer = self._loop.call_later(SILENCE, self.transport.abort)
            self.transport.close()
        self._fail(CLOSED)

    def abort(self) -> None:
        """Close the connection at once, without waiting for the other node. Idempotent."""
        if not self.transport.is_closing():
            self.transport.abort()
            self.transport.close()

    def _fail(self, reason: str) -> None:
        self.fault = self.fault or reason
        self._note_change()

    # --- receiving --------------------------------------------------------------------------------------

    def take_piece(self) -> bytes:
        """Remove the first of the message's pieces, and return it."""
        piece = self.message.pieces.popleft()
        self._unread -= len(piece)
        if self._is_paused and not self._unread and self.is_open:
            self._is_paused = False
            self.transport.resume_reading()
        return piece

    def expect_next_message(self) -> None:
        """Begin a new message. Call this when the message is complete and all its pieces are taken."""
        self.message = Message()

    def _parse(self, data: memoryview) -> None:
        if not self.message.has_head:
            # The parser gets only the bytes that the head may still have.
            allowed = MAX_HEAD - self._overhead
            self._feed(data[:allowed])
            data = data[allowed:]
        if data:
            self._feed(data)

    def _feed(self, data: memoryview) -> None:
        if self.fault:
            return
        self._overhead += len(data)
        try:
            self.parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade):
            is_tls = data[:1] == b"\x16"  # the type of a handshake: RFC 8446, section 5.1
            self._fail("it uses TLS, and this node does not" if is_tls else "it sent invalid HTTP")
        if self._overhead >= MAX_HEAD:
            self._fail(f"it sent more than {MAX_HEAD} bytes of headers")

    # --- sending ----------------------------------------------------------------------------------------

    def send_head(self, first_line: str, headers: Mapping[str, str]) -> None:
        """Begin a message. Raises ValueError if a text has a line break or is not ASCII."""
        lines = [first_line, *(f"{name}: {value}" for name, value in headers.items())]
        if not "".join(lines).isprintable():
            raise ValueError("a path or header contains a control character")
        self._send("\r\n".join(lines).encode("ascii") + b"\r\n\r\n")

    def send_frame(self, head: bytes, data: Buffer = b"") -> None:
        """Send a frame. ``data`` is not copied, so it must not change."""
        self._send(b"%x\r\n%b\r\n" % (len(head), head))
        if data:
            # From a chunk of its own, the receiver's parser makes exactly the bytes that are verified.
            self._send(b"%x\r\n" % len(data))
            self._send(data)
            self._send(b"\r\n")
        if self._unsent_size >= MAX_UNSENT:
            self._flush()

    async def share_loop(self) -> None:
        """Let other tasks run if many bytes were sent.

        Call this between frames. A cached file for a fast node never waits, and would delay heartbeats.
        """
        if self._sent_in_turn >= BYTES_PER_TURN:
            self._sent_in_turn = 0
            await asyncio.sleep(0)

    def end_body(self) -> None:
        self._send(b"0\r\n\r\n")
        self._flush()

    def _send(self, data: Buffer) -> None:
        if not self._unsent:
            self._loop.call_soon(self._flush)
        self._unsent.append(data)
        self._unsent_size += len(data)
        self._sent_in_turn += len(data)

    def _flush(self) -> None:
        unsent = self._unsent
        self._unsent = []
        self._unsent_size = 0
        if not unsent or self.transport.is_closing():  # uvloop would raise RuntimeError
            return
        if isinstance(self._loop, asyncio.BaseEventLoop):
            # Without uvloop, ``writelines`` ignores flow control in some releases of Python, such as 3.13.0.
            self.transport.write(b"".join(unsent))
        else:
            self.transport.writelines(unsent)

    # --- callbacks of asyncio ---------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)  # uvloop's class does not inherit from it
        _enable_keepalive(self.transport.get_extra_info("socket"))
        if self._on_open is not None:
            self._on_open(self)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._read_buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._parse(self._read_buffer[:nbytes])
        if self._unread > MAX_UNREAD and not self._is_paused and self.is_open:
            self._is_paused = True
            self.transport.pause_reading()
        self._note_change()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._abort_timer is not None:
            self._abort_timer.cancel()
        self._fail(str(exc or "") or CLOSED)

    def pause_writing(self) -> None:
        self.is_congested = True

    def resume_writing(self) -> None:
        self.is_congested = False
        self._note_change()

    # --- callbacks of httptools -------------------------------------------------------------------------

    def on_message_begin(self) -> None:
        if self.message.has_begun:
            raise ValueError("unexpected second message")
        self.message.has_begun = True

    def on_url(self, part: bytes) -> None:
        self.message.target += part

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.message.has_head:  # otherwise it is a trailer
            self.message.headers[name.lower()] = value

    def on_headers_complete(self) -> None:
        self.message.has_head = True
        self.message.keeps_alive = self.parser.should_keep_alive()
        self._overhead = 0

    def on_body(self, piece: bytes) -> None:
        self.message.pieces.append(piece)
        self._unread += len(piece)
        self._overhead = 0

    def on_message_complete(self) -> None:
        self.message.is_complete = True
        self._overhead = 0
