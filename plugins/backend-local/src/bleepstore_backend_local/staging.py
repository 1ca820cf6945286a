"""Writes a blob to a file in ``tmp/``, and publishes it by renaming the file.

File operations run in threads, one at a time for each blob. While a piece is written, the next one is
received. Readers cannot find the blob before it is renamed. It is durable after its folder is synced too.

If a caller is cancelled, it stops waiting, but the operation in the thread continues. The next operation on
the blob starts after it. So a file is never closed during a write, and never removed during its renaming.
Failed writes and syncs are not repeated: after a failed sync, the kernel may regard pages as clean that are
not on the disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import sys
import threading
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

from bleepstore.shares import SharedThreads
from bleepstore.storage import Blob, Buffer, StagedBlob, Unavailable

from bleepstore_backend_local.faults import faults
from bleepstore_backend_local.file_removal import FileRemover
from bleepstore_backend_local.format import BlockSums
from bleepstore_backend_local.journal import Journal
from bleepstore_backend_local.system_calls import begin_writing

WRITE_BEHIND = 4 * 1024 * 1024
"""For large blobs the disk starts to write each time after this many bytes, while the rest is received."""
LARGE = 32 * 1024 * 1024
"""From this size on, a blob is large. Smaller ones, such as most parts of uploads, often arrive several at a
time. If all their files were synced at once, all clients would wait for the disk, and then the disk for all
clients. So they are synced one after the other: 1 GiB in parts of 16 MiB is uploaded a quarter faster."""
SMALL = 4 * 1024 * 1024
"""Up to this size, files are synced at the same time, because the file system joins their syncs."""
WRITERS = 16
"""Number of threads for writes. A file system can sync many files at once. Reads use other threads, so that
they do not wait for syncs."""
MAX_UNWRITTEN = 32 * 1024 * 1024
"""If more bytes than this wait to be written, for all blobs together, each write waits until its own piece
is in the file."""

P = ParamSpec("P")
T = TypeVar("T")

log = logging.getLogger("bleepstore.local")


class BlobFolder:
    """The folder of the blobs, and the threads that write them."""

    journal: Journal

    def __init__(self, root: Path, *, durable: bool) -> None:
        """``durable``: sync published blobs."""
        self.durable = durable
        self.sparse = False
        """Whether folders in ``blobs/`` are created only when they are needed."""
        self.unwritten = 0
        """Number of bytes that :meth:`LocalStaged.write` has received and that are not in a file yet."""
        self.label_failed = False
        """Whether a label of this process could not be written."""
        self.remover = FileRemover()
        self._root = root
        self._syncing = threading.Lock()
        """Held while a blob between SMALL and LARGE is synced."""
        self._writers = SharedThreads(WRITERS, "bleepstore-write", spare=1)

    def path(self, name: str) -> Path:
        """The path of a published blob."""
        return self._root / "blobs" / name[-2:] / name

    def temporary(self, name: str) -> Path:
        """The path of a blob that is being written."""
        return self._root / "tmp" / name

    def written(self, size: int) -> None:
        """Subtract ``size`` bytes that are in a file now."""
        self.unwritten -= size

    def sync(self, file: int, size: int) -> None:
        """Write the content of a blob's file to the disk."""
        with self._syncing if SMALL < size < LARGE else contextlib.nullcontext():
            sync_file(file)

    def label(self, file: int, name: str, label: bytes) -> None:
        """Label the file of a blob. The first failure is logged, and the write continues."""
        try:
            _label_writer()(file, name, label)
        except OSError as error:
            if not self.label_failed:
                self.label_failed = True
                log.warning(
                    "%s: a file cannot get an extended attribute (%s): objects are not affected, but if "
                    "metadata.db is damaged, `bleepstore salvage` cannot tell the key of such a file",
                    self._root,
                    error.strerror or error,
                )

    def in_thread(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> asyncio.Future[T]:
        """Run file operations of a write in a thread. Raises Unavailable if the backend is stopped."""
        try:
            return asyncio.wrap_future(self._writers.submit(work, *args, **kwargs))
        except RuntimeError as error:
            raise Unavailable(f"{self._root}: the server is stopping") from error


class LocalStaged(StagedBlob):
    """A blob that is being written to the local disk."""

    def __init__(
        self, backend: BlobFolder, name: str, size: int | None = None, label: bytes | None = None
    ) -> None:
        """``size``: the expected size, if it is known."""
        self.name = name
        self._label = label
        self._writes_behind = backend.durable and (size is None or size >= LARGE)
        self._backend = backend
        self._temporary = backend.temporary(name)
        self._sums = BlockSums()
        self._file = -1
        self._begun = 0
        """Number of bytes that the disk has started to write."""
        self._noted = False
        """Whether the journal contains the name for this write."""
        self._path: Path | None = None
        """The current path of the file that this write created. Another write may create another copy."""
        self._running: asyncio.Future[Any] | None = None
        self._ending: asyncio.Task[None] | None = None

    async def write(self, data: Buffer) -> None:
        """Append a piece. Returns before it is written. Raises the error of the previous piece."""
        await self._finish()
        backend, size = self._backend, len(data)
        self._running = backend.in_thread(self._write, bytes(data))
        backend.unwritten += size
        self._running.add_done_callback(lambda _: backend.written(size))
        if backend.unwritten > MAX_UNWRITTEN:
            await self._finish()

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
            write_all(self._file, data)
            if self._writes_behind and self._sums.size - self._begun >= WRITE_BEHIND:
                self._begin_writing()

    def _begin_writing(self) -> None:
        begin_writing(self._file, self._begun, self._sums.size - self._begun)
        self._begun = self._sums.size

    def _create(self) -> None:
        self._backend.journal.enter(self.name)
        self._noted = True
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
        self._file = os.open(self._temporary, flags, 0o600)
        self._path = self._temporary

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
            write_all(self._file, self._sums.trailer(self.name))
            if self._label is not None:  # after the data, which needs the last free block more
                self._backend.label(self._file, self.name, self._label)
            durable = self._backend.durable
            if durable:
                self._backend.sync(self._file, self._sums.size)
            self._close()
            target = self._backend.path(self.name)
            if self._backend.sparse:
                target.parent.mkdir(mode=0o700, exist_ok=True)
            self._path = self._temporary.rename(target)
            if durable:
                sync_folder(target.parent)

    def _close(self) -> None:
        # Even if close(2) fails, the descriptor is closed, and another file may get its number.
        file, self._file = self._file, -1
        if file >= 0:
            os.close(file)

    async def settle(self) -> None:
        """Remove the name from the journal, after the commit. Does not wait for it."""
        with contextlib.suppress(Unavailable):
            self._backend.in_thread(self._leave)

    def _leave(self) -> None:
        """Remove the name from the journal once: another write of the same blob may have its own entry."""
        noted, self._noted = self._noted, False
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
            await self._backend.in_thread(self._remove)
        except Unavailable:
            log.warning("blob %s is not removed before the next start", self.name)

    def _remove(self) -> None:
        try:
            self._close()
        except OSError as error:
            log.warning("blob %s: %s", self.name, error.strerror)
        try:
            if self._path is not None:
                self._backend.remover.remove(self._path)
        except OSError as error:
            log.warning("blob %s is not removed before the next start: %s", self.name, error.strerror)
        else:
            self._leave()


@cache
def _label_writer() -> Callable[[int, str, bytes], None]:
    """An idle server does not need the module, and a PUT should not pay for an import statement."""
    from bleepstore_backend_local.label_attribute import write_label

    return write_label


def write_all(file: int, data: bytes) -> None:
    """Write all of ``data``. One call may write only a part of it, for example if the disk is almost full."""
    view = memoryview(data)
    while view:
        view = view[os.write(file, view) :]


def sync_file(file: int) -> None:
    """Write the content and size of a file to the disk."""
    if sys.platform == "darwin":
        import fcntl

        fcntl.fcntl(file, fcntl.F_FULLFSYNC)
    else:
        os.fdatasync(file)


def sync_folder(folder: Path) -> None:
    """Write the file names of a folder to the disk."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
