"""The tables of seals. A seal is the checksum of one row. See ``specs/row-checksums.md``.

::

    T_seals         the key of a row of the table T -> its seal
    seal_progress   one row: how many tables of SEALED have all their seals, and the cursor in the next one

A changed row differs from its seal, and a changed key leaves a seal without a row. Seals are not a column of
the rows, because the salvage of release 0.5 rejects longer rows. They are not part of the replicated state.
"""

from __future__ import annotations

from collections.abc import Sequence
from marshal import dumps
from typing import Any, NamedTuple

from zlib_ng.zlib_ng import crc32


class Sealed(NamedTuple):
    """The columns of a table that its seals cover, separated by ``, ``."""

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
SEALED = {
    "buckets": Sealed("id INTEGER, name TEXT", "owner, region, created, acl, documents"),
    "bucket_documents": Sealed("bucket_id INTEGER, name TEXT", "body"),
    "iam": Sealed("name TEXT", "seq, body"),
    "usage": Sealed("owner TEXT, bucket_id INTEGER", "max_objects, max_bytes"),
    "locks": Sealed(_OF_VERSION, "mode, until, hold"),
    "current": Sealed(_OF_KEY, f"seq, {_VERSION}"),  # in the order of ``rows.OBJECT_COLUMNS``
    "history": Sealed(_OF_VERSION, f"{_VERSION}, marker, since"),
    "blobs": Sealed("id TEXT", "size, kind, refs"),
    "segments": Sealed(
        "list INTEGER, part INTEGER, n INTEGER", "blob, blob_size, token, inline, offset, length, start"
    ),
    "parts": Sealed("list INTEGER, number INTEGER", "size, etag, modified, checksum"),
    "uploads": Sealed(
        "id TEXT",
        "bucket_id, key, owner, initiator, created, attributes, algorithm, checksum_type, generation, "
        "segments, acl, tags, completed, handle, lock",
    ),
    "deleted_buckets": Sealed("id INTEGER", "name"),
    "garbage": Sealed("seq INTEGER, blob TEXT", "token, handle, bucket, key"),
    "intents": Sealed(_OF_KEY, "reservation, holder, fingerprint, token, seq, at, upload, command, growth"),
    "write_times": Sealed(_OF_VERSION, "at"),
    "annotations": Sealed(f"{_OF_VERSION}, name TEXT", "size, etag, modified, blob, attributes"),
    "annotation_garbage": Sealed("blob TEXT"),
    "bucket_copies": Sealed("target INTEGER", "source, cursor, last, objects, bytes"),
    "copied_keys": Sealed("target INTEGER, key BLOB"),
    "replication_targets": Sealed(
        "bucket_id INTEGER, target TEXT", "enabled, walked, again, identity, state, error, error_at"
    ),
    "replication_queue": Sealed(
        f"{_OF_VERSION}, target TEXT", "state, rule, work, modified, queued, changed, tried, error, error_at"
    ),
    "replication_ledger": Sealed(f"{_OF_VERSION}, target TEXT", "version, etag"),
    "replicas": Sealed(f"{_OF_KEY}, version TEXT", "seq"),
    "jobs": Sealed(
        "seq INTEGER",
        "id, owner, token, status, priority, created, suspended, ended, total, done, succeeded, failed, "
        "forgotten, active_time, reason, failure_code, failure, manifest_etag, tags, creator, request",
    ),
    "job_tasks": Sealed("job INTEGER, number INTEGER", "bucket, key, version, status, code, message"),
}
"""The tables with seals, in the order in which an older store gets them."""


def key_order(table: str) -> str:
    """The order of the rows of a table, and of its seals."""
    return SEALED[table].keys + (" DESC" if table == "history" else "")


def seal_statements() -> list[str]:
    """The statements that create the tables. Release 0.5 accepts them as harmless (``foreign_schema``).

    Its salvage assigns unknown pages to tables by the types of their values. With ``mark``, no table fits.
    """
    return [
        *(
            f"CREATE TABLE IF NOT EXISTS {table}_seals "
            f"({sealed.typed_keys}, seal INTEGER, mark TEXT DEFAULT '', "
            f"PRIMARY KEY ({key_order(table)})) WITHOUT ROWID"
            for table, sealed in SEALED.items()
        ),
        "CREATE INDEX IF NOT EXISTS buckets_seals_by_name ON buckets_seals (name)",
        "CREATE TABLE IF NOT EXISTS seal_progress (form, restored, tables, done, total, k1, k2, k3, k4)",
    ]


def seal(*values: Any) -> int:
    """The seal of a row with :attr:`Sealed.columns`. It is also a function of each connection."""
    return crc32(dumps(values, 2))  # later versions of this format depend on the identity of objects


def fits(values: Sequence[Any], stored: object) -> bool:
    """Whether a row that Python has read has this seal. A function in SQL gets texts only up to a NUL."""
    return seal(*values) == stored or stored == seal(
        *(value.partition("\0")[0] if isinstance(value, str) else value for value in values)
    )
