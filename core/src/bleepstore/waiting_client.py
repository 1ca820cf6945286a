"""Tells a metadata engine whether the client of a write still waits for its reply.

A client that has given up may have sent a newer write to another node, which the old one must not replace.
"""

from __future__ import annotations

import asyncio
import contextlib
from contextvars import ContextVar
from time import monotonic
from typing import Any, Protocol


class _Request(Protocol):
    disconnected: bool
    half_closed: bool

    @property
    def may_be_gone(self) -> bool: ...

    async def check_client(self) -> None: ...

    async def send_first_byte(self) -> bool: ...


class WaitingClient:
    """The client of a request that can write."""

    __slots__ = (
        "_checked_at",
        "_checking",
        "_continuation",
        "_is_lost",
        "_is_reading",
        "_request",
        "_seen_at",
        "has_ended",
    )

    def __init__(self, request: _Request) -> None:
        self._request = request
        self._seen_at = monotonic()
        """When the request began, or the client last accepted a byte."""
        self._is_reading = False
        """Whether it has accepted bytes since it stopped sending."""
        self._is_lost = False
        """Whether it may have left, and cannot be asked."""
        self._checked_at = 0.0
        self._checking: asyncio.Lock | None = None
        self._continuation: asyncio.Future[Any] | None = None
        self.has_ended = False

    def continue_in(self, task: asyncio.Future[Any]) -> None:
        """Count the request as running until ``task`` is done."""
        self._continuation = task

    @property
    def _is_running(self) -> bool:
        return not self.has_ended or (self._continuation is not None and not self._continuation.done())

    async def has_left(self, absent_at: float) -> bool:
        """Whether the client has given up the request. In doubt, it has.

        ``absent_at``: until this time, by ``time.monotonic``, the machine may have received no packets. A
        paused virtual machine misses the end of a connection, and its clock may not show the pause.
        """
        if not self._is_running:
            return False  # the caller is a background task that the request has started
        if self._seen_at < absent_at or self._request.may_be_gone:
            await self._check(absent_at)
        return self._request.disconnected or self._is_lost

    async def _check(self, absent_at: float) -> None:
        asked_at = monotonic()
        self._checking = self._checking or asyncio.Lock()
        async with self._checking:
            if self._checked_at > asked_at:
                return  # a request can have a thousand commands, which share one check
            self._checked_at = monotonic()
            request = self._request
            with contextlib.suppress(OSError):  # then ``disconnected`` is set
                await request.check_client()
            if self._seen_at < absent_at or (request.half_closed and not self._is_reading):
                self._is_lost |= not await self._ask()
                self._seen_at = self._checked_at

    async def _ask(self) -> bool:
        """Provoke a reset if the client has left. Returns ``False`` if that is not possible."""
        request = self._request
        if not await request.send_first_byte():
            return False
        # Nothing reads a connection whose client has stopped sending, so only a second write finds the reset.
        if request.half_closed:
            self._is_reading = await request.send_first_byte()
            return self._is_reading
        return True


CLIENT: ContextVar[WaitingClient | None] = ContextVar("bleepstore_client", default=None)
"""The client for which the current task works."""
