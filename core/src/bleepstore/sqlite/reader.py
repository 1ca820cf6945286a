"""The read-only connections of one process, its cache of buckets, and the *point reads*: look-ups of one row.

A missing row gives ``None``. Damage raises MetadataDamaged or DamagedInline, and other errors of SQLite raise
MetadataUnavailable.
"""

# A point read runs on the event loop: it takes 5 us, and a switch to a thread many times that. Reads that can
# take long run in one thread. A page of a listing takes one switch. With a delimiter it seeks past each
# common prefix, so that its cost depends only on the entries of the page.
#
# Terms:
#
#   seq          The sequence number of a command. Each version has one, and its version id contains it.
#   bucket_seq   The seq of the last change of any bucket or user. All processes see it in their `horizon`.
#   current      The table with the latest version of each key, unless that is a delete marker.
#   history      The table with all older versions and all delete markers.
#   inline       The bytes of a small object or part are in the database, with a CRC.
#   document     A named setting of a bucket, or a record of IAM, such as a user.
#   hidden       A snapshot, an unfinished fork or a dropped bucket. Its name contains HIDDEN (`@`). It counts
#                as missing unless the name has the type HiddenName, which the text of a request never has.
#   intent       The record of a write that a gateway has begun in its cloud, and not yet committed.
#   garbage      Blobs (stored bytes) that nothing uses any more, and that wait for their removal.
#
# `check` and `check_where` compare rows with their checksums, which the SQL calls `seal`. They also run if a
# read finds nothing, because damage can hide a row. A damaged object would otherwise look like a deleted one.

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from pathlib import Path
from time import monotonic
from typing import Any, TypeVar

from zlib_ng.zlib_ng import crc32

from bleepstore.fairness.turn_state import pausing_for_thread
from bleepstore.metadata import (
    BucketRecord,
    DeleteMarker,
    Garbage,
    IamDocument,
    Intent,
    Lock,
    MetadataUnavailable,
    ObjectRecord,
    UploadRecord,
)
from bleepstore.metadata.bucket_copies import HIDDEN, HiddenName
from bleepstore.metadata.commands import REPLICATION_LEVEL
from bleepstore.metadata.version_ids import NULL_VERSION, version_seq
from bleepstore.shares import SharedThreads
from bleepstore.sqlite.checksums.row_checksums import (
    NEWEST,
    attach_empty_checksums,
    check,
    check_no_null,
    check_where,
    has_checksum_tables,
)
from bleepstore.sqlite.concurrency.page_cache import NOTICEABLE, PagePrefetcher
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.ddl.checksum_tables import row_checksum
from bleepstore.sqlite.integrity import DamagedInline, record_damage, unreadable
from bleepstore.sqlite.part_offsets import PartOffsets
from bleepstore.sqlite.rows import (
    BUCKET_COLUMNS,
    GARBAGE_COLUMNS,
    INTENT_COLUMNS,
    IS_NULL_VERSION,
    JOIN_INLINE,
    KEPT_SEQ,
    LOCK,
    OBJECT_COLUMNS,
    OF_KEPT_ID,
    READ_INLINE,
    REPLICA_SEQ,
    UPLOAD_COLUMNS,
    as_blob,
    bucket_record,
    garbage_record,
    intent_record,
    lock_record,
    object_record,
    unnamed,
    upload_record,
)
from bleepstore.sqlite.schema import connect

T = TypeVar("T")

_STORED_CHECKSUM = "(SELECT seal FROM current_seals WHERE bucket_id = ?1 AND key = ?2)"
_WITH_CHECKSUM = unnamed(f"{OBJECT_COLUMNS}, {_STORED_CHECKSUM}")
_OBJECT = f"SELECT {_WITH_CHECKSUM} FROM current c WHERE c.bucket_id = ?1 AND c.key = ?2"
_OBJECT_DATA = (
    f"SELECT {_WITH_CHECKSUM}, {unnamed('i.crc, i.data')} FROM current c "
    f"{JOIN_INLINE.format('c.inline')} WHERE c.bucket_id = ?1 AND c.key = ?2"
)
_VERSION = f"SELECT {OBJECT_COLUMNS}, c.marker FROM ({{}}) c"
_VERSION_DATA = (
    f"SELECT {OBJECT_COLUMNS}, c.marker, i.crc, i.data FROM ({{}}) c {JOIN_INLINE.format('c.inline')}"
)
_VERSION_COLUMNS = OBJECT_COLUMNS.replace("c.", "")
_IN_BOTH_TABLES = (
    f"SELECT {_VERSION_COLUMNS}, NULL AS marker FROM current WHERE bucket_id = ?1 AND key = ?2 AND {{0}} "
    f"UNION ALL SELECT {_VERSION_COLUMNS}, marker IS NOT 0 FROM history "
    "WHERE bucket_id = ?1 AND key = ?2 AND {0}"
)
"""``marker`` is NULL only for the row of ``current``, even if a row of ``history`` is damaged."""
# One statement: between two statements, a version could move from one table to the other.
_BY_ID = _IN_BOTH_TABLES.format("seq = ?3 AND version = ?4")
_BY_NULL = _IN_BOTH_TABLES.format(IS_NULL_VERSION)
_LATEST_MARKER = (
    "SELECT version, modified, marker AND since IS NULL FROM history WHERE bucket_id = ? AND key = ? "
    "ORDER BY seq DESC LIMIT 1"
)
_MARKER = "SELECT version, modified, seq FROM history WHERE bucket_id = ? AND key = ? AND marker"
_BUCKET = f"SELECT {BUCKET_COLUMNS} FROM buckets b WHERE name = ?"
_UPLOAD = (
    f"SELECT {BUCKET_COLUMNS}, {UPLOAD_COLUMNS} FROM buckets b "
    "LEFT JOIN uploads u ON u.id = ? AND u.bucket_id = b.id AND u.key = ? WHERE b.name = ?"
)
LEVEL = "SELECT feature_level FROM state"
_QUOTA = (
    "SELECT 1 FROM usage WHERE owner = ? AND bucket_id IN (0, ?) "
    "AND (max_objects IS NOT NULL OR max_bytes IS NOT NULL)"
)
INTENTS = f"SELECT {INTENT_COLUMNS} FROM intents i JOIN buckets b ON b.id = i.bucket_id"
_BUCKET_WIDTH = len(BUCKET_COLUMNS.split(", "))
_OBJECT_WIDTH = len(OBJECT_COLUMNS.split(", "))
_SEQ = OBJECT_COLUMNS.split(", ").index("c.seq")
_INLINE = OBJECT_COLUMNS.split(", ").index("c.inline")
# The positions of the columns that follow those of the object.
_CHECKSUM = _OBJECT_WIDTH  # in _OBJECT and _OBJECT_DATA
_IS_MARKER = _OBJECT_WIDTH  # in _VERSION and _VERSION_DATA
_CRC = _OBJECT_WIDTH + 1
_DATA = _OBJECT_WIDTH + 2
_DOCUMENT_NAME_BYTES = 200  # an estimate of the memory for one cached name
MAX_BUCKETS = 16_384
"""Maximum number of cached buckets. Each user may have a bucket."""
MAX_BUCKET_BYTES = 16 * 1024 * 1024
"""Maximum size of the ACLs and the names of documents of all cached buckets."""


class Reader:
    """The connections with which one process reads."""

    def __init__(self, path: Path, horizon: ReadHorizon, *, records_damage: bool = False) -> None:
        self._path = path
        self._records_damage = records_damage  # whether to report damage as a problem of the store
        self._horizon = horizon

        self._buckets: dict[str, BucketRecord] = {}
        self._bucket_bytes = 0
        self._cached_bucket_seq = 0
        """The ``bucket_seq`` for which the cache is valid."""

        self.prefetcher = PagePrefetcher(path)
        self._connection = connect(path, read_only=True)
        self._thread_connection = connect(path, read_only=True)
        self.part_offsets = PartOffsets(self._thread_connection)
        self._thread = SharedThreads(1, "bleepstore-reader")
        if not has_checksum_tables(self._connection):  # an older backup
            attach_empty_checksums(self._connection)
            attach_empty_checksums(self._thread_connection)

    def close(self) -> None:
        """Close the connections after the running reads. Idempotent."""
        self._thread.shutdown()  # first: a running read still uses its connection
        self.prefetcher.close()
        self._thread_connection.close()
        self._connection.close()

    async def long(self, read: Callable[[sqlite3.Connection], T]) -> T:
        """Run a read in the thread, because it can take long. Accounts and users take turns."""
        loop = asyncio.get_running_loop()
        try:
            with pausing_for_thread():
                return await loop.run_in_executor(self._thread, read, self._thread_connection)
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    def _unavailable(self, error: sqlite3.Error) -> MetadataUnavailable:
        if self._records_damage:
            record_damage(self._path, error)
        return unreadable(error)

    async def rows(self, sql: str, values: Any = ()) -> list[Any]:
        """All rows of a query, read in the thread."""
        return await self.long(lambda db: db.execute(sql, values).fetchall())

    def _point_read(self, sql: str, values: Any) -> Any:
        begun = monotonic()
        try:
            row = self._connection.execute(sql, values).fetchone()
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

        took = monotonic() - begun
        if took > NOTICEABLE:  # the event loop may have waited for the disk
            self.prefetcher.took(took)
        return row

    def few_rows(self, sql: str, values: Any) -> list[Any]:
        """All rows of a query that is as quick as a point read."""
        try:
            return self._connection.execute(sql, values).fetchall()
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    def check(self, table: str, *key: Any) -> None:
        """Run :func:`row_checksums.check` after a read of few rows. Raises MetadataDamaged."""
        try:
            check(self._connection, table, *key)
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    def check_where(self, table: str, where: str, values: Any) -> None:
        """Run :func:`row_checksums.check_where` after a read of few rows. Raises MetadataDamaged."""
        try:
            check_where(self._connection, table, where, values)
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    # --- point reads ------------------------------------------------------------------------------------

    def bucket(self, name: str) -> BucketRecord | None:
        """One bucket. Every request asks for one, so it is cached until any bucket changes."""
        # Read the seq before the row. Otherwise an outdated row could be cached under a newer seq.
        cache = self._buckets
        bucket_seq = self._horizon.bucket_seq
        if bucket_seq != self._cached_bucket_seq:
            cache.clear()
            self._cached_bucket_seq = bucket_seq

        record = cache.get(name)
        if record is not None:
            return record
        if _is_concealed(name):
            return None

        row = self._point_read(_BUCKET, (name,))
        self.check_where("buckets", "name = ?1", (name,))
        if row is None:
            return None
        if HIDDEN in name:  # never cached, because a request would find it in the cache
            return bucket_record(row)

        is_full = len(cache) >= MAX_BUCKETS or self._bucket_bytes >= MAX_BUCKET_BYTES
        if is_full:
            cache.clear()
        if not cache:
            self._bucket_bytes = 0
        record = bucket_record(row)
        cache[name] = record
        self._bucket_bytes += len(record.acl or b"") + _DOCUMENT_NAME_BYTES * len(record.documents)
        return record

    def bucket_document(self, bucket: int, name: str) -> bytes | None:
        row = self._point_read(
            "SELECT body FROM bucket_documents WHERE bucket_id = ? AND name = ?", (bucket, name)
        )
        self.check("bucket_documents", bucket, name)
        return None if row is None else row[0]

    def lock(self, bucket: int, key: str, seq: int) -> Lock | None:
        row = self._point_read(LOCK, (bucket, key.encode(), seq))
        self.check("locks", bucket, key.encode(), seq)
        return None if row is None else lock_record(row)

    def object(
        self, bucket: str, key: str, version: str | None, *, data: bool
    ) -> tuple[BucketRecord | None, ObjectRecord | None]:
        """A bucket and a version (by default the latest) of one moment. ``data``: with inline bytes."""
        while True:
            record = self.bucket(bucket)
            if record is None:
                return None, None

            if version is None:
                # The query also returns the checksum, so an intact object needs no second statement.
                query = _OBJECT_DATA if data else _OBJECT
                row = self._point_read(query, (record.id, as_blob(key.encode())))
                if row is None or row_checksum(*row[:_OBJECT_WIDTH]) != row[_CHECKSUM]:
                    # This passes if the key has no object, or if the table has no checksums yet.
                    self.check("current", record.id, key.encode())
            else:
                row = self._version(record.id, key, version, data=data)

            # If any bucket has changed since, read both again. Otherwise the old permissions of the bucket
            # could allow access to an object that was written after they were revoked.
            if self._horizon.bucket_seq == self._cached_bucket_seq:
                break

        if row is None:
            return record, None
        content = None
        if data and row[_INLINE] == 1:
            content = checked_inline(row[_CRC], row[_DATA], key)
        return record, object_record(row[:_OBJECT_WIDTH], content)

    def _version(self, bucket: int, key: str, version: str, *, data: bool) -> Any:
        """The row of a version; ``None`` if it is missing or is a delete marker."""
        query = _VERSION_DATA if data else _VERSION
        if version == NULL_VERSION:
            row = self._point_read(query.format(_BY_NULL), (bucket, key.encode()))
        else:
            row = self._by_id(query.format(_BY_ID), bucket, key, version)

        if row is None:  # damage could hide it in either table
            self.check("current", bucket, key.encode())
            self._check_older(bucket, key, version, seq=None)
            return None

        is_current = row[_IS_MARKER] is None
        if is_current:
            self.check("current", bucket, key.encode())
            return row

        self._check_older(bucket, key, version, row[_SEQ])
        return None if row[_IS_MARKER] else row

    def _check_older(self, bucket: int, key: str, version: str, seq: int | None) -> None:
        """Check the row of a version id in ``history``. ``seq``: that of the row, if it was found."""
        # Without a row, check the place where it would be. The id `null` does not name such a place.
        if seq is None and version == NULL_VERSION:
            try:
                check_no_null(self._connection, bucket, key.encode())
            except sqlite3.Error as error:
                raise self._unavailable(error) from error
        else:
            seq = seq or self.kept_seq(bucket, key, version) or version_seq(version)
            self.check("history", bucket, key.encode(), seq)

    def _by_id(self, query: str, bucket: int, key: str, version: str) -> Any:
        """The row of a query with the parameters bucket, key, seq and version id."""
        row = self._point_read(query, (bucket, key.encode(), version_seq(version), version))
        if row is not None:
            return row

        # A replica or an imported version keeps the id from its source, so its seq must be looked up.
        seq = self.kept_seq(bucket, key, version)
        if seq is None:
            return None
        return self._point_read(query, (bucket, key.encode(), seq, version))

    def kept_seq(self, bucket: int, key: str, version: str, *, imported: bool = True) -> int | None:
        """The seq of a replica or an ``imported`` version, whose ids do not contain it; else ``None``."""
        if self.feature_level() < REPLICATION_LEVEL:  # a backup of an older store lacks the table
            return None
        query = KEPT_SEQ if imported else REPLICA_SEQ
        row = self._point_read(query, (bucket, key.encode(), version))
        self.check_where("replicas", OF_KEPT_ID, (bucket, key.encode(), version))
        return None if row is None else int(row[0])

    def delete_marker(self, bucket: int, key: str, version: str | None) -> DeleteMarker | None:
        """A delete marker by its version id; without an id the latest version, if it is a delete marker."""
        if version is None:
            row = self._point_read(_LATEST_MARKER, (bucket, key.encode()))
            self.check_where("history", NEWEST, (bucket, key.encode()))
            if row is None:
                return None
            marker_id, modified, is_latest_marker = row
            return DeleteMarker(marker_id, modified) if is_latest_marker else None

        if version == NULL_VERSION:
            row = self._point_read(f"{_MARKER} AND {IS_NULL_VERSION}", (bucket, key.encode()))
        else:
            row = self._by_id(f"{_MARKER} AND seq = ? AND version = ?", bucket, key, version)
        if row is None:
            self._check_older(bucket, key, version, seq=None)
            return None

        marker_id, modified, seq = row
        self._check_older(bucket, key, version, seq)
        return DeleteMarker(marker_id, modified)

    async def fetch_object(self, bucket: str, key: str, *, data: bool) -> None:
        """Prefetch the database pages that :meth:`object` needs, so that it does not wait for the disk."""
        record = self.bucket(bucket)
        if record is not None:
            query = _OBJECT_DATA if data else _OBJECT
            await self.prefetcher.fetch(query, (record.id, key.encode()))

    def inline(self, blob: str) -> bytes | None:
        row = self._point_read(READ_INLINE, (blob,))
        if row is None:
            return None
        crc, data = row
        return checked_inline(crc, data, blob)

    def upload(self, bucket: str, key: str, upload: str) -> tuple[BucketRecord | None, UploadRecord | None]:
        if _is_concealed(bucket):
            return None, None

        # One statement reads the bucket and the upload, so both are of the same moment.
        row = self._point_read(_UPLOAD, (upload, key.encode(), bucket))
        self.check_where("buckets", "name = ?1", (bucket,))
        self.check("uploads", upload)
        if row is None:
            return None, None

        record = bucket_record(row[:_BUCKET_WIDTH])
        has_upload = row[_BUCKET_WIDTH] is not None
        if not has_upload:
            return record, None
        return record, upload_record(row[_BUCKET_WIDTH:])

    def feature_level(self) -> int:
        (level,) = self._point_read(LEVEL, ())
        return int(level)

    def has_quota(self, owner: str, bucket: int) -> bool:
        # The quota of the owner counts, too. Its row has the bucket id 0.
        return self._point_read(_QUOTA, (owner, bucket)) is not None

    def uncounted_bucket(self) -> tuple[str, int] | None:
        """Owner and id of a bucket whose metadata bytes are not counted yet."""
        row = self._point_read("SELECT owner, bucket_id FROM overhead WHERE since IS NOT NULL LIMIT 1", ())
        if row is None:
            return None
        owner, bucket = row
        return str(owner), int(bucket)

    def intent(self, bucket: int, key: str) -> Intent | None:
        row = self._point_read(f"{INTENTS} WHERE i.bucket_id = ? AND i.key = ?", (bucket, key.encode()))
        self.check("intents", bucket, key.encode())
        return None if row is None else intent_record(row)

    def iam_document(self, name: str) -> IamDocument | None:
        row = self._point_read("SELECT name, seq, body FROM iam WHERE name = ?", (name,))
        self.check("iam", name)
        return None if row is None else IamDocument(*row)

    async def garbage(self, oldest: int, limit: int, after: tuple[int, str]) -> Sequence[Garbage]:
        """A page of the garbage up to the seq ``oldest``."""
        # A damaged row fails the whole page, because a node of a cluster must not skip any garbage.
        page = "seq <= ?1 AND (seq, blob) > (?2, ?3) ORDER BY seq, blob LIMIT ?4"
        values = (oldest, *after, limit)
        rows = await self.rows(f"SELECT {GARBAGE_COLUMNS} FROM garbage WHERE {page}", values)
        self.check_where("garbage", page, values)
        return [garbage_record(row) for row in rows]

    async def notified_bucket(self, name: str, seq: int) -> tuple[BucketRecord, bytes] | None:
        # Notification rules that were changed or deleted are kept, with their bucket, for waiting events.
        row = self._point_read(
            f"SELECT {BUCKET_COLUMNS}, b.body FROM notified_buckets b WHERE b.name = ? AND b.until > ? "
            "ORDER BY b.until LIMIT 1",
            (name, seq),
        )
        if row is None:
            return None
        *columns, configuration = row
        return bucket_record(columns), configuration


def _is_concealed(name: str) -> bool:
    """Whether a name is that of a hidden bucket, and does not come from the engine."""
    return HIDDEN in name and not isinstance(name, HiddenName)


def checked_inline(crc: int | None, data: bytes | None, name: str) -> bytes:
    """The bytes of an inline blob. Raises DamagedInline."""
    if data is None or crc32(data) != crc:
        raise DamagedInline(f"blob {name} in the metadata database is damaged: its checksum does not match")
    return data
