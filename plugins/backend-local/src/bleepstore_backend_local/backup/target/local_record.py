"""What a node knows about one target. It is in ``DIR/backups/``, because it must not change the store.

The record saves listings and downloads. Without it, the next run lists the target and begins a new base.
"""

from __future__ import annotations

import contextlib
import hashlib
import sqlite3
from collections.abc import Iterable, Iterator
from pathlib import Path

from bleepstore.sqlite.schema import connect
from bleepstore.storage.disk_files import lock, make_folder, open_lock
from bleepstore.terminal import CommandFailed

FOLDER = "backups"
MAX_RUNS = 10_000
_TABLES = """
    CREATE TABLE IF NOT EXISTS facts (name TEXT PRIMARY KEY, value);
    CREATE TABLE IF NOT EXISTS runs (id TEXT NOT NULL);
    CREATE TABLE IF NOT EXISTS sent (name BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS in_base (name BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS in_copy (name BLOB PRIMARY KEY) WITHOUT ROWID;
"""


class Busy(CommandFailed):
    """Another command of this node works on the target."""


class LocalRecord:
    """Names of blobs are 16 bytes here. All methods block, and raise sqlite3.Error."""

    def __init__(self, folder: Path, database: sqlite3.Connection) -> None:
        self.folder, self._database = folder, database
        self.sent = Names(database, "sent")
        """The blobs that the target has."""
        self.in_base = Names(database, "in_base")
        """The blobs of the base with the id in the fact ``base``."""
        self.in_copy = Names(database, "in_copy")
        """The blobs of the database that is being saved."""

    def fact(self, name: str) -> str | bytes | int | None:
        row = self._database.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return None if row is None else row[0]

    def note(self, **facts: str | bytes | int | None) -> None:
        with _transaction(self._database):
            self._database.executemany("INSERT OR REPLACE INTO facts VALUES (?, ?)", facts.items())

    def has_written(self, run: str) -> bool:
        return self._database.execute("SELECT 1 FROM runs WHERE id = ?", (run,)).fetchone() is not None

    def note_run(self, run: str) -> None:
        """Call this before the point is published. Otherwise a kill would make it look like another's."""
        with _transaction(self._database):
            newest = self._database.execute("INSERT INTO runs VALUES (?)", (run,)).lastrowid or 0
            self._database.execute("DELETE FROM runs WHERE rowid <= ?", (newest - MAX_RUNS,))

    def note_base(self, base: str, page_hashes: bytes) -> None:
        """The database that is being saved is now the base."""
        with _transaction(self._database):
            self.in_base.clear()
            self._database.execute("INSERT INTO in_base SELECT name FROM in_copy")
            self.note(base=base, page_hashes=page_hashes)


class Names:
    """A set of names in a table. A million of them would need too much memory."""

    def __init__(self, database: sqlite3.Connection, table: str) -> None:
        self._database, self._table = database, table

    def __contains__(self, name: bytes) -> bool:
        return self._run("SELECT 1 FROM {} WHERE name = ?", name).fetchone() is not None

    def __len__(self) -> int:
        return int(self._run("SELECT count(*) FROM {}").fetchone()[0])

    def __iter__(self) -> Iterator[bytes]:
        return (name for (name,) in self._run("SELECT name FROM {}"))

    def without(self, other: Names) -> Iterator[bytes]:
        return (name for (name,) in self._run(f"SELECT name FROM {{}} WHERE name NOT IN {other._table}"))  # noqa: S608 - constants

    def add(self, names: Iterable[bytes]) -> None:
        self._for_each("INSERT OR IGNORE INTO {} VALUES (?)", names)

    def remove(self, names: Iterable[bytes]) -> None:
        self._for_each("DELETE FROM {} WHERE name = ?", names)

    def clear(self) -> None:
        self._run("DELETE FROM {}")

    def _run(self, statement: str, *values: bytes) -> sqlite3.Cursor:
        return self._database.execute(statement.format(self._table), values)

    def _for_each(self, statement: str, names: Iterable[bytes]) -> None:
        with _transaction(self._database):
            self._database.executemany(statement.format(self._table), ((name,) for name in names))


@contextlib.contextmanager
def _transaction(database: sqlite3.Connection) -> Iterator[None]:
    if database.in_transaction:
        yield
        return
    database.execute("BEGIN")
    with database:
        yield


def folder_for(directory: Path, url: str) -> Path:
    return directory / FOLDER / hashlib.sha256(url.rstrip("/").encode()).hexdigest()[:16]


@contextlib.contextmanager
def locked_record(directory: Path, url: str) -> Iterator[LocalRecord]:
    """One lock covers manual and scheduled runs. Raises :class:`Busy`, OSError, sqlite3.Error."""
    folder = folder_for(directory, url)
    make_folder(folder)
    with open_lock(folder / "lock", create=True) as file:
        if not lock(file):
            raise Busy(f"{url}: another backup or check of this store is running")
        (folder / "record.db").touch(mode=0o600)
        with contextlib.closing(connect(folder / "record.db", read_only=False)) as database:
            database.executescript(_TABLES)
            yield LocalRecord(folder, database)
