"""Limits the number and times of a process's connections, and shares them between accounts and users.

A connection belongs to the user of its last request; without one, to the unsigned clients. A connection
beyond the limit is a *guest* until its request is authenticated. Then it replaces a connection of the account
that has the most. If its own account has about as many, it replaces one of the user of this account that has
the most, or gets 503 if its own user has about as many.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from time import monotonic
from typing import Protocol

from bleepstore._values import HashableValue
from bleepstore.errors import S3Error
from bleepstore.fairness.holders import Holder, yielding_holder

MAX_GUESTS = 256
"""If there are more guests, the oldest is closed."""
COUNT_INTERVAL = 10e-6
"""Seconds between two counts of the accounts' connections, for each connection."""
ADMISSION: ContextVar[Callable[[Holder], None] | None] = ContextVar("admission", default=None)
"""A guest's request calls this with its account and user. It raises S3Error ServiceUnavailable."""


class Counted(Protocol):
    """A connection."""

    transport: asyncio.Transport

    @property
    def holder(self) -> Holder:
        """The account and the user of the last request."""

    @property
    def is_busy(self) -> bool:
        """Whether a request is being answered."""


class ConnectionLimit:
    """The connections of one process."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._admitted: dict[Counted, None] = {}
        self.guests: dict[Counted, None] = {}
        """The guests, the oldest first. The dictionary serves as an ordered set."""
        self._by_holder: dict[Holder, list[Counted]] = {}
        """The last count. The connection to close next is the last in its list."""
        self._next_count = 0.0

    def add(self, connection: Counted) -> None:
        if not self.admit_if_free(connection):
            self.guests[connection] = None
            if len(self.guests) > MAX_GUESTS:
                self._close(next(iter(self.guests)))

    def remove(self, connection: Counted) -> None:
        self._admitted.pop(connection, None)
        self.guests.pop(connection, None)
        if len(self._admitted) < self._limit // 2:
            self._by_holder = {}  # it would keep closed connections in memory

    def admit_if_free(self, connection: Counted) -> bool:
        """Admit a connection unless the limit is reached."""
        if len(self._admitted) >= self._limit:
            return False
        self.guests.pop(connection, None)
        self._admitted[connection] = None
        return True

    def admit(self, connection: Counted, holder: Holder) -> None:
        """Free a place for a guest. Raises S3Error ServiceUnavailable."""
        while connection in self.guests and not self.admit_if_free(connection):
            by_holder = self._count()
            yielding = yielding_holder({key: len(held) for key, held in by_holder.items()}, holder)
            if yielding is None:
                raise S3Error("ServiceUnavailable", headers={"connection": "close"})
            if (replaced := by_holder[yielding].pop()) in self._admitted:
                self._close(replaced)
                by_holder.setdefault(holder, []).insert(0, connection)

    def _count(self) -> dict[Holder, list[Counted]]:
        """Idle connections are closed first, the oldest of them first. Then the newest busy ones."""
        if monotonic() >= self._next_count or not self._by_holder:
            busy = [connection for connection in self._admitted if connection.is_busy]
            idle = [connection for connection in reversed(self._admitted) if not connection.is_busy]
            self._by_holder = {}
            for connection in (*busy, *idle):
                self._by_holder.setdefault(connection.holder, []).append(connection)
            self._next_count = monotonic() + COUNT_INTERVAL * len(self._admitted)
        return self._by_holder

    def _close(self, connection: Counted) -> None:
        self._admitted.pop(connection, None)
        self.guests.pop(connection, None)
        connection.transport.abort()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Timeouts(HashableValue):
    """Timeouts of a connection, in seconds. ``protocol`` checks them."""

    header: float = 30.0
    """The time from the first byte of a request to the end of its headers."""
    body: float = 60.0
    """The time between two received bytes of a body, while the application waits for it."""
    reply: float = 300.0
    """The time between two reads of the client, while a reply waits to be read."""
    linger: float = 30.0
    """The time for the client to send the rest of a body that is discarded."""
    linger_idle: float = 5.0
    """The time between two received bytes of a body that is discarded."""
    close_notify: float = 1.0
    """The time for an idle TLS client to answer close_notify when the server stops."""
    poll_interval: float = 5.0
    """The time between two checks of these timeouts."""
