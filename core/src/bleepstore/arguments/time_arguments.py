"""Time spans and points in time on the command line. All of them can be a duration such as ``1h``.

If an option has a unit, as ``--days`` has, a bare number is in this unit.
"""

from __future__ import annotations

import math
from argparse import ArgumentTypeError
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from bleepstore.settings import Duration

PAST, FUTURE = -1, 1


def seconds(text: str) -> float:
    """The type of an argument. Raises ArgumentTypeError."""
    with suppress(ValueError):
        return float(text)
    return _in_unit(text, "s", "seconds")


def whole_seconds(text: str) -> int:
    """The type of an argument. A duration is rounded up. Raises ArgumentTypeError."""
    with suppress(ValueError):
        return int(text)
    return math.ceil(_in_unit(text, "s", "seconds"))


def whole_days(text: str) -> int:
    """The type of an argument. A duration is rounded up. Raises ArgumentTypeError."""
    with suppress(ValueError):
        return int(text)
    return math.ceil(_in_unit(text, "d", "days"))


def _in_unit(text: str, unit: str, name: str) -> float:
    try:
        return Duration.parse(text) / int(Duration.UNITS[unit])
    except ValueError:
        raise ArgumentTypeError(
            f"{text!r} is neither a number of {name} nor a duration, such as 30m, 12h or 7d"
        ) from None


def read_moment(text: str, direction: int, now: datetime) -> datetime:
    """The time at a duration from ``now``, or a time in ISO 8601 that is by default local.

    ``direction``: PAST or FUTURE. Raises ValueError, OverflowError.
    """
    try:
        duration = Duration.parse(text.removesuffix(" ago") if direction == PAST else text)
    except ValueError:
        return datetime.fromisoformat(text).astimezone()
    return now + timedelta(milliseconds=direction * duration)


def utc_moment(text: str, direction: int) -> datetime:
    """:func:`read_moment` for the type of an argument. Raises ArgumentTypeError."""
    try:
        return read_moment(text, direction, datetime.now(UTC)).astimezone(UTC)
    except (ValueError, OverflowError):
        raise ArgumentTypeError(f"{text!r} is not a time, such as 30d, 12h or 2030-01-31T10:05") from None
