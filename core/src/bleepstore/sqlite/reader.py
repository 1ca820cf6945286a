"""Reads: point reads run on the event loop, reads that can take long in a thread.

A point read takes 5 us, and a switch to a thread many times that. A page of a listing takes one switch: with
a delimiter it seeks past each common prefix, so that its cost depends only on the entries of the page.
"""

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
    bucket_record,
    garbage_record,
    intent_record,
    lock_record,
    object_record,
    upload_record,
)
from bleepstore.sqlite.schema import connect

T = TypeVar("T")

_STORED_CHECKSUM = "(SELECT seal FROM current_seals WHERE bucket_id = ?1 AND key = ?2)"
_OBJECT = f"SELECT {OBJECT_COLUMNS}, {_STORED_CHECKSUM} FROM current c WHERE c.bucket_id = ?1 AND c.key = ?2"
_OBJECT_DATA = (
    f"SELECT {OBJECT_COLUMNS}, {_STORED_CHECKSUM}, i.crc, i.data FROM current c "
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
MAX_BUCKETS = MOST_BUCKETS = 16_384  # with its old name
"""Maximum number of cached buckets. Each user may have a bucket."""
MAX_BUCKET_BYTES = 16 * 1024 * 1024
"""Maximum size of the ACLs and the names of documents of all cached buckets."""


class Reader:
    """The connections with which one process reads."""

    def __init__(self, path: Path, horizon: ReadHorizon, *, records_damage: bool = False) -> None:
        self._path = path
        self._records_damage = records_damage
        self._horizon = horizon
        self._buckets: dict[str, BucketRecord] = {}
        self._bucket_bytes = 0
        self._buckets_of = 0
        """The ``bucket_seq`` for which the cache is valid."""
        self.prefetcher = PagePrefetcher(path)
        self._connection = connect(path, read_only=True)
        self._long = connect(path, read_only=True)
        self.part_offsets = PartOffsets(self._long)
        self._thread = SharedThreads(1, "bleepstore-reader")
        if not has_checksum_tables(self._connection):  # an older backup
            attach_empty_checksums(self._connection)
            attach_empty_checksums(self._long)

    def close(self) -> None:
        """Close the connections after the running reads. Idempotent."""
        self._thread.shutdown()
        self.prefetcher.close()
        self._long.close()
        self._connection.close()

    async def long(self, read: Callable[[sqlite3.Connection], T]) -> T:
        """Run a read in the thread, because it can take long. Accounts and users take turns."""
        loop = asyncio.get_running_loop()
        try:
            with pausing_for_thread():
                return await loop.run_in_executor(self._thread, read, self._long)
        except sqlite3.Error as error:
            raise self._unavailable(error) from error

    def _unavailable(self, error: sqlite3.Error) -> MetadataUnavailable:
        if self._records_damage:
            record_damage(self._path, error)
        return unreadable(error)

    async def rows(self, sql: str, values: Any = ()) -> list[Any]:
        """All rows of a query, read in the thread."""
        return await self.long(lambda db: db.execute(sql, values).fetchall())

    def _one(self, sql: str, values: Any) -> Any:
        begun = monotonic()
        try:
            row = self._connection.execute(sql, values).fetchone()
        except sqlite3.Error as error:
            raise self._unavailable(error) from error
        took = monotonic() - begun
        if took > NOTICEABLE:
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
        known = self._buckets
        now = self._horizon.bucket_seq
        if now != self._buckets_of:
            known.clear()
            self._buckets_of = now
        found = known.get(name)
        if found is None:
            if _is_concealed(name):
                return None
            row = self._one(_BUCKET, (name,))
            self.check_where("buckets", "name = ?1", (name,))
            if row is None:
                return None
            if HIDDEN in name:  # in the cache, a request would find it
                return bucket_record(row)
            if not known or len(known) >= MAX_BUCKETS or self._bucket_bytes >= MAX_BUCKET_BYTES:
                known.clear()
                self._bucket_bytes = 0
            found = known[name] = bucket_record(row)
            self._bucket_bytes += len(found.acl or b"") + 200 * len(found.documents)
        return found

    def bucket_document(self, bucket: int, name: str) -> bytes | None:
        row = self._one("SELECT body FROM bucket_documents WHERE bucket_id = ? AND name = ?", (bucket, name))
        self.check("bucket_documents", bucket, name)
        return None if row is None else row[0]

    def lock(self, bucket: int, key: str, seq: int) -> Lock | None:
        row = self._one(LOCK, (bucket, key.encode(), seq))
        self.check("locks", bucket, key.encode(), seq)
        return None if row is None else lock_record(row)

    def object(
        self, bucket: str, key: str, version: str | None, *, data: bool
    ) -> tuple[BucketRecord | None, ObjectRecord | None]:
        """Bucket and object of one state. Raises Damaged if the checksum of inline bytes differs."""
        while True:
            found = self.bucket(bucket)
            if found is None:
                return None, None
            if version is None:
                row = self._one(_OBJECT_DATA if data else _OBJECT, (found.id, key.encode()))
                if row is None or row_checksum(*row[:_OBJECT_WIDTH]) != row[_OBJECT_WIDTH]:
                    self.check("current", found.id, key.encode())
            else:
                row = self._version(found.id, key, version, data=data)
            if self._horizon.bucket_seq == self._buckets_of:
                break  # else the bucket's permissions may have changed before this object was written
        if row is None:
            return found, None
        content = checked_inline(row[-2], row[-1], key) if data and row[_INLINE] == 1 else None
        return found, object_record(row[:_OBJECT_WIDTH], content)

    def _version(self, bucket: int, key: str, version: str, *, data: bool) -> Any:
        """A version in the form of a row of ``current``; ``None`` for a delete marker."""
        query = _VERSION_DATA if data else _VERSION
        if version == NULL_VERSION:
            row = self._one(query.format(_BY_NULL), (bucket, key.encode()))
        else:
            row = self._by_id(query.format(_BY_ID), bucket, key, version)
        if row is None or row[_OBJECT_WIDTH] is None:
            self.check("current", bucket, key.encode())
        if row is None or row[_OBJECT_WIDTH] is not None:
            self._check_older(bucket, key, version, None if row is None else row[_SEQ])
        return None if row is None or row[_OBJECT_WIDTH] else row

    def _check_older(self, bucket: int, key: str, version: str, seq: int | None) -> None:
        """Check the row of a version id in ``history``. ``seq``: that of the row, if it was found."""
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
        row = self._one(query, (bucket, key.encode(), version_seq(version), version))
        if row is None and (seq := self.kept_seq(bucket, key, version)) is not None:
            return self._one(query, (bucket, key.encode(), seq, version))
        return row

    def kept_seq(self, bucket: int, key: str, version: str, *, imported: bool = True) -> int | None:
        """The seq of a replica or an ``imported`` version, whose ids do not contain it; else ``None``."""
        if self.feature_level() < REPLICATION_LEVEL:  # a backup of an older store lacks the table
            return None
        row = self._one(KEPT_SEQ if imported else REPLICA_SEQ, (bucket, key.encode(), version))
        self.check_where("replicas", OF_KEPT_ID, (bucket, key.encode(), version))
        return None if row is None else int(row[0])

    def delete_marker(self, bucket: int, key: str, version: str | None) -> DeleteMarker | None:
        """A delete marker by its version id; without an id the latest version, if it is a delete marker."""
        if version is None:
            row = self._one(_LATEST_MARKER, (bucket, key.encode()))
            self.check_where("history", NEWEST, (bucket, key.encode()))
            return DeleteMarker(row[0], row[1]) if row is not None and row[2] else None
        if version == NULL_VERSION:
            row = self._one(f"{_MARKER} AND {IS_NULL_VERSION}", (bucket, key.encode()))
        else:
            row = self._by_id(f"{_MARKER} AND seq = ? AND version = ?", bucket, key, version)
        self._check_older(bucket, key, version, None if row is None else row[2])
        return None if row is None else DeleteMarker(*row[:2])

    async def fetch_object(self, bucket: str, key: str, *, data: bool) -> None:
        """Prefetch the database pages that :meth:`object` needs, so that it does not wait for the disk."""
        found = self.bucket(bucket)
        if found is not None:
            await self.prefetcher.fetch(_OBJECT_DATA if data else _OBJECT, (found.id, key.encode()))

    def inline(self, blob: str) -> bytes | None:
        row = self._one(READ_INLINE, (blob,))
        return None if row is None else checked_inline(row[0], row[1], blob)

    def upload(self, bucket: str, key: str, upload: str) -> tuple[BucketRecord | None, UploadRecord | None]:
        if _is_concealed(bucket):
            return None, None
        row = self._one(_UPLOAD, (upload, key.encode(), bucket))
        self.check_where("buckets", "name = ?1", (bucket,))
        self.check("uploads", upload)
        if row is None:
            return None, None
        found = bucket_record(row[:_BUCKET_WIDTH])
        return found, None if row[_BUCKET_WIDTH] is None else upload_record(row[_BUCKET_WIDTH:])

    def feature_level(self) -> int:
        return int(self._one(LEVEL, ())[0])

    def has_quota(self, owner: str, bucket: int) -> bool:
        return self._one(_QUOTA, (owner, bucket)) is not None

    def uncounted_bucket(self) -> tuple[str, int] | None:
        """Owner and id of a bucket whose overhead is not counted yet."""
        row = self._one("SELECT owner, bucket_id FROM overhead WHERE since IS NOT NULL LIMIT 1", ())
        return None if row is None else (str(row[0]), int(row[1]))

    def intent(self, bucket: int, key: str) -> Intent | None:
        row = self._one(f"{INTENTS} WHERE i.bucket_id = ? AND i.key = ?", (bucket, key.encode()))
        self.check("intents", bucket, key.encode())
        return None if row is None else intent_record(row)

    def iam_document(self, name: str) -> IamDocument | None:
        row = self._one("SELECT name, seq, body FROM iam WHERE name = ?", (name,))
        self.check("iam", name)
        return None if row is None else IamDocument(*row)

    async def garbage(self, oldest: int, limit: int, after: tuple[int, str]) -> Sequence[Garbage]:
        """Garbage up to the seq ``oldest``. Raises MetadataDamaged: a node of a cluster must skip none."""
        page = "seq <= ?1 AND (seq, blob) > (?2, ?3) ORDER BY seq, blob LIMIT ?4"
        values = (oldest, *after, limit)
        rows = await self.rows(f"SELECT {GARBAGE_COLUMNS} FROM garbage WHERE {page}", values)
        self.check_where("garbage", page, values)
        return [garbage_record(row) for row in rows]

    async def notified_bucket(self, name: str, seq: int) -> tuple[BucketRecord, bytes] | None:
        row = self._one(
            f"SELECT {BUCKET_COLUMNS}, b.body FROM notified_buckets b WHERE b.name = ? AND b.until > ? "
            "ORDER BY b.until LIMIT 1",
            (name, seq),
        )
        return None if row is None else (bucket_record(row[:-1]), row[-1])


def _is_concealed(name: str) -> bool:
    """Whether a name is that of a hidden bucket, and does not come from the engine."""
    return HIDDEN in name and not isinstance(name, HiddenName)


def checked_inline(crc: int | None, data: bytes | None, name: str) -> bytes:
    """The bytes of an inline blob. Raises DamagedInline."""
    if data is None or crc32(data) != crc:
        raise DamagedInline(f"blob {name} in the metadata database is damaged: its checksum differs")
    return data
