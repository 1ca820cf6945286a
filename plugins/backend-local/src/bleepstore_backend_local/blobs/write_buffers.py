"""The aligned memory from which direct writes go to one disk.

Each buffer is one huge page, if the kernel grants it: https://docs.kernel.org/admin-guide/mm/transhuge.html
The disk then gets one segment of memory for a megabyte instead of 256, which can double its rate in a virtual
machine.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import mmap
import threading
from collections.abc import Iterator

BUFFER = 2 * 1024 * 1024
"""Size and alignment of a buffer: a huge page of x86-64, and of arm64 with pages of 4 KiB."""
BUFFERS = 4
"""Maximum number of buffers, and so of direct writes that a process sends to a disk at the same time."""
IDLE_SECONDS = 1.0
"""The system gets the buffers back after this time without a direct write."""


class WriteBuffers:
    """A pool of buffers, which are allocated when they are first needed."""

    def __init__(self) -> None:
        self._available = threading.Semaphore(BUFFERS)
        self._unused: list[memoryview] = []
        self._timer: asyncio.TimerHandle | None = None

    @contextlib.contextmanager
    def borrowed(self) -> Iterator[memoryview]:
        """Wait for a buffer, in a thread. It contains the bytes of an earlier write."""
        with self._available:
            try:
                buffer = self._unused.pop()
            except IndexError:
                buffer = _allocate()
            try:
                yield buffer
            finally:
                self._unused.append(buffer)

    def free_when_idle(self) -> None:
        """Restart the timer that frees unused buffers. Call it on the event loop after each direct write."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._unused.clear)


def _allocate() -> memoryview:
    memory = mmap.mmap(-1, 2 * BUFFER, flags=mmap.MAP_PRIVATE)  # only the aligned half is ever touched
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    start = -address % BUFFER
    with contextlib.suppress(AttributeError, OSError):  # the system has no huge pages
        memory.madvise(mmap.MADV_HUGEPAGE, start, BUFFER)
    # The first access may wait while the kernel compacts memory. This one does not hold Python's lock.
    ctypes.memset(address + start, 0, 1)
    return memoryview(memory)[start : start + BUFFER]
