"""Says what a damaged row belongs to: a bucket, an object, a version, an upload, a document or a user."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from bleepstore.sqlite.checksums.damaged_values import MISMATCH, any_text
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED

_BUCKET_COLUMNS = {"buckets": "id", "bucket_copies": "target", "copied_keys": "target"}
"""In other tables, the id of the bucket is ``bucket_id``."""
_VERSIONS = ("current", "history")
_VERSION_ID = " UNION ALL ".join(
    f"SELECT version FROM {table} WHERE bucket_id = ?1 AND key = ?2 AND seq = ?3" for table in _VERSIONS
)
_CURRENT_VERSION_ID = "SELECT version FROM current WHERE bucket_id = ? AND key = ?"
_WANTED = "IN (SELECT value FROM json_each(?1))"
_LIST_HOLDERS = " UNION ALL ".join(
    f"SELECT segments, bucket_id, key, {columns} FROM {table} WHERE segments {_WANTED}"
    for table, columns in (("uploads", "NULL, id"), *((table, "version, NULL") for table in _VERSIONS))
)
_BLOB_HOLDERS = " UNION ALL ".join(
    f"SELECT blob, bucket_id, key, version, NULL FROM {table} WHERE blob {_WANTED}" for table in _VERSIONS
)


class DamagedKey(NamedTuple):
    table: str
    key: tuple[Any, ...]
    is_missing: bool
    """Only the checksum of the row was found."""


def describe_rows(database: sqlite3.Connection, rows: Sequence[DamagedKey]) -> list[str]:
    """A line for each row. It may scan all versions."""
    lines = []
    with any_text(database):
        lists = [row.key[0] for row in rows if row.table in ("segments", "parts")]
        holders = _holders(database, _LIST_HOLDERS, lists)
        holders |= holders_of_blobs(database, [row.key[0] for row in rows if row.table == "blobs"])
        for row in rows:
            subject = f"{row.table} {_path(*row.key)}"
            with suppress(sqlite3.DatabaseError):  # the other rows may be unreadable
                subject = _subject(database, row, holders) or subject
            missing = f"its row in the table {row.table} is missing"
            lines.append(f"{subject}: {missing if row.is_missing else MISMATCH.format(row.table)}")
    return lines


def holders_of_blobs(database: sqlite3.Connection, blobs: Collection[Any]) -> dict[Any, str]:
    """One version of each blob that is a whole object."""
    return _holders(database, _BLOB_HOLDERS, blobs)


def _holders(database: sqlite3.Connection, query: str, values: Collection[Any]) -> dict[Any, str]:
    holders = {}
    if wanted := [value for value in values if isinstance(value, int | str)]:
        with suppress(sqlite3.DatabaseError):
            for value, *holder in database.execute(query, (json.dumps(wanted),)):
                holders[value] = _object(database, *holder)
    return holders


def _subject(database: sqlite3.Connection, row: DamagedKey, holders: dict[Any, str]) -> str | None:
    values = dict(zip(CHECKSUMMED[row.table].keys.split(", "), row.key, strict=True))
    bucket = values.get(_BUCKET_COLUMNS.get(row.table, "bucket_id"))
    if (holder := holders.get(row.key[0])) and row.table in ("segments", "parts", "blobs"):
        return (
            f"blob {_path(*row.key)} of {holder}"
            if row.table == "blobs"
            else f"part {row.key[1]} of {holder}"
        )
    if row.table == "uploads":
        place = database.execute("SELECT bucket_id, key FROM uploads WHERE id = ?", row.key).fetchone()
        return None if place is None else _object(database, place[0], place[1], None, row.key[0])
    if row.table == "jobs":
        job = database.execute("SELECT id FROM jobs WHERE seq = ?", row.key).fetchone()
        return None if job is None else f"job {_path(*job)}"
    if row.table == "buckets":
        return f"bucket {_path(values['name'])}"
    if not bucket:
        return None
    if "key" not in values:
        document = f"document {_path(values['name'])} of " if "name" in values else ""
        return f"{document}bucket {_path(_bucket_name(database, bucket))}"
    version = values.get("version")
    if row.table == "current":
        (version,) = database.execute(_CURRENT_VERSION_ID, row.key).fetchone() or (None,)
    elif "seq" in values:
        (version,) = database.execute(_VERSION_ID, row.key[:3]).fetchone() or (None,)
    annotation = f"annotation {_path(values['name'])} of " if "name" in values else ""
    return annotation + _object(database, bucket, values["key"], version, None)


def _object(database: sqlite3.Connection, bucket: Any, key: Any, version: Any, upload: Any) -> str:
    details = (("version", version), ("upload", upload))
    suffix = "".join(f" ({name} {_path(value)})" for name, value in details if value is not None)
    return _path(_bucket_name(database, bucket), key) + suffix


def _bucket_name(database: sqlite3.Connection, bucket: Any) -> Any:
    row = database.execute("SELECT name FROM buckets WHERE id = ?", (bucket,)).fetchone()
    return f"(bucket {bucket})" if row is None else row[0]


def _path(*names: Any) -> str:
    text = "/".join(name.decode(errors="replace") if isinstance(name, bytes) else str(name) for name in names)
    return text if text.isprintable() else repr(text)
