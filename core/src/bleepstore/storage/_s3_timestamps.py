"""Parses the dates in responses for botocore. Its own parser is slow, because it guesses the format."""

from __future__ import annotations

import contextlib
import re
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import Any

_HEADER_DATE = re.compile(r"[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} 2\d{3} \d\d:\d\d:\d\d GMT")
_LISTING_DATE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{3})?Z")


def use_fast_parser(client: Any) -> None:
    """Make a client use :func:`parse_timestamp`."""
    # The SDK has no setting for this. If its private names change, the client keeps the slow parser.
    with contextlib.suppress(AttributeError):
        client._endpoint._response_parser_factory.set_parser_defaults(timestamp_parser=parse_timestamp)


def parse_timestamp(value: str | float) -> datetime | None:
    """Parse the two formats of S3, and leave all other values to the SDK. A malformed date is ``None``."""
    with contextlib.suppress(ValueError):
        if isinstance(value, str) and _HEADER_DATE.fullmatch(value):
            return parsedate_to_datetime(value)
        if isinstance(value, str) and _LISTING_DATE.fullmatch(value):
            return datetime.fromisoformat(value)
    from botocore import utils  # only the users of this module depend on it

    try:
        parsed: datetime = utils.parse_timestamp(value)
    except (ValueError, OverflowError, RuntimeError):
        return None
    return parsed
