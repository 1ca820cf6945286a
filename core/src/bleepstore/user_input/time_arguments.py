"""Time spans and points in time on the command line. All of them can be a duration such as ``1h``.

If an option has a unit, as ``--days`` has, a bare number is in this unit.
"""

from __future__ import annotations

import math
import re
from argparse import ArgumentTypeError
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from bleepstore.settings import Duration
from bleepstore.terminal import CommandFailed, format_time

PAST = -1
FUTURE = 1
PAST_TIMES = "10:05 (today), 2h (ago), 2026-01-31T10:05 or 2026-01-31T10:05Z"
_TODAY = re.compile(r"[0-9]{1,2}:[0-9]{2}(:[0-9]{2})?")
_SHOWN_ZONE = re.compile(r" UTC([+-][0-9:]+)?$")
"""The end of a printed time."""
_NEXT_UNIT = re.compile(r"(?<=[a-z]) (?=[0-9])")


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
        return _milliseconds(text) / int(Duration.UNITS[unit])
    except ValueError:
        raise ArgumentTypeError(
            f"{text!r} is neither a number of {name} nor a duration, such as 30m, 12h or 7d"
        ) from None


def _milliseconds(text: str) -> int:
    """A duration. It can have several units, as a printed one has: ``3 d 4 h``. Raises ValueError."""
    return sum(map(Duration.parse, _NEXT_UNIT.split(text)))


def read_moment(text: str, direction: int, now: datetime) -> datetime:
    """The time at a duration from ``now``, a printed time, or one in ISO 8601 that is by default local.

    ``direction``: PAST or FUTURE. Raises ValueError, OverflowError.
    """
    try:
        duration = _milliseconds(text.removesuffix(" ago") if direction == PAST else text)
    except ValueError:
        iso = _SHOWN_ZONE.sub(lambda zone: zone[1] or "Z", text)
        moment = datetime.fromisoformat(iso)
        try:
            return moment.astimezone()
        except OSError:  # Windows has zones only for the years 1970 to 3000
            return moment if moment.tzinfo else moment.replace(tzinfo=datetime.now().astimezone().tzinfo)
    return now + timedelta(milliseconds=direction * duration)


def utc_moment(text: str, direction: int) -> datetime:
    """Parse an argument with :func:`read_moment`. Raises ArgumentTypeError."""
    try:
        return read_moment(text, direction, datetime.now(UTC)).astimezone(UTC)
    except (ValueError, OverflowError):
        raise ArgumentTypeError(f"{text!r} is not a time, such as 30d, 12h or 2030-01-31T10:05") from None


def read_time(text: str, now: datetime, option: str = "--to") -> datetime:
    """The past time that an option names, by default in the local time zone. Raises CommandFailed."""
    today = _TODAY.fullmatch(text)
    try:
        named = f"{now:%Y-%m-%d}T{'0' if text[1] == ':' else ''}{text}" if today else text
        moment = read_moment(named, PAST, now)
    except (ValueError, OverflowError) as error:
        raise CommandFailed(f"{option} {text}: expected {PAST_TIMES}") from error
    if moment > now:
        yesterday = f"{moment - timedelta(days=1):%Y-%m-%dT%H:%M}"
        hint = f": for yesterday, use {option} {yesterday}" if today else ""
        raise CommandFailed(f"{option} {text}: {format_time(moment)} is in the future{hint}")
    return moment
