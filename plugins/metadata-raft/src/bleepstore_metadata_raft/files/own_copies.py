"""Reads the copies on this node, and has damaged ones replaced in the background."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

from bleepstore.backoff import Backoff
from bleepstore.storage import Blob, BlobReader, Damaged, StorageBackend, StorageFault, Unavailable

from bleepstore_metadata_raft.files.batching import AT_ONCE

PAUSE = 5.0
"""Seconds after a failed replacement in which the same copy gets no other attempt. It doubles each time."""
MAX_PAUSE = 600.0

log = logging.getLogger("bleepstore.raft")


class OwnCopies:
    """Its reads raise the faults of the disk, and also report damage."""

    def __init__(
        self, disk: StorageBackend, replace: Callable[[Blob, StorageFault], Awaitable[None]]
    ) -> None:
        self._disk = disk
        self._replace = replace
        self._replacing: dict[str, asyncio.Task[None]] = {}
        self._turns = asyncio.Semaphore(AT_ONCE)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        with self.watching(blob):
            reader = await self._disk.open(blob, start, length)
        return _WatchedReader(self, blob, reader)

    async def verify(self, blob: Blob) -> None:
        with self.watching(blob):
            await self._disk.verify(blob)

    @contextlib.contextmanager
    def watching(self, blob: Blob) -> Iterator[None]:
        """Report the copy if the block finds it damaged."""
        try:
            yield
        except Damaged as fault:
            self.report(fault, blob)
            raise

    def report(self, fault: StorageFault, blob: Blob) -> None:
        """Replace this node's copy in the background, if ``fault`` says that it is damaged."""
        if not isinstance(fault, Damaged) or blob.name in self._replacing:
            return
        task = asyncio.create_task(self._keep_trying(blob, fault), name=f"replace {blob.name}")
        self._replacing[blob.name] = task
        task.add_done_callback(lambda _: self._replacing.pop(blob.name))

    async def _keep_trying(self, blob: Blob, damage: Damaged) -> None:
        """Try to replace a copy as long as a node that does not answer may have an intact one."""
        level = logging.WARNING
        backoff = Backoff(PAUSE, MAX_PAUSE)
        may_succeed = True
        while may_succeed:
            try:
                async with self._turns:
                    await self._replace(blob, damage)
                return
            except StorageFault as fault:
                text = "blob %s is damaged on this node and cannot be replaced now: %s"
                log.log(level, text, blob.name, fault)
                level = logging.DEBUG
                may_succeed = isinstance(fault, Unavailable)

            # Pause even after the last attempt. Two nodes with damaged copies would otherwise keep
            # reporting the damage to each other.
            await asyncio.sleep(backoff.next_delay())

    async def stop(self) -> None:
        """Cancel the replacements. A later read or scrub finds the damage again."""
        tasks = list(self._replacing.values())
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


class _WatchedReader(BlobReader):
    def __init__(self, copies: OwnCopies, blob: Blob, reader: BlobReader) -> None:
        self._copies = copies
        self._blob = blob
        self._reader = reader

    async def __aiter__(self) -> AsyncIterator[bytes]:
        with self._copies.watching(self._blob):
            async for piece in self._reader:
                yield piece

    async def close(self) -> None:
        await self._reader.close()
