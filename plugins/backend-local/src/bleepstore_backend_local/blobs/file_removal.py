"""Removes files, and frees the space of large ones gradually, so that syncs of other files are not delayed.

The caller decides which file is removed. Its name is always unlinked at once. A large file stays open, and a
thread then truncates it in *steps*. If the process ends, the kernel frees the rest.
"""

# On ext4, above all with the mount option `discard`, syncs wait while the blocks of a file are freed.
#
# Truncating would destroy the data for readers and hard links. So a step runs only if the file has no name,
# and under a write lease. Linux grants the lease only if no other descriptor or mapping of any process has
# the file open (fcntl(2), "Leases"). Otherwise the file is closed unchanged, which has the effect of a plain
# unlink.

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import cache
from pathlib import Path

MIB = 1024 * 1024
LARGE = 16 * MIB
"""Files up to this size are only unlinked. It is also the size of a step if there is a backlog."""
STEP = 4 * MIB
"""Bytes that one step frees."""
BACKLOG_BYTES = 512 * MIB
"""There is a *backlog* if this many bytes wait to be freed. Steps are then larger and have no pauses."""
BACKLOG_FILES = 16
"""There is also a backlog if this many files wait."""
OVERDUE = 5.0
"""If there is a backlog after this many seconds of steps, they grow to LARGEST_STEP. Each step waits for the
writes before it, so small steps could fall behind the clients."""
LARGEST_STEP = 128 * MIB
"""The size of an extent of ext4. Such steps are as fast as an unlink."""
MAX_FILES = 64
"""Maximum number of waiting files. Each needs a descriptor. Further files are freed at once."""
MIN_FREE = 2048 * MIB
"""If the disk has fewer free bytes, files are freed at once."""
DELAY = 0.1
"""Seconds from the unlink to the first step. A lease does not detect an open(2) that has found the name and
is still running."""
FILE_SYSTEMS = frozenset({"ext4"})
"""Steps are used only here. On network, FUSE and overlay file systems, a lease does not detect readers of the
underlying file."""


class FileRemover:
    """Removes files. The methods are thread-safe. Its thread runs only while files wait."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._files: deque[tuple[int, float]] = deque()
        """The descriptor of each waiting file, with the time of its first step."""
        self._sizes: dict[int, int] = {}
        """The remaining bytes by descriptor."""
        self._thread: threading.Thread | None = None
        self._closed = threading.Event()

    def remove(self, path: Path) -> None:
        """Unlink a file, if it exists. Does not wait for the steps. Raises OSError."""
        # Open it first: the descriptor keeps the unlink from freeing all blocks at once.
        large_file = _open_if_large(path)
        if large_file is None:
            path.unlink(missing_ok=True)
            return

        file, size = large_file
        is_queued = False
        try:
            path.unlink(missing_ok=True)
            is_queued = self._enqueue(file, size)
        finally:
            if not is_queued:
                os.close(file)

    async def wait_for_backlog(self) -> None:
        """Wait until there is no backlog. Call it before each of many removals, to limit unfreed space."""
        await _wait_while(self._has_backlog)

    async def wait_until_freed(self) -> None:
        """Wait for the steps of all files."""
        await _wait_while(lambda: self._thread is not None)

    def close(self, patience: float | None = None) -> None:
        """Free the waiting files at once. Later removals have no steps. Idempotent.

        ``patience``: the maximum number of seconds to wait for it.
        """
        with self._lock:
            self._closed.set()
            thread = self._thread
        if thread is not None:
            thread.join(patience)

    def _has_backlog(self) -> bool:
        with self._lock:
            return len(self._files) >= BACKLOG_FILES or sum(self._sizes.values()) >= BACKLOG_BYTES

    def _enqueue(self, file: int, size: int) -> bool:
        """Hand a descriptor to the thread. If this returns false, the caller must close it."""
        with self._lock:
            if self._closed.is_set() or len(self._files) >= MAX_FILES:
                return False

            if self._thread is None:
                thread = threading.Thread(target=self._run, name="bleepstore-remove", daemon=True)
                try:
                    thread.start()
                except RuntimeError:  # the limit of threads is reached
                    return False
                self._thread = thread

            self._files.append((file, time.monotonic() + DELAY))
            self._sizes[file] = size
            return True

    def _run(self) -> None:
        overdue = time.monotonic() + OVERDUE
        while True:
            with self._lock:
                if not self._files:
                    self._thread = None
                    return
                file, due = self._files[0]  # it stays in the queue, and so counts for the backlog

            self._closed.wait(due - time.monotonic())  # a sleep that `close` interrupts
            with contextlib.suppress(OSError):  # such as a refused lease: closing frees the file too
                self._shorten(file, overdue)

            # Forget the descriptor before it is closed, because the next file may get its number.
            with self._lock:
                self._files.popleft()
                del self._sizes[file]
            with contextlib.suppress(OSError):
                os.close(file)

    def _shorten(self, file: int, overdue: float) -> None:
        """Shorten a file until one step is left, or until it must be freed at once."""
        status = os.fstat(file)
        # A hard link still needs the content. One check is enough: a file without a name cannot get one.
        if status.st_nlink > 0:
            return

        size = status.st_size
        while not self._closed.is_set() and _has_space(file):
            began = time.monotonic()
            has_backlog = self._has_backlog()
            if not has_backlog:
                step = STEP
            elif began < overdue:
                step = LARGE
            else:
                step = LARGEST_STEP

            # Cut between pages. A page that is cut is zeroed, and sendfile(2) may still be sending it.
            size = (size - 1) // step * step
            if size <= 0:
                return
            _truncate_if_unused(file, size)
            with self._lock:
                self._sizes[file] = size

            if not has_backlog:
                # Pause as long as the step took, which leaves the disk to other syncs half of the time.
                self._closed.wait(time.monotonic() - began)


async def _wait_while(condition: Callable[[], bool]) -> None:
    while condition():  # noqa: ASYNC110 - the thread knows no event loop
        await asyncio.sleep(0.005)


def _open_if_large(path: Path) -> tuple[int, int] | None:
    """Open a file that is worth the steps, and return descriptor and size. ``None`` for other files."""
    with contextlib.suppress(OSError):
        status = path.lstat()
        frees_much = status.st_size > LARGE and status.st_nlink == 1
        if frees_much and _file_system(status.st_dev) in FILE_SYSTEMS and _has_space(path):
            # O_NONBLOCK: do not wait for the lease of another program, such as a file server.
            flags = os.O_WRONLY | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK
            return os.open(path, flags), status.st_size
    return None


def _truncate_if_unused(file: int, size: int) -> None:
    """Truncate a file. Raises OSError if it is open elsewhere, or if this cannot be determined."""
    if sys.platform != "linux":
        raise OSError("only Linux has leases")
    import fcntl

    # An open(2) during the lease sends a signal. The default, SIGIO, would end the process.
    fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
    fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    try:
        os.ftruncate(file, size)
    finally:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)


def _has_space(file: int | Path) -> bool:
    disk = os.statvfs(file)
    return disk.f_bavail * disk.f_frsize >= MIN_FREE


@cache
def _file_system(device: int) -> str:
    """The type of the file system on a device (proc_pid_mountinfo(5)). Raises OSError except on Linux."""
    if not hasattr(os, "major"):
        raise OSError("this system has no device numbers")
    number = f"{os.major(device)}:{os.minor(device)}".encode()
    for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n"):
        # ID PARENT MAJOR:MINOR ROOT MOUNT_POINT OPTIONS... - TYPE SOURCE OPTIONS
        fields = line.split(b" ")
        if len(fields) > 2 and fields[2] == number:
            _, _, after_dash = line.partition(b" - ")
            file_system, _, _ = after_dash.partition(b" ")
            return file_system.decode(errors="replace")
    return ""
