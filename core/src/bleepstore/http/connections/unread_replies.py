"""Limits the memory for replies that clients have not read yet.

A client that requests large objects and reads nothing keeps a piece of each in memory, and it may use all
connections. If the sum for a process exceeds a limit, connections are aborted: in the account with the most
unread bytes, those of the user with the most, beginning with the one that has waited longest. A connection is
kept if its client has read something since the last check, so slow clients are not affected.
"""

from __future__ import annotations

import asyncio
import os
import select
import socket
from collections import OrderedDict
from contextlib import suppress
from contextvars import Context

from bleepstore.fairness.holders import USER, Holder, largest_holder
from bleepstore.shares import ACCOUNT
from bleepstore.storage._stalls import unacknowledged

MAX_UNREAD = 1024 * 1024 * 1024
"""Upper bound of the default limit, in bytes."""


class UnreadReplies:
    """The connections of one process with more unread bytes than their high-water mark."""

    def __init__(self, limit: int | None = None) -> None:
        """Allow ``limit`` bytes: by default a quarter of the machine's memory, up to :data:`MAX_UNREAD`."""
        self.limit = limit or min(MAX_UNREAD, _memory() // 4)
        self.held = 0
        """Sum of the unread bytes in this process, as measured at the last check of each connection."""
        self._held: dict[Holder, int] = {}
        """The unread bytes of each user."""
        self._waiting: dict[Holder, OrderedDict[asyncio.Transport, tuple[int, int]]] = {}
        self._holders: dict[asyncio.Transport, Holder] = {}

    def add(self, transport: asyncio.Transport, holder: Holder) -> None:
        """Add a connection whose client reads slowly. If the limit is exceeded, abort the oldest ones."""
        self._note(transport, holder)
        if self.held <= self.limit:
            return
        holder = largest_holder(self._held)
        waiting = self._waiting[holder]
        for _ in range(len(waiting)):
            if self.held <= self.limit:
                return
            oldest, before = next(iter(waiting.items()))
            if sum(_unsent(oldest)) < sum(before):
                self._note(oldest, holder)
                continue
            self.remove(oldest)
            oldest.abort()

    def remove(self, transport: asyncio.Transport) -> None:
        """Remove a connection whose bytes are sent, or that is closed."""
        holder = self._holders.pop(transport, None)
        if holder is not None:
            size, _ = self._waiting[holder].pop(transport)
            self.held -= size
            self._held[holder] -= size
            if not self._waiting[holder]:
                del self._waiting[holder], self._held[holder]

    def _note(self, transport: asyncio.Transport, holder: Holder) -> None:
        self.remove(transport)
        self._holders[transport] = holder
        self._waiting.setdefault(holder, OrderedDict())[transport] = noted = _unsent(transport)
        self.held += noted[0]
        self._held[holder] = self._held.get(holder, 0) + noted[0]


def _memory() -> int:
    """Size of the machine's memory in bytes."""
    try:
        return os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    except (AttributeError, OSError, ValueError):  # not available on Windows
        return 4 * MAX_UNREAD


def _unsent(transport: asyncio.Transport) -> tuple[int, int]:
    """Number of unread bytes of a connection: in this process, and in the kernel."""
    return transport.get_write_buffer_size(), _in_kernel(transport)


def _in_kernel(transport: asyncio.Transport) -> int:
    """Number of unread bytes in the kernel. 0 if it is not available."""
    connection = transport.get_extra_info("socket")
    return 0 if connection is None else unacknowledged(connection)


class Flow:
    """The flow control of a connection. It registers slow clients in ``replies``."""

    def __init__(self, transport: asyncio.Transport, replies: UnreadReplies) -> None:
        self._transport = transport
        self._replies = replies
        self._writable = asyncio.Event()
        self.read_paused = False
        self.write_paused = False
        self.context = Context()
        """The context in which the last request runs."""

    @property
    def holder(self) -> Holder:
        """The account and the user of the last request."""
        return self.context.get(ACCOUNT, ""), self.context.get(USER, "")

    def limit_buffers(self, size: int | None) -> None:
        """Let at most ``size`` unsent bytes wait in the transport, and as many in the kernel, before a write
        has to wait. ``None`` restores the defaults. Bytes that are on their way to the client do not count.
        """
        if self._transport.is_closing():
            return
        self._transport.set_write_buffer_limits(size)
        with suppress(AttributeError, OSError):  # not a TCP socket, or not this system; see tcp(7)
            connection = self._transport.get_extra_info("socket")
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, size or 0)

    @property
    def is_socket_full(self) -> bool:
        """Whether the kernel takes no more bytes. With TLS, 64 KiB more wait before writing is paused."""
        connection = None if self._transport.is_closing() else self._transport.get_extra_info("socket")
        if connection is None or connection.fileno() < 0:
            return False
        if not hasattr(select, "poll"):  # the select of Windows takes sockets with any number
            return not select.select((), (connection.fileno(),), (), 0)[1]
        poller = select.poll()
        poller.register(connection.fileno(), select.POLLOUT)
        return not poller.poll(0)

    def pause_reading(self) -> None:
        if not self.read_paused:
            self.read_paused = True
            self._transport.pause_reading()

    def resume_reading(self) -> None:
        if self.read_paused:
            self.read_paused = False
            self._transport.resume_reading()

    async def drain(self) -> None:
        """Wait until writing is resumed."""
        if self.write_paused:
            await self._writable.wait()

    def pause_writing(self) -> None:
        """More bytes than the high-water mark of the transport wait for the client."""
        self.write_paused = True
        self._writable.clear()
        self._replies.add(self._transport, self.holder)

    def resume_writing(self) -> None:
        """Let the reply continue: the client has read most of the waiting bytes, or is gone."""
        self.write_paused = False
        self._writable.set()
        self._replies.remove(self._transport)
