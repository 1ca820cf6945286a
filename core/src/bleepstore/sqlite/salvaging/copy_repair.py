"""Keeps snapshots hidden and gives each a source. Drops unfinished copies and removed buckets.

An unfinished copy cannot be continued, because its source or ``copied_keys`` may have lost rows.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection

from bleepstore.auth.policies.acl_controls import ENFORCED, OWNERSHIP
from bleepstore.metadata.bucket_copies import COPY_OF, HIDDEN, SNAPSHOT, CopyOf
from bleepstore.metadata.commands import COPY_LEVEL
from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.sqlite.salvaging.findings import CHANGED, LOST, Finding
from bleepstore.sqlite.salvaging.row_import import Import
from bleepstore.sqlite.salvaging.table_shapes import Row

INCOMPLETE = "`undo --snapshot` would delete the objects that it lacks"
_HIDDEN_BUCKETS = f"SELECT * FROM buckets WHERE instr(name, '{HIDDEN}') ORDER BY id"
_OF_BUCKET = ("current", "history", "uploads", "bucket_documents", "usage", "replication_targets", "replicas")
_BLOBS = """
    WITH holders (blob, segments) AS (
        SELECT blob, segments FROM current WHERE bucket_id = ?1
        UNION ALL SELECT blob, segments FROM history WHERE bucket_id = ?1
        UNION ALL SELECT NULL, segments FROM uploads WHERE bucket_id = ?1 AND completed IS NULL)
    SELECT blob FROM holders WHERE blob IS NOT NULL
    UNION ALL SELECT blob FROM segments WHERE list IN (SELECT segments FROM holders)"""


def hide_copies(rows: Import, remade: Collection[int]) -> None:
    """Correct the names of snapshots and unfinished copies, before older versions are added.

    ``remade``: the buckets whose rows were lost. Afterwards, the name of each bucket shows its kind.
    """
    for bucket in list(rows.select("SELECT * FROM buckets ORDER BY id DESC")):
        is_remade = bucket["id"] in remade
        origin = _origin(rows, bucket) if is_remade or COPY_OF in bucket["documents"].split() else None
        if HIDDEN in bucket["name"] or (is_remade and _is_unfinished(rows, bucket)):
            _check_state(rows, bucket, is_remade=is_remade)
        elif origin is not None and origin.kind == SNAPSHOT:
            _hide(rows, bucket, f"{origin.source}{HIDDEN}{origin.name}", "its name is taken from its origin")
            _check_state(rows, bucket, is_remade=is_remade)
        elif origin is None and bucket["name"] == _spare_name(bucket) and _has_only_copied_rows(rows, bucket):
            text = "it was a snapshot or an unchanged fork, and is now a snapshot"
            _hide(rows, bucket, f"{_spare_name(bucket)}{HIDDEN}salvaged", text)
            _check_state(rows, bucket, is_remade=is_remade)
    if rows.exists(f"({_HIDDEN_BUCKETS})"):
        rows.database.execute("UPDATE state SET feature_level = max(feature_level, ?)", (COPY_LEVEL,))


def _spare_name(bucket: Row) -> str:
    return f"salvaged-{bucket['id']}"


def _origin(rows: Import, bucket: Row) -> CopyOf | None:
    """The origin of a snapshot or fork. Its document never changes, so an older one is as good."""
    for table in ("bucket_documents", "older_bucket_documents"):
        query = f"SELECT body FROM {table} WHERE bucket_id = ? AND name = ?"
        for row in rows.select(query, bucket["id"], COPY_OF):
            return CopyOf(**json.loads(row["body"]))
    return None


def _has_only_copied_rows(rows: Import, bucket: Row) -> bool:
    """Whether a bucket has objects, and all of them were copied from another bucket.

    A copied row keeps its ``seq``. A row that was written to a bucket has a ``seq`` above the bucket's id.
    """
    return (
        rows.has_copies()
        and rows.exists("current WHERE bucket_id = ?", bucket["id"])
        and not rows.exists("current WHERE bucket_id = ?1 AND seq > ?1", bucket["id"])
        and not rows.exists("history WHERE bucket_id = ?", bucket["id"])
    )


def _is_unfinished(rows: Import, bucket: Row) -> bool:
    """Whether a bucket is an unfinished copy.

    A copy that was running at the time of the backup counts if only the backup has its rows.
    """
    if any(
        rows.exists(f"{name} WHERE target = ?", bucket["id"]) for name in ("bucket_copies", "copied_keys")
    ):
        return True
    return bucket["id"] in rows.older_copies and not rows.exists("current WHERE bucket_id = ?", bucket["id"])


def _check_state(rows: Import, bucket: Row, *, is_remade: bool) -> None:
    """Mark a hidden bucket as dropped if it is unfinished, and report it if that is unknown."""
    name = bucket["name"]
    is_fork = name.endswith(HIDDEN)
    is_doubtful = rows.tables["bucket_copies"].is_in_gap((bucket["id"],))
    if name.startswith(HIDDEN):
        origin = _origin(rows, bucket)
        subject = "a bucket" if origin is None else f"the {origin.kind} {origin.name} of {origin.source}"
        rows.report(Finding(CHANGED, f"{subject} was being removed, and its remaining objects are dropped"))
    elif _is_unfinished(rows, bucket) or (is_fork and not is_remade):
        text = "its copy was not finished, so it is dropped: create it again"
        rows.report(Finding(CHANGED, text, name.removesuffix(HIDDEN)))
        _rename(rows, bucket, f"{HIDDEN}{bucket['id']}")
    elif is_fork:  # the name is older than the end of the copy, and clients may have written since
        if not _rename(rows, bucket, name.removesuffix(HIDDEN)):
            _rename(rows, bucket, _spare_name(bucket))
        if is_doubtful:
            rows.report(Finding(LOST, "the fork may be unfinished", bucket["name"]))
    elif is_doubtful:
        rows.report(Finding(LOST, f"the snapshot may be unfinished: {INCOMPLETE}", name))


def _hide(rows: Import, bucket: Row, name: str, text: str) -> None:
    """Give a snapshot this name. If a newer one has it, add the id."""
    old = bucket["name"]
    while not _rename(rows, bucket, name):
        name += f"-{bucket['id']}"
    rows.report(Finding(CHANGED, f"{text} (it was {old})", name))


def _rename(rows: Import, bucket: Row, name: str) -> bool:
    """Rename a bucket. Returns ``False`` if the name is taken."""
    change = "UPDATE OR IGNORE buckets SET name = ? WHERE id = ?"
    if is_free := rows.database.execute(change, (name, bucket["id"])).rowcount > 0:
        bucket["name"] = name
    return is_free


class CopyRepair:
    """The repairs after :func:`hide_copies`. Call the methods in their order, after ``raise_seq``."""

    def __init__(self, rows: Import) -> None:
        self._rows = rows
        self._db = rows.database
        self._unchecked = Counter[int]()
        """The versions of each bucket before their data was checked."""

    def before_checks(self) -> None:
        """Delete the dropped buckets, and give each snapshot a source and its documents."""
        self._db.execute("CREATE TABLE work.released (blob TEXT PRIMARY KEY) WITHOUT ROWID")
        for table in ("bucket_copies", "copied_keys"):
            self._db.execute(f"DELETE FROM {table}")
        for bucket in list(self._rows.select(_HIDDEN_BUCKETS)):
            if bucket["name"].startswith(HIDDEN):
                self._delete(bucket["id"])
            else:
                self._add_source(bucket)
                self._write_documents(bucket)
        self._unchecked = self._versions()

    def after_checks(self, recorded: Counter[int]) -> None:
        """Report incomplete snapshots. ``recorded``: the versions that the damaged database has counted."""
        rows = self._rows
        versions = self._versions()
        for bucket in rows.select(_HIDDEN_BUCKETS):
            id = bucket["id"]
            may_have_more = id not in recorded and rows.tables["current"].has_gap_within(id)
            if may_have_more or versions[id] < max(recorded[id], self._unchecked[id]):
                state = "may be" if may_have_more else "is"
                rows.report(Finding(LOST, f"the snapshot {state} incomplete: {INCOMPLETE}", bucket["name"]))
        # Garbage does not become an object of ``lost-and-found``. But a lost row may have shared the blob.
        if versions == self._unchecked and not (
            rows.tables["current"].has_gaps or rows.tables["history"].has_gaps
        ):
            self._db.execute("INSERT OR IGNORE INTO garbage (seq, blob) SELECT 0, blob FROM released")

    def _versions(self) -> Counter[int]:
        both = "SELECT bucket_id FROM current UNION ALL SELECT bucket_id FROM history"
        query = f"SELECT bucket_id, count(*) FROM ({both}) GROUP BY 1"
        return Counter(dict(self._db.execute(query).fetchall() if self._rows.has_copies() else ()))

    def _delete(self, bucket: int) -> None:
        self._db.execute(f"INSERT OR IGNORE INTO released {_BLOBS}", (bucket,))
        for table in _OF_BUCKET:
            self._db.execute(f"DELETE FROM {table} WHERE bucket_id = ?", (bucket,))
        self._db.execute("DELETE FROM buckets WHERE id = ?", (bucket,))

    def _add_source(self, snapshot: Row) -> None:
        """Create the source bucket of a snapshot if it is missing.

        Otherwise an account that creates a bucket with this name would get the snapshot.
        """
        rows = self._rows
        (source, _, name) = snapshot["name"].partition(HIDDEN)
        while rows.exists("buckets WHERE name = ? AND owner != ?", source, snapshot["owner"]):
            source = f"{source[:40]}-{snapshot['id']}"
        if not snapshot["name"].startswith(source + HIDDEN):
            _hide(
                rows, snapshot, source + HIDDEN + name, "its bucket has a different owner, so it is renamed"
            )
        if rows.exists("buckets WHERE name = ?", source):
            return
        self._db.execute("UPDATE state SET seq = seq + 1")
        (id,) = self._db.execute("SELECT seq FROM state").fetchone()
        rows.add("buckets", snapshot | {"id": id, "name": source, "acl": None})
        rows.add("bucket_documents", {"bucket_id": id, "name": OWNERSHIP, "body": ENFORCED.encode()})
        rows.report(Finding(CHANGED, "an empty private bucket is created for its snapshots", source))

    def _write_documents(self, snapshot: Row) -> None:
        """Rewrite the documents of a snapshot. It has no settings, and its origin must match its name."""
        rows = self._rows
        id = snapshot["id"]
        (source, _, name) = snapshot["name"].partition(HIDDEN)
        stored = _origin(rows, snapshot)
        if stored is None:
            rows.report(Finding(LOST, "if the snapshot had a label, it is lost", snapshot["name"]))
        version = f"{snapshot['created']:013}{id % 1_000_000:06}" if stored is None else stored.version
        origin = CopyOf(SNAPSHOT, source, name, "" if stored is None else stored.label, version)
        documents = {COPY_OF: json.dumps(origin._asdict(), sort_keys=True).encode()}
        if rows.exists("annotations WHERE bucket_id = ?", id):
            documents[ANNOTATED] = b""
        self._db.execute("DELETE FROM bucket_documents WHERE bucket_id = ?", (id,))
        for document, body in documents.items():
            rows.add("bucket_documents", {"bucket_id": id, "name": document, "body": body})
