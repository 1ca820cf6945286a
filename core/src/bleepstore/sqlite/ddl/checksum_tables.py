"""The tables with the checksums of rows. See ``specs/storage/row-checksums.md``.

The SQL calls a checksum ``seal``. These names are stored, so they cannot change::

    T_seals         the key of a row of the table T -> its checksum
    seal_progress   one row: how many tables have all their checksums, and the cursor in the next one

A changed row differs from its checksum, and a changed key leaves a checksum without a row. Checksums are not
replicated.
"""

from __future__ import annotations

from collections.abc import Sequence
from marshal import dumps
from typing import Any, NamedTuple

from zlib_ng.zlib_ng import crc32


class CoveredColumns(NamedTuple):
    """The columns of a table that its checksums cover, separated by ``, ``."""

    # Do not rename these fields: stores have a checksum of their names (`row_checksums._LAYOUT`).
    typed_keys: str
    """The key columns with their types. With other types, SQLite would not use the index in a join."""
    others: str = ""

    @property
    def keys(self) -> str:
        return ", ".join(column.split()[0] for column in self.typed_keys.split(", "))

    @property
    def columns(self) -> str:
        return f"{self.keys}, {self.others}" if self.others else self.keys

    @property
    def width(self) -> int:
        """The number of key columns."""
        return self.keys.count(",") + 1

    def same_key(self, alias: str) -> str:
        """The condition for a row with the key of the row ``alias``."""
        return " AND ".join(f"{name} = {alias}.{name}" for name in self.keys.split(", "))


_VERSION = "version, size, etag, modified, blob, token, inline, segments, parts, owner, acl, tags, attributes"
_OF_KEY = "bucket_id INTEGER, key BLOB"
_OF_VERSION = f"{_OF_KEY}, seq INTEGER"
CHECKSUMMED = {
    "buckets": CoveredColumns("id INTEGER, name TEXT", "owner, region, created, acl, documents"),
    "bucket_documents": CoveredColumns("bucket_id INTEGER, name TEXT", "body"),
    "iam": CoveredColumns("name TEXT", "seq, body"),
    "usage": CoveredColumns("owner TEXT, bucket_id INTEGER", "max_objects, max_bytes"),
    "locks": CoveredColumns(_OF_VERSION, "mode, until, hold"),
    "current": CoveredColumns(_OF_KEY, f"seq, {_VERSION}"),  # in the order of ``rows.OBJECT_COLUMNS``
    "history": CoveredColumns(_OF_VERSION, f"{_VERSION}, marker, since"),
    "blobs": CoveredColumns("id TEXT", "size, kind, refs"),
    "segments": CoveredColumns(
        "list INTEGER, part INTEGER, n INTEGER", "blob, blob_size, token, inline, offset, length, start"
    ),
    "parts": CoveredColumns("list INTEGER, number INTEGER", "size, etag, modified, checksum"),
    "uploads": CoveredColumns(
        "id TEXT",
        "bucket_id, key, owner, initiator, created, attributes, algorithm, checksum_type, generation, "
        "segments, acl, tags, completed, handle, lock",
    ),
    "deleted_buckets": CoveredColumns("id INTEGER", "name"),
    "garbage": CoveredColumns("seq INTEGER, blob TEXT", "token, handle, bucket, key"),
    "intents": CoveredColumns(
        _OF_KEY, "reservation, holder, fingerprint, token, seq, at, upload, command, growth"
    ),
    "write_times": CoveredColumns(_OF_VERSION, "at"),
    "annotations": CoveredColumns(f"{_OF_VERSION}, name TEXT", "size, etag, modified, blob, attributes"),
    "annotation_garbage": CoveredColumns("blob TEXT"),
    "bucket_copies": CoveredColumns("target INTEGER", "source, cursor, last, objects, bytes"),
    "copied_keys": CoveredColumns("target INTEGER, key BLOB"),
    "replication_targets": CoveredColumns(
        "bucket_id INTEGER, target TEXT", "enabled, walked, again, identity, state, error, error_at"
    ),
    "replication_queue": CoveredColumns(
        f"{_OF_VERSION}, target TEXT", "state, rule, work, modified, queued, changed, tried, error, error_at"
    ),
    "replication_ledger": CoveredColumns(f"{_OF_VERSION}, target TEXT", "version, etag"),
    "replicas": CoveredColumns(f"{_OF_KEY}, version TEXT", "seq"),
    "jobs": CoveredColumns(
        "seq INTEGER",
        "id, owner, token, status, priority, created, suspended, ended, total, done, succeeded, failed, "
        "forgotten, active_time, reason, failure_code, failure, manifest_etag, tags, creator, request",
    ),
    "job_tasks": CoveredColumns("job INTEGER, number INTEGER", "bucket, key, version, status, code, message"),
}
"""The tables with checksums, in the order in which an older store gets them."""


def key_order(table: str) -> str:
    """The order of the rows of a table, and of its checksums."""
    return CHECKSUMMED[table].keys + (" DESC" if table == "history" else "")


def checksum_table_statements() -> list[str]:
    """The statements that create the tables.

    A salvage assigns unknown pages to tables by the types of their values. With ``mark``, no other table
    fits.
    """
    return [
        *(
            f"CREATE TABLE IF NOT EXISTS {table}_seals "
            f"({covered.typed_keys}, seal INTEGER, mark TEXT DEFAULT '', "
            f"PRIMARY KEY ({key_order(table)})) WITHOUT ROWID"
            for table, covered in CHECKSUMMED.items()
        ),
        "CREATE INDEX IF NOT EXISTS buckets_seals_by_name ON buckets_seals (name)",
        "CREATE TABLE IF NOT EXISTS seal_progress (form, restored, tables, done, total, k1, k2, k3, k4)",
    ]


def row_checksum(*values: Any) -> int:
    """The checksum of a row with :attr:`CoveredColumns.columns`. Each connection has it as ``seal()``."""
    return crc32(dumps(values, 2))  # later versions of this format depend on the identity of objects


def fits(values: Sequence[Any], stored: object) -> bool:
    """Whether a row that Python has read has this checksum. An SQL function gets texts only up to a NUL."""
    return row_checksum(*values) == stored or stored == row_checksum(
        *(value.partition("\0")[0] if isinstance(value, str) else value for value in values)
    )
