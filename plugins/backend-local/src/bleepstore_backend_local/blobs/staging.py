"""Writes a blob to a file in ``tmp/``, and publishes it by renaming the file.

File operations run in threads, one at a time for each blob. While a piece is written, the next one is
received. On a busy server one thread hashes a piece and then writes it, while it is in the cache of the
processor. On a quiet one two threads do that at the same time. Large blobs are written past the page cache
(``direct_writes``).

Readers cannot find the blob before it is renamed. It is durable after its folder is synced too.

If a caller is cancelled, it stops waiting, but the operation in the thread continues. The next operation on
the blob starts after it. So a file is never closed during a write, and never removed during its renaming.
Failed writes and syncs are not repeated: after a failed sync, the kernel may regard pages as clean that are
not on the disk.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from bleepstore.storage import Blob, Buffer, StagedBlob, Unavailable
from bleepstore.storage.disk_files import file_calls, sync_file, sync_folder, write_all

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.blob_paths import temporary_path
from bleepstore_backend_local.blobs.direct_writes import DirectWriter
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.format import BlockSums
from bleepstore_backend_local.blobs.system_calls import begin_writing

WRITE_BEHIND = 4 * 1024 * 1024
"""The disk starts to write each time after this many bytes, while the rest is received. Otherwise uploads
that arrive together would all wait for the disk, and then the disk for all of them."""
MAX_UNWRITTEN = 32 * 1024 * 1024
"""If more bytes than this wait to be written, for all blobs together, each write waits until its own piece
is in the file."""

log = logging.getLogger("bleepstore.local")


class LocalStaged(StagedBlob):
    """A blob that is being written to the local disk."""

    verifies_pieces = True

    def __init__(
        self, backend: BlobFolder, name: str, label: bytes | None = None, size: int | None = None
    ) -> None:
        """``size``: the expected number of bytes, if it is known."""
        self.name = name
        self._label = label
        self._size = size
        self._backend = backend
        self._temporary = temporary_path(backend.root, name)
        self._sums = BlockSums()
        self._file = -1
        self._is_large = backend.writes_directly(size)
        self._direct: DirectWriter | None = None
        """Writes the file of a blob that is large, or may become so."""
        self._begun = 0
        """Number of bytes that the disk has started to write."""
        self._is_in_journal = False
        """Whether the journal contains the name for this write."""
        self._path: str | None = None
        """The current path of the file that this write created. Another write may create another copy."""
        self._running: asyncio.Future[Any] | None = None
        self._ending: asyncio.Task[None] | None = None

    async def write(self, data: Buffer) -> None:
        """Append a piece. Returns before it is written. Raises the error of the previous piece."""
        await self._finish()
        await self._start(self._backend.in_thread(self._write, bytes(data)), len(data))

    async def write_unverified(self, data: bytes, verify: Callable[[], None]) -> None:
        """Append a piece, and hash it. Returns before that. Raises the error of the previous piece."""
        await self._finish()
        await self._start(self._backend.hash_and_write(verify, partial(self._write, data)), len(data))

    async def _start(self, running: asyncio.Future[None], size: int) -> None:
        backend = self._backend
        self._running = running
        self._free_buffers_after(running)
        backend.unwritten += size
        running.add_done_callback(lambda _: backend.written(size))
        if backend.unwritten > MAX_UNWRITTEN:
            await self._finish()

    def _free_buffers_after(self, running: asyncio.Future[None]) -> None:
        if self._is_large:
            running.add_done_callback(lambda _: self._backend.buffers.free_when_idle())

    async def _finish(self) -> None:
        """Wait for the running operation. If it failed, this and each later call raises its error."""
        if self._running is not None:
            await asyncio.shield(self._running)
            self._running = None

    def _write(self, data: bytes) -> None:
        with faults(self.name):
            if self._file < 0:
                self._create()
            self._sums.update(data)
            if self._direct is None:
                write_all(self._file, data)
            else:
                self._direct.write(data)
            if self._backend.durable and self._sums.size - self._begun >= WRITE_BEHIND:
                self._begin_writing()

    def _begin_writing(self) -> None:
        begin_writing(self._file, self._begun, self._sums.size - self._begun)
        self._begun = self._sums.size

    def _create(self) -> None:
        self._backend.journal.enter(self.name)
        self._is_in_journal = True
        self._file = self._backend.create(self._temporary)
        self._path = self._temporary
        if self._is_large:
            self._direct = self._backend.direct_writer(self._file, self._size)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Make the blob durable and readable. Only native backends use ``expect``."""
        await self._finish()
        self._running = self._backend.in_thread(self._publish)
        await self._finish()
        return Blob(name=self.name, size=self._sums.size)

    async def publish_whole(self, data: bytes, verify: Callable[[], None]) -> Blob:
        """Write, verify and publish in one thread.

        For small blobs, switching threads costs more than it saves.
        """
        await self._finish()
        self._running = self._backend.in_thread(self._publish_whole, data, verify)
        self._free_buffers_after(self._running)
        await self._finish()
        return Blob(name=self.name, size=self._sums.size)

    def _publish_whole(self, data: bytes, verify: Callable[[], None]) -> None:
        self._write(data)
        if self._backend.durable:
            self._begin_writing()  # while the bytes are hashed
        verify()
        self._publish()

    def _publish(self) -> None:
        with faults(self.name):
            if self._file < 0:
                self._create()
            if self._direct is None:
                write_all(self._file, self._sums.trailer(self.name))
            else:
                self._direct.finish(self._sums.trailer(self.name))
            if self._label is not None:  # after the data, which needs the last free block more
                self._backend.label(self._file, self.name, self._label)
            durable = self._backend.durable
            if durable:
                sync_file(self._file)
            self._close()
            folder = f"{self._backend.root}/blobs/{self.name[-2:]}"
            if self._backend.sparse:
                Path(folder).mkdir(mode=0o700, exist_ok=True)
            file_calls.rename(self._temporary, target := f"{folder}/{self.name}")
            self._path = target
            if durable:
                self._sync_name(folder)

    def _sync_name(self, folder: str) -> None:
        sync_folder(folder)

    def _close(self) -> None:
        # Even if close(2) fails, the descriptor is closed, and another file may get its number.
        file, self._file = self._file, -1
        if file >= 0:
            os.close(file)

    async def settle(self) -> None:
        """Remove the name from the journal, after the commit. Does not wait for it."""
        if self._is_in_journal:
            self._is_in_journal = False
            self._backend.leave_soon(self.name)

    def _leave(self) -> None:
        """Remove the name from the journal once: another write of the same blob may have its own entry."""
        noted, self._is_in_journal = self._is_in_journal, False
        if noted:
            self._backend.journal.leave(self.name)

    async def discard(self) -> None:
        """Remove the file and the journal entry, even if the caller is cancelled."""
        if self._ending is None:
            self._ending = asyncio.create_task(self._discard(), name=f"discard {self.name}")
        await asyncio.shield(self._ending)

    async def _discard(self) -> None:
        if self._running is not None:
            await asyncio.wait((self._running,))
            self._running.exception()
        try:
            await self._backend.clean_up(self._remove)
        except Unavailable:
            log.warning("blob %s is not removed before the next start", self.name)

    def _remove(self) -> None:
        try:
            self._close()
        except OSError as error:
            log.warning("blob %s: %s", self.name, error.strerror)
        try:
            if self._path is not None:
                self._backend.remover.remove(Path(self._path))
        except OSError as error:
            log.warning("blob %s is not removed before the next start: %s", self.name, error.strerror)
        else:
            self._leave()
