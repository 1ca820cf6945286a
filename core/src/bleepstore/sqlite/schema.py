"""The database: its tables, and opening one.

::

    state             one row: store id, schema version, feature level, seq, applied_index
    buckets           a row per bucket; bucket_documents its sub-resources
    usage             owner, bucket_id -> usage and quota of a bucket; bucket 0: the owner's quota
    overhead          owner, bucket_id -> bytes that a quota counts in addition to the sizes of objects
    current           bucket_id, key -> the current version, which GET, PUT and listings use
    history           bucket_id, key, seq DESC -> older versions and delete markers
    locks             bucket_id, key, seq -> retention and legal hold of a version in either table
    annotations       bucket_id, key, seq, name -> a named text of a version; its value is in inline
    annotation_garbage  values of deleted versions that are still in inline
    inline            bytes of small objects, by blob name, with their CRC32
    blobs             a row only while several rows reference a blob: how many they are
    segments          list, part, n -> a span of a blob; parts has size, ETag and checksum of each part
    uploads           multipart uploads, also completed ones until upkeep deletes them
    deleted_buckets   deleted buckets that had more uploads than one command deletes
    garbage           blobs that no row references since seq (inline ones only if they were in a list)
    intents           bucket_id, key -> a write that is being published upstream (native layout)
    events, sinks     events, and the last event that each sink has taken
    notified_buckets  former notification rules of buckets, for events that still wait
    iam               documents of users, groups and policies, by name
    keys              data keys of encrypted objects, wrapped by a root key or a KMS key
    replication_*     targets of buckets, their queue and their ledger (``metadata.replication``)
    replicas          bucket_id, key, version -> seq of a version that was copied from another bucket
    write_times       bucket_id, key, seq -> when a version was written, if that is not its date
    rename_tokens     client tokens of the latest renames, with their results
    jobs, job_tasks   batch jobs, and the objects of each with their outcomes
    notes             other facts about the store, by name (``first_account``)
    log_writers       the last entry of each writer of a replicated log

If the bytes of a version are one blob, its own row has the name; otherwise ``segments`` has a list. Keys are
UTF-8 bytes, so that SQLite sorts them as S3 does. Times are milliseconds since 1970.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.apply.usage_counters import count_all
from bleepstore.sqlite.file_modes import keep_private
from bleepstore.sqlite.integrity import SALVAGE, with_remedy
from bleepstore.sqlite.wal_mismatch import FoldedNote

SCHEMA_VERSION = 2
FEATURE_LEVEL = 11
"""The highest ``level`` of the commands, and of the entries in a cluster's log, that this version knows."""
FIRST_LEVEL = 4
"""The level of a new store: the previous release can also open it, until a newer feature is used."""
APPLICATION_ID = 0x426C6570
"""``Blep``, in the header of the database file: it identifies a database of BleepStore."""
LOG_BYTES = 64 * 1024 * 1024
"""Size to which SQLite truncates the write-ahead log after a checkpoint."""

_VERSION_COLUMNS = """
    seq         INTEGER NOT NULL,
    version     TEXT,
    size        INTEGER NOT NULL,
    etag        TEXT NOT NULL,
    modified    INTEGER NOT NULL,
    owner       TEXT NOT NULL,
    attributes  TEXT NOT NULL,
    acl         BLOB,
    tags        BLOB,
    blob        TEXT,
    token       TEXT,
    inline      INTEGER NOT NULL DEFAULT 0,
    segments    INTEGER,
    parts       INTEGER NOT NULL DEFAULT 0"""

_INTENTS = """CREATE TABLE intents (
    bucket_id    INTEGER NOT NULL,
    key          BLOB NOT NULL,
    reservation  TEXT NOT NULL,
    holder       TEXT NOT NULL,
    fingerprint  TEXT NOT NULL,
    token        TEXT NOT NULL,
    seq          INTEGER NOT NULL,
    at           INTEGER NOT NULL,
    upload       TEXT,
    command      BLOB NOT NULL,
    growth       INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (bucket_id, key)
) WITHOUT ROWID;
"""

_NOTES = """CREATE TABLE IF NOT EXISTS notes (
    name   TEXT PRIMARY KEY,
    value  TEXT NOT NULL
) WITHOUT ROWID;
"""

_DELETED_BUCKETS = """CREATE TABLE IF NOT EXISTS deleted_buckets (
    id    INTEGER PRIMARY KEY,
    name  TEXT NOT NULL
);
"""

_NOTIFIED_BUCKETS = """CREATE TABLE IF NOT EXISTS notified_buckets (
    until      INTEGER PRIMARY KEY,
    id         INTEGER NOT NULL,
    name       TEXT NOT NULL,
    owner      TEXT NOT NULL,
    region     TEXT NOT NULL,
    created    INTEGER NOT NULL,
    acl        BLOB,
    documents  TEXT NOT NULL,
    body       BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS notified_buckets_by_name ON notified_buckets (name, until);
"""

_IAM = """CREATE TABLE IF NOT EXISTS iam (
    name  TEXT PRIMARY KEY,
    seq   INTEGER NOT NULL,
    body  BLOB NOT NULL
) WITHOUT ROWID;
"""

_KEYS = """CREATE TABLE IF NOT EXISTS keys (
    id            TEXT PRIMARY KEY,
    seq           INTEGER NOT NULL,
    kms_key       TEXT NOT NULL,
    generation    INTEGER NOT NULL,
    provider      TEXT NOT NULL,
    provider_key  TEXT NOT NULL,
    wrapped       BLOB NOT NULL,
    UNIQUE (kms_key, generation)
) WITHOUT ROWID;
"""

_REPLICATION = """CREATE TABLE IF NOT EXISTS replication_targets (
    bucket_id  INTEGER NOT NULL,
    target     TEXT NOT NULL,
    enabled    INTEGER NOT NULL,
    walked     BLOB,
    again      INTEGER NOT NULL DEFAULT 0,
    identity   TEXT NOT NULL DEFAULT '',
    state      TEXT NOT NULL DEFAULT 'working',
    error      TEXT NOT NULL DEFAULT '',
    error_at   INTEGER,
    PRIMARY KEY (bucket_id, target)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS replication_queue (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    target     TEXT NOT NULL,
    state      TEXT NOT NULL,
    rule       TEXT NOT NULL,
    work       INTEGER NOT NULL,
    modified   INTEGER NOT NULL,
    queued     INTEGER NOT NULL,
    changed    INTEGER NOT NULL,
    tried      INTEGER NOT NULL DEFAULT 0,
    error      TEXT,
    error_at   INTEGER,
    PRIMARY KEY (bucket_id, key, seq, target)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS replication_queue_by_state ON replication_queue (bucket_id, target, state, key);
CREATE TABLE IF NOT EXISTS replication_ledger (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    target     TEXT NOT NULL,
    version    TEXT,
    etag       TEXT NOT NULL,
    PRIMARY KEY (bucket_id, key, seq, target)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS replicas (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    version    TEXT NOT NULL,
    seq        INTEGER NOT NULL,
    PRIMARY KEY (bucket_id, key, version)
) WITHOUT ROWID;
"""

_RENAME_TOKENS = """CREATE TABLE IF NOT EXISTS rename_tokens (
    number   INTEGER PRIMARY KEY,
    token    BLOB NOT NULL UNIQUE,
    request  BLOB NOT NULL,
    at       INTEGER NOT NULL,
    version  TEXT
);
"""

_WRITE_TIMES = """CREATE TABLE IF NOT EXISTS write_times (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    at         INTEGER NOT NULL,
    PRIMARY KEY (bucket_id, key, seq)
) WITHOUT ROWID;
"""

_ANNOTATIONS = """CREATE TABLE IF NOT EXISTS annotations (
    bucket_id   INTEGER NOT NULL,
    key         BLOB NOT NULL,
    seq         INTEGER NOT NULL,
    name        TEXT NOT NULL,
    size        INTEGER NOT NULL,
    etag        TEXT NOT NULL,
    modified    INTEGER NOT NULL,
    blob        TEXT NOT NULL,
    attributes  TEXT NOT NULL,
    PRIMARY KEY (bucket_id, key, seq, name)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS annotation_garbage (
    blob  TEXT PRIMARY KEY
) WITHOUT ROWID;
"""

_JOBS = """CREATE TABLE IF NOT EXISTS jobs (
    seq            INTEGER PRIMARY KEY,
    id             TEXT NOT NULL UNIQUE,
    owner          TEXT NOT NULL,
    token          TEXT NOT NULL,
    status         TEXT NOT NULL,
    priority       INTEGER NOT NULL,
    created        INTEGER NOT NULL,
    suspended      INTEGER,
    ended          INTEGER,
    total          INTEGER NOT NULL DEFAULT 0,
    done           INTEGER NOT NULL DEFAULT 0,
    succeeded      INTEGER NOT NULL DEFAULT 0,
    failed         INTEGER NOT NULL DEFAULT 0,
    forgotten      INTEGER NOT NULL DEFAULT 0,
    active_time    INTEGER NOT NULL DEFAULT 0,
    reason         TEXT NOT NULL DEFAULT '',
    failure_code   TEXT NOT NULL DEFAULT '',
    failure        TEXT NOT NULL DEFAULT '',
    manifest_etag  TEXT NOT NULL DEFAULT '',
    tags           BLOB NOT NULL,
    creator        TEXT NOT NULL,
    request        BLOB NOT NULL,
    UNIQUE (owner, token)
);
CREATE INDEX IF NOT EXISTS jobs_open ON jobs (seq) WHERE ended IS NULL OR forgotten < total;
CREATE INDEX IF NOT EXISTS jobs_by_end ON jobs (ended) WHERE ended IS NOT NULL;
CREATE TABLE IF NOT EXISTS job_tasks (
    job      INTEGER NOT NULL,
    number   INTEGER NOT NULL,
    bucket   TEXT NOT NULL,
    key      TEXT NOT NULL,
    version  TEXT NOT NULL,
    status   INTEGER,
    code     TEXT NOT NULL DEFAULT '',
    message  TEXT NOT NULL,
    PRIMARY KEY (job, number)
) WITHOUT ROWID;
"""

_USAGE = """CREATE TABLE IF NOT EXISTS usage (
    owner        TEXT NOT NULL,
    bucket_id    INTEGER NOT NULL,
    objects      INTEGER NOT NULL,
    bytes        INTEGER NOT NULL,
    parts        INTEGER NOT NULL,
    part_bytes   INTEGER NOT NULL,
    max_objects  INTEGER,
    max_bytes    INTEGER,
    PRIMARY KEY (owner, bucket_id)
) WITHOUT ROWID;
"""

_OVERHEAD = """CREATE TABLE IF NOT EXISTS overhead (
    owner      TEXT NOT NULL,
    bucket_id  INTEGER NOT NULL,
    bytes      INTEGER NOT NULL,
    since      INTEGER,
    PRIMARY KEY (owner, bucket_id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS overhead_uncounted ON overhead (since) WHERE since IS NOT NULL;
"""

_VERSIONS = """CREATE UNIQUE INDEX IF NOT EXISTS history_null
ON history (bucket_id, key) WHERE version IS NULL;
CREATE TABLE IF NOT EXISTS locks (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    mode       TEXT,
    until      INTEGER,
    hold       INTEGER,
    PRIMARY KEY (bucket_id, key, seq)
) WITHOUT ROWID;
"""

_LOG_WRITERS = """CREATE TABLE IF NOT EXISTS log_writers (
    name        TEXT PRIMARY KEY,
    number      INTEGER NOT NULL,
    last_index  INTEGER NOT NULL
) WITHOUT ROWID;
"""

ADDITIONS = (
    f"{_NOTES}{_DELETED_BUCKETS}{_NOTIFIED_BUCKETS}{_USAGE}{_IAM}{_VERSIONS}{_LOG_WRITERS}{_OVERHEAD}{_KEYS}"
    f"{_REPLICATION}{_RENAME_TOKENS}{_ANNOTATIONS}{_JOBS}{_WRITE_TIMES}"
)
"""Tables that the first databases of this schema version lack. See :data:`ADDED_COLUMNS`."""

DDL = f"""
CREATE TABLE state (
    one            INTEGER PRIMARY KEY CHECK (one = 1),
    store_id       TEXT NOT NULL,
    feature_level  INTEGER NOT NULL,
    seq            INTEGER NOT NULL,
    applied_index  INTEGER NOT NULL,
    counted        INTEGER NOT NULL DEFAULT 0,
    gains          TEXT NOT NULL DEFAULT '[]'
);
CREATE TABLE buckets (
    id         INTEGER PRIMARY KEY,
    name       TEXT NOT NULL UNIQUE,
    owner      TEXT NOT NULL,
    region     TEXT NOT NULL,
    created    INTEGER NOT NULL,
    acl        BLOB,
    documents  TEXT NOT NULL DEFAULT ''
);
CREATE INDEX buckets_by_owner ON buckets (owner, name);
CREATE TABLE bucket_documents (
    bucket_id  INTEGER NOT NULL,
    name       TEXT NOT NULL,
    body       BLOB NOT NULL,
    PRIMARY KEY (bucket_id, name)
) WITHOUT ROWID;
CREATE TABLE current (
    bucket_id   INTEGER NOT NULL,
    key         BLOB NOT NULL,{_VERSION_COLUMNS},
    PRIMARY KEY (bucket_id, key)
) WITHOUT ROWID;
CREATE TABLE history (
    bucket_id   INTEGER NOT NULL,
    key         BLOB NOT NULL,{_VERSION_COLUMNS},
    marker      INTEGER NOT NULL DEFAULT 0,
    since       INTEGER,
    PRIMARY KEY (bucket_id, key, seq DESC)
) WITHOUT ROWID;
CREATE TABLE inline (
    blob  TEXT PRIMARY KEY,
    crc   INTEGER NOT NULL,
    data  BLOB NOT NULL
);
CREATE TABLE blobs (
    id    TEXT PRIMARY KEY,
    size  INTEGER NOT NULL,
    kind  INTEGER NOT NULL,
    refs  INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TABLE segments (
    list       INTEGER NOT NULL,
    part       INTEGER NOT NULL,
    n          INTEGER NOT NULL,
    blob       TEXT NOT NULL,
    blob_size  INTEGER NOT NULL,
    token      TEXT,
    inline     INTEGER NOT NULL,
    offset     INTEGER NOT NULL,
    length     INTEGER NOT NULL,
    start      INTEGER,
    PRIMARY KEY (list, part, n)
) WITHOUT ROWID;
CREATE INDEX segments_by_start ON segments (list, start) WHERE start IS NOT NULL;
CREATE TABLE parts (
    list      INTEGER NOT NULL,
    number    INTEGER NOT NULL,
    size      INTEGER NOT NULL,
    etag      TEXT NOT NULL,
    modified  INTEGER NOT NULL,
    checksum  TEXT,
    PRIMARY KEY (list, number)
) WITHOUT ROWID;
CREATE TABLE uploads (
    id             TEXT PRIMARY KEY,
    bucket_id      INTEGER NOT NULL,
    key            BLOB NOT NULL,
    owner          TEXT NOT NULL,
    initiator      TEXT NOT NULL,
    created        INTEGER NOT NULL,
    attributes     TEXT NOT NULL,
    algorithm      TEXT,
    checksum_type  TEXT,
    generation     INTEGER NOT NULL,
    segments       INTEGER NOT NULL,
    acl            BLOB,
    tags           BLOB,
    completed      BLOB,
    handle         TEXT,
    lock           BLOB
) WITHOUT ROWID;
CREATE INDEX uploads_by_key ON uploads (bucket_id, key, created, id) WHERE completed IS NULL;
CREATE INDEX uploads_completed ON uploads (bucket_id) WHERE completed IS NOT NULL;
CREATE INDEX uploads_by_age ON uploads (created);
CREATE TABLE garbage (
    seq     INTEGER NOT NULL,
    blob    TEXT NOT NULL,
    token   TEXT,
    handle  TEXT,
    bucket  TEXT,
    key     BLOB,
    PRIMARY KEY (seq, blob)
) WITHOUT ROWID;
CREATE INDEX garbage_by_blob ON garbage (blob);
{_INTENTS}CREATE TABLE events (
    seq            INTEGER PRIMARY KEY,
    name           TEXT NOT NULL,
    bucket         TEXT NOT NULL,
    key            BLOB NOT NULL,
    size           INTEGER NOT NULL,
    etag           TEXT NOT NULL,
    at             INTEGER NOT NULL,
    version        TEXT,
    origin         TEXT,
    storage_class  TEXT,
    replication    TEXT,
    client         TEXT,
    headers        TEXT
);
CREATE TABLE sinks (
    name           TEXT PRIMARY KEY,
    cursor         INTEGER NOT NULL,
    only_followed  INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
{ADDITIONS}"""

MIGRATIONS = {
    1: f"""{_INTENTS}
ALTER TABLE uploads ADD COLUMN handle TEXT;
ALTER TABLE garbage ADD COLUMN handle TEXT;
ALTER TABLE garbage ADD COLUMN bucket TEXT;
ALTER TABLE garbage ADD COLUMN key BLOB;
""",
}
"""SQL that converts each schema version to the next one. It changes tables, but not the results of
``apply``."""

ADDED_COLUMNS = (
    ("state", "counted", "INTEGER NOT NULL DEFAULT 0"),
    ("state", "gains", "TEXT NOT NULL DEFAULT '[]'"),
    ("intents", "growth", "INTEGER NOT NULL DEFAULT 0"),
    ("history", "since", "INTEGER"),
    ("uploads", "lock", "BLOB"),
    ("sinks", "only_followed", "INTEGER NOT NULL DEFAULT 0"),
    ("events", "version", "TEXT"),
    ("events", "origin", "TEXT"),
    ("events", "storage_class", "TEXT"),
    ("events", "replication", "TEXT"),
    ("events", "client", "TEXT"),
    ("events", "headers", "TEXT"),
)
"""Columns that the first databases of this schema version lack. Tables and columns are added if they are
missing, and need no new schema version: an older BleepStore ignores them and can still open the file."""

OLDEST_SQLITE = (3, 33)
"""The first version with UPDATE FROM, see https://sqlite.org/lang_update.html."""


def connect(path: Path, *, read_only: bool) -> sqlite3.Connection:
    """A connection in autocommit mode. Any thread can use it, but only one at a time."""
    mode = "ro" if read_only else "rwc"
    if read_only and not os.access(path.parent, os.W_OK):
        mode += "&immutable=1"  # SQLite cannot make the log's index there, and there is no log (``snapshot``)
    connection = sqlite3.connect(
        f"{path.absolute().as_uri()}?mode={mode}",
        uri=True,
        isolation_level=None,
        check_same_thread=False,
        cached_statements=256,
        timeout=10.0,
    )
    try:
        connection.execute("PRAGMA mmap_size = 0")
        connection.execute(f"PRAGMA cache_size = {-2048 if read_only else -4096}")
    except BaseException:
        connection.close()
        raise
    return connection


def open_writer(path: Path, *, durable: bool, new_store_id: Callable[[], str]) -> sqlite3.Connection:
    """The writer's connection. Makes the database if it does not exist.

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
            _migrate(connection)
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
        raise MetadataFailed(f"{path}: is an SQLite database, but not one of BleepStore")
    if version != SCHEMA_VERSION and version not in MIGRATIONS:
        raise MetadataFailed(
            f"{path}: has schema version {version}, and this BleepStore reads version {SCHEMA_VERSION}: "
            "use a newer release"
        )
    row = connection.execute("SELECT feature_level FROM state").fetchone()
    if row is None:
        raise MetadataFailed(f"{path}: is damaged: its table 'state' is empty; {SALVAGE}")
    level = row[0]
    if level > FEATURE_LEVEL:
        raise MetadataFailed(
            f"{path}: needs feature level {level}, and this BleepStore has {FEATURE_LEVEL}: "
            "use a newer release"
        )
    return False


def _migrate(connection: sqlite3.Connection) -> None:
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
    if connection.execute("SELECT 1 FROM state WHERE counted != seq").fetchone():
        count_all(connection)  # an older BleepStore has written, which does not count usage


def _create(connection: sqlite3.Connection, store_id: str) -> None:
    connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
    connection.executescript(
        f"BEGIN;{DDL}PRAGMA user_version = {SCHEMA_VERSION};"
        f"INSERT INTO state VALUES (1, '{store_id}', {FIRST_LEVEL}, 0, 0, 0, '[]');COMMIT;"
    )
