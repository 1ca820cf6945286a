"""Keeps the SDK from failing a whole page of a listing because it cannot parse a field of one blob."""

from __future__ import annotations

import re
from typing import Any

import requests

_LISTING = re.compile(r"[?&]comp=list(?:&|$)")
_DATE = rb"[A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT"
_FORMATS = {
    b"Creation-Time": _DATE,
    b"Last-Modified": _DATE,
    b"Content-Length": rb"\d+",
    b"Content-MD5": rb"[A-Za-z0-9+/]{22}==",
}
"""Metadata cannot have these names, because they contain a dash."""
_MALFORMED = re.compile(
    b"|".join(b"<%s>(?!%s<)[^<]*</%s>" % (field, valid, field) for field, valid in _FORMATS.items())
)


def drop_malformed_fields(reply: requests.Response, **_: Any) -> None:
    """A response hook of requests."""
    if reply.status_code == 200 and _LISTING.search(reply.url):
        reply._content = _MALFORMED.sub(b"", reply.content)
