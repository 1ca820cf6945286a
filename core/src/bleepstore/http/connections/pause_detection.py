"""Detects that this process was paused, for example by SIGSTOP or because it got no processor time.

After a pause, the sockets contain requests whose clients may have given up long ago. Such a client may have
sent the same write again to another worker, which has answered. The old write must not be applied now,
because it would replace newer data. So after a pause, every write waits until the event loop has noticed
whether its client closed the connection (see ``RequestCycle.check_client``).
"""

from __future__ import annotations

import asyncio
from time import monotonic

POLL_INTERVAL = 0.25
"""Seconds between two checks."""
MAX_DELAY = 0.25
"""If a check is late by more than this, in seconds, the process was paused."""
RECENT = 10.0
"""Seconds after a pause in which requests are read that may have arrived before its end."""


class Standstill:
    """Detects pauses of the running event loop until the loop ends."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._polled = monotonic()
        self._until = 0.0
        self._loop.call_later(POLL_INTERVAL, self._poll)

    def _poll(self) -> None:
        self.is_recent()
        self._polled = monotonic()
        self._loop.call_later(POLL_INTERVAL, self._poll)

    def is_recent(self) -> bool:
        """Whether a pause ended less than :data:`RECENT` seconds ago."""
        now = monotonic()
        if now - self._polled > POLL_INTERVAL + MAX_DELAY:
            self._until = now + RECENT
        return now < self._until
