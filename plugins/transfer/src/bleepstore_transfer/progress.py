"""The progress bar of a command, with its speed and the remaining time."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field

from bleepstore.terminal import counted, format_bar, format_duration

MIB = 1024 * 1024
SETTLING = 2.0
"""Seconds before speed and remaining time are shown."""


@dataclass(slots=True)
class Progress:
    """What a command has done, and how much there is to do."""

    clock: Callable[[], float] = time.monotonic
    objects: int = 0
    """Checked objects."""
    moved: int = 0
    """Bytes that were read."""
    spared: int = 0
    """Bytes that need not be read, because the object is already at the destination."""
    objects_of: int = 0
    """Total of the objects that are counted until now."""
    bytes_of: int = 0
    """Total of the bytes to read or skip. 0 if the command reads no data."""
    counted: bool = False
    """Whether the totals are complete."""
    _began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.clock()

    def expect(self, size: int) -> None:
        """Add an object with ``size`` bytes to the totals."""
        self.objects_of += 1
        self.bytes_of += size

    @property
    def fraction(self) -> float | None:
        """The completed part, 0 to 1. ``None`` while the totals are incomplete."""
        if not self.counted or not self.objects_of:
            return None
        done = self.objects
        whole = self.objects_of
        if self.bytes_of:
            # Each object takes some time in addition to its bytes: about as much as 16 KiB.
            done = (done << 14) + self.moved + self.spared
            whole = (whole << 14) + self.bytes_of
        return min(done / whole, 1.0)

    def __str__(self) -> str:
        spent = self.clock() - self._began
        fraction = self.fraction
        words = [
            counted(self.objects, "object")
            if fraction is None
            else f"{self.objects:,} of {self.objects_of:,}"
        ]
        if self.moved:
            words.append(f"{self.moved / MIB:,.1f} MiB")
            if spent > SETTLING:
                words.append(f"{self.moved / MIB / spent:,.1f} MiB/s")
        if fraction is None:
            return ", ".join(words)
        if spent > SETTLING and 0.0 < fraction < 1.0:
            words.append(f"{format_duration(spent * (1 - fraction) / fraction)} left")
        return f"{format_bar(fraction * 100, 100)}  {', '.join(words)}"
