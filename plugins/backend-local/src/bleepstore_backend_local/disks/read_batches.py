"""Lets small reads of a further disk share one call of a thread, which costs more than a cached read."""

from __future__ import annotations

import asyncio
import contextlib
from concurrent.futures import Future
from time import monotonic

from bleepstore.shares import ACCOUNT
from bleepstore.storage import Blob, StorageFault, Unavailable

from bleepstore_backend_local.blobs.reading import PIECE, LocalReader
from bleepstore_backend_local.disks.further_disk import FurtherDisk

MAX_SPAN = PIECE // 4
"""A span of this size fits in the first piece, so its reader has no open file that must be closed."""
MAX_WORK = 0.01
"""Seconds after which a batch begins no further read. Reads that wait for the disk are faster in parallel."""
TIMEOUT = 0.05
"""Seconds after which the callers stop waiting for a batch, because its disk may hang."""


class ReadBatches:
    """Collects the reads of one iteration of the event loop, by disk and account."""

    def __init__(self) -> None:
        self._collecting: dict[tuple[FurtherDisk, str], _Batch] = {}

    async def read(self, disk: FurtherDisk, blob: Blob, start: int, length: int | None) -> LocalReader | None:
        """Read a small span together with other reads of the disk.

        Returns ``None`` if the span is large, or if the read fails or is late. Search the file then.
        """
        if (blob.size - start if length is None else length) > MAX_SPAN:
            return None
        key = disk, ACCOUNT.get()
        if key not in self._collecting:
            self._collecting[key] = _Batch(disk)
            asyncio.get_running_loop().call_soon(lambda: self._collecting.pop(key).start())
        return await self._collecting[key].add(blob, start, length)


class _Batch:
    def __init__(self, disk: FurtherDisk) -> None:
        self._disk = disk
        self._loop = asyncio.get_running_loop()
        self._spans: dict[asyncio.Future[LocalReader | None], tuple[Blob, int, int | None]] = {}
        self._readers: dict[asyncio.Future[LocalReader | None], LocalReader] = {}
        self._timer: asyncio.TimerHandle | None = None

    def add(self, blob: Blob, start: int, length: int | None) -> asyncio.Future[LocalReader | None]:
        waiter = self._loop.create_future()
        self._spans[waiter] = blob, start, length
        return waiter

    def start(self) -> None:
        self._timer = self._loop.call_later(TIMEOUT, self._answer)
        try:
            self._disk.begin_reads(self._read).add_done_callback(self._ended_in_thread)
        except Unavailable:
            self._answer()

    def _read(self) -> None:
        end = monotonic() + MAX_WORK
        for waiter, span in self._spans.items():
            if not waiter.done():
                with contextlib.suppress(StorageFault):
                    self._readers[waiter] = self._disk.open_quickly(*span)
            if monotonic() >= end:
                return

    def _ended_in_thread(self, _: Future[None]) -> None:
        with contextlib.suppress(RuntimeError):  # the loop was closed while the disk hung
            self._loop.call_soon_threadsafe(self._answer)

    def _answer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        for waiter in self._spans:
            if not waiter.done():
                waiter.set_result(self._readers.get(waiter))
