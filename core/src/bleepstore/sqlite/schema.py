"""Opens a database: creates its ``tables``, or checks their version and converts them."""

from __future__ import annotations

import logging
import os
import shutil
import sqlite3
from collections.abc import Callable
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.apply.usage_counters import count_all, has_damaged_counters
from bleepstore.sqlite.checksums.row_checksums import (
    TRUSTED,
    attach_empty_checksums,
    begin_checksums,
    has_checksum_tables,
)
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED, row_checksum
from bleepstore.sqlite.ddl.tables import ADDED_COLUMNS, ADDITIONS, DDL, MIGRATIONS
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.files.file_modes import keep_private
from bleepstore.sqlite.files.wal_mismatch import FoldedNote
from bleepstore.sqlite.integrity import SALVAGE, record_hidden_damage, with_remedy

SCHEMA_VERSION = 2
FEATURE_LEVEL = 25
"""The highest ``level`` of the commands, and of the entries in a cluster's log, that this version knows."""
FIRST_LEVEL = 4
"""The level of a new store."""
APPLICATION_ID = 0x426C6570
"""``Blep``, in the header of the database file: it identifies a database of BleepStore."""
LOG_BYTES = 64 * 1024 * 1024
"""Size to which SQLite truncates the write-ahead log after a checkpoint."""

OLDEST_SQLITE = (3, 33)
"""The first version with UPDATE FROM, see https://sqlite.org/lang_update.html."""
SPACE_FOR_CHECKSUMS = 1024 * 1024
"""With fewer free bytes, the checksum tables could take the space that deletions need."""

log = logging.getLogger("bleepstore.sqlite")


def connect(path: Path, *, read_only: bool) -> sqlite3.Connection:
    """A connection in autocommit mode. Any thread can use it, but only one at a time."""
    mode = "ro" if read_only else "rwc"
    if read_only and not os.access(path.parent, os.W_OK):
        mode += "&immutable=1"  # SQLite cannot make the log's index there, and there is no log (``snapshot``)
    connection = sqlite3.connect(
        f"{file_uri(path)}?mode={mode}",
        uri=True,
        isolation_level=None,
        check_same_thread=False,
        cached_statements=256,
        timeout=10.0,
    )
    try:
        connection.create_function("seal", -1, row_checksum, deterministic=True)
        connection.execute("PRAGMA mmap_size = 0")
        connection.execute(f"PRAGMA cache_size = {-2048 if read_only else -4096}")
    except BaseException:
        connection.close()
        raise
    return connection


def open_writer(
    path: Path, *, durable: bool, new_store_id: Callable[[], str], checksums_can_wait: bool = False
) -> sqlite3.Connection:
    """The writer's connection. Makes the database if it does not exist.

    ``checksums_can_wait``: on a full disk, a store without checksum tables is opened without them.
    Raises :class:`MetadataFailed` if the file is not a BleepStore database of this version, or does not match
    its write-ahead log; OSError if it cannot be made.
    """
    if sqlite3.sqlite_version_info < OLDEST_SQLITE:
        needed = ".".join(map(str, OLDEST_SQLITE))
        raise MetadataFailed(f"SQLite {needed} or newer is needed; this Python has {sqlite3.sqlite_version}")
    FoldedNote(path).check()
    keep_private(path)
    connection: sqlite3.Connection | None = None
    try:
        connection = connect(path, read_only=False)
        new = _check(connection, path)
        if new:
            if not durable:
                connection.execute("PRAGMA synchronous = OFF")  # making a database syncs it a dozen times
            _make_shrinkable(connection)
        connection.execute("PRAGMA journal_mode = WAL").fetchone()
        # Some builds of SQLite overwrite deleted rows. Then a deletion would write as many bytes as its
        # object had.
        connection.execute("PRAGMA secure_delete = FAST").fetchone()
        # A long read makes the log grow. After it has ended, the next checkpoint truncates the file.
        connection.execute(f"PRAGMA journal_size_limit = {LOG_BYTES}")
        connection.execute("PRAGMA fullfsync = ON")
        connection.execute("PRAGMA checkpoint_fullfsync = ON")
        if durable:
            connection.execute("PRAGMA synchronous = FULL")
        if new:
            _create(connection, new_store_id())
        else:
            migrate(connection)
            if _replaces_checksums(connection):
                record_hidden_damage(path)
            if (
                checksums_can_wait
                and not has_checksum_tables(connection)
                and not _add_checksum_tables(connection, path)
            ):
                log.warning(
                    "%s: the disk is full, so row checksums are not added until the next restart", path
                )
                attach_empty_checksums(connection)
        begin_checksums(connection)
        if not durable:
            connection.execute("PRAGMA synchronous = NORMAL")
    except (sqlite3.Error, UnicodeDecodeError) as error:
        if connection is not None:
            connection.close()
        raise MetadataFailed(f"{path}: {with_remedy(error)}") from error
    except BaseException:
        if connection is not None:
            connection.close()
        raise
    return connection


def _replaces_checksums(connection: sqlite3.Connection) -> bool:
    """Whether checksums will be replaced. A backfill that was interrupted inside a table only continues."""
    query = f"{TRUSTED} AND (tables = {len(CHECKSUMMED)} OR k1 IS NOT NULL)"
    return has_checksum_tables(connection) and connection.execute(query).fetchone() is None


def _add_checksum_tables(connection: sqlite3.Connection, path: Path) -> bool:
    """Add the checksum tables. Returns whether the disk had space for them."""
    disk = shutil.disk_usage(path.parent)
    if disk.free < SPACE_FOR_CHECKSUMS:
        return False
    try:
        begin_checksums(connection)
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode not in (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_WRITE):  # of a quota
            raise
        return False
    return True


def _make_shrinkable(connection: sqlite3.Connection) -> None:
    """Allow an empty database to return free pages to the disk (see ``shrinking``).

    Call this first: SQLite ignores the setting once the file has any content, unless it is rebuilt.
    """
    connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
    if connection.execute("PRAGMA page_count").fetchone() != (0,):  # a previous start was interrupted here
        connection.execute("VACUUM")


def _check(connection: sqlite3.Connection, path: Path) -> bool:
    (application,) = connection.execute("PRAGMA application_id").fetchone()
    (version,) = connection.execute("PRAGMA user_version").fetchone()
    (tables,) = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
    if tables == 0:
        return True
    if application != APPLICATION_ID:
        raise MetadataFailed(f"{path}: is an SQLite database, but not a BleepStore database")
    if version != SCHEMA_VERSION and version not in MIGRATIONS:
        raise MetadataFailed(
            f"{path}: has schema version {version}, but this BleepStore reads version {SCHEMA_VERSION}: use "
            "a newer release"
        )
    row = connection.execute("SELECT feature_level FROM state").fetchone()
    if row is None:
        raise MetadataFailed(f"{path}: is damaged: its table 'state' is empty; {SALVAGE}")
    level = row[0]
    if level > FEATURE_LEVEL:
        raise MetadataFailed(
            f"{path}: needs feature level {level}, but this BleepStore supports {FEATURE_LEVEL}: use a newer "
            "release"
        )
    return False


def migrate(connection: sqlite3.Connection) -> None:
    """Convert the tables to this schema version, with one transaction per version."""
    (version,) = connection.execute("PRAGMA user_version").fetchone()
    for older in range(version, SCHEMA_VERSION):
        try:
            connection.executescript(
                f"BEGIN IMMEDIATE;{MIGRATIONS[older]}PRAGMA user_version = {older + 1};COMMIT;"
            )
        except sqlite3.Error:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            raise
    connection.executescript(ADDITIONS)
    for table, column, kind in ADDED_COLUMNS:
        if column not in {name for _, name, *_ in connection.execute(f"PRAGMA table_info({table})")}:
            connection.execute(f"ALTER TABLE {table} ADD COLUMN {column} {kind}")
    if is_damaged := has_damaged_counters(connection):
        log.warning(
            "the counters in the table state are damaged, so the usage of all buckets is being recounted"
        )
    if is_damaged or connection.execute("SELECT 1 FROM state WHERE counted != seq").fetchone():
        count_all(connection)  # release 0.1 left `counted` behind `seq`


def _create(connection: sqlite3.Connection, store_id: str) -> None:
    connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
    connection.executescript(
        f"BEGIN;{DDL}PRAGMA user_version = {SCHEMA_VERSION};"
        f"INSERT INTO state VALUES (1, '{store_id}', {FIRST_LEVEL}, 0, 0, 0, '[]');COMMIT;"
    )
