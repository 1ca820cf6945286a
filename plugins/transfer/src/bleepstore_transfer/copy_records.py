"""Records which state of a source each imported object has, so that a later pass need not read either.

The file is disposable. Without it, a pass compares digests or bytes again, and deletes nothing. A record
counts only while the store has the same write of the object, so a record that is out of date is harmless.
"""

from __future__ import annotations

import os
import sqlite3
import zlib
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectEntry, ObjectProperties, ObjectRecord
from bleepstore.terminal import CommandFailed, print_error

FILE = "imports.db"
BUSY_TIMEOUT = 60
"""Seconds to wait for another import."""
SCHEMA = """
PRAGMA journal_mode = WAL;
PRAGMA synchronous = NORMAL;
CREATE TABLE IF NOT EXISTS origins (id INTEGER PRIMARY KEY, source, bucket, UNIQUE (source, bucket));
CREATE TABLE IF NOT EXISTS copies (
    origin, key, token, md5, state, write, mount, is_complete, is_verified, may_lack_tags,
    PRIMARY KEY (origin, key)
) WITHOUT ROWID;
"""


class Copy(NamedTuple):
    """An object of the store that had the same bytes as its source."""

    token: str
    """The :attr:`Item.token` of the source."""
    md5: str
    """The MD5 of the source's bytes. ``""`` if another digest has shown that they are the same."""
    state: str
    """The result of :func:`state_of`."""
    write: str = ""
    """The result of :func:`write_of`, if an import wrote it. Other objects are never deleted."""
    mount: str = ""
    """See :meth:`Source.mount_of`."""
    is_complete: bool = False
    """Whether it has all metadata and locks of the source."""
    is_verified: bool = False
    """Whether its stored bytes were read and compared."""
    may_lack_tags: bool = False
    """Whether the credentials could not read the source's tags."""


def state_of(services: Services, bucket: BucketRecord, stored: ObjectRecord | ObjectEntry) -> str:
    """A text that changes with an object of the store, also if its bucket or the store was recreated."""
    if services.objects._lists_cloud:  # a served bucket drops its rows, and creates them again
        assert isinstance(stored, ObjectRecord)
        return f"{bucket.created} {stored.token} {stored.size}"
    return listed_state(bucket, stored.etag, stored.size, stored.modified)


def listed_state(bucket: BucketRecord, etag: str, size: int, modified: int) -> str:
    return f"{bucket.created} {etag} {size} {modified}"


def write_of(properties: ObjectProperties, seq: int = 0) -> str:
    """A text for the changes that no listing shows: new tags, a new ACL, or with ``seq`` any other write."""
    return f"{seq} {zlib.crc32(repr((properties.tags, properties.acl)).encode())}"


class CopyRecords:
    """The copies of one source, by the name of their bucket in the store."""

    def __init__(self, db: sqlite3.Connection, origin_of: Callable[[str], str], *, dry_run: bool) -> None:
        self._db = db
        self._origin_of = origin_of
        self._dry_run = dry_run
        self._id = cache(self._find_id)

    def _find_id(self, bucket: str) -> int | None:
        query = "SELECT id FROM origins WHERE source = ? AND bucket = ?"
        found = self._db.execute(query, self._origin(bucket)).fetchone()
        return None if found is None else int(found[0])

    def _origin(self, bucket: str) -> tuple[bytes, str]:
        return os.fsencode(self._origin_of(bucket)), bucket  # a path need not be valid text

    def has(self, bucket: str) -> bool:
        """Whether a pass has recorded objects of this source in a bucket."""
        return self._id(bucket) is not None

    def get(self, bucket: str, key: str) -> Copy | None:
        query = "SELECT * FROM copies WHERE origin = ? AND key = ?"
        found = self._db.execute(query, (self._id(bucket), key)).fetchone()
        return None if found is None else Copy(*found[2:])

    def page(self, bucket: str, after: str, limit: int) -> dict[str, Copy]:
        """The next records by key, in the order of a listing."""
        query = "SELECT * FROM copies WHERE origin = ? AND key > ? ORDER BY key LIMIT ?"
        return {row[1]: Copy(*row[2:]) for row in self._db.execute(query, (self._id(bucket), after, limit))}

    def put(self, bucket: str, key: str, copy: Copy) -> None:
        if self._dry_run:
            return
        if not self.has(bucket):
            self._db.execute("INSERT OR IGNORE INTO origins VALUES (NULL, ?, ?)", self._origin(bucket))
            self._id.cache_clear()
        query = "REPLACE INTO copies VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
        self._db.execute(query, (self._id(bucket), key, *copy))

    def remove(self, bucket: str, key: str) -> None:
        self._db.execute("DELETE FROM copies WHERE origin = ? AND key = ?", (self._id(bucket), key))


@contextmanager
def open_records(
    directory: Path | None, origin_of: Callable[[str], str], *, dry_run: bool
) -> Iterator[CopyRecords]:
    """Open the records in a data directory. Raises CommandFailed."""
    path = None if directory is None else directory / FILE
    try:
        db = _connect(path, dry_run=dry_run)
    except (OSError, sqlite3.Error) as error:
        raise CommandFailed(f"{path}: cannot be opened: {getattr(error, 'strerror', error)}") from error
    with closing(db):
        try:
            yield CopyRecords(db, origin_of, dry_run=dry_run)
        except sqlite3.Error as error:
            raise CommandFailed(f"cannot record the import in {path} or a temporary file: {error}") from error


def _connect(path: Path | None, *, dry_run: bool) -> sqlite3.Connection:
    if path is not None and path.exists() and _is_damaged(path):
        print_error(f"{path} is damaged, so this pass compares all objects again and deletes none")
        if dry_run:
            path = None
        else:
            path.unlink()
    if path is None or (dry_run and not path.exists()):
        path = Path(":memory:")
    elif not path.exists():
        path.touch(0o600)
    db = sqlite3.connect(path, timeout=BUSY_TIMEOUT, isolation_level=None)
    db.executescript(SCHEMA)
    return db


def _is_damaged(path: Path) -> bool:
    with closing(sqlite3.connect(path, timeout=BUSY_TIMEOUT)) as db:
        try:
            return bool(db.execute("PRAGMA quick_check(1)").fetchone() != ("ok",))
        except sqlite3.OperationalError:  # a lock or a missing permission is no damage
            raise
        except sqlite3.DatabaseError:
            return True
