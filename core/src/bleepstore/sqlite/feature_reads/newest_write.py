"""Finds the time of the newest write in a database, for a store that has not recorded its clock."""

from __future__ import annotations

import asyncio
import contextlib
import sqlite3
from pathlib import Path

from bleepstore.metadata import MetadataUnavailable
from bleepstore.metadata.write_times import TIME_DIGITS, time_in_name
from bleepstore.sqlite.schema import connect

_TIMES = (
    ("buckets", "created"),
    ("current", "modified"),
    ("history", "modified"),
    ("history", "since"),
    ("write_times", "at"),
    ("uploads", "created"),
    ("parts", "modified"),
)
_WITH_BLOBS = ("current", "history", "segments")
"""An imported object has an old date, but the name of its blob has the time of the import."""


async def search_newest_write(database: Path, before: int) -> int | None:
    """Run :func:`newest_write` in a thread. Raises MetadataUnavailable."""
    # It has its own connection and thread, so that listings do not wait.
    is_abandoned = False

    def search() -> int | None:
        with contextlib.closing(connect(database, read_only=True)) as connection:
            connection.set_progress_handler(lambda: is_abandoned, 100_000)
            return newest_write(connection, before)

    try:
        return await asyncio.to_thread(search)
    except sqlite3.Error as error:
        raise MetadataUnavailable(f"the metadata cannot be read: {error}") from error
    finally:
        is_abandoned = True


def newest_write(connection: sqlite3.Connection, before: int) -> int | None:
    """The time of the newest write up to ``before``, in milliseconds since 1970. It reads all versions."""
    times = [_highest(connection, table, column, before) for table, column in _TIMES]
    last_name = f"{before:0{TIME_DIGITS}x}g"
    for table in _WITH_BLOBS:
        name = _highest(connection, table, "blob", last_name, "AND length(blob) = 32")
        times.append(time_in_name(name) if isinstance(name, str) else None)
    return max((time for time in times if isinstance(time, int)), default=None)


def _highest(
    connection: sqlite3.Connection, table: str, column: str, limit: object, rule: str = ""
) -> object:
    """The highest value up to ``limit``; ``None`` if the table is damaged, or an older backup lacks it."""
    query = f"SELECT max({column}) FROM {table} WHERE {column} <= ? {rule}"
    try:
        return connection.execute(query, (limit,)).fetchone()[0]
    except sqlite3.DatabaseError as error:
        code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_CORRUPT)  # it is missing for invalid UTF-8
        if code & 0xFF not in (sqlite3.SQLITE_ERROR, sqlite3.SQLITE_CORRUPT):
            raise
    return None
