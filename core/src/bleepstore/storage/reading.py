"""A base for readers of native backends whose SDK blocks and fetches whole ranges.

A reader fetches the next range while the previous one is sent, and holds only these two. The first range is
small, so that the client soon gets its first byte. It is fetched before ``open`` returns, so that ``open``
raises the error if the object cannot be read. If many readers are open, ranges are smaller. A fetch whose
reader was closed or cancelled ends on its own.
"""

from __future__ import annotations

import asyncio
from abc import abstractmethod
from collections.abc import AsyncIterator, Mapping
from typing import TypeVar

from bleepstore.storage.backend import BackendFailed, Blob, BlobReader, Damaged
from bleepstore.storage.threads import Block, Calls
from bleepstore.turns import shielded

FIRST = 1 << 20
"""Bytes of the first range."""
RANGE = 4 << 20
"""Bytes of all later ranges."""
PIECE = 1 << 20
"""Bytes that a reader yields at once."""
TOGETHER = 64 << 20
"""Bytes that the ranges of all readers may take together, unless ranges would be below :data:`MIN_RANGE`."""
MIN_RANGE = 256 << 10
"""Smallest range in bytes, if very many readers are open."""

_R = TypeVar("_R", bound="RangeReader")


class RangeReader(BlobReader):
    """An open span of one blob. The hook :meth:`fetch_blocking` runs in threads."""

    def __init__(self, calls: Calls, blob: Blob, start: int, length: int | None) -> None:
        self.blob = blob
        self.start = start
        self.end = blob.size if length is None else min(start + length, blob.size)
        """The end of the span in the blob."""
        self._calls = calls
        self._at = start
        self._running: asyncio.Future[Block | bytes] | None = None

    @abstractmethod
    def fetch_blocking(self, start: int, want: int) -> Block | bytes:
        """Fetch all ``want`` bytes of the state with the blob's token, or raise a StorageFault.

        Ranges are fetched in order, one at a time. If the span is empty, ``want`` is 0: then only check that
        the blob exists and has its size.
        """

    def _check_reply_range(self, headers: Mapping[str, str], start: int, want: int) -> None:
        """Check that an HTTP reply announces the requested bytes. Raises BackendFailed, Damaged.

        A service or a proxy may ignore ``Range`` and send the whole object (RFC 9110, section 14.2).
        """
        name = self.blob.name
        size = self.blob.size
        requested = f"bytes {start}-{start + want - 1}"
        sent, _, total = headers.get("content-range", f"bytes 0-{size - 1}").partition("/")
        if total.isdecimal() and int(total) != size:
            raise Damaged(f"{name}: has {total} bytes upstream instead of {size}")
        if sent != requested:
            raise BackendFailed(f"{name}: the service sent {sent} instead of {requested}")
        length = int(headers.get("content-length", want))
        if length != want:
            raise Damaged(f"{name}: the service sent {length} bytes instead of {want}")

    async def begin(self: _R) -> _R:
        """Fetch the first range and return the reader. Raises StorageFault."""
        if self.end - self._at > FIRST:
            self._calls.readers.add(self)
        running = self._next(FIRST)
        try:
            await shielded(running)
        except asyncio.CancelledError:
            running.add_done_callback(_look)
            raise
        return self

    def _next(self, maximum: int) -> asyncio.Future[Block | bytes]:
        share = max(TOGETHER // (2 * len(self._calls.readers) or 1), MIN_RANGE)
        want = min(maximum, share, max(self.end - self._at, 0))
        self._running = running = self._calls.run(self.blob.name, self.fetch_blocking, self._at, want)
        self._at += want
        return running

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the bytes in pieces, and fetch the next range at the same time."""
        while (running := self._running) is not None:
            fetched = await shielded(running)
            self._running = None
            del running
            if self._at < self.end:
                self._next(RANGE)
            for n in range(0, len(fetched), PIECE):
                yield fetched[n : n + PIECE]
            del fetched

    async def close(self) -> None:
        """Close the reader without waiting for a running fetch. Idempotent."""
        self._calls.readers.discard(self)
        running, self._running = self._running, None
        if running is not None:
            running.add_done_callback(_look)


def _look(running: asyncio.Future[Block | bytes]) -> None:
    """Ignore the error of an abandoned fetch; asyncio would log it."""
    if not running.cancelled():
        running.exception()
