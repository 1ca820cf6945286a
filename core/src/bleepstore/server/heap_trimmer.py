"""Returns freed memory to the system every few seconds instead of at each ``free``.

glibc returns a large buffer to the system when it is freed. For the next buffer the kernel must clear new
pages, which takes a third of the time of a 1 MB upload. So the heap keeps freed memory (mallopt(3)) and is
trimmed (malloc_trim(3)) when it has grown much, and when the process is idle again. That returns 3 MB after
one object of 10 MiB. Other C libraries do not have these calls and are not changed. Only the server's own
processes use this module: a program that embeds the application keeps its allocator as it is.
"""

from __future__ import annotations

import asyncio
import os
import time

from bleepstore.interprocess import system

INTERVAL = 10.0
"""Seconds between measurements of the memory."""
GROWTH = 32 * 1024 * 1024
"""Bytes by which the process may grow after its start before the heap is trimmed under load."""
IDLE_LOAD = 0.02
"""Seconds of processor time per second up to which the process is idle."""
IDLE_SECONDS = 2
"""Seconds for which the process must be idle before the heap is trimmed."""
IDLE_GROWTH = 256 * 1024
"""Bytes by which an idle process may grow before the heap is trimmed again."""
MAX_FREE = 64 * 1024 * 1024
"""Maximum number of free bytes at the end of the heap. glibc returns more than that immediately."""
LARGEST = 8 * 1024 * 1024
"""Bytes of the largest buffer that the heap keeps. glibc returns larger ones immediately."""

# Parameters of mallopt, from malloc.h
M_TRIM_THRESHOLD = -1
M_MMAP_THRESHOLD = -3
M_ARENA_MAX = -8


class HeapTrimmer:
    def __init__(self) -> None:
        keep_freed_memory()
        trim()
        self._at_start = self._when_idle = resident_bytes()
        self._next = 0.0
        self._processor_time = time.process_time()
        self._idle_seconds = 0

    def look(self) -> None:
        """Trim if it is time. The server calls this each second."""
        before, self._processor_time = self._processor_time, time.process_time()
        if self._processor_time - before > IDLE_LOAD:
            self._idle_seconds = self._when_idle = 0  # the work may free memory without growth
        else:
            self._idle_seconds += 1
        loop = asyncio.get_running_loop()
        if self._idle_seconds >= IDLE_SECONDS and resident_bytes() > self._when_idle + IDLE_GROWTH:
            trim()
            self._when_idle = resident_bytes()
            self._processor_time = time.process_time()
        elif loop.time() >= self._next:
            self._next = loop.time() + INTERVAL
            if resident_bytes() > self._at_start + GROWTH:
                loop.run_in_executor(None, trim)


def resident_bytes() -> int:
    """Memory of this process, or 0 if the system has no ``/proc``."""
    return system.resident_bytes() or 0


def use_one_heap() -> None:
    """Make all threads allocate from the main heap. Call it before the first thread starts.

    Otherwise glibc gives each thread a heap of its own, and ``trim`` cannot return the free end of such a
    heap: a worker kept tens of MB after load. Threads rarely wait for each other's allocations, because most
    are made under Python's own lock.
    """
    if not _set_by_operator("arena_max") and not _set_by_operator("arena_test"):
        _mallopt(M_ARENA_MAX, 1)


def _set_by_operator(tunable: str) -> bool:
    tunables = (item.partition("=")[0] for item in os.environ.get("GLIBC_TUNABLES", "").split(":"))
    return bool(os.environ.get(f"MALLOC_{tunable.upper()}")) or f"glibc.malloc.{tunable}" in tunables


def keep_freed_memory() -> None:
    _mallopt(M_MMAP_THRESHOLD, LARGEST)
    _mallopt(M_TRIM_THRESHOLD, MAX_FREE)


def _mallopt(parameter: int, value: int) -> None:
    if (mallopt := system.c_function("mallopt")) is not None:
        mallopt(parameter, value)


def trim() -> None:
    if (malloc_trim := system.c_function("malloc_trim")) is not None:
        malloc_trim(0)
