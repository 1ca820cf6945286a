"""Paces a start that waits for other nodes, and logs what it waits for."""

from __future__ import annotations

import asyncio
import logging
from time import monotonic

from bleepstore.backoff import Backoff

MIN_DELAY = 0.1
"""Minimum seconds between two attempts."""
MAX_DELAY = 1.0
"""Maximum seconds between two attempts."""
REMINDER_INTERVAL = 60.0
"""Seconds after which an unchanged reason is logged again, as a warning."""

log = logging.getLogger("bleepstore.cluster")


class StartWait:
    """One wait, whose reason may change."""

    def __init__(self) -> None:
        self.reason = ""
        self._logged_at = 0.0
        self._backoff = Backoff(MIN_DELAY, MAX_DELAY)

    def report(self, reason: str) -> None:
        """Log the reason if it is new, or was logged long ago."""
        is_new = reason != self.reason
        if is_new or monotonic() > self._logged_at + REMINDER_INTERVAL:
            log.log(logging.INFO if is_new else logging.WARNING, "this node is waiting: %s", reason)
            self.reason = reason
            self._logged_at = monotonic()
        if is_new:  # the other nodes are making progress
            self._backoff.reset()

    async def pause(self, reason: str) -> None:
        """Report the reason, and sleep until the next attempt."""
        self.report(reason)
        await asyncio.sleep(self._backoff.next_delay())
