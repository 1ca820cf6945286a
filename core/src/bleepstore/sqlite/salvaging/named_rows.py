"""Names single rows in the report of a salvage."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from bleepstore.sqlite.salvaging.findings import Finding
from bleepstore.sqlite.salvaging.table_shapes import Row

_SUBJECTS = {
    "current": "the object",
    "history": "the older version or delete marker number {seq}",
    "locks": "the lock of version number {seq}",
    "annotations": "the annotation {name}",
    "segments": "a segment of part {part} of upload number {list}",
    "parts": "part {number} of upload number {list}",
    "uploads": "the upload {id}",
    "buckets": "the bucket",
    "bucket_documents": "the setting {name}",
    "usage": "the quota of the account {owner}",
    "iam": "{name}",
    "jobs": "the batch job number {seq}",
    "replication_targets": "the state of the replication target {target}",
}
OF_LISTS = ("segments", "parts")
"""A row of these tables may come with ``bucket_id``, ``key`` and ``version`` of its object or upload."""
BucketName: TypeAlias = Callable[[int], str]


def row_finding(kind: str, table: str, row: Row, text: str, bucket_name: BucketName) -> Finding:
    """``row`` needs only its key columns. ``{}`` in ``text`` stands for what the row describes."""
    number = row.get("id" if table == "buckets" else "bucket_id")
    subject = _SUBJECTS.get(table, f"an entry of the table {table}").format(**row)
    if table in OF_LISTS and number:
        subject = subject.removesuffix(f" of upload number {row['list']}")
    if table == "usage" and number:
        subject = "the quota"
    key = row["key"].decode(errors="replace") if number and "key" in row else None
    return Finding(
        kind, text.format(subject), bucket_name(number) if number else None, key, row.get("version")
    )
