"""Compares the latest versions of a bucket with one of its snapshots.

A page reads a limited range of keys, so that other reads do not wait long.
"""

from __future__ import annotations

import sqlite3
from typing import Any

from bleepstore.metadata import ChangedKey
from bleepstore.metadata.bucket_copies import Difference, Differences
from bleepstore.sqlite.apply.kept_objects import IS_SAME, ITS_ANNOTATIONS, is_ready
from bleepstore.sqlite.apply.overhead import ENTRY, OF_ANNOTATION
from bleepstore.sqlite.feature_reads.past_versions import MARKER
from bleepstore.sqlite.listings.key_listing import successor

RANGE = 2000
"""Rows of objects, and of annotations, that a page reads of each bucket. It always ends with a whole key."""

_STATE = """SELECT seq, (SELECT CAST(body AS TEXT) FROM bucket_documents
    WHERE bucket_id = :bucket AND name = 'versioning') FROM state"""
_LAST_KEY = "SELECT min(key) FROM ({})".format(
    " UNION ALL ".join(
        f"SELECT (SELECT key FROM {table} WHERE bucket_id = {bucket} AND key >= :start AND key < :end "
        "ORDER BY key LIMIT 1 OFFSET :rows) AS key"
        for table in ("current", "annotations")
        for bucket in (":bucket", ":snapshot")
    )
)
_OVERHEAD = f"""coalesce({ENTRY} + length(CAST({{0}}.attributes AS BLOB)) + coalesce(length({{0}}.acl), 0)
    + coalesce(length({{0}}.tags), 0) + (SELECT coalesce(sum({OF_ANNOTATION}), 0) {ITS_ANNOTATIONS}), 0)"""
_DIFFERENT = f"""
    SELECT k.key,
        coalesce(c.seq, (SELECT max(seq) FROM history WHERE bucket_id = :bucket AND key = k.key), 0),
        c.seq IS NOT NULL, coalesce(s.seq, 0), coalesce(s.size, 0),
        CASE WHEN s.seq IS NULL THEN :marker ELSE {_OVERHEAD.format("s")} END,
        c.seq IS NOT NULL AND c.version IS NULL, c.size, {_OVERHEAD.format("c")},
        h.marker, h.size, {_OVERHEAD.format("h")}
    FROM (SELECT key FROM current WHERE bucket_id = :bucket AND key >= :start AND key < :end
          UNION SELECT key FROM current WHERE bucket_id = :snapshot AND key >= :start AND key < :end) k
    LEFT JOIN current c ON c.bucket_id = :bucket AND c.key = k.key
    LEFT JOIN current s ON s.bucket_id = :snapshot AND s.key = k.key
    LEFT JOIN history h ON h.bucket_id = :bucket AND h.key = k.key AND h.version IS NULL
    WHERE NOT ({IS_SAME}) ORDER BY k.key"""
"""``h`` is the version ``null``, if it is an older version or a delete marker."""


def differences(
    db: sqlite3.Connection, bucket: int, snapshot: int, prefix: str, after: str
) -> Differences | None:
    """Compare a bucket with a snapshot, for ``CopyReads.differences``."""
    if not is_ready(db, bucket, snapshot):
        return None
    first = prefix.encode()
    start = max(first, after.encode() + b"\0" if after else b"")
    values: dict[str, Any] = {"bucket": bucket, "snapshot": snapshot, "start": start, "end": successor(first)}
    seq, versioning = db.execute(_STATE, values).fetchone()  # read first: no version up to seq is missed
    last = db.execute(_LAST_KEY, {**values, "rows": RANGE - 1}).fetchone()[0]
    if last is not None:
        values["end"] = last + b"\0"
    rows = db.execute(_DIFFERENT, {**values, "marker": 0 if versioning is None else MARKER}).fetchall()
    if not is_ready(db, bucket, snapshot):  # its rows may have been deleted before they were read
        return None
    keys = [_difference(row, keeps_versions=versioning == "Enabled") for row in rows]
    return Differences(keys, None if last is None else last.decode(), seq)


def _difference(row: tuple[Any, ...], *, keeps_versions: bool) -> Difference:
    """Convert a row of ``_DIFFERENT``. Unless versioning is enabled, a change frees the version ``null``."""
    key, latest, exists, seq, size, overhead, is_null, *replaced = row
    latest_size, latest_overhead, older_marker, older_size, older_overhead = replaced
    change = ChangedKey(key.decode(), latest, exists == 1, seq, None, size, overhead, is_known=True)
    objects = int(seq > 0)
    has_older_null = older_marker == 0
    if keeps_versions:
        return Difference(change, objects, size, overhead, has_older_null)
    if is_null:
        return Difference(change, objects - 1, size - latest_size, overhead - latest_overhead)
    return Difference(
        change, objects - has_older_null, size - (older_size or 0), overhead - older_overhead, has_older_null
    )
