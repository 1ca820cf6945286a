"""Writes a reply: first its *head* (status and headers), then the pieces of its body.

``cycle.RequestCycle`` writes to a connection of this server, and :class:`AsgiWriter` to another ASGI server.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any, Protocol

Message = MutableMapping[str, Any]
Send = Callable[[Message], Awaitable[None]]


class ReplyWriter(Protocol):
    """Writes one reply."""

    status: int
    """Status of the reply. 0 before :meth:`begin`."""
    sent: int
    """Number of bytes of the body that were written."""

    def begin(self, status: int, lines: bytes, length: int | None, *, close: bool = False) -> None:
        """Set the head of the reply. It is sent together with the first piece.

        ``lines``: complete header lines, without Date, Server, Connection, Content-Length and
        Transfer-Encoding. ``length``: the Content-Length. ``None``: the body is chunked, or ends with the
        connection. ``close``: close the connection after this reply.
        """

    async def piece(self, data: bytes) -> None:
        """Write a piece of the body, and wait if the client reads slowly. Raises OSError if it is gone."""

    async def end(self, data: bytes = b"") -> None:
        """Write the last piece, and complete the reply. Raises OSError if the client is gone."""


class AsgiWriter:
    """A :class:`ReplyWriter` that sends ASGI messages."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._unsent_head: Message | None = None
        self.status = 0
        self.sent = 0

    def begin(self, status: int, lines: bytes, length: int | None, *, close: bool = False) -> None:
        """Keep the head until the first piece."""
        self.status = status
        headers = []
        for line in lines.split(b"\r\n")[:-1]:  # nothing follows the last line break
            name, _, value = line.partition(b": ")
            headers.append((name.lower(), value))
        if length is not None:
            headers.append((b"content-length", b"%d" % length))
        if close:
            headers.append((b"connection", b"close"))
        self._unsent_head = {"type": "http.response.start", "status": status, "headers": headers}

    async def piece(self, data: bytes) -> None:
        """Send a piece of the body."""
        await self._write(data, more=True)

    async def end(self, data: bytes = b"") -> None:
        """Send the last piece."""
        await self._write(data, more=False)

    async def _write(self, data: bytes, *, more: bool) -> None:
        head = self._unsent_head
        if head is not None:
            self._unsent_head = None
            await self._send(head)
        await self._send({"type": "http.response.body", "body": data, "more_body": more})
        self.sent += len(data)
