"""Types of the arguments of ``bleepstore batch``. Each function raises ArgumentTypeError."""

from __future__ import annotations

import re
from argparse import ArgumentTypeError

from bleepstore.settings import ByteSize
from bleepstore.user_input import bucket_addresses
from bleepstore.user_input.bucket_addresses import Address
from bleepstore.user_input.time_arguments import FUTURE, PAST, utc_moment
from bleepstore.xml.job_shapes import S3Tag


def text(value: str) -> str:
    """Check the text of an option.

    An empty filter, for example from a variable that is not set, would match all objects.
    """
    if not value:
        raise ArgumentTypeError("the value is empty")
    if re.search(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]", value):
        raise ArgumentTypeError(f"{value!r} contains a control character, or is not UTF-8")
    return value


def address(value: str) -> Address:
    return bucket_addresses.address(text(value))


def tag(value: str) -> S3Tag:
    key, equals, content = text(value).partition("=")
    if not key or not equals:
        raise ArgumentTypeError(f"{value!r} is not in the form KEY=VALUE")
    return S3Tag(key=key, value=content)


def size(value: str) -> int:
    try:
        return int(ByteSize.parse(value))
    except ValueError:
        raise ArgumentTypeError(f"{value!r} is not a number of bytes, such as 100, 500KB or 2GiB") from None


def past_time(value: str) -> str:
    return _time(value, PAST)


def future_time(value: str) -> str:
    return _time(value, FUTURE)


def _time(value: str, direction: int) -> str:
    """ISO 8601 in UTC for a time span from now, or for a date that is by default in the local time zone."""
    return utc_moment(value, direction).isoformat(timespec="milliseconds").replace("+00:00", "Z")
