"""The numbers that ``repair`` has found on one node, and its progress."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore._time_units import seconds_in_words


@dataclass(slots=True)
class CopyCount:
    """Numbers of blobs."""

    kept: int = 0
    """This node is a holder and has a copy."""
    missing: int = 0
    """This node is a holder, has no copy, and has space for one."""
    passed_over: int = 0
    """This node is a holder, has no copy, and has no space for one."""
    smallest: int = 0
    """The size in bytes of the smallest of ``passed_over``."""
    too_few: int = 0
    """Files of both kinds of which the other nodes have fewer copies than ``storage.replicas``."""
    lost: int = 0
    """The ``missing`` files of which all nodes have reported that they have no intact copy."""
    unreachable: int = 0
    """The ``missing`` files of which no node that answers has a copy."""
    surplus: int = 0
    """This node has a copy and is not a holder. After a round, substitutes are left out."""
    fault: str = ""
    """The last reason why a copy that exists could not be fetched."""

    def add_passed_over(self, size: int) -> None:
        self.smallest = min(self.smallest, size) if self.passed_over else size
        self.passed_over += 1


class Progress:
    """The progress of work of which only the rest is known. Times are in seconds."""

    def __init__(self) -> None:
        self._left = self._done = 0
        self._began = 0.0

    def update(self, left: int, now: float) -> None:
        """Set the number of files that are left."""
        if not self._left:
            self._done = 0
            self._began = now
        self._done += max(0, self._left - left)
        self._left = left

    def seconds_left(self, now: float) -> float | None:
        """Estimate the remaining time from the average speed so far. ``None``: no file is done yet."""
        if not self._left:
            return 0
        return (now - self._began) * self._left / self._done if self._done else None

    def describe(self, now: float) -> str:
        """The progress as a sentence."""
        total = self._done + self._left
        seconds = self.seconds_left(now)
        if seconds is None:
            return f"0 of {total} are done."
        unit = 3600 if seconds >= 7200 else 60 if seconds >= 120 else 1
        rounded = max(1, round(seconds / unit)) * unit
        return f"{self._done} of {total} are done, about {seconds_in_words(rounded)} left."
