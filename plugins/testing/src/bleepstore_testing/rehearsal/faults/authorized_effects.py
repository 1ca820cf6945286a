"""Runs effects after a request was authorized. The interceptor runs before that."""

from __future__ import annotations

from bleepstore.app.feature import lazy
from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply
from bleepstore.s3.pipeline import wrapped

TOKEN_MARK = "~"  # noqa: S105 - not a password
"""Only the continuation token of an empty page has it. See ``short_pages``."""
_after_empty_page = lazy(f"{__package__}.short_pages.after_empty_page")


class _Pending(dict[Exchange, list[ExchangeWrapper]]):
    """The effects of the running requests, the outermost first. ``Services.shared`` holds the instance."""


async def when_authorized(effect: ExchangeWrapper, handler: Handler, x: Exchange) -> Reply:
    """Call ``handler``, which loads and authorizes. ``effect`` then wraps the handler of the operation."""
    pending: _Pending = x.services.shared.setdefault(_Pending, _Pending())
    pending.setdefault(x, []).append(effect)
    try:
        return await handler(x)
    finally:
        pending.pop(x, None)


async def apply_effects(x: Exchange, handler: Handler) -> Reply:
    """The exchange wrapper of a server for tests."""
    if pending := x.services.shared.get(_Pending):
        handler = wrapped(handler, pending.get(x, ()))
    if TOKEN_MARK in x.query.get("continuation-token", "") and x.operation.name == "ListObjectsV2":
        handler = wrapped(handler, (_after_empty_page,))
    return await handler(x)
