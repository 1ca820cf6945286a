"""The default retention of a bucket with object lock, which its document ``object-lock`` holds.

The document is empty, or one line: ``GOVERNANCE 30 Days``. ``apply`` reads it and counts from the time of the
command that makes the version, so that all replicas compute the same dates.
"""

from __future__ import annotations

from datetime import date, timedelta
from typing import NamedTuple

from bleepstore._time_units import DAY
from bleepstore.metadata.records import Lock

OBJECT_LOCK = "object-lock"
"""Name of the bucket document that turns object lock on. It is never removed."""
GOVERNANCE = "GOVERNANCE"
COMPLIANCE = "COMPLIANCE"
MODES = (GOVERNANCE, COMPLIANCE)
DAYS = "Days"
YEARS = "Years"
_EPOCH = date(1970, 1, 1)


class DefaultRetention(NamedTuple):
    """The retention of new versions whose request sets none."""

    mode: str
    amount: int
    unit: str
    """``Days`` or ``Years``."""

    def lock(self, at: int) -> Lock:
        """The lock of a version that is made ``at`` that time. Years are calendar years."""
        day = _EPOCH + timedelta(milliseconds=at)
        days = self.amount
        if self.unit == YEARS:
            try:
                end = day.replace(year=day.year + self.amount)
            except ValueError:  # 29 February: never a day too short
                end = date(day.year + self.amount, 3, 1)
            days = (end - day).days
        # Rounded up to seconds, as replies show it: a client that sends back this date shortens nothing.
        return Lock(mode=self.mode, until=-(-at // 1000) * 1000 + days * DAY)


def dump_default(default: DefaultRetention | None) -> bytes:
    """The body of the document ``object-lock``."""
    return b"" if default is None else " ".join(map(str, default)).encode()


def load_default(document: bytes) -> DefaultRetention | None:
    """The inverse of :func:`dump_default`."""
    if not document:
        return None
    mode, amount, unit = document.decode().split(" ")
    return DefaultRetention(mode, int(amount), unit)
