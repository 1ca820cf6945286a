"""Removes a store that was created and never used, as a refused start leaves it.

Such a store would block ``bleepstore restore``, and look like the result of a loss.
"""

from __future__ import annotations

import contextlib
import sqlite3
from collections.abc import Collection, Sequence
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.metadata._store_layout import configured_buckets as configured_buckets
from bleepstore.metadata._store_layout import lock_path as lock_path
from bleepstore.settings import Settings
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.integrity import find_damage
from bleepstore.sqlite.schema import APPLICATION_ID, connect
from bleepstore.sqlite.system_files import is_system_entry, remove_tree
from bleepstore.sqlite.wal_damage import DamagedLog, check_log_unless_served

STORE_ID = "store-id"
"""The file in which the local backend has the id of its store."""
_CONTENTS = ("current", "history", "uploads", "inline", "iam", "jobs")
"""Tables with rows that only clients create."""
_LOGS = ("wal", "journal")
_WITHOUT_DATA = ("shm", "folded", "reserve", "socket", "port", "readers", "writer")
"""Endings of the files next to a database that each start creates again."""


def files_with_data(database: Path) -> Sequence[Path]:
    """The files next to a database that may have data: its log, and the files of a cluster's node."""
    harmless = {_next_to(database, ending) for ending in (*_WITHOUT_DATA, "server")}
    logs = {_next_to(database, ending) for ending in _LOGS}
    others = sorted(set(database.parent.glob(f"{database.name}-*")) - harmless)
    return [path for path in others if path not in logs or _size(path)]


def _size(log: Path) -> int:
    try:
        return log.stat().st_size
    except FileNotFoundError:  # another worker has just created the database
        return 0


def is_unused(database: Path, objects: Path | None, buckets: Collection[str]) -> bool:
    """Whether an intact database has no objects, uploads, users or jobs, and no other buckets than these.

    ``objects``: the folder of the local backend. Raises OSError.
    """
    has_data = files_with_data(database)
    if not set(has_data) <= {_next_to(database, ending) for ending in _LOGS}:
        return False
    if not database.stat().st_size:
        return not has_data  # SQLite would delete the log
    try:
        check_log_unless_served(database, durable=True)  # damage may hide all objects
        with contextlib.closing(connect(database, read_only=True)) as connection:
            tables = {name for (name,) in connection.execute("SELECT name FROM sqlite_master")}
            if not tables:
                return True
            if connection.execute("PRAGMA application_id").fetchone() != (APPLICATION_ID,):
                return False
            for table in tables.intersection(_CONTENTS):
                # An idle server records its clock, and a new cluster its storage.
                rule = "WHERE name NOT IN ('clock', 'storage-founding')" if table == "iam" else ""
                if connection.execute(f"SELECT 1 FROM {table} {rule} LIMIT 1").fetchone():
                    return False
            if any(name not in buckets for (name,) in connection.execute("SELECT name FROM buckets")):
                return False
            if find_damage(connection):
                return False
    except (sqlite3.Error, UnicodeDecodeError, DamagedLog):
        return False
    own = _own_id_file(database, objects)
    return own is None or not has_blobs(own.parent)


def has_blobs(root: Path) -> bool:
    """Whether the blob folders of the local backend on one disk have anything but system files."""
    return any(
        not is_system_entry(path) and not is_system_entry(path.parent) for path in root.glob("blobs/*/*")
    )


def remove_store(database: Path, objects: Path | None) -> None:
    """Remove an unused database, if there is one, and the files next to it except the server's lock.

    The caller must hold this lock. Raises OSError.
    """
    if (own := _own_id_file(database, objects)) is not None:
        own.unlink()  # first: without the database, nothing would show that this id is unused
    for path in (*(_next_to(database, ending) for ending in (*_LOGS, *_WITHOUT_DATA)), database):
        if path.is_dir():
            remove_tree(path)
        else:
            path.unlink(missing_ok=True)


def discard_new_store(database: Path, objects: Path | None, settings: Settings) -> None:
    """Remove the store that a refused start has created, unless a process or a client has used it."""
    with contextlib.suppress(OSError, MetadataFailed):
        lock = directory_locks.take_store(lock_path(database)) if database.exists() else None
        if lock is not None:
            with lock:
                if is_unused(database, objects, configured_buckets(settings)):
                    remove_store(database, objects)
                    lock_path(database).unlink()


def _own_id_file(database: Path, objects: Path | None) -> Path | None:
    """The file with the id of the store in ``objects``, if that is the id of this database."""
    if objects is None:
        return None
    with (
        contextlib.suppress(sqlite3.Error, OSError, UnicodeDecodeError),
        contextlib.closing(connect(database, read_only=True)) as connection,
    ):
        stored = (objects / STORE_ID).read_text().split(" ")[0]
        if connection.execute("SELECT 1 FROM state WHERE store_id = ?", (stored,)).fetchone():
            return objects / STORE_ID
    return None


def _next_to(database: Path, ending: str) -> Path:
    return database.with_name(f"{database.name}-{ending}")
