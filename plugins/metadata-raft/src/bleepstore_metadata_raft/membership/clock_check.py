"""Compares the clock of this node with those of the other nodes.

A command contains the time of the node that received the request, and upkeep uses it to find data that has
expired. So a node with a wrong clock accepts no writes and runs no upkeep.
"""

from __future__ import annotations

import logging
import time
from statistics import median

from bleepstore._time_units import seconds_in_words

TOLERANCE = 5000
"""Maximum difference of clocks in milliseconds."""
MINIMUM_DURATION = 2000
"""Milliseconds for which a difference must last, because a delayed message contains an old time."""
FRESH = 5000
"""Milliseconds after which a message is too old to be used."""


log = logging.getLogger("bleepstore.cluster")


def wall_clock() -> int:
    """The time in milliseconds since 1970."""
    return time.time_ns() // 1_000_000


def clock() -> int:
    """The time in milliseconds, by a monotonic clock that also counts while the machine sleeps."""
    return time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)) // 1_000_000


class ClockCheck:
    """The differences to the clocks of other nodes, in milliseconds. ``now`` is a time of :func:`clock`."""

    def __init__(self) -> None:
        self._differences: dict[str, tuple[int, int]] = {}
        """How far each node's clock is ahead, and when its last message arrived."""
        self._wrong_since: int | None = None
        """The time since which the clock of this node differs from most others."""
        self.fault = ""
        """Describes the difference. Empty if the clock is correct."""

    def process_time(self, node: str, difference: int, now: int) -> None:
        """Process a message with the time of another node."""
        self._differences[node] = difference, now

    def error(self, now: int) -> int:
        """How far this clock is behind most others. The result is 0 if it is correct, or if that is unknown.

        With two nodes it is unknown which of them is right.
        """
        others = [difference for difference, at in self._differences.values() if now - at < FRESH]
        wrong = [difference for difference in others if abs(difference) > TOLERANCE]
        # A clock that is known to be wrong does not become correct because one of the other nodes stops.
        needed = 1 if self.fault else 2
        if len(others) < needed or 2 * len(wrong) <= len(others):
            self._wrong_since = None
            return 0
        if self._wrong_since is None:
            self._wrong_since = now
        return int(median(wrong)) if now - self._wrong_since >= MINIMUM_DURATION else 0

    def update(self, now: int) -> None:
        """Set :attr:`fault`, and log a line if it changes."""
        error = self.error(now)
        if error and not self.fault:
            way = "behind" if error > 0 else "ahead of"
            difference = seconds_in_words(round(abs(error) / 1000))
            self.fault = f"this node's clock is {difference} {way} the clocks of most other nodes"
            log.error("%s; it is out of service until its clock is correct: check NTP", self.fault)
        elif self.fault and not error:
            log.warning("this node's clock is back in sync with the other nodes")
            self.fault = ""
