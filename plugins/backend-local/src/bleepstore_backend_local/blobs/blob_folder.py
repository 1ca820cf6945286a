"""The folder of the blobs on one disk: their paths, their removal, and the threads that write them."""

# A *blob* holds bytes of objects. Its file is written in tmp/, and *published* by renaming it into blobs/.
# During that time, its name is in the *journal* of the writing process. It is *settled*, and leaves the
# journal, after its metadata is committed. Its *label* is an extended attribute with bucket and key.
# A *direct* write bypasses the page cache.
#
# The first disk of a store is `root_dir`. Each *further* disk uses a subclass, which copes with a disk that
# is missing or hangs.
#
# `remove` deletes the blob that it is given: the caller must know that no object uses it. `remove_unfinished`
# deletes the files that dead processes left in tmp/. After a stop, writes are refused with Unavailable.

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import cache, partial
from pathlib import Path
from typing import ParamSpec, TypeVar

from bleepstore.shares import SharedThreads
from bleepstore.storage import Blob, Unavailable
from bleepstore.storage.disk_files import file_calls
from bleepstore.storage.processor_count import processors

from bleepstore_backend_local.blobs.blob_paths import blob_path, temporary_path
from bleepstore_backend_local.blobs.direct_writes import DirectWriter
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.file_removal import FileRemover
from bleepstore_backend_local.blobs.journal import Journal, is_name
from bleepstore_backend_local.blobs.reading import LocalReader, released_if_cancelled
from bleepstore_backend_local.blobs.write_buffers import WriteBuffers

WRITERS = 16
"""Number of threads for writes. A file system can sync many files at once. Reads use other threads, so that
they do not wait for syncs."""
NODE_THREADS = 8
"""Number of threads for reads in a cluster node. As many others delete and move files."""
HASHERS = max(2, min(processors(), WRITERS))
"""Number of these threads that hash at the same time. More than processors only interrupt each other."""
DISK_TIMEOUT = 10.0
"""Seconds after which a further disk that does not answer counts as missing."""

P = ParamSpec("P")
T = TypeVar("T")

log = logging.getLogger("bleepstore.local")


class BlobFolder:
    """The folder of the blobs, and the threads that write them."""

    journal: Journal
    database: Path | None = None
    """The path of ``metadata.db``, if it is known. Only ``root_dir`` has it."""

    def __init__(self, root: Path, *, durable: bool, disk_timeout: float = DISK_TIMEOUT) -> None:
        self.durable = durable
        """Whether blobs are synced when they are published."""
        self.disk_timeout = disk_timeout
        self.sparse = False
        """Whether folders in ``blobs/`` are created only when they are needed."""
        self.unwritten = 0
        """Number of bytes that writes have received and that are not in a file yet."""
        self.label_failed = False
        """Whether a label of this process could not be written."""

        self.direct_size = 0
        """Blobs of at least this many bytes are written past the page cache. With 0, none is."""
        self.direct_on_btrfs = False
        """Whether that also applies on Btrfs, which does not compress direct writes."""
        self._is_btrfs: bool | None = None
        """It is ``None`` until it is first needed."""
        self._refused_direct_writes = False
        self.buffers = WriteBuffers()

        self.remover = FileRemover()
        self._root = root
        self.root = root.as_posix() if "?" in root.drive else str(root)  # after \\?\, Windows accepts no /
        """The root as a string: pathlib's joins take longer than the system calls of a read or write."""

        self._writers = SharedThreads(WRITERS, "bleepstore-write", spare=1)
        self._readers: Executor | None = None
        """The threads of :meth:`call`. ``None`` selects those of the event loop."""
        self._changers: Executor | None = None
        """The threads of :meth:`change`."""
        self._hashers = threading.Semaphore(HASHERS)
        self._hashing = 0
        """Number of pieces that are being hashed or wait for it."""
        self._calls = 0
        """Number of calls of :meth:`in_thread` that have not ended."""
        self._settled = deque[str]()
        """Names that the next of these calls removes from the journal."""

    def use_own_threads(self) -> None:
        """Leave the event loop's threads to the metadata, which must not wait for this disk."""
        # A frozen file system still serves reads, so changes must not take their threads.
        self._readers = SharedThreads(NODE_THREADS, "bleepstore-read", spare=1, user_spare=1)
        self._changers = SharedThreads(NODE_THREADS, "bleepstore-change")

    def path(self, name: str) -> Path:
        """The path of a published blob. Raises BlobMissing for an invalid name."""
        return Path(blob_path(self.root, name))

    def temporary(self, name: str) -> Path:
        """The path of a blob that is being written. Raises BackendFailed for an invalid name."""
        return Path(temporary_path(self.root, name))

    def create(self, path: str) -> int:
        """Create a file in ``tmp/``, and return its descriptor. Raises OSError."""
        return file_calls.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)

    def writes_directly(self, size: int | None) -> bool:
        """Whether a blob of this size bypasses the page cache. With ``None``, it may become large enough."""
        return self.direct_size > 0 and (size is None or size >= self.direct_size)

    def direct_writer(self, file: int, size: int | None) -> DirectWriter | None:
        """The writer for the new file of a blob for which :meth:`writes_directly` is true.

        ``None``: this disk uses the page cache. Call it in a thread, because the disk may hang.
        """
        if self._prefers_page_cache:
            return None
        return DirectWriter(file, size, self.direct_size, self.buffers, self._note_refusal)

    @property
    def _prefers_page_cache(self) -> bool:
        if self.direct_on_btrfs:
            return False
        if self._is_btrfs is None:
            from bleepstore_backend_local.blobs.mount_table import type_of

            self._is_btrfs = type_of(self._root) == "btrfs"
        return self._is_btrfs

    def _note_refusal(self) -> None:
        """Log the first refusal. Each file tries again, because the refusal may concern only one write."""
        if not self._refused_direct_writes:
            self._refused_direct_writes = True
            log.info(
                "%s: the file system refuses direct writes (storage.local.direct_write_size): large "
                "uploads use the page cache, which takes more CPU time",
                self._root,
            )

    def remove(self, name: str) -> None:
        """Remove the finished and the unfinished file of a blob, if they exist. Raises StorageFault."""
        with faults(name):
            self.remover.remove(self.path(name))
            self.remover.remove(self.temporary(name))

    def remove_unfinished(self) -> None:
        """Remove the files in ``tmp/`` that no living process writes. Raises OSError."""
        # List the files before the journals are read. A write enters its journal before it creates its file,
        # so each listed file of a running write is in a journal. The other order could remove a new file.
        unfinished = {path.name for path in (self._root / "tmp").iterdir() if is_name(path.name.encode())}
        being_written = self.journal.living()
        failure: OSError | None = None
        for name in unfinished - being_written:
            try:
                self.remover.remove(self.temporary(name))
            except OSError as error:  # the other files are still removed
                error.strerror = f"cannot remove tmp/{name}: {error.strerror}"
                failure = error
        if failure is not None:
            raise failure

    async def call(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run file operations other than writes in a thread."""
        return await asyncio.get_running_loop().run_in_executor(self._readers, partial(work, *args, **kwargs))

    async def change(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run work that changes the disk in a thread."""
        # A further disk overrides this, so that it still serves reads if the work hangs.
        return await asyncio.get_running_loop().run_in_executor(
            self._changers, partial(work, *args, **kwargs)
        )

    async def delete_file(self, name: str) -> None:
        """Call :meth:`remove` in a thread. Raises StorageFault."""
        await self.remover.wait_for_backlog()
        await self.change(self.remove, name)

    async def clean_up(self, work: Callable[[], None]) -> None:
        """Run the last operation of a failed write in a thread. Raises Unavailable."""
        await self.in_thread(work)

    async def open_file(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> LocalReader:
        """Open the file of a blob on this disk, in a thread. Raises StorageFault."""
        path = blob_path(self.root, blob.name)
        opening = asyncio.get_running_loop().run_in_executor(
            self._readers, lambda: LocalReader.open(path, blob, start, length, from_disk=from_disk)
        )
        reader = await released_if_cancelled(opening)
        reader.executor = self._readers
        return reader

    def written(self, size: int) -> None:
        """Subtract ``size`` bytes that are in a file now."""
        self.unwritten -= size

    def leave_soon(self, name: str) -> None:
        """Remove a name from the journal. On a busy server another write does it, which saves a thread."""
        self._settled.append(name)
        self._leave_if_idle()

    def _leave_if_idle(self) -> None:
        if self._settled and self._calls == 0:
            with contextlib.suppress(Unavailable):
                self.in_thread(self._leave_settled)

    def _leave_settled(self) -> None:
        with contextlib.suppress(IndexError):  # another thread took the last name
            while self._settled:
                self.journal.leave(self._settled.popleft())

    def _end_writes(self) -> None:
        """Wait for the running operations, and accept no more."""
        self._writers.shutdown()
        self._leave_settled()

    def label(self, file: int, name: str, label: bytes) -> None:
        """Label the file of a blob. The first failure is logged, and the write continues."""
        try:
            _label_writer()(file, name, label)
        except OSError as error:
            if not self.label_failed:
                self.label_failed = True
                log.warning(
                    "%s: cannot set an extended attribute on a file (%s): objects are not affected, but if "
                    "metadata.db is damaged, `bleepstore salvage` cannot determine the object key of such "
                    "a file",
                    self._root,
                    error.strerror or error,
                )

    def in_thread(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> asyncio.Future[T]:
        """Run file operations of a write in a thread. Raises Unavailable if the backend is stopped."""

        def call() -> T:
            self._leave_settled()
            return work(*args, **kwargs)

        running = asyncio.wrap_future(self._submit(call))
        self._calls += 1
        running.add_done_callback(self._call_ended)
        return running

    def _call_ended(self, _: object) -> None:
        self._calls -= 1
        self._leave_if_idle()

    def hash_and_write(self, verify: Callable[[], None], write: Callable[[], None]) -> asyncio.Future[None]:
        """Call both functions in threads. The future is done when neither runs. Raises Unavailable."""
        # Hashing and writing at the same time needs two processors for each piece, including this one.
        is_busy = 2 * (self._hashing + 1) > HASHERS
        if is_busy:
            running = self.in_thread(self._hash_before, verify, write)
        else:
            # The hash begins first. It takes longer, and the checksums of the write hold the GIL.
            hashing = self._submit(partial(self._hash, verify))
            try:
                running = self.in_thread(_write_during, write, hashing)
            except Unavailable as error:
                # The hash is already submitted, and the future must not be done before it is.
                running = asyncio.ensure_future(_raise_after(hashing, error))

        self._hashing += 1
        running.add_done_callback(self._hashed)
        return running

    def _hashed(self, _: object) -> None:
        self._hashing -= 1

    def _hash(self, verify: Callable[[], None]) -> None:
        with self._hashers:
            verify()

    def _hash_before(self, verify: Callable[[], None], write: Callable[[], None]) -> None:
        self._hash(verify)
        write()  # outside the semaphore: a slow disk must not stop the hashing of other pieces

    def _submit(self, work: Callable[[], T]) -> Future[T]:
        try:
            return self._writers.submit(work)
        except RuntimeError as error:
            raise Unavailable(f"{self._root}: the server is stopping, or cannot start a thread") from error


def _write_during(write: Callable[[], None], hashing: Future[None]) -> None:
    try:
        write()
    finally:
        hashing.result()  # if both fail, the error of the hash is raised


async def _raise_after(hashing: Future[None], error: Exception) -> None:
    await asyncio.wrap_future(hashing)
    raise error


@cache
def _label_writer() -> Callable[[int, str, bytes], None]:
    # An idle server does not need the module, and a PUT should not pay for an import statement.
    from bleepstore_backend_local.blobs.label_attribute import write_label

    return write_label
