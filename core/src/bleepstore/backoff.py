"""Exponential backoff."""

from __future__ import annotations

__all__ = ["Backoff"]


class Backoff:
    """Delays between attempts: first ``minimum``, then twice the last one, up to ``maximum``."""

    def __init__(self, minimum: float, maximum: float) -> None:
        """Set the bounds of the delays. Delays have the unit of the arguments."""
        self._minimum = self._delay = minimum
        self._maximum = maximum

    def next_delay(self) -> float:
        """Return the delay before the next attempt, and double the following one."""
        delay = min(self._delay, self._maximum)
        self._delay = 2 * delay
        return delay

    def reset(self) -> None:
        """Start again with the minimum, usually after a success."""
        self._delay = self._minimum
