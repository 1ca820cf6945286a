"""Takes older versions and uploads, and restores the invariants between the rows of a key."""

from __future__ import annotations

from collections.abc import Callable

from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.version_ids import version_id, version_seq
from bleepstore.sqlite.apply.key_versions import NO_ATTRIBUTES
from bleepstore.sqlite.salvaging.findings import CHANGED, LOST, OLDER, Finding
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.sqlite.salvaging.readable_rows import TableRows
from bleepstore.sqlite.salvaging.row_import import BACKUP, DOUBTS, Import
from bleepstore.sqlite.salvaging.table_shapes import Row

OF_KEY = "bucket_id = ? AND key = ?"
OF_VERSION = f"{OF_KEY} AND seq = ?"
VERSIONS = "(SELECT {0} FROM current UNION ALL SELECT {0} FROM history)"
"""A subquery for some columns of all versions and delete markers."""
BLOB_USERS = ("current", "history", "segments", "annotations")
DEPENDENT = (
    "locks",
    "annotations",
    "write_times",
    "replication_queue",
    "replication_ledger",
    "replicas",
    "restores",
)
"""Tables whose rows belong to a version."""


def place(row: Row) -> tuple[int, bytes, int]:
    return row["bucket_id"], row["key"], row["seq"]


class OlderVersions:
    """Adds the older rows of versions and uploads, unless something shows that they were deleted."""

    def __init__(self, rows: Import, was_removed: Callable[[str], bool]) -> None:
        # ``was_removed`` returns whether the server has removed the file of a blob.
        self._rows = rows
        self._was_removed = was_removed
        self._has_copies = rows.has_copies()

    def add(self, backup: PageTrees | None) -> None:
        rows = self._rows
        db = self._rows.database
        for table in ("segments", "parts"):
            for row in rows.older(table):
                rows.add(table, row)
        db.execute("CREATE TABLE work.taken (scope, seq, PRIMARY KEY (scope, seq)) WITHOUT ROWID")
        if rows.exists("older_current") or rows.exists("older_history"):
            versions = f"SELECT bucket_id * ?, seq FROM {VERSIONS.format('bucket_id, seq')}"
            db.execute(f"INSERT OR IGNORE INTO taken {versions}", (self._has_copies,))
        both = "SELECT *, 0 AS marker, NULL AS since, 1 AS is_current FROM older_current"
        for query in (both, "SELECT *, 0 AS is_current FROM older_history"):
            for row in rows.select(f"{query} ORDER BY seq DESC, source"):
                self._add_version(row)
        for row in rows.older("uploads"):
            self._add_upload(row)
        for table in ("locks", "write_times", "replicas", "annotations"):
            for row in rows.older(table):
                self._add_dependent(table, row)
        if backup is not None:
            self._add_inline(backup)

    def _is_deleted(self, blob: str, *, is_inline: bool) -> bool:
        rows = self._rows
        if rows.exists("garbage WHERE blob = ?", blob):
            return True
        if is_inline:
            return not rows.tables["inline"].gaps and not rows.exists("inline WHERE blob = ?", blob)
        return self._was_removed(blob)

    def _has_deleted_data(self, row: Row) -> bool:
        spans = self._rows.select("SELECT blob, inline FROM segments WHERE list = ?", row["segments"])
        blobs = [row] if row.get("blob") is not None else list(spans)
        if not blobs and row.get("size"):
            return not self._rows.tables["segments"].has_gaps
        return any(self._is_deleted(span["blob"], is_inline=bool(span["inline"])) for span in blobs)

    def _add_version(self, row: Row) -> None:
        """Add the older row of a version, unless the store has that version already.

        A ``seq`` identifies a version in the whole store, also after it has moved between the tables.

        In a store with snapshots or forks, it identifies a version only in its bucket.
        """
        rows = self._rows
        key = (row["bucket_id"], row["key"])
        identity = row["bucket_id"] if self._has_copies else 0, row["seq"]
        if rows.exists("taken WHERE scope = ? AND seq = ?", *identity):
            return
        if not rows.exists("buckets WHERE id = ? AND name NOT GLOB '@*'", key[0]):  # missing, or dropped
            return
        if self._has_deleted_data(row):
            if row["source"] == BACKUP:
                rows.about(
                    row, LOST, "the version in the backup is not used: it was replaced or deleted since"
                )
            return
        latest = next(iter(rows.select(f"SELECT seq, version FROM current WHERE {OF_KEY}", *key)), None)
        if latest is not None and (latest["seq"] < row["seq"] or latest["version"] is row["version"] is None):
            return
        is_older = latest is not None or rows.exists(f"history WHERE {OF_KEY} AND seq > ?", *key, row["seq"])
        table = "current" if row["is_current"] and not is_older else "history"
        if (
            table == "history"
            and row["is_current"]
            and not rows.tables["history"].is_in_gap((*key, -row["seq"]))
        ):
            return
        if row["version"] is None and rows.exists(f"history WHERE {OF_KEY} AND version IS NULL", *key):
            return
        if rows.add(table, row | {"acl": None}):
            rows.database.execute("INSERT INTO taken VALUES (?, ?)", identity)
            subject = "the delete marker" if row["marker"] else "the object"
            acl = "" if row["acl"] is None else "; its ACL is now private"
            rows.about(row, OLDER, f"{subject} {DOUBTS[row['source']]}{acl}")

    def _add_upload(self, row: Row) -> None:
        rows = self._rows
        if row["completed"] is not None or not rows.exists("buckets WHERE id = ?", row["bucket_id"]):
            return
        is_open = rows.exists("segments WHERE list = ? AND start IS NULL", row["segments"])
        if is_open and not self._has_deleted_data(row) and rows.add("uploads", row | {"acl": None}):
            rows.about(row, OLDER, f"the unfinished upload {row['id']} {DOUBTS[row['source']]}")

    def _add_dependent(self, table: str, row: Row) -> None:
        rows = self._rows
        if table == "annotations" and self._is_deleted(row["blob"], is_inline=True):
            return
        has_version = any(
            rows.exists(f"{own} WHERE {OF_VERSION}", *place(row)) for own in ("current", "history")
        )
        if has_version and rows.add(table, row) and table == "annotations":
            rows.about(row, OLDER, f"the annotation {row['name']} {DOUBTS[row['source']]}")

    def _add_inline(self, backup: PageTrees) -> None:
        """Take missing and damaged data from the backup. The data of a name never changes."""
        rows = self._rows
        db = self._rows.database
        db.execute("CREATE TABLE work.wanted (blob TEXT PRIMARY KEY)")
        for table in BLOB_USERS:
            condition = "1" if table == "annotations" else "inline"
            db.execute(
                f"INSERT OR IGNORE INTO wanted SELECT blob FROM {table} t WHERE {condition} "
                "AND blob IS NOT NULL AND NOT EXISTS "
                "(SELECT 1 FROM inline i WHERE i.blob = t.blob AND crc = crc32(data))"
            )
        if rows.exists("wanted"):
            db.execute("DELETE FROM inline WHERE blob IN wanted")
            saved = TableRows(backup, "inline").rows()
            rows.insert("inline", (row for row in saved if rows.exists("wanted WHERE blob = ?", row["blob"])))


def repair_keys(rows: Import, now: int) -> None:
    """Restore invariants 4 to 6 of ``specs/metadata-schema.md``. Call this after deleting versions."""
    db = rows.database
    conflicts = "h.seq >= c.seq OR (h.version IS NULL AND c.version IS NULL)"
    for row in list(
        rows.select(f"SELECT h.* FROM history h JOIN current c USING (bucket_id, key) WHERE {conflicts}")
    ):
        db.execute(f"DELETE FROM history WHERE {OF_VERSION}", place(row))
        rows.about(row, LOST, "the version is dropped, because it contradicts the latest one")
    newest = (
        "SELECT bucket_id, key, max(seq) AS seq, marker, since FROM history h WHERE NOT EXISTS "
        "(SELECT 1 FROM current c WHERE (c.bucket_id, c.key) = (h.bucket_id, h.key)) GROUP BY bucket_id, key"
    )
    for row in list(rows.select(f"SELECT * FROM ({newest}) WHERE NOT marker OR since IS NOT NULL")):
        db.execute("UPDATE state SET seq = seq + 1")
        (seq,) = db.execute("SELECT seq FROM state").fetchone()
        db.execute(
            "INSERT INTO history "
            "(bucket_id, key, seq, version, size, etag, modified, owner, attributes, marker) "
            "SELECT id, ?, ?, ?, 0, '', ?, owner, ?, 1 FROM buckets WHERE id = ?",
            (row["key"], seq, version_id(seq, ""), now, NO_ATTRIBUTES, row["bucket_id"]),
        )
        rows.about(row, CHANGED, "the latest version is lost, so a delete marker hides the older ones")
    db.execute(
        "UPDATE history AS h SET since = ? WHERE since IS NULL AND (NOT marker "
        "OR EXISTS (SELECT 1 FROM current c WHERE (c.bucket_id, c.key) = (h.bucket_id, h.key)) "
        "OR EXISTS (SELECT 1 FROM history n "
        "WHERE (n.bucket_id, n.key) = (h.bucket_id, h.key) AND n.seq > h.seq))",
        (now,),
    )


def hold_versions(rows: Import) -> None:
    """Put a legal hold on the versions whose lock is lost or may be outdated. An operator can remove it."""
    locks = rows.tables["locks"]
    locked = "bucket_id IN (SELECT bucket_id FROM bucket_documents WHERE name = ?)"
    columns = "SELECT bucket_id, key, seq, version FROM"
    query = f"{columns} current WHERE {locked} UNION ALL {columns} history WHERE {locked} AND NOT marker"
    for row in rows.select(query, OBJECT_LOCK, OBJECT_LOCK) if locks.has_gaps else ():
        if locks.is_in_gap(place(row)):
            rows.database.execute(
                "INSERT INTO locks (bucket_id, key, seq, hold) VALUES (?, ?, ?, 1) "
                "ON CONFLICT (bucket_id, key, seq) DO UPDATE SET hold = 1",
                place(row),
            )
            rows.about(row, CHANGED, "its lock is lost or may be outdated, so it now has a legal hold")


def _reattach_locks(rows: Import, locks: list[Row]) -> None:
    """Attach locks to their versions again, by ``seq``.

    A lock loses its version if a bit in the key of either row has changed.
    """
    by_seq = {lock["seq"]: lock for lock in locks}
    versions = f"SELECT * FROM {VERSIONS.format('bucket_id, key, seq, version')}"
    written = " WHERE seq > bucket_id" * rows.has_copies()  # a copied row has the seq, but never the lock
    for row in rows.select(versions + written) if locks else ():
        lock = by_seq.pop(row["seq"], None) or by_seq.pop(version_seq(row["version"] or ""), None)
        if lock is not None and rows.add("locks", lock | row):
            rows.about(row, CHANGED, "its lock did not match its key or number, and was reattached")
    for lock in by_seq.values():
        rows.about(lock, LOST, "a version with an object lock is missing, or has lost its lock")


def drop_dependent_rows(rows: Import) -> None:
    """Delete the rows of versions and uploads that do not exist."""
    db = rows.database
    orphaned = " AND ".join(
        f"NOT EXISTS (SELECT 1 FROM {own} v WHERE (v.bucket_id, v.key, v.seq) = (t.bucket_id, t.key, t.seq))"
        for own in ("current", "history")
    )
    _reattach_locks(rows, list(rows.select(f"SELECT * FROM locks t WHERE {orphaned}")))
    for table in DEPENDENT:
        kept = " AND version NOT GLOB 'deleted *'" if table == "replicas" else ""
        db.execute(f"DELETE FROM {table} AS t WHERE {orphaned}{kept}")
    lists = f"SELECT segments FROM {VERSIONS.format('segments')} WHERE segments IS NOT NULL"
    unfinished = "SELECT segments FROM uploads WHERE completed IS NULL"
    for table in ("segments", "parts"):
        db.execute(f"DELETE FROM {table} WHERE list NOT IN ({lists} UNION {unfinished})")
    for job in list(rows.select("SELECT seq, id, total - forgotten AS tasks FROM jobs WHERE ended IS NULL")):
        (tasks,) = db.execute("SELECT count(*) FROM job_tasks WHERE job = ?", (job["seq"],)).fetchone()
        if tasks < job["tasks"]:
            db.execute("DELETE FROM jobs WHERE seq = ?", (job["seq"],))
            rows.report(
                Finding(LOST, f"the batch job {job['id']} is dropped, because some of its tasks are lost")
            )
    db.execute("DELETE FROM job_tasks WHERE job NOT IN (SELECT seq FROM jobs)")
