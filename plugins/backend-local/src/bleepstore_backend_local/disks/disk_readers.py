"""Readers of a store with several disks."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from functools import partial

from bleepstore.storage import (
    BackendFailed,
    BlobMissing,
    BlobReader,
    DiskUnavailable,
    StorageFault,
    Unavailable,
)

from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.disks.watched_threads import WatchedThreads


@contextlib.contextmanager
def read_errors(disk: str) -> Iterator[None]:
    """Turn BackendFailed into DiskUnavailable."""
    # An error such as EIO says nothing about the file: the disk may be gone, with its mark in the cache.
    try:
        yield
    except BackendFailed as error:
        cause = next(iter(getattr(error, "__notes__", ())), error)
        raise DiskUnavailable(f"the disk {disk} cannot be read ({cause})") from error


class FurtherReader(LocalReader):
    """Reads and closes its file in the threads of a further disk."""

    may_use_event_loop = False
    disk = ""
    threads: WatchedThreads | None = None
    """Set when the reader leaves the thread that opened it."""

    def _read_in_thread(self, at: int) -> asyncio.Future[bytes]:
        assert self.threads is not None
        try:
            return asyncio.wrap_future(self.threads.submit(partial(self._read_piece, at)))
        except Unavailable as error:  # it reads ahead: the piece before this one is still to be sent
            failed = asyncio.get_running_loop().create_future()
            failed.set_exception(error)
            return failed

    def _read_piece(self, at: int) -> bytes:
        with read_errors(self.disk):
            return self._read(at)

    def _close(self, file: int) -> None:
        close = partial(super()._close, file)
        if self.threads is None:
            close()
        else:
            with contextlib.suppress(Unavailable):  # it is postponed, or the process ends
                self.threads.finish(close)


class ResumingReader(BlobReader):
    """Continues with another copy if a piece cannot be read. An interrupted move leaves two copies."""

    def __init__(self, reader: LocalReader, reopen: Callable[[int], Awaitable[LocalReader]]) -> None:
        """Wrap a reader. ``reopen`` opens the span again at the given offset, and checks the first piece."""
        self._reader = reader
        self._reopen = reopen

    async def __aiter__(self) -> AsyncIterator[bytes]:
        done = 0
        while True:
            try:
                async for piece in self._reader:
                    done += len(piece)
                    yield piece
                return
            except StorageFault as fault:
                await self._reader.close()
                try:
                    self._reader = await self._reopen(done)
                except BlobMissing:
                    raise fault from None

    async def close(self) -> None:
        await self._reader.close()
