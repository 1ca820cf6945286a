"""Pages of the multipart uploads in progress.

A page comes from the index ``uploads_by_key``, and the checksums of uploads have another order. So the
entries of the index are compared with their rows instead. A search in a tree compares the entries on both
sides of the place where it ends. If both are intact, no damaged key has misled it.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from typing import Any, TypeAlias

from bleepstore.metadata import Listing, UploadRecord
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.listings.key_checks import one_state
from bleepstore.sqlite.listings.key_listing import (
    PREFIX,
    common_prefix,
    roll_up,
    rolled_query,
    start_after,
    successor,
)
from bleepstore.sqlite.rows import UPLOAD_COLUMNS, upload_record

Position: TypeAlias = tuple[bytes, int, str]
"""A place in the index of a bucket: key, time of creation, and upload id."""

_UPLOADS = (
    f"SELECT {UPLOAD_COLUMNS} FROM uploads u WHERE bucket_id = ? AND completed IS NULL "
    "AND (key, created, id) > (?, ?, ?) AND key < ? ORDER BY key, created, id"
)
_ROLLED = rolled_query(
    f"(SELECT {PREFIX} FROM uploads "
    "WHERE bucket_id = ?1 AND completed IS NULL AND key >= {0} AND key < ?3 ORDER BY key LIMIT 1)"
)
_ENTRIES = """SELECT * FROM (
    SELECT bucket_id, key, created, id FROM uploads INDEXED BY uploads_by_key
    WHERE completed IS NULL AND {} ORDER BY {} LIMIT {})"""
_ORDER = "bucket_id, key, created, id"
_BEFORE = _ENTRIES.format(
    f"({_ORDER}) <= (?1, ?2, ?3, ?4)", "bucket_id DESC, key DESC, created DESC, id DESC", "1"
)
# It has no upper bound, so it includes an entry that has become too high, and has ended the listing.
_AFTER = _ENTRIES.format(f"({_ORDER}) > (?1, ?2, ?3, ?4)", _ORDER, "?5 + 1")
# SQLite tests each entry against a bound of several columns again, and so skips one that has become too low.
# It trusts the order of the index if the bound is one column.
_TOO_LOW = " UNION ALL ".join(
    _ENTRIES.format(f"bucket_id = ?1 AND {bound}", _ORDER, "?5 + 1")
    + " WHERE (bucket_id, key, created) < (?1, ?2, ?3)"
    for bound in ("key = ?2 AND created >= ?3", "key > ?2")
)
# With `+`, SQLite reads the row, and not the index again.
_DAMAGED_ENTRY = f"""
    SELECT 1 FROM ({_BEFORE} UNION ALL {_AFTER} UNION ALL {_TOO_LOW}) e WHERE NOT EXISTS (
        SELECT 1 FROM uploads u
        WHERE u.id = e.id AND +u.bucket_id = e.bucket_id AND +u.key = e.key AND +u.created = e.created)"""
# SQLite skips an entry whose id is damaged, in every query. Only a scan of the table notices that.
MAX_SCANNED = 500
"""The scan is left out if the table has more rows, which includes completed uploads."""
_LOST_ENTRY = """
    SELECT 1 WHERE CASE WHEN NOT EXISTS (SELECT 1 FROM uploads LIMIT 1 OFFSET ?2 + 0)
        THEN (SELECT count(*) FROM uploads WHERE +bucket_id = ?1 AND +completed IS NULL)
            != (SELECT count(*) FROM uploads INDEXED BY uploads_by_key
                WHERE bucket_id = ?1 AND completed IS NULL) END"""


def uploads_page(
    db: sqlite3.Connection, bucket: int, prefix: str, delimiter: str, after: tuple[str, str], limit: int
) -> Listing[UploadRecord]:
    """Uploads in progress and common prefixes after (key, upload id). Raises DamagedRow."""
    searches: dict[Position, int] = {}
    with one_state(db):
        if db.execute(_LOST_ENTRY, (bucket, MAX_SCANNED)).fetchall():
            raise DamagedRow("uploads")
        try:
            return _page(db, bucket, prefix.encode(), delimiter.encode(), after, limit, searches)
        finally:  # also after an error, because a damaged key can cause any
            for position, count in searches.items():
                if db.execute(_DAMAGED_ENTRY, (bucket, *position, count)).fetchall():
                    raise DamagedRow("uploads")


def _page(
    db: sqlite3.Connection,
    bucket: int,
    prefix: bytes,
    delimiter: bytes,
    after: tuple[str, str],
    limit: int,
    searches: dict[Position, int],
) -> Listing[UploadRecord]:
    """Read a page. ``searches`` gets the position of each search, and how many entries it has passed."""
    mark = after[0].encode()
    upload = after[1]
    end = successor(prefix)
    marked = db.execute("SELECT key, created, id FROM uploads WHERE id = ?", (upload,)).fetchone()

    def rows(start: bytes) -> Iterator[Any]:
        is_after_marked = marked is not None and start == mark == marked[0]
        position = marked if is_after_marked else _before(start)
        searches[position] = 0
        for row in db.execute(_UPLOADS, (bucket, *position, end)):
            # If the upload of the marker is gone, its id still gives the position, because ids rise with
            # time.
            if is_after_marked or not upload or row[2] != mark or row[0] > upload:
                yield row
            searches[position] += 1

    start = start_after(prefix, delimiter, mark, mark if upload else mark + b"\0")
    entries: list[UploadRecord | str] = []
    while True:
        for row in rows(start):
            if len(entries) >= limit:
                return Listing(entries=entries, truncated=True)
            rolled = common_prefix(row[2], prefix, delimiter)
            if rolled is not None:  # seek past its keys
                follows_prefix = bool(entries) and isinstance(entries[-1], str)
                entries.append(rolled.decode())
                start = successor(rolled)
                if follows_prefix:  # more are likely, and one statement finds them all
                    searches[_before(start)] = 0
                    remaining = limit - len(entries)
                    more, start = roll_up(db, _ROLLED, (bucket, end), prefix, delimiter, start, remaining)
                    searches.update((_before(successor(name.encode())), 0) for name in more)
                    entries += more
                break
            entries.append(upload_record(row))
        else:
            return Listing(entries=entries, truncated=False)


def _before(key: bytes) -> Position:
    """The position before all uploads of a key."""
    return key, -1, ""
