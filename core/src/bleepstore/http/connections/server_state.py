"""The settings and the state that all connections of one server share."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol

from bleepstore.errors import S3Error
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.connections.connection_limit import ConnectionLimit, Timeouts
from bleepstore.http.connections.cycle import Work
from bleepstore.http.connections.pause_detection import Standstill
from bleepstore.http.connections.receive_buffer import SHARED_BYTES
from bleepstore.http.connections.runner import RequestRunner
from bleepstore.http.connections.unread_replies import UnreadReplies
from bleepstore.http.dates import http_date
from bleepstore.settings import Settings


class Entry(Protocol):
    """Answers the requests of connections. ``s3.entry.S3Entry`` implements it."""

    budget: BodyBudget
    """The memory limit for request bodies."""

    def work(
        self, raw_path: bytes, query: bytes, headers: Sequence[tuple[bytes, bytes]], client: str, scheme: str
    ) -> Work | None:
        """Return a function that answers a request, or ``None`` if the ASGI application must answer it."""

    def refusal(self, error: S3Error, raw_path: bytes, client: str, scheme: str) -> Work:
        """Return a function that sends ``error``, for an invalid or incomplete request."""


class OpenConnection(Protocol):
    def shutdown(self) -> None:
        """Close the connection when its last reply is sent."""


class ServerState:
    """The state of one server in one process."""

    entry: Entry
    """Set before the first connection is made."""
    app: Callable[[Any, Any, Any], Awaitable[None]]
    """The ASGI application. Set before the first connection is made."""

    def __init__(
        self, settings: Settings, timeouts: Timeouts | None = None, *, name: str | None = "BleepStore"
    ) -> None:
        """Create the state. ``name`` is the value of the Server header, or ``None`` to omit it."""
        self.header_bytes = settings.server.limits.header_bytes
        self.keep_alive = settings.server.keep_alive
        self.timeouts = timeouts or Timeouts()
        self.limit = ConnectionLimit(settings.server.limits.connections)
        self.unread_replies = UnreadReplies()
        self.input = memoryview(bytearray(SHARED_BYTES))
        """The buffer for request heads and small bodies."""
        self.connections: set[OpenConnection] = set()
        self.runner = RequestRunner()
        self.standstill: Standstill | None = None
        """Reports whether the process was paused. ``None``: pauses are not detected."""
        self.surplus = 0
        """Number of connections to close after their next reply. ``server.rebalancer`` sets it."""
        self.common_headers = b""
        """The Date and Server lines of all replies, including refusals."""
        self._server_line = "" if name is None else f"Server: {name}\r\n"
        self.renew_date()

    @property
    def tasks(self) -> set[asyncio.Task[None]]:
        """The tasks that answer requests."""
        return self.runner.tasks

    def renew_date(self, at: int | None = None) -> None:
        """Set the Date header. ``at``: milliseconds since 1970. Default: now."""
        date = http_date(time.time_ns() // 1_000_000 if at is None else at)
        self.common_headers = f"Date: {date}\r\n{self._server_line}".encode()
