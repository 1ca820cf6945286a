"""The paths of blobs, and the threads that hash and write them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from functools import cache
from pathlib import Path
from typing import ParamSpec, TypeVar

from bleepstore.shares import SharedThreads
from bleepstore.storage import Unavailable

from bleepstore_backend_local.file_removal import FileRemover
from bleepstore_backend_local.journal import Journal

WRITERS = 16
"""Number of threads for writes. A file system can sync many files at once. Reads use other threads, so that
they do not wait for syncs."""
HASHERS = max(2, min(os.cpu_count() or 1, WRITERS))
"""Number of these threads that hash at the same time. More than processors only interrupt each other."""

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
        """Number of bytes that writes have received and that are not in a file yet."""
        self.label_failed = False
        """Whether a label of this process could not be written."""
        self.remover = FileRemover()
        self._root = root
        self.root = str(root)
        """For each read and write: to join paths with pathlib takes longer than the system calls."""
        self._writers = SharedThreads(WRITERS, "bleepstore-write", spare=1)
        self._hashers = threading.Semaphore(HASHERS)
        self._hashing = 0
        """Number of pieces that are being hashed or wait for it."""
        self._calls = 0
        """Number of calls of :meth:`in_thread` that have not ended."""
        self._settled = deque[str]()
        """Names that the next of these calls removes from the journal."""

    def path(self, name: str) -> Path:
        """The path of a published blob."""
        return self._root / "blobs" / name[-2:] / name

    def temporary(self, name: str) -> Path:
        """The path of a blob that is being written."""
        return self._root / "tmp" / name

    def written(self, size: int) -> None:
        """Subtract ``size`` bytes that are in a file now."""
        self.unwritten -= size

    def leave_soon(self, name: str) -> None:
        """Remove a name from the journal. On a busy server another write does it, which saves a thread."""
        self._settled.append(name)
        self._leave_if_idle()

    def _leave_if_idle(self) -> None:
        if self._settled and not self._calls:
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
                    "%s: a file cannot get an extended attribute (%s): objects are not affected, but if "
                    "metadata.db is damaged, `bleepstore salvage` cannot tell the key of such a file",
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
        if 2 * (self._hashing + 1) > HASHERS:  # there are not two processors for each piece
            running = self.in_thread(self._hash_before, verify, write)
        else:
            writing = self._submit(write)
            try:
                running = self.in_thread(self._hash_during, verify, writing)
            except Unavailable as error:
                running = asyncio.ensure_future(_raise_after(writing, error))
        self._hashing += 1
        running.add_done_callback(self._hashed)
        return running

    def _hashed(self, _: object) -> None:
        self._hashing -= 1

    def _hash_before(self, verify: Callable[[], None], write: Callable[[], None]) -> None:
        with self._hashers:
            verify()
        write()  # a slow disk must not stop the hashing

    def _hash_during(self, verify: Callable[[], None], writing: Future[None]) -> None:
        try:
            with self._hashers:
                verify()
        finally:
            writing.exception()  # waits: the file must not be closed during the write
        writing.result()

    def _submit(self, work: Callable[[], T]) -> Future[T]:
        try:
            return self._writers.submit(work)
        except RuntimeError as error:
            raise Unavailable(f"{self._root}: the server is stopping, or cannot start a thread") from error


async def _raise_after(writing: Future[None], error: Exception) -> None:
    await asyncio.wrap_future(writing)
    raise error


@cache
def _label_writer() -> Callable[[int, str, bytes], None]:
    """An idle server does not need the module, and a PUT should not pay for an import statement."""
    from bleepstore_backend_local.label_attribute import write_label

    return write_label
