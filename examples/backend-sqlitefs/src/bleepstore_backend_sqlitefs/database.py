"""The SQLite file, and the only thread that uses it.

::

    store     the store id
    blobs     a row for each blob, with its state: 0 being written, 1 published, 2 settled
    pieces    the data of blobs: PIECE bytes in each row except the last, with their CRC-32
    aside     blobs that scrub moved to quarantine or trash, with their new names

Pieces are committed without a sync. Publishing a blob syncs the write-ahead log, and with it all its pieces.
"""

from __future__ import annotations

import asyncio
import os
import sqlite3
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

from bleepstore.storage import BackendFailed, Damaged, OutOfSpace, Unavailable

T = TypeVar("T")

PIECE = 256 * 1024
"""Bytes in each row of ``pieces``."""
WRITTEN, PUBLISHED, SETTLED = range(3)
_TABLES = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS store(id TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS blobs(
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, size INTEGER, state INTEGER NOT NULL,
    process TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS blobs_in_flight ON blobs(process) WHERE state < 2;
CREATE TABLE IF NOT EXISTS pieces(
    blob INTEGER NOT NULL, n INTEGER NOT NULL, crc INTEGER NOT NULL, data BLOB NOT NULL, PRIMARY KEY(blob, n)
    ) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS aside(place TEXT PRIMARY KEY, blob INTEGER NOT NULL);
"""
_KINDS = {
    "SQLITE_FULL": OutOfSpace,
    "SQLITE_BUSY": Unavailable,
    "SQLITE_CORRUPT": Damaged,
    "SQLITE_NOTADB": Damaged,
}


@contextmanager
def faults(what: str) -> Iterator[None]:
    """Convert SQLite and OS errors to the storage contract's exceptions."""
    try:
        yield
    except sqlite3.Error as error:
        # Extended codes begin with the basic one, for example SQLITE_CORRUPT_INDEX.
        code = "_".join(getattr(error, "sqlite_errorname", "").split("_")[:2])
        raise _KINDS.get(code, BackendFailed)(f"{what}: {error}") from error
    except OSError as error:
        raise BackendFailed(f"{what}: {error.strerror or error}") from error


class Database:
    """The SQLite file. All calls run in one thread, in the order in which they were made."""

    connection: sqlite3.Connection

    def __init__(self, path: Path, *, durable: bool) -> None:
        self._path = path
        self._durable = durable
        self._opened: os.stat_result | None = None
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="bleepstore-sqlitefs")

    async def run(self, what: str, work: Callable[..., T], *arguments: Any) -> T:
        """Run ``work`` in the thread. Work that is cancelled is completed before the next call."""

        def guarded() -> T:
            with faults(what):
                self._check_file()
                return work(*arguments)

        try:
            future = asyncio.get_running_loop().run_in_executor(self._thread, guarded)
        except RuntimeError as error:
            raise Unavailable(f"{what}: the backend is stopped") from error
        future.add_done_callback(lambda done: done.cancelled() or done.exception())
        await asyncio.wait((future,))  # a cancelled wait does not cancel the call
        return future.result()

    def _check_file(self) -> None:
        """SQLite continues to use a file that was deleted or replaced, and later writes would be lost."""
        if self._opened is None:
            return
        if not self._path.exists():
            raise Unavailable(f"{self._path}: does not exist")
        if not os.path.samestat(self._path.stat(), self._opened):
            raise Unavailable(f"{self._path}: was replaced by another file; restart the server")

    def open(self) -> None:
        """Open the file and create missing tables. Call this and all methods below in the thread."""
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self.connection = sqlite3.connect(
            self._path, isolation_level=None, check_same_thread=False, timeout=5
        )
        self.connection.executescript(_TABLES)
        self._opened = self._path.stat()

    def close(self) -> None:
        """Wait for running work and close the file. Idempotent. Do not call it in the thread."""
        self._thread.shutdown()
        if hasattr(self, "connection"):
            self.connection.close()

    @contextmanager
    def transaction(self, *, sync: bool = False) -> Iterator[sqlite3.Connection]:
        """A transaction, which is durable after the block if ``sync`` is set."""
        sync = sync and self._durable
        self.connection.execute(f"PRAGMA synchronous = {'FULL' if sync else 'NORMAL'}")
        self.connection.execute("BEGIN IMMEDIATE")
        try:
            yield self.connection
            self.connection.execute("COMMIT")
        except BaseException:
            if self.connection.in_transaction:
                self.connection.execute("ROLLBACK")
            raise

    def one(self, query: str, *values: Any) -> Any:
        """The first row, or ``None``."""
        return self.connection.execute(query, values).fetchone()

    def all(self, query: str, *values: Any) -> list[Any]:
        return self.connection.execute(query, values).fetchall()
