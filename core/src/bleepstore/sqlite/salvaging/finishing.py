"""Creates the new database of a salvage, and computes the rows that follow from others."""

from __future__ import annotations

import json
import sqlite3
import zlib
from collections import Counter
from pathlib import Path

from bleepstore.metadata.commands import QUOTA_LEVEL
from bleepstore.metadata.encryption import BLOCK, TAG
from bleepstore.metadata.replication import REPLICATION
from bleepstore.sqlite.apply import replication_progress
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD, LIMITED
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.apply.usage_counters import COUNT
from bleepstore.sqlite.rows import IS_ENCRYPTED, KEY_CHECKSUM
from bleepstore.sqlite.salvaging.checked_rows import CheckedRows
from bleepstore.sqlite.salvaging.findings import DAMAGE, LOST, OLDER, Finding
from bleepstore.sqlite.salvaging.readable_rows import TableRows
from bleepstore.sqlite.salvaging.row_import import DOUBTS, Import
from bleepstore.sqlite.schema import FEATURE_LEVEL, open_writer
from bleepstore.storage.disk_files import open_lock

MAX_SEQ = 2**53
"""Higher numbers are damaged."""
_NUMBERED = {
    **dict.fromkeys(("current", "history", "iam", "keys", "events", "jobs", "garbage"), "seq"),
    "buckets": "id",
    "uploads": "segments",
    "segments": "list",
    "sinks": "cursor",
}
"""Columns with the ``seq`` of a command, by table."""
_STORED_SIZE = f"size + coalesce({IS_ENCRYPTED}, 0) * {TAG} * ((size + {BLOCK - 1}) / {BLOCK})"


def create_database(path: Path, work: Path, store: str) -> sqlite3.Connection:
    """A new database with an open transaction. ``work``: a file for temporary tables.

    It has no journal, so it must be deleted after a failure. Raises MetadataFailed, sqlite3.Error, OSError.
    """
    database = open_writer(path, durable=False, new_store_id=lambda: store)
    try:
        open_lock(work, create=True).close()  # it is private
        database.execute("ATTACH ? AS work", (str(work),))
        database.execute("PRAGMA journal_mode = OFF").fetchall()
        database.execute("PRAGMA cache_size = -65536")
        database.create_function("crc32", 1, zlib.crc32, deterministic=True)
        database.execute("BEGIN")
    except BaseException:
        database.close()
        raise
    return database


def restore_state(rows: Import) -> None:
    """Take the older notes and data keys, and set the feature level."""
    for row in rows.older("notes"):
        if not row["name"].startswith(KEY_CHECKSUM):  # the key may have been wrapped again since
            rows.add("notes", row)
    for row in rows.older("keys"):
        if rows.add("keys", row):
            text = f"the data key {row['id']} {DOUBTS[row['source']]}: it may need an earlier root key"
            rows.report(Finding(OLDER, text))
    level = FEATURE_LEVEL if rows.state is None else rows.state["feature_level"]
    if not 0 < level <= FEATURE_LEVEL:
        text = f"the store has the feature level {level}: if a newer release wrote it, use that release"
        rows.report(Finding(LOST, text))
        level = FEATURE_LEVEL
    if rows.state is None:
        rows.report(Finding(DAMAGE, f"the feature level of the store is lost, and was set to {level}"))
    level = max(level, min((rows.backup_state or {}).get("feature_level", 0), FEATURE_LEVEL))
    rows.database.execute("UPDATE state SET feature_level = ?", (level,))


def raise_seq(rows: Import) -> None:
    """Make the ``seq`` of the store at least that of each row."""
    numbers = [state["seq"] for state in (rows.state, rows.backup_state) if state and state["seq"] < MAX_SEQ]
    for table, column in _NUMBERED.items():
        query = f"SELECT coalesce(max({column}), 0) FROM {table} WHERE {column} < {MAX_SEQ}"
        numbers.append(rows.database.execute(query).fetchone()[0])
    rows.database.execute("UPDATE state SET seq = ?", (max(1, *numbers),))


def recorded_counts(rows: Import) -> Counter[int]:
    """The number of versions that the damaged database has recorded for each bucket, if it is readable."""
    counts = Counter[int]()
    usage = rows.tables["usage"]
    if all(
        _is_complete(rows.tables[name]) for name in ("current", "history")
    ):  # the counters have no checksums
        versions = "SELECT bucket_id FROM current UNION ALL SELECT bucket_id FROM history WHERE NOT marker"
        return Counter(
            dict(rows.database.execute(f"SELECT bucket_id, count(*) FROM ({versions}) GROUP BY 1"))
        )
    if rows.state is None or rows.state["counted"] != rows.state["seq"] or usage.has_gaps:
        return counts
    if isinstance(usage, CheckedRows) and usage.recovered:  # the counters of such a row are outdated
        return counts
    try:
        counts.update({int(gain[0]): int(gain[1]) for gain in json.loads(rows.state["gains"])})
    except (ValueError, TypeError, LookupError):
        return Counter()
    counts.update(dict(rows.database.execute("SELECT bucket_id, objects FROM usage WHERE bucket_id")))
    return counts


def _is_complete(table: TableRows) -> bool:
    """Whether the checksums prove that no row is missing."""
    return isinstance(table, CheckedRows) and not (table.has_gaps or table.unchecked or table.dropped)


def finish_database(rows: Import, recorded: Counter[int]) -> None:
    """Rebuild references, usage and lists of documents. The new store has no garbage."""
    db = rows.database
    for table in ("garbage", "annotation_garbage"):
        db.execute(f"DELETE FROM {table}")
    _count_references(db)
    db.execute(
        "UPDATE buckets SET documents = coalesce((SELECT group_concat(name, ' ') FROM "
        "(SELECT name FROM bucket_documents WHERE bucket_id = buckets.id ORDER BY name)), '')"
    )
    _count_usage(rows, recorded)
    if any(
        rows.tables[table].has_gaps
        for table in ("replication_targets", "replication_queue", "replication_ledger")
    ):
        transaction = Transaction(db)  # each target walks its bucket again, and queues what it lacks
        for (bucket,) in db.execute(
            "SELECT bucket_id FROM bucket_documents WHERE name = ?", (REPLICATION,)
        ).fetchall():
            replication_progress.configure(transaction, bucket)


def _count_references(db: sqlite3.Connection) -> None:
    db.execute("CREATE TABLE work.counted (id TEXT PRIMARY KEY, size, kind, refs) WITHOUT ROWID")
    for source in (
        f"blob, {_STORED_SIZE}, inline, 1 FROM current",
        f"blob, {_STORED_SIZE}, inline, 1 FROM history",
        "blob, blob_size, inline, 1 FROM segments",
        "blob, size, 1, 1 FROM annotations",
    ):
        db.execute(
            f"INSERT INTO work.counted SELECT {source} WHERE blob IS NOT NULL "
            "ON CONFLICT (id) DO UPDATE SET refs = refs + 1"
        )
    db.execute("INSERT OR REPLACE INTO blobs SELECT * FROM work.counted WHERE refs > 1")
    db.execute("DELETE FROM inline WHERE blob NOT IN (SELECT id FROM work.counted)")


def _count_usage(rows: Import, recorded: Counter[int]) -> None:
    db = rows.database
    quotas = {row[0]: row[1:] for row in db.execute("SELECT bucket_id, max_objects, max_bytes FROM usage")}
    db.execute("DELETE FROM usage WHERE bucket_id")
    db.execute("UPDATE usage SET objects = 0, bytes = 0, parts = 0, part_bytes = 0")
    for bucket, name, owner in db.execute("SELECT id, name, owner FROM buckets").fetchall():
        counts = db.execute(COUNT, {"bucket": bucket}).fetchone()
        usage = (owner, bucket, *counts, *quotas.get(bucket, (None, None)))
        db.execute("INSERT INTO usage VALUES (?, ?, ?, ?, ?, ?, ?, ?)", usage)
        if counts[0] < recorded[bucket]:
            text = f"the bucket had {recorded[bucket]:,} objects and versions, and now has {counts[0]:,}"
            rows.report(Finding(LOST, text, name))
    is_counted = rows.exists("state WHERE feature_level >= ?", QUOTA_LEVEL)
    for (bucket,) in db.execute(LIMITED).fetchall() if is_counted else ():
        overhead, _ = db.execute(COUNT_OVERHEAD, {"bucket": bucket, "limit": -1}).fetchone()
        db.execute(
            "INSERT INTO overhead SELECT owner, id, ?, NULL FROM buckets WHERE id = ?", (overhead, bucket)
        )
    db.execute("UPDATE state SET counted = seq, gains = '[] '")  # with the space that ``row_checksums`` needs
