"""Threads load pages into the system's cache before the event loop reads them.

With millions of keys the database is larger than the system's cache, and a disk read on the event loop delays
all requests. So after a read that waited for the disk, threads do the following reads first, many at once and
only to fill the cache. They do so for long enough that the loop spends at most one hundredth of its time
waiting for disks.
"""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from time import monotonic
from typing import Any

from bleepstore.interprocess import system
from bleepstore.sqlite.schema import connect

NOTICEABLE = 0.001
"""Seconds after which a point read is checked for having waited for the disk."""
TIMES = 100
"""Threads prefetch for this many times as long as the loop has waited."""
MAX_DELAY = 5.0
"""Threads prefetch for at most this many seconds."""
THREADS = 16


class PagePrefetcher:
    """The threads, which are started on demand."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self.until = 0.0
        """When prefetching ends; 0 while the loop reads without it."""
        self._blocks = 0
        self._pool = ThreadPoolExecutor(THREADS, thread_name_prefix="bleepstore-cold")
        self._own = threading.local()
        self._connections: list[sqlite3.Connection] = []

    def close(self) -> None:
        """End the threads. Idempotent."""
        self._pool.shutdown()
        for connection in self._connections:
            connection.close()

    @property
    def likely(self) -> bool:
        """Whether the loop has recently waited for the disk."""
        if self.until < monotonic():
            self.until = 0.0
        return self.until > 0

    def took(self, seconds: float) -> None:
        """Note a read that took longer than NOTICEABLE: it waited for the disk, or for a processor."""
        if (blocks := system.blocks_read()) is not None:
            before, self._blocks = self._blocks, blocks
            if self._blocks == before:
                return
        self.until = monotonic() + min(TIMES * seconds, MAX_DELAY)

    async def fetch(self, sql: str, values: tuple[Any, ...]) -> None:
        """Load the pages that a statement reads into the system's cache."""
        await asyncio.get_running_loop().run_in_executor(self._pool, self._read, sql, values)

    def _read(self, sql: str, values: tuple[Any, ...]) -> None:
        connection: sqlite3.Connection | None = getattr(self._own, "connection", None)
        try:
            if connection is None:
                connection = self._own.connection = connect(self._path, read_only=True)
                connection.execute("PRAGMA cache_size = -256")
                self._connections.append(connection)
            connection.execute(sql, values).fetchone()
        except sqlite3.Error:
            return  # the same read on the loop fails too, and reports the error
