"""Times in requests and replies: HTTP dates (RFC 9110 section 5.6.7), and ISO 8601 in XML documents.

The server uses milliseconds since 1970 in UTC. Both formats are sent in whole seconds, so that clients can
compare a time in a header with one in a document.
"""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta
from functools import lru_cache

_ZERO = frozenset({"GMT", "UTC", "+0000", "-0000"})
"""Spellings of GMT: that of RFC 9110, and those of mail libraries."""
_DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


def http_date(at: int) -> str:
    """Format milliseconds as ``Fri, 02 Jan 2026 03:04:05 GMT``."""
    return _http_date(at // 1000)


@lru_cache(maxsize=4096)
def _http_date(seconds: int) -> str:
    t = _in_utc(seconds)
    return (
        f"{_DAYS[t.tm_wday]}, {t.tm_mday:02} {_MONTHS[t.tm_mon - 1]} {t.tm_year:04} "
        f"{t.tm_hour:02}:{t.tm_min:02}:{t.tm_sec:02} GMT"
    )


def iso_time(at: int) -> str:
    """Format milliseconds as ``2026-01-02T03:04:05.000Z``."""
    minute, second = divmod(at // 1000, 60)
    return f"{_iso_minute(minute)}{second:02}.000Z"


@lru_cache(maxsize=4096)
def _iso_minute(minute: int) -> str:
    # Cached by minute, because the objects on one page of a listing were often uploaded in few minutes.
    t = _in_utc(minute * 60)
    return f"{t.tm_year:04}-{t.tm_mon:02}-{t.tm_mday:02}T{t.tm_hour:02}:{t.tm_min:02}:"


def _in_utc(seconds: int) -> time.struct_time:
    try:
        return time.gmtime(seconds)
    except OSError:  # Windows has only the years 1970 to 3000
        return (datetime.fromtimestamp(0, UTC) + timedelta(seconds=seconds)).timetuple()


def parse_http_date(text: str) -> int | None:
    """Parse a date in one of the three formats of RFC 9110, or ISO 8601 in UTC. ``None`` if it is invalid.

    Two-digit years are 1970 to 2069. Callers ignore a condition with an invalid date.
    """
    if len(text) > 40 or not text.isascii():
        return None
    try:
        return _parse(text.strip())
    except (ValueError, IndexError, KeyError, OverflowError):
        return None


def parse_iso_time(text: str) -> int | None:
    """Parse a time in ISO 8601 with an offset from UTC, in whole seconds. ``None`` if it is invalid.

    The year in UTC must be 1 to 9999, because replies cannot contain others.
    """
    try:
        moment = datetime.fromisoformat(text.strip())
        return None if moment.tzinfo is None else int(moment.astimezone(UTC).timestamp()) * 1000
    except (ValueError, OverflowError):
        return None


@lru_cache(maxsize=64)
def parse_amz_date(date: str) -> int | None:
    """Parse ``YYYYMMDDTHHMMSSZ``. ``None`` if it is invalid. Many requests have the same date."""
    if len(date) != 16 or date[8] != "T" or date[15] != "Z":
        return None
    digits = date[:8] + date[9:15]
    if not (digits.isascii() and digits.isdecimal()):
        return None
    year = int(digits[:4])
    rest = [int(digits[i : i + 2]) for i in range(4, 14, 2)]
    try:
        return int(datetime(year, *rest, tzinfo=UTC).timestamp()) * 1000  # type: ignore[misc,arg-type]
    except ValueError:
        return None


def _parse(text: str) -> int | None:
    if text[-1:] == "Z" and text[4:5] == "-":
        moment = datetime.fromisoformat(text)
    else:
        _, comma, rest = text.partition(",")
        if not comma:  # asctime: Sun Nov  6 08:49:37 1994
            _, month, day, clock, year = text.split()
        else:
            words = rest.split()
            if words.pop() not in _ZERO:
                return None
            if len(words) == 2:  # RFC 850: Sunday, 06-Nov-94 08:49:37 GMT
                day, month, year = words[0].split("-")
                clock = words[1]
            else:
                day, month, year, clock = words
        hour, minute, second = clock.split(":")
        number = _number(year)
        if len(year) == 2:
            number += 1900 if number >= 70 else 2000
        moment = datetime(
            number,
            _MONTHS.index(month.title()) + 1,
            _number(day),
            _number(hour),
            _number(minute),
            _number(second),
            tzinfo=UTC,
        )
    return int(moment.timestamp()) * 1000


def _number(text: str) -> int:
    if not text.isdecimal():  # int() also takes signs, spaces and underscores
        raise ValueError(text)
    return int(text)
