"""Reads small spans from the page cache of a further disk, with one switch to a thread for many requests.

The switch costs more than such a read, and threads that run next to the event loop compete with it for the
interpreter. So the reads of an account that begin in one turn of the loop share a call.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from concurrent.futures import Future

from bleepstore.shares import ACCOUNT
from bleepstore.storage import Unavailable

from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.disks import file_search
from bleepstore_backend_local.disks.further_disk import FurtherDisk, Span

MAX_SPANS = 32
"""Maximum number of reads in one call."""

_Waiter = asyncio.Future[LocalReader | None]


class CachedReads:
    """The reads of one disk. Use it on one event loop."""

    def __init__(self, disk: FurtherDisk) -> None:
        self._disk = disk
        self._next: dict[object, dict[_Waiter, Span]] = {}
        """The reads of the next call of each account. Accounts take turns at the threads."""

    def read(self, span: Span) -> _Waiter:
        """A reader that has the whole span and no open file, or ``None`` if the caller must search the file.

        The future raises TimeoutError if the disk does not answer within its head start.
        """
        loop = asyncio.get_running_loop()
        spans = self._next.get(ACCOUNT.get())
        if spans is None or len(spans) >= MAX_SPANS:
            spans = self._next[ACCOUNT.get()] = {}
            loop.call_soon(self._begin, loop, spans)  # in the context of this request
        waiter: _Waiter = loop.create_future()
        spans[waiter] = span
        return waiter

    def _begin(self, loop: asyncio.AbstractEventLoop, spans: dict[_Waiter, Span]) -> None:
        if spans is self._next.get(ACCOUNT.get()):
            del self._next[ACCOUNT.get()]
        waiters = list(spans)
        try:
            reading = self._disk.begin_cached_reads(list(spans.values()))
        except Unavailable:
            _answer(waiters, ())
            return

        def give_up() -> None:
            if reading.cancel():
                for waiter in waiters:
                    if not waiter.done():
                        waiter.set_exception(TimeoutError())

        def deliver() -> None:
            timer.cancel()
            _answer(waiters, () if reading.exception() else reading.result())

        def ended_in_thread(_: Future[list[LocalReader | None]]) -> None:
            if not reading.cancelled():
                with contextlib.suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(deliver)

        timer = loop.call_later(file_search.HEAD_START, give_up)
        reading.add_done_callback(ended_in_thread)


def _answer(waiters: Sequence[_Waiter], readers: Sequence[LocalReader | None]) -> None:
    """Without readers, all waiters get ``None``."""
    for at, waiter in enumerate(waiters):
        if not waiter.done():
            waiter.set_result(readers[at] if readers else None)
