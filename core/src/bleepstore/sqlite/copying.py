"""Copies a database while a server writes to it, with SQLite's online backup."""

from __future__ import annotations

import contextlib
import os
import secrets
import sqlite3
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from bleepstore.sqlite.concurrency.kept_blobs import write_list
from bleepstore.sqlite.concurrency.read_horizon import BACKUP, ReadHorizon
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.integrity import find_damage, is_damage
from bleepstore.sqlite.schema import connect
from bleepstore.storage.disk_files import open_lock, sync_file

LARGE_PAGES = 65_536
"""A database with more pages (256 MiB) is copied in steps."""
STEP_PAGES = 2048
"""The pages of one step (8 MiB)."""


def copy_database(database: Path, target: Path, *, of_node: bool = False, durable: bool = True) -> None:
    """Copy everything that was committed before the call into a new file, which needs no write-ahead log.

    ``of_node``: the database is that of a cluster's node, and the copy is for a server without a cluster.
    ``durable``: sync the copy. Otherwise it is a temporary file on the disk of the database.
    Raises OSError, and sqlite3.Error, also for a damaged database.
    """
    with (
        contextlib.closing(connect(database, read_only=True)) as source,
        open_lock(target, create=True) as file,  # it is private
        contextlib.closing(connect(target, read_only=False)) as copy,
    ):
        # The copy has a log until its last step. In this mode, SQLite needs no shared mmap for it
        # (https://sqlite.org/wal.html#noshm), which the file system of a backup may lack.
        copy.execute("PRAGMA locking_mode = EXCLUSIVE").fetchone()
        if not durable:
            copy.execute("PRAGMA synchronous = OFF")
        if not durable and source.execute("PRAGMA page_count").fetchall()[0][0] > LARGE_PAGES:
            _copy_in_steps(source, copy, file.fileno())
        else:
            source.backup(copy)
        if findings := find_damage(copy):
            raise sqlite3.DatabaseError(f"the database is damaged: {findings[0]}")
        if of_node:
            leave_cluster(copy)
        copy.execute("PRAGMA journal_mode = DELETE").fetchone()


def _copy_in_steps(source: sqlite3.Connection, copy: sqlite3.Connection, file: int) -> None:
    """Sync each step. Otherwise the system writes the whole copy at once, and commits wait behind it."""
    source.execute("BEGIN")  # without a snapshot, each commit of the server would restart the copy
    source.execute("SELECT count(*) FROM sqlite_master").fetchall()
    source.backup(copy, pages=STEP_PAGES, progress=lambda *_: sync_file(file))
    source.execute("COMMIT")


def first_damage(database: Path) -> str | None:
    """The first finding of :func:`find_damage` in a file. Raises sqlite3.Error if it cannot be read."""
    try:
        with contextlib.closing(connect(database, read_only=True)) as connection:
            connection.execute("BEGIN")  # the trust and the rows must be read from one state
            return next(iter(find_damage(connection)), None)
    except UnicodeDecodeError:  # the message of an error quotes damaged text
        return "the schema is malformed"
    except sqlite3.Error as error:
        if not is_damage(error):
            raise
        return str(error)


def leave_cluster(database: sqlite3.Connection, store_id: str | None = None) -> None:
    """Turn a replica into the database of a server without a cluster; with ``store_id``, of another store."""
    with database:
        database.execute("DELETE FROM notes WHERE name GLOB 'cluster*'")
        database.execute("DELETE FROM log_writers")
        database.execute("UPDATE state SET store_id = coalesce(?, store_id), applied_index = 0", (store_id,))


@contextlib.contextmanager
def garbage_kept(database: Path) -> Iterator[Callable[[Path], None]]:
    """Make the server keep blobs that are deleted from now on, whether it is running or starts later.

    It yields a function, which limits this to the blobs of a copy of the database, or to those that the
    database itself has at that moment. That reads all versions.
    """
    name = f"{BACKUP}{os.getpid()}-{secrets.token_hex(4)}"
    horizon = ReadHorizon(database.with_name(f"{database.name}-readers"), name)
    try:
        with horizon.reading():
            yield partial(_list_blobs, horizon.list_path, database)
    finally:
        horizon.close()


def _list_blobs(path: Path, database: Path, source: Path) -> None:
    query = " UNION ALL ".join(
        f"SELECT CAST(blob AS TEXT) FROM {table} WHERE blob IS NOT NULL AND NOT inline"
        for table in ("current", "history", "segments")
    )
    mode = "mode=ro" if source == database else "immutable=1"  # a copy must not get a write-ahead log
    # Without a list, all blobs are kept. The command itself reports a damaged database or a full disk.
    with (
        contextlib.suppress(OSError, sqlite3.Error),
        contextlib.closing(sqlite3.connect(f"{file_uri(source)}?{mode}", uri=True)) as connection,
    ):
        write_list(path, (blob for (blob,) in connection.execute(query)))
