"""What a node knows about one target. It is in ``DIR/backups/``, because it must not change the store.

The record saves listings and downloads. Without it, the next run lists the target and begins a new base.

::

    lock             one command at a time works on the target
    record.db        facts, and names of blobs. A damaged one is replaced
    runs             the ids of the runs that may have written a point, and the services that had points
    base.ID.hashes   a hash of each page of the newest base
    copy.*           the work files of a run
    survey.db        the work file of the daily check
    reported.*       the files that ``backups check`` has found to be bad
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import sqlite3
from collections.abc import Iterable, Iterator
from pathlib import Path

from bleepstore.sqlite.integrity import find_damage, is_damage
from bleepstore.sqlite.schema import connect
from bleepstore.storage.disk_files import file_calls, lock, make_folder, open_lock, write_file
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.settings import spelling_of

FOLDER = "backups"
MAX_RUNS = 10_000
_TABLES = """
    CREATE TABLE IF NOT EXISTS facts (name TEXT PRIMARY KEY, value);
    CREATE TABLE IF NOT EXISTS unsent (name BLOB PRIMARY KEY, size INTEGER NOT NULL) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS sent (name BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS vanished (name BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS in_base (name BLOB PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS in_copy (name BLOB PRIMARY KEY) WITHOUT ROWID;
"""


class Busy(CommandFailed):
    """Another command of this node works on the target."""


class LocalRecord:
    """Names of blobs are 16 bytes here. All methods block, and raise sqlite3.Error and OSError."""

    def __init__(self, folder: Path, database: sqlite3.Connection) -> None:
        self.folder = folder
        self.database = database
        self.sent = Names(database, "sent")
        """The blobs that the target has."""
        self.vanished = Names(database, "vanished")
        """The blobs that the target has lost. If they are in ``sent`` again, the next check reports them."""
        self.in_base = Names(database, "in_base")
        """The blobs of the base with the id in the fact ``base``."""
        self.in_copy = Names(database, "in_copy")
        """The blobs of the database that is being saved."""
        self.unsent = UnsentBlobs(database)

    def fact(self, name: str) -> str | bytes | int | None:
        row = self.database.execute("SELECT value FROM facts WHERE name = ?", (name,)).fetchone()
        return None if row is None else row[0]

    def note(self, **facts: str | bytes | int | None) -> None:
        with _transaction(self.database):
            self.database.executemany("INSERT OR REPLACE INTO facts VALUES (?, ?)", facts.items())

    def forget_blobs(self) -> None:
        """The target is another one, or another copy of the store may have pruned it."""
        with _transaction(self.database):
            self.sent.clear()
            self.vanished.clear()
            self.note(sent_as_of=None)

    def has_written(self, run: str) -> bool:
        return any(line.partition(" ")[0] == run for line in self._runs())

    def note_run(self, run: str) -> None:
        """Call this before the point is published. Otherwise a kill would make it look like another's."""
        self._add_line(run)

    def had_points(self, service: str) -> bool:
        """Whether a point was published at this URL of this service."""
        return f"published {_digest(service)}" in self._runs()

    def note_published(self, service: str) -> None:
        if not self.had_points(service):
            self._add_line(f"published {_digest(service)}")

    def _runs(self) -> list[str]:
        with contextlib.suppress(FileNotFoundError):
            return (self.folder / "runs").read_text(errors="replace").splitlines()
        return []

    def _add_line(self, line: str) -> None:
        lines = [*self._runs(), line]
        kept = [*(one for one in lines[:-MAX_RUNS] if one.startswith("published")), *lines[-MAX_RUNS:], ""]
        write_file(self.folder / "runs", "\n".join(kept).encode())

    def page_hashes(self, base: str) -> Path | None:
        """The file with the hashes of a base, if it is the last one that this node has written."""
        path = self.folder / f"base.{base}.hashes"
        return path if self.fact("base") == base and path.is_file() else None

    def note_base(self, base: str, page_hashes: Path) -> None:
        """The database that is being saved is now the base. The file of its hashes is moved."""
        for path in self.folder.glob("base.*"):
            path.unlink()
        file_calls.replace(page_hashes, self.folder / f"base.{base}.hashes")
        with _transaction(self.database):
            self.in_base.clear()
            self.database.execute("INSERT INTO in_base SELECT name FROM in_copy")
            self.note(base=base)


class UnsentBlobs:
    """The names and sizes of the blobs that a run must send."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database

    def clear(self) -> None:
        self._database.execute("DELETE FROM unsent")

    def add(self, blobs: Iterable[tuple[bytes, int]]) -> None:
        """It leaves out those that the target has."""
        statement = "INSERT OR IGNORE INTO unsent SELECT ?, ? WHERE ? NOT IN sent"
        with _transaction(self._database):
            self._database.executemany(statement, ((name, size, name) for name, size in blobs))

    def totals(self) -> tuple[int, int]:
        """The number of the blobs, and of their bytes."""
        count, size = self._database.execute("SELECT count(*), total(size) FROM unsent").fetchone()
        return count, int(size)

    def __iter__(self) -> Iterator[tuple[bytes, int]]:
        query = "SELECT name, size FROM unsent WHERE name > ? ORDER BY name LIMIT 1000"
        after = b""
        while rows := self._database.execute(query, (after,)).fetchall():
            yield from rows
            after = rows[-1][0]


class Names:
    """A set of names in a table. A million of them would need too much memory."""

    def __init__(self, database: sqlite3.Connection, table: str) -> None:
        self._database = database
        self._table = table

    def __contains__(self, name: bytes) -> bool:
        return self._run("SELECT 1 FROM {} WHERE name = ?", name).fetchone() is not None

    def __len__(self) -> int:
        return int(self._run("SELECT count(*) FROM {}").fetchone()[0])

    def __iter__(self) -> Iterator[bytes]:
        return (name for (name,) in self._run("SELECT name FROM {}"))

    def without(self, other: Names) -> Iterator[bytes]:
        return (name for (name,) in self._run(f"SELECT name FROM {{}} WHERE name NOT IN {other._table}"))  # noqa: S608 - constants

    def count_without(self, other: Names) -> int:
        return sum(1 for _ in self.without(other))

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
    """All spellings of a URL share one record and lock, even across services: each run checks the record."""
    folder = folder_of(url)
    return directory / FOLDER / _digest(spelling_of(url) if folder is None else os.path.realpath(folder))


def _digest(text: str) -> str:
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:16]


@contextlib.contextmanager
def locked_record(directory: Path, url: str) -> Iterator[LocalRecord]:
    """One lock covers manual and scheduled runs. Raises :class:`Busy`, OSError, sqlite3.Error."""
    folder = folder_for(directory, url)
    make_folder(folder)
    with open_lock(folder / "lock", create=True) as file:
        if not lock(file):
            raise Busy(f"{url}: another backup or check of this store is running")
        if not _is_intact(path := folder / "record.db"):
            for damaged in folder.glob("record.db*"):
                damaged.unlink()
        path.touch(mode=0o600)
        with contextlib.closing(connect(path, read_only=False)) as database:
            database.executescript(f"BEGIN; {_TABLES} COMMIT;")
            yield LocalRecord(folder, database)


def _is_intact(path: Path) -> bool:
    path.touch(mode=0o600)
    try:
        with contextlib.closing(connect(path, read_only=False)) as database:  # it may have to undo a journal
            return not find_damage(database)
    except UnicodeError:
        return False
    except sqlite3.Error as error:
        if not is_damage(error):
            raise
        return False
