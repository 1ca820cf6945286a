"""Removes large files without delaying the syncs of other files.

On ext4, above all with the mount option ``discard``, syncs wait while the blocks of a file are freed. So a
large file is unlinked at once, but stays open, and a thread shortens it in steps. If the process ends, the
kernel frees the rest.

A step runs only if the file has no name, and under a write lease. Linux grants the lease only if no other
descriptor or mapping of any process has the file open (fcntl(2), "Leases"). Otherwise the file is closed
unchanged, which has the effect of a plain unlink. So readers and hard links keep the whole content.
"""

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
BACKLOG_BYTES, BACKLOG_FILES = 512 * MIB, 16
"""If this many bytes or files wait, steps are larger and have no pauses."""
OVERDUE, LARGEST_STEP = 5.0, 128 * MIB
"""If there is a backlog after this many seconds of steps, a step is as large as an extent of ext4. This is as
fast as an unlink. Each step waits for the writes before it, so small steps could fall behind the clients."""
MAX_FILES = 64
"""Maximum number of waiting files. Each needs a descriptor."""
MIN_FREE = 2048 * MIB
"""If the disk has fewer free bytes, files are freed at once."""
DELAY = 0.1
"""Seconds from the unlink to the first step. A lease does not detect an open(2) that has found the name and
is still running."""
FILE_SYSTEMS = frozenset({"ext4"})
"""On network, FUSE and overlay file systems, a lease does not detect readers of the underlying file."""


class FileRemover:
    """The methods are thread-safe. The thread runs only while files wait."""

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
        file, size = _open_if_large(path)
        is_queued = False
        try:
            path.unlink(missing_ok=True)
            is_queued = file >= 0 and self._enqueue(file, size)
        finally:
            if file >= 0 and not is_queued:
                os.close(file)

    async def wait_for_backlog(self) -> None:
        """Call it before each of many removals. It limits the space and the time that waiting files take."""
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
                file, due = self._files[0]
            self._closed.wait(due - time.monotonic())
            with contextlib.suppress(OSError):  # such as a refused lease: closing frees the file too
                self._shorten(file, overdue)
            with self._lock:
                self._files.popleft()
                del self._sizes[file]
            with contextlib.suppress(OSError):
                os.close(file)

    def _shorten(self, file: int, overdue: float) -> None:
        """Shorten a file until one step is left, or until it must be freed at once."""
        status = os.fstat(file)
        if status.st_nlink:  # a file without a name cannot get one again
            return
        size = status.st_size
        while not self._closed.is_set() and _has_space(file):
            began = time.monotonic()
            has_backlog = self._has_backlog()
            step = STEP
            if has_backlog:
                step = LARGE if began < overdue else LARGEST_STEP
            # Cut between pages. A page that is cut is zeroed, and sendfile(2) may still be sending it.
            size = (size - 1) // step * step
            if size <= 0:
                return
            _truncate_if_unused(file, size)
            with self._lock:
                self._sizes[file] = size
            if not has_backlog:
                self._closed.wait(time.monotonic() - began)


async def _wait_while(condition: Callable[[], bool]) -> None:
    while condition():  # noqa: ASYNC110 - the thread knows no event loop
        await asyncio.sleep(0.005)


def _open_if_large(path: Path) -> tuple[int, int]:
    """A descriptor and the size of a file that is worth the steps. The descriptor is -1 for other files."""
    with contextlib.suppress(OSError):
        status = path.lstat()
        is_large = status.st_size > LARGE and status.st_nlink == 1
        if is_large and _file_system(status.st_dev) in FILE_SYSTEMS and _has_space(path):
            # O_NONBLOCK: do not wait for the lease of another program, such as a file server.
            flags = os.O_WRONLY | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK
            return os.open(path, flags), status.st_size
    return -1, 0


def _truncate_if_unused(file: int, size: int) -> None:
    """Raises OSError if the file is open elsewhere, or if this cannot be determined."""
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
        raise OSError("this system has no numbers of devices")
    number = f"{os.major(device)}:{os.minor(device)}".encode()
    for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n"):
        if line.split(b" ")[2:3] == [number]:
            return line.partition(b" - ")[2].partition(b" ")[0].decode(errors="replace")
    return ""
