"""Pages of versions: by key, and then from the latest to the oldest.

One statement reads each block from both tables, merged by their primary keys: between two statements, a
version could move from one table to the other. A page begins after a position (key, seq), which stays valid
if the version there is deleted. The statements also read the checksums: see ``key_checks``.
"""

from __future__ import annotations

import json
import sqlite3

from bleepstore.metadata import Listing, VersionEntry
from bleepstore.metadata.version_ids import NULL_VERSION, version_seq
from bleepstore.sqlite.listings.key_checks import KEYS, checked_row
from bleepstore.sqlite.listings.key_listing import (
    PREFIX_SEEK,
    checked_seek,
    common_prefix,
    roll_up,
    rolled_query,
    start_after,
    successor,
)

_FIRST = (1 << 63) - 1
"""The position before all versions of a key. It is higher than the ``seq`` of any version."""
_SMALLEST = 8
"""Versions in a block if the next ones may be below common prefixes."""
_SAID = "json_extract(attributes, '$[2]', '$[3][0]', '$[3][2]')"
_COLUMNS = f"size, etag, modified, owner, {_SAID} AS said"
_TABLES = ("current", "history")
# The client chooses ?2, which can be beyond the end of the prefix that a policy allows it to list.
_OF_MARKER = "bucket_id = ?1 AND key = ?2 AND ?2 < ?4"
_LATER = "bucket_id = ?1 AND key > ?2 AND key < ?4"
_CURRENT = f"SELECT key, seq, version, 1 AS latest, 0 AS marker, {_COLUMNS} FROM current"
_HISTORY = f"SELECT key, seq, version, since IS NULL, marker, {_COLUMNS} FROM history"
_ROWS = f"""
    {_CURRENT} WHERE {_OF_MARKER} AND seq < ?3 UNION ALL {_HISTORY} WHERE {_OF_MARKER} AND seq < ?3
    UNION ALL {_CURRENT} WHERE {_LATER} UNION ALL {_HISTORY} WHERE {_LATER}
    ORDER BY key, seq DESC LIMIT ?5 + 0"""
# The checksums of `current` have no seq, so the row says whether the page begins after it.
_CHECKSUMS = f"""
    SELECT key FROM current_seals WHERE {_OF_MARKER}
        AND (?3 = {_FIRST} OR NOT EXISTS (SELECT 1 FROM current WHERE {_OF_MARKER} AND seq >= ?3))
    UNION ALL SELECT key FROM history_seals WHERE {_OF_MARKER} AND seq < ?3
    UNION ALL SELECT key FROM current_seals WHERE {_LATER}
    UNION ALL SELECT key FROM history_seals WHERE {_LATER}
    ORDER BY key LIMIT ?5 + 0"""
_BLOCK = f"""
    SELECT
        json_group_array(json_array(
            CAST(key AS TEXT), seq, version, latest, marker, size, etag, modified, owner, json(said))),
        {KEYS} = (SELECT {KEYS} FROM ({_CHECKSUMS}))
    FROM ({_ROWS})"""
_FROM = "WHERE bucket_id = ?1 AND key >= {0} AND key < ?3"
_SEEK = f"SELECT key FROM current {_FROM} UNION ALL SELECT key FROM history {_FROM} ORDER BY key LIMIT 1"
_SECOND_SEEK = _SEEK.replace("current", "current_seals").replace("history", "history_seals")
# SQLite tests this once for each statement. Without a history, half of the seeks are needless.
_HAS_HISTORY = f"EXISTS (SELECT 1 FROM history {_FROM} UNION ALL SELECT 1 FROM history_seals {_FROM})"
_IN_BOTH_TABLES = checked_seek(f"FROM ({_SEEK})", _SECOND_SEEK)
_ROLLED = rolled_query(f"iif({_HAS_HISTORY.format('?2')}, {_IN_BOTH_TABLES}, {PREFIX_SEEK})")
_SEQ = " UNION ALL ".join(
    f"SELECT seq FROM {table} WHERE bucket_id = ?1 AND key = ?2 AND version IS ?3" for table in _TABLES
)
_loads = json.JSONDecoder().decode


def versions_page(
    db: sqlite3.Connection, bucket: int, prefix: str, delimiter: str, after: tuple[str, str], limit: int
) -> Listing[VersionEntry]:
    """Versions and common prefixes after (key, version id). Raises DamagedRow."""
    first = prefix.encode()
    split = delimiter.encode()
    mark = after[0].encode()
    version = after[1]
    start = start_after(first, split, mark, mark if version else mark + b"\0")
    end = successor(first)
    seq = _place(db, bucket, mark, version) if version and start == mark else _FIRST
    found: list[VersionEntry | str] = []
    size = _SMALLEST if split else limit + 1
    while len(found) <= limit:
        if split:
            remaining = limit + 1 - len(found)
            rolled, beyond = roll_up(db, _ROLLED, (bucket, end), first, split, start, remaining, _TABLES)
            found += rolled
            if beyond != start:
                start = beyond
                seq = _FIRST
        block = _block(db, (bucket, start, seq, end, size))
        before = len(found)
        last = None
        for one in block:
            prefix_of_one = common_prefix(one.key.encode(), first, split)
            if prefix_of_one is None:
                found.append(one)
            elif prefix_of_one != last:
                found.append(prefix_of_one.decode())
            last = prefix_of_one
        if len(block) < size:
            break
        start, seq = (block[-1].key.encode(), block[-1].seq) if last is None else (successor(last), _FIRST)
        # If most versions of a block are below common prefixes, it is quicker to seek past these.
        size = size * 4 if 2 * (len(found) - before) > size else _SMALLEST
        size = max(min(size, limit + 1 - len(found)), _SMALLEST)
    return Listing(entries=found[:limit], truncated=len(found) > limit)


def _block(db: sqlite3.Connection, values: tuple[int, bytes, int, bytes, int]) -> list[VersionEntry]:
    """The first versions after a position."""
    (rows,) = checked_row(db, _BLOCK, values, _TABLES)
    return [
        VersionEntry(key, seq, version, latest == 1, marker == 1, *columns, *said)
        for key, seq, version, latest, marker, *columns, said in _loads(rows)
    ]


def _place(db: sqlite3.Connection, bucket: int, key: bytes, version: str) -> int:
    """The seq of a version, even a deleted one. After a deleted version ``null``, the key begins again."""
    if (seq := version_seq(version)) >= 0:
        return seq
    is_null = version == NULL_VERSION  # otherwise it may be an id that an import has kept
    row = db.execute(_SEQ, (bucket, key, None if is_null else version)).fetchone()
    return int(row[0]) if row is not None else _FIRST if is_null else seq
