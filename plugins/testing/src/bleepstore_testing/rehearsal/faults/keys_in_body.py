"""Selects a DeleteObjects by the keys in its body. The body is read first, and the handler gets a copy."""

from __future__ import annotations

from functools import partial
from typing import Any, cast

from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.exchange import Body, Exchange, Handler, Reply
from bleepstore.s3.documents import in_time
from bleepstore.xml.shapes import Delete

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.authorized_effects import when_authorized


async def select_by_keys(x: Exchange, matches: list[Match], handler: Handler) -> tuple[list[Match], Handler]:
    """The matches that fit at least one key, and the handler to call. Raises S3Error for a damaged body."""
    limit = x.services.settings.server.limits.xml_bytes
    text = await in_time(x.body.read(limit), min(x.body.length or limit, limit))
    try:
        keys = [entry.key or "" for entry in (await xml.read_in_turns(Delete, text, None)).objects]
    except S3Error:
        keys = []  # the handler refuses the document
    selected = [one for one in matches if one.fault.key is None or any(map(one.active.matches_key, keys))]
    return selected, partial(when_authorized, partial(_with_text, text), handler)


async def _with_text(text: bytes, x: Exchange, handler: Handler) -> Reply:
    body = x.body
    x.body = cast(Body, _ReadBody(body, text))
    try:
        return await handler(x)
    finally:
        x.body = body


class _ReadBody:
    def __init__(self, body: Body, text: bytes) -> None:
        self._body = body
        self._text = text

    def __getattr__(self, name: str) -> Any:
        return getattr(self._body, name)

    async def read(self, limit: int) -> bytes:
        return self._text
