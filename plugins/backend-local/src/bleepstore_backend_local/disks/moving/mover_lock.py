"""The lock that lets only one process remove duplicate copies. Two could each remove a different copy."""

from __future__ import annotations

import contextlib
import errno
import os
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from pathlib import Path

from bleepstore.storage.disk_files import lock_folder

_running_removals: set[Callable[[], None]] = set()
_taken: set[str] = set()
"""The folders that this process has locked. It keeps tasks apart even if locks do not work."""


class _Lock:
    """A lock on the folder ``journal``, because a full disk may have no space for a lock file."""

    def __init__(self, root: Path | str) -> None:
        self._path = f"{root}/journal"
        self._folder = -1
        self._closing = threading.Lock()

    def take(self) -> bool:
        if self._path in _taken:
            return False
        folder = lock_folder(self._path)
        if folder is None:
            return False
        self._folder = folder
        _taken.add(self._path)
        return True

    def keep_during(self, work: Callable[[], None]) -> None:
        """Run ``work``, and keep the lock until it returns."""
        # The lock lasts until all duplicates of its descriptor are closed (flock(2)).
        with self._closing:
            if self._folder < 0:
                raise OSError(errno.ECANCELED, "this process no longer moves files")
            duplicate = os.dup(self._folder)
        _running_removals.add(work)
        try:
            work()
        finally:
            _running_removals.discard(work)
            os.close(duplicate)

    def close(self) -> None:
        with self._closing:
            folder = self._folder
            self._folder = -1
        if folder >= 0:
            _taken.discard(self._path)
            os.close(folder)


_CURRENT = ContextVar[_Lock]("mover_lock")


@contextlib.contextmanager
def mover_lock(root: Path | str) -> Iterator[bool]:
    """Try to take the lock for the block and its tasks, and yield whether that worked. Raises OSError."""
    with contextlib.closing(_Lock(root)) as lock:
        token = _CURRENT.set(lock)
        try:
            yield lock.take()
        finally:
            _CURRENT.reset(token)


def keeping_lock(removal: Callable[[], None]) -> Callable[[], None]:
    """Wrap a removal for a thread. It begins only during the block of :func:`mover_lock`, and keeps the lock.

    A removal that hangs can end long after its caller gave up. Until then, another mover would see the file,
    and might remove the other copy.
    """
    lock = _CURRENT.get()
    return lambda: lock.keep_during(removal)


def is_kept_by_removal() -> bool:
    """Whether a removal of this process is running, and so keeps the lock."""
    return bool(_running_removals)
