"""Keeps botocore from failing a whole page of a listing because it cannot parse a field of one entry."""

from __future__ import annotations

import re
from datetime import datetime
from email.utils import parsedate
from typing import Any

_SIZE = re.compile(rb"<Size>(?!\s*\d+\s*<)[^<]*</Size>|<Size ?/>")
_DATE = re.compile(rb"<LastModified>([^<]*)</LastModified>|<LastModified ?/>")


def drop_malformed_fields(client: Any) -> None:
    """Make a client omit each size or date of a listing that is malformed."""
    for operation in ("ListObjectsV2", "ListObjectVersions"):
        client.meta.events.register(f"before-parse.s3.{operation}", _clean)


def _clean(response_dict: dict[str, Any], **_: Any) -> None:
    body = _SIZE.sub(b"", response_dict["body"])
    response_dict["body"] = _DATE.sub(_if_date, body)


def _if_date(element: re.Match[bytes]) -> bytes:
    text = (element[1] or b"").decode(errors="replace").strip()
    try:
        datetime.fromisoformat(text)
    except ValueError:
        if parsedate(text) is None:
            return b""
    return element[0]
