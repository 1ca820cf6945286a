"""Implements ``BuiltInEngine``, which documents these functions. The kernel gets them from the plugin.

An ordinary start calls only :func:`is_trial`, so each of the others imports the modules that it needs.
"""

from __future__ import annotations

import contextlib
import importlib
import json
import os
import sqlite3
from collections.abc import AsyncIterator, Collection
from pathlib import Path

from bleepstore.metadata import MetadataEngine, MetadataFailed
from bleepstore.settings import Settings
from bleepstore.sqlite.files.trial_mark import is_trial as is_trial

_OTHER_PARTS = """
    SELECT DISTINCT blob FROM segments
    WHERE list IN (SELECT list FROM segments WHERE blob IN (SELECT value FROM json_each(?)))"""


def preload() -> None:
    importlib.import_module("bleepstore.sqlite.engine")


def served_bucket(database: Path) -> str | None:
    from bleepstore.sqlite.apply.usage_counters import SERVED_BUCKET_QUERY
    from bleepstore.sqlite.file_uri import file_uri

    if not os.path.isfile(database):  # noqa: PTH113 - Path.is_file can raise
        return None
    # An ordinary connection would rebuild the log's index after a crash.
    uri = f"{file_uri(database)}?mode=ro&immutable=1"
    with (
        contextlib.suppress(sqlite3.Error, UnicodeDecodeError),
        contextlib.closing(sqlite3.connect(uri, uri=True)) as connection,
    ):
        # The schema of a backup is not checked yet, so nothing may run long or build a large value.
        connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, 100_000)
        connection.set_progress_handler(lambda: True, 100_000)
        row = connection.execute(SERVED_BUCKET_QUERY).fetchone()
        return None if row is None else str(row[0])
    return None


def is_unused(database: Path) -> bool:
    from bleepstore.sqlite import unused_store

    return unused_store.is_unused(database, None, ())


def discard_new_store(database: Path, objects: Path | None, settings: Settings) -> None:
    from bleepstore.sqlite import unused_store

    unused_store.discard_new_store(database, objects, settings)


def bucket_names(database: Path, limit: int) -> list[str]:
    try:
        with _connect(database) as connection:
            if not _has_table(connection, "buckets"):  # a first start has crashed
                return []
            return [name for (name,) in connection.execute("SELECT name FROM buckets LIMIT ?", (limit,))]
    except sqlite3.Error as error:
        raise MetadataFailed(str(error)) from error


def source_keys(database: Path) -> set[str]:
    from bleepstore.sqlite import stored_keys

    return stored_keys.source_keys(database)


def iam_document(database: Path, name: str) -> bytes | None:
    with _connect(database) as connection:
        if not _has_table(connection, "iam"):  # databases of release 0.1 lack it
            return None
        row = connection.execute("SELECT body FROM iam WHERE name = ?", (name,)).fetchone()
    return None if row is None else row[0]


def newest_write(database: Path, before: int) -> int | None:
    from bleepstore.sqlite.feature_reads.newest_write import newest_write as search

    with _connect(database) as connection:
        return search(connection, before)


async def other_parts(database: Path, blobs: Collection[str]) -> list[str]:
    from bleepstore.sqlite.scan import Scan

    rows = await Scan(database).rows(_OTHER_PARTS, (json.dumps([*blobs]),))
    return [name for (name,) in rows]


@contextlib.asynccontextmanager
async def open_read_only(
    database: Path, *, in_use: bool = False
) -> AsyncIterator[tuple[MetadataEngine, Path]]:
    from bleepstore.sqlite.snapshot import SnapshotEngine

    engine = SnapshotEngine(database, "", is_checked=True)
    engine.may_be_served = in_use
    try:
        await engine.attach()
        yield engine, engine.database
    finally:
        await engine.stop()


def _connect(database: Path) -> contextlib.closing[sqlite3.Connection]:
    from bleepstore.sqlite.schema import connect

    return contextlib.closing(connect(database, read_only=True))


def _has_table(connection: sqlite3.Connection, name: str) -> bool:
    return connection.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (name,)).fetchone() is not None
