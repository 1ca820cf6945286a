"""The columns of each table, from the schema of this release, and checks of single rows.

Databases of earlier releases have the same columns in the same order, except for those that were added at the
end.
"""

from __future__ import annotations

import contextlib
import json
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple, TypeAlias
from xml.parsers import expat

from bleepstore.auth.users.iam_records import GroupRecord, Named, PolicyRecord, UserRecord
from bleepstore.metadata.bucket_copies import COPY_OF, FORK, HIDDEN, SNAPSHOT, CopyOf
from bleepstore.metadata.codec import decode
from bleepstore.metadata.default_retention import MODES, OBJECT_LOCK, load_default
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.ddl.tables import DDL, LATER_COLUMNS
from bleepstore.sqlite.rows import load_attributes, load_checksum

Row: TypeAlias = dict[str, Any]
Key: TypeAlias = tuple[Any, ...]
"""A primary key in a form that sorts as the table does."""

IAM_RECORDS: Mapping[str, type[Named]] = {kind.kind: kind for kind in (UserRecord, GroupRecord, PolicyRecord)}
_TYPES = {int: "INTEGER", bytearray: "TEXT", bytes: "BLOB"}
_INVALID = (
    ValueError,
    TypeError,
    LookupError,
    AttributeError,
    StopIteration,
    RecursionError,
    expat.ExpatError,
)


class Column(NamedTuple):
    name: str
    type: str
    is_required: bool = True
    default: Any = None


class Shape(NamedTuple):
    name: str
    columns: Sequence[Column]
    """They are in the order of a record."""
    key_columns: Sequence[str]
    """A table with rowids has none."""
    rowid_column: str | None = None

    def row(self, values: Sequence[Any] | None, rowid: int, *, exact: bool = False) -> Row | None:
        """The row of a record, if its values have the types of the columns.

        A single bit tells text from bytes. Without ``exact``, this difference is corrected.
        """
        if values is None or len(values) > len(self.columns):
            return None
        row: Row = {}
        for column, value in zip(self.columns, values, strict=False):
            stored = _TYPES.get(type(value))
            if value is None and (column.name == self.rowid_column or not column.is_required):
                row[column.name] = rowid if column.name == self.rowid_column else None
            elif column.type == "ANY":
                row[column.name] = None
            elif stored == column.type == "INTEGER" and column.name != self.rowid_column:
                row[column.name] = value
            elif {stored, column.type} <= {"TEXT", "BLOB"} and (stored == column.type or not exact):
                try:
                    row[column.name] = value.decode() if column.type == "TEXT" else bytes(value)
                except UnicodeDecodeError:
                    return None
            else:
                return None
        for column in self.columns[len(values) :]:
            if (self.name, column.name) not in LATER_COLUMNS:
                return None
            row[column.name] = column.default
        return row

    def key(self, row: Row, rowid: int = 0) -> Key:
        if not self.key_columns:
            return (row[self.rowid_column] if self.rowid_column else rowid,)
        if self.name in ("history", "history_seals"):
            return row["bucket_id"], row["key"], -row["seq"]
        return tuple(row[name] for name in self.key_columns)

    def is_usable(self, row: Row) -> bool:
        """Whether the server can read the values of a row."""
        try:
            if isinstance(row.get("key"), bytes):
                row["key"].decode()
            if "attributes" in row:
                _check_attributes(row["attributes"])
            if row.get("acl") is not None:
                row["acl"].decode()
            return _CHECKS.get(self.name, bool)(row)
        except _INVALID:
            return False


def _texts(*names: str) -> list[Column]:
    return [Column(name, "TEXT") for name in names]


SCHEMA = Shape(
    "sqlite_master",
    [*_texts("type", "name", "tbl_name"), Column("rootpage", "INTEGER"), Column("sql", "TEXT", False)],
    (),
)
BUCKET_OWNERS = Shape(
    "buckets_by_owner", [*_texts("owner", "name"), Column("id", "INTEGER")], ("owner", "name")
)
BUCKET_NAMES = Shape("sqlite_autoindex_buckets_1", [*_texts("name"), Column("id", "INTEGER")], ("name",))
"""Indexes that are further copies of the names and owners of buckets."""
CHECKSUM_PROGRESS = Shape(
    "seal_progress",
    [
        *(Column(name, "INTEGER") for name in ("form", "restored", "tables")),
        *(Column(name, "ANY") for name in ("done", "total", "k1", "k2", "k3", "k4")),
    ],
    (),
)
"""Columns of the type ``ANY`` are not read."""


@cache
def checksum_shapes() -> Mapping[str, Shape]:
    shapes = {CHECKSUM_PROGRESS.name: CHECKSUM_PROGRESS}
    for table, checksummed in CHECKSUMMED.items():
        typed = (
            column.split() for column in f"{checksummed.typed_keys}, seal INTEGER, mark TEXT".split(", ")
        )
        columns = [Column(name, kind) for name, kind in typed]
        shapes[f"{table}_seals"] = Shape(f"{table}_seals", columns, checksummed.keys.split(", "))
    return shapes


@cache
def table_shapes() -> Mapping[str, Shape]:
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.executescript(DDL)
        tables = database.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table'").fetchall()
        return {name: _shape(database, name, has_rowids="WITHOUT ROWID" not in sql) for name, sql in tables}


def _shape(database: sqlite3.Connection, table: str, *, has_rowids: bool) -> Shape:
    columns = []
    keys = {}
    for _, name, kind, required, default, place in database.execute(f"PRAGMA table_info({table})").fetchall():
        (value,) = database.execute(f"SELECT {default or 'NULL'}").fetchone()
        columns.append(Column(name, kind, bool(required or place), value))
        if place:
            keys[place] = columns[-1]
    key = [keys[place] for place in sorted(keys)]
    if has_rowids:
        return Shape(table, columns, (), key[0].name if key[0].type == "INTEGER" else None)
    return Shape(table, key + [c for c in columns if c not in key], [column.name for column in key])


def _check_attributes(text: str) -> None:
    json.loads(text)
    attributes = load_attributes(text)
    for name, value in (*attributes.headers.items(), *attributes.metadata.items()):
        if "\0" in name + value:
            raise ValueError(name)


def _is_document(row: Row) -> bool:
    name = row["name"]
    body = row["body"]
    if name == VERSIONING:
        return body in (b"Enabled", b"Suspended")
    if name == OBJECT_LOCK:
        default = load_default(body)
        return default is None or default.mode in MODES
    if name == COPY_OF:
        origin = CopyOf(**json.loads(body))
        is_named = origin.source and origin.name and HIDDEN not in origin.source
        return bool(is_named) and origin.kind in (SNAPSHOT, FORK) and {*map(type, origin)} == {str}
    if name.startswith("policy"):
        json.loads(body)
    elif body.startswith(b"<"):
        expat.ParserCreate().Parse(body, True)
    return True


def _is_iam_document(row: Row) -> bool:
    if (kind := IAM_RECORDS.get(row["name"].partition("/")[0])) is None:
        return True
    record = kind.load(row["body"])
    for text in [record.text] if isinstance(record, PolicyRecord) else record.policies.values():  # type: ignore[attr-defined]
        json.loads(text)
    for key in record.keys if isinstance(record, UserRecord) else ():
        json.loads(key.policy or "{}")
    return bool(kind.document(record.name) == row["name"])


def _is_upload(row: Row) -> bool:
    for value in (row["completed"], row["lock"]):
        if value is not None:
            decode(value)
    return True


def _is_part(row: Row) -> bool:
    load_checksum(row["checksum"])
    return True


def _is_job(row: Row) -> bool:
    expat.ParserCreate().Parse(row["request"], True)
    return bool(json.loads(row["creator"]))


_CHECKS: Mapping[str, Callable[[Row], bool]] = {
    "bucket_documents": _is_document,
    "iam": _is_iam_document,
    "uploads": _is_upload,
    "parts": _is_part,
    "jobs": _is_job,
    "locks": lambda row: row["mode"] in (None, *MODES) and row["hold"] in (None, 0, 1),
}
"""Each returns whether a row of its table is valid, or raises one of :data:`_INVALID`."""
