"""A handler whose module is imported by its first request. Most servers use only a few operations."""

from __future__ import annotations

from collections.abc import Awaitable
from operator import attrgetter

from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.monitoring.replaced_code import import_at_first_use


class LazyHandler:
    __slots__ = ("_function", "_handler", "module")

    def __init__(self, name: str) -> None:
        """``name``: ``MODULE.FUNCTION`` or ``MODULE:OBJECT.METHOD``, below ``bleepstore.s3``."""
        separator = ":" if ":" in name else "."
        self.module, _, self._function = f"bleepstore.s3.{name}".rpartition(separator)
        self._handler: Handler | None = None

    def __call__(self, x: Exchange) -> Awaitable[Reply]:
        return (self._handler or self.load())(x)

    def load(self) -> Handler:
        handler: Handler = attrgetter(self._function)(import_at_first_use(self.module))
        self._handler = handler
        return handler
