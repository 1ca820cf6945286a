"""Writes a *blob*, the unchanging bytes of an object or part, to a file on a local disk.

The file is *staged* in ``tmp/``, where readers do not look, and *published* by renaming it into ``blobs/``.
The *journal* lists the unfinished writes of this process, so that their files are found after a crash.
"""

# The life of a write:
#
# 1. `write` enters the name in the journal, creates the file, and appends pieces.
# 2. `publish` appends the checksums, syncs the file, renames it, and syncs its folder. When it returns, the
#    blob survives a power failure. A backend that is not `durable` skips the syncs.
# 3. The caller commits the metadata and calls `settle`, which erases the journal entry. Or it gives up and
#    calls `discard`, which removes the file, even a published one. Nothing else here removes a file.
#
# File operations run in threads, one at a time for each blob. While a piece is written, the next one is
# received. On a busy server one thread hashes a piece and then writes it, while it is in the cache of the
# processor. On a quiet one two threads do that at the same time. Large blobs are written past the page cache
# (`direct_writes`).
#
# If a caller is cancelled, it stops waiting, but the operation in the thread continues. The next operation on
# the blob starts after it. So a file is never closed during a write, and never removed during its renaming.
#
# After a failed write or sync, each further write or publish raises the same error. Nothing is repeated:
# after a failed sync, the kernel may regard pages as clean that are not on the disk.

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
from bleepstore.turns import shielded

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
        """Prepare a write of ``size`` bytes, if that is known."""
        self.name = name
        self._label = label
        """Bucket and key for an extended attribute of the file, in case the database is lost."""
        self._size = size
        self._backend = backend
        self._temporary = temporary_path(backend.root, name)
        self._sums = BlockSums()
        self._file = -1
        """The descriptor, or -1 while the file is not open."""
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
        """The operation in a thread. It stays here if it has failed."""
        self._ending: asyncio.Task[None] | None = None
        """The task that discards the blob."""

    async def write(self, data: Buffer) -> None:
        """Append a piece. Returns before it is written. Raises the error of the previous piece."""
        await self._finish()
        running = self._backend.in_thread(self._write, bytes(data))
        await self._start(running, len(data))

    async def write_unverified(self, data: bytes, verify: Callable[[], None]) -> None:
        """Append a piece like :meth:`write`, and hash it with ``verify`` in a thread."""
        await self._finish()
        running = self._backend.hash_and_write(verify, partial(self._write, data))
        await self._start(running, len(data))

    async def _start(self, running: asyncio.Future[None], size: int) -> None:
        """Track the write of a piece. Wait for it only if too many bytes are in memory."""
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
            await shielded(self._running)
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
        # This only asks the kernel to start, so that the final sync is short. It makes nothing durable.
        begin_writing(self._file, self._begun, self._sums.size - self._begun)
        self._begun = self._sums.size

    def _create(self) -> None:
        # The journal comes first: a file in tmp/ that no living process lists is removed as abandoned.
        self._backend.journal.enter(self.name)
        self._is_in_journal = True

        self._file = self._backend.create(self._temporary)
        # Only now: if the file existed, it belongs to another write, and `discard` must not remove it.
        self._path = self._temporary
        if self._is_large:
            self._direct = self._backend.direct_writer(self._file, self._size)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Make the blob durable and readable. Only gateways use ``expect``."""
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
        verify()  # a wrong digest raises here, before the file is published
        self._publish()

    def _publish(self) -> None:
        with faults(self.name):
            if self._file < 0:
                self._create()

            trailer = self._sums.trailer(self.name)
            if self._direct is None:
                write_all(self._file, trailer)
            else:
                self._direct.finish(trailer)
            # The label is optional, so it must not take the last free block from the data.
            if self._label is not None:
                self._backend.label(self._file, self.name, self._label)

            # Sync before the rename. Otherwise a power failure could leave an incomplete file in blobs/.
            durable = self._backend.durable
            if durable:
                sync_file(self._file)
            self._close()

            folder = f"{self._backend.root}/blobs/{self.name[-2:]}"
            if self._backend.sparse:  # such a store creates its folders on demand
                Path(folder).mkdir(mode=0o700, exist_ok=True)
            published_path = f"{folder}/{self.name}"
            file_calls.rename(self._temporary, published_path)
            self._path = published_path  # if the next sync fails, `discard` must look here

            # Without this sync, a power failure could undo the rename after the write was acknowledged.
            if durable:
                self._sync_name(folder)

    def _sync_name(self, folder: str) -> None:
        sync_folder(folder)

    def _close(self) -> None:
        # Even if close(2) fails, the descriptor is closed, and another file may get its number.
        file = self._file
        self._file = -1
        if file >= 0:
            os.close(file)

    async def settle(self) -> None:
        """Remove the name from the journal, after the commit. Does not wait for it."""
        if self._is_in_journal:
            self._is_in_journal = False
            self._backend.leave_soon(self.name)

    def _leave(self) -> None:
        """Remove the name from the journal once: another write of the same blob may have its own entry."""
        if self._is_in_journal:
            self._is_in_journal = False
            self._backend.journal.leave(self.name)

    async def discard(self) -> None:
        """Remove the file and the journal entry, even if the caller is cancelled."""
        if self._ending is None:
            self._ending = asyncio.create_task(self._discard(), name=f"discard {self.name}")
        await shielded(self._ending)

    async def _discard(self) -> None:
        if self._running is not None:
            # Wait first: the thread may still create, write or rename the file.
            await asyncio.wait((self._running,))
            self._running.exception()  # otherwise asyncio logs it as never retrieved

        try:
            await self._backend.clean_up(self._remove)
        except Unavailable:
            log.warning("blob %s will not be removed until the next startup", self.name)

    def _remove(self) -> None:
        try:
            self._close()
        except OSError as error:
            log.warning("blob %s: %s", self.name, error.strerror)

        try:
            if self._path is not None:
                self._backend.remover.remove(Path(self._path))
        except OSError as error:
            log.warning("blob %s will not be removed until the next startup: %s", self.name, error.strerror)
        else:
            # Only after the removal: a file that remains is found by its journal entry.
            self._leave()
