"""Types of the arguments of ``bleepstore batch``. Each function raises ArgumentTypeError."""

from __future__ import annotations

import re
from argparse import ArgumentTypeError
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from bleepstore.settings import ByteSize, Duration
from bleepstore.xml.job_shapes import S3Tag


class Address(NamedTuple):
    bucket: str
    key: str
    """A key or a prefix."""

    @property
    def bucket_arn(self) -> str:
        return f"arn:aws:s3:::{self.bucket}"


def text(value: str) -> str:
    """An empty filter, for example from a variable that is not set, would match all objects."""
    if not value:
        raise ArgumentTypeError("the value is empty")
    if re.search(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]", value):
        raise ArgumentTypeError(f"{value!r} has a control character, or is not UTF-8")
    return value


def address(value: str) -> Address:
    bucket, _, key = text(value).removeprefix("s3://").partition("/")
    if not value.startswith("s3://") or not bucket:
        raise ArgumentTypeError(f"{value!r} does not begin with s3://BUCKET")
    return Address(bucket, key)


def tag(value: str) -> S3Tag:
    key, equals, content = text(value).partition("=")
    if not key or not equals:
        raise ArgumentTypeError(f"{value!r} does not have the form KEY=VALUE")
    return S3Tag(key=key, value=content)


def size(value: str) -> int:
    try:
        return int(ByteSize.parse(value))
    except ValueError:
        raise ArgumentTypeError(f"{value!r} is not a number of bytes, such as 100, 500KB or 2GiB") from None


def past_time(value: str) -> str:
    return _time(value, -1)


def future_time(value: str) -> str:
    return _time(value, 1)


def _time(value: str, direction: int) -> str:
    """ISO 8601 in UTC for a time span from now, or for a date that is by default in the local time zone."""
    try:
        try:
            moment = datetime.now(UTC) + timedelta(milliseconds=direction * Duration.parse(value))
        except ValueError:
            moment = datetime.fromisoformat(value).astimezone(UTC)
    except (ValueError, OverflowError):
        raise ArgumentTypeError(f"{value!r} is not a time, such as 30d, 12h or 2026-01-31T10:05") from None
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
