"""Looks up a page of versions in the tables of replication, for the comparison of a bucket with its target.

Each function has one statement, so it sees one state of the database. Its result is one row of JSON, because
a thread waits for the interpreter's lock again after each row.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence
from typing import Any

from bleepstore.metadata.replication import Copy, Standing
from bleepstore.metadata.version_ids import version_seq
from bleepstore.sqlite.rows import IMPORTED_VERSION, load_properties

_STANDINGS = """
    WITH v (number, key, seq) AS (VALUES {})
    SELECT json_group_array(json_array(
        v.number, coalesce(h.marker, 0), coalesce(c.owner, h.owner),
        hex(coalesce(c.acl, h.acl)), hex(coalesce(c.tags, h.tags)), coalesce(c.attributes, h.attributes),
        r.seq IS NOT NULL, l.version, l.etag,
        q.state, coalesce(q.work, 0), coalesce(q.queued, 0), coalesce(q.error, '')))
    FROM v
    LEFT JOIN current c ON c.bucket_id = ?1 AND c.key = v.key AND c.seq = v.seq
    LEFT JOIN history h ON h.bucket_id = ?1 AND h.key = v.key AND h.seq = v.seq
    LEFT JOIN replicas r ON r.bucket_id = ?1 AND r.key = v.key AND r.version = coalesce(c.version, h.version)
    LEFT JOIN replication_ledger l ON l.bucket_id = ?1 AND l.key = v.key AND l.seq = v.seq AND l.target = ?2
    LEFT JOIN replication_queue q ON q.bucket_id = ?1 AND q.key = v.key AND q.seq = v.seq AND q.target = ?2
    WHERE coalesce(c.seq, h.seq) IS NOT NULL"""
# The ledger has no index of the target's ids. The entries of each key are read once, not once for each id.
_ORIGINALS = f"""
    WITH v (key, version, seq) AS (VALUES {{}})
    SELECT json_group_array(json_array(hex(key), version, seq)) FROM (
        SELECT v.key, v.version, coalesce(c.seq, h.seq) AS seq FROM v
        LEFT JOIN replicas r ON r.bucket_id = ?1 AND r.key = v.key
            AND r.version IN (v.version, '{IMPORTED_VERSION}' || v.version)
        LEFT JOIN current c ON c.bucket_id = ?1 AND c.key = v.key AND c.version = v.version
        LEFT JOIN history h ON h.bucket_id = ?1 AND h.key = v.key AND h.seq = coalesce(r.seq, v.seq)
            AND h.version = v.version
        WHERE coalesce(c.seq, h.seq) IS NOT NULL
        UNION ALL
        SELECT key, version, seq FROM replication_ledger
        WHERE bucket_id = ?1 AND key IN (SELECT key FROM v) AND target = ?2
            AND version IN (SELECT version FROM v))"""


def standings(
    db: sqlite3.Connection, bucket: int, target: str, versions: Sequence[tuple[str, int]]
) -> dict[tuple[str, int], Standing]:
    """Read the replication state of versions, for ``ReplicationReads.standings``."""
    values = [(number, key.encode(), seq) for number, (key, seq) in enumerate(versions)]
    result = {}
    for row in _rows(db, _STANDINGS, bucket, target, values):
        number, marker, owner, acl, tags, attributes, is_replica, version, etag, *queue = row
        columns = owner, bytes.fromhex(acl) or None, bytes.fromhex(tags) or None, attributes
        copy = None if etag is None else Copy(versions[number][1], version, etag)
        properties = None if marker else load_properties(columns)
        result[versions[number]] = Standing(properties, is_replica == 1, copy, *queue)
    return result


def originals(
    db: sqlite3.Connection, bucket: int, target: str, copies: Sequence[tuple[str, str]]
) -> dict[tuple[str, str], int]:
    """Find the source version of each copy at a target, for ``ReplicationReads.originals``."""
    values = [(key.encode(), version, version_seq(version)) for key, version in copies]
    rows = _rows(db, _ORIGINALS, bucket, target, values)
    # Some servers answer a second DeleteObject with the id of the first marker. The newest version counts.
    rows.sort(key=lambda row: row[2])
    return {(bytes.fromhex(key).decode(), version): seq for key, version, seq in rows}


def _rows(
    db: sqlite3.Connection, query: str, bucket: int, target: str, values: Sequence[tuple[object, ...]]
) -> list[Any]:
    if not values:
        return []
    places = ", ".join(f"(?{n}, ?{n + 1}, ?{n + 2})" for n in range(3, 3 * len(values) + 3, 3))
    parameters = [bucket, target, *(value for row in values for value in row)]
    rows: list[Any] = json.loads(db.execute(query.format(places), parameters).fetchone()[0])
    return rows
