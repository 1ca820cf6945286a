"""Copies the readable rows into a new database, and older rows that fall into the gaps.

Older rows wait in the tables ``work.older_NAME``, with their source in the column ``source``. The repairs
decide which of them are used.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeAlias

from bleepstore.metadata.commands import COPY_LEVEL
from bleepstore.metadata.version_ids import version_seq
from bleepstore.sqlite.apply.dialect_note import DIALECT
from bleepstore.sqlite.salvaging.checked_rows import CheckedRows
from bleepstore.sqlite.salvaging.findings import DAMAGE, LOST, Finding, Report
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.sqlite.salvaging.readable_rows import Gap, TableRows
from bleepstore.sqlite.salvaging.stored_checksums import trusted_tables
from bleepstore.sqlite.salvaging.table_shapes import CHECKSUM_PROGRESS, Key, Row, table_shapes

# Sources of older rows. Of rows with the same ``seq``, the lowest source is used.
BACKUP = 0
STRAY = 1
MISPLACED = 2
UNCONFIRMED = 3

DOUBTS = {
    BACKUP: "is from the backup, and may have been changed or deleted since",
    STRAY: "is from a page that may have been free, and may have been changed or deleted since",
    MISPLACED: "was out of order, so its name may be damaged",
    UNCONFIRMED: "has no intact checksum, and may be damaged or outdated",
}
NAMED = 1000
"""This many recovered rows of a table are reported one by one."""
REBUILT = (
    "state",
    "blobs",
    "overhead",
    "log_writers",
    "intents",
    "deleted_buckets",
    "watches",
    "watched_events",
)
"""Tables whose rows are not copied."""
WITH_OLDER_ROWS = (
    *("notes", "keys", "iam", "buckets", "bucket_documents", "usage"),
    *(
        "current",
        "history",
        "locks",
        "annotations",
        "segments",
        "parts",
        "uploads",
        "replicas",
        "write_times",
    ),
)
"""Older rows of the other tables would repeat work that is done, such as the deletions of a job."""
CONTENTS = {
    "current": "objects",
    "history": "older versions and delete markers",
    "annotations": "annotations",
    "buckets": "empty buckets",
    "uploads": "unfinished uploads",
    "iam": "users, groups, policies and access keys",
    "keys": "data keys",
    "usage": "quotas",
    "events": "events that were waiting for their targets",
    "notified_buckets": "former notification rules for waiting events",
    "jobs": "batch jobs",
    "replication_targets": "the state of replication targets",
    "replication_queue": "entries of the replication queue",
    "replication_ledger": "records of replicated versions",
    "replicas": "the ids of replicas",
    "restores": "restores of archived objects",
    "write_times": "the times of imports, which `undo` uses,",
}
"""The tables whose gaps are reported. For the others, the repairs find out what is missing."""
_LIST_HOLDERS = " UNION ALL ".join(
    f"SELECT segments, bucket_id, key, {version} AS version FROM {table} "
    "WHERE segments IN (SELECT value FROM json_each(?1))"
    for table, version in (("uploads", "NULL"), ("current", "version"), ("history", "version"))
)
_NEXT_TIMES = """SELECT modified FROM current WHERE bucket_id = ?1 AND key = ?2 UNION ALL SELECT * FROM (
    SELECT modified FROM history WHERE bucket_id = ?1 AND key = ?2 AND seq > ?3 ORDER BY seq LIMIT 1)"""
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


class Import:
    """The rows of a damaged database in a new one, which has the tables and an attached database ``work``."""

    def __init__(self, database: sqlite3.Connection, report: Report) -> None:
        self.database = database
        self.report = report
        self.tables: dict[str, TableRows] = {}
        self.state: Row | None = None
        self.backup_state: Row | None = None
        self.older_copies: set[int] = set()
        """The snapshots and forks that were running in the backup, and whose state is lost."""
        self._saved_checksums: list[str] = []
        """The tables of the backup that have trusted checksums."""
        self._recovered: list[tuple[str, Row, str]] = []
        """The table, the row and the text of findings that wait until all tables are copied."""

    def copy(self, damaged: PageTrees, backup: PageTrees | None) -> None:
        checksummed = [name for name in trusted_tables(damaged) if name not in REBUILT]
        self._saved_checksums = [] if backup is None else trusted_tables(backup)
        for name in table_shapes():
            table = self.tables[name] = (
                CheckedRows(damaged, name, self.database, "own")
                if name in checksummed
                else TableRows(damaged, name)
            )
            if name == "state":
                self.state = next(table.rows(), None)
            elif name not in REBUILT:
                self.insert(name, table.rows())
            if table.gaps:
                self.report(Finding(DAMAGE, f"the table {name} has {len(table.gaps):,} damaged ranges"))
            if isinstance(table, CheckedRows):
                self._recover(table, backup)
        self._report_rows(DAMAGE, self._recovered)
        progress = damaged.trees[CHECKSUM_PROGRESS.name]
        if progress.has_root and not (self.state and any(TableRows(damaged, CHECKSUM_PROGRESS.name).rows())):
            self.report(Finding(DAMAGE, "the checksums of rows cannot be used, so changed rows may be kept"))
        for name in WITH_OLDER_ROWS:
            self._keep_older(self.tables[name], backup)
        self.insert("inline", self.tables["inline"].misplaced)
        self.insert("inline", self.tables["inline"].strays())  # the data of a name never changes
        if backup is not None:
            self.backup_state = next(TableRows(backup, "state").rows(), None)
            running = (row["target"] for row in TableRows(backup, "bucket_copies").rows())
            self.older_copies = {id for id in running if self.tables["bucket_copies"].is_in_gap((id,))}

    def _recover(self, table: CheckedRows, backup: PageTrees | None) -> None:
        name = table.shape.name
        for row, how in table.recover(() if backup is None else saved_forms(table, backup, self.database)):
            self.insert(name, [row])
            if how is not None and table.recovered.total() <= NAMED:
                self._recovered.append((name, row, f"the row of {{}} {how}"))
        for count, text in (
            (table.recovered.total() - NAMED, "more rows that were recovered"),
            (table.unchecked, "rows that are kept without a check, because their checksums are lost"),
            (sum(1 for _ in table.missing()), "rows that are missing or do not match their checksums"),
        ):
            if count > 0:
                self.report(Finding(DAMAGE, f"the table {name} has {text}: {count:,}"))

    def _report_rows(self, kind: str, rows: list[tuple[str, Row, str]]) -> None:
        """Report a finding for each row.

        Segments and parts are named by their objects, which takes one scan of all versions.
        """
        lists = [row["list"] for table, row, _ in rows if table in OF_LISTS]
        found = self.select(_LIST_HOLDERS, json.dumps(lists)) if lists else ()
        holders = {holder["segments"]: holder for holder in found}
        for table, row, text in rows:
            holder = holders.get(row["list"], {}) if table in OF_LISTS else {}
            self.report(row_finding(kind, table, row | holder, text, self.bucket_name))

    def _saved(self, backup: PageTrees, name: str) -> Iterator[Row]:
        """The rows of a backup, except those that its checksums show to be damaged."""
        if name not in self._saved_checksums:
            yield from TableRows(backup, name).rows()
            return
        table = CheckedRows(backup, name, self.database, "saved")
        yield from table.rows()
        yield from (row for row, _ in table.recover())

    def insert(self, table: str, rows: Iterable[Row]) -> None:
        """Insert rows, except those that conflict with existing ones."""
        names = [column.name for column in table_shapes()[table].columns]
        self._insert(table, names, rows)

    def _insert(self, table: str, names: list[str], rows: Iterable[Row]) -> None:
        values = ", ".join(f":{name}" for name in names)
        statement = f"INSERT OR IGNORE INTO {table} ({', '.join(names)}) VALUES ({values})"
        self.database.executemany(statement, rows)

    def _keep_older(self, table: TableRows, backup: PageTrees | None) -> None:
        shape = table.shape
        names = [*(column.name for column in shape.columns), "source"]
        self.database.execute(f"CREATE TABLE work.older_{shape.name} ({', '.join(names)})")
        sources: dict[int, Iterable[Row]] = {MISPLACED: table.misplaced, STRAY: table.strays()}
        sources[UNCONFIRMED] = table.doubtful
        # A current version of the backup may be in ``history`` by now.
        history = self.tables["history"]
        has_moved = shape.name == "current" and any(history.missing())
        if backup is not None and (table.has_gaps or has_moved):
            sources[BACKUP] = (
                row
                for row in self._saved(backup, shape.name)
                if table.is_in_gap(shape.key(row))
                or (has_moved and any(history.missing(*history.shape.key(row))))
            )
        for source, rows in sources.items():
            self._insert(f"older_{shape.name}", names, ({**row, "source": source} for row in rows))

    def select(self, query: str, *values: Any) -> Iterable[Row]:
        cursor = self.database.execute(query, values)
        names = [column[0] for column in cursor.description]
        return (dict(zip(names, row, strict=True)) for row in cursor)

    def exists(self, query: str, *values: Any) -> bool:
        return self.database.execute(f"SELECT 1 FROM {query} LIMIT 1", values).fetchone() is not None

    def older(self, table: str) -> Iterable[Row]:
        """The older rows of a table, the newest first."""
        has_seq = any(column.name == "seq" for column in table_shapes()[table].columns)
        return self.select(f"SELECT * FROM older_{table} ORDER BY {'seq DESC, ' * has_seq}source")

    def add(self, table: str, row: Row) -> bool:
        """Insert a row. Returns ``False`` if it conflicts with an existing one."""
        before = self.database.total_changes
        self.insert(table, [row])
        return self.database.total_changes > before

    def has_copies(self) -> bool:
        """Whether the store may have snapshots or forks. Their rows have the ``seq`` of their source."""
        return self.exists("state WHERE feature_level >= ?", COPY_LEVEL)

    def bucket_name(self, bucket: int) -> str:
        row = self.database.execute("SELECT name FROM buckets WHERE id = ?", (bucket,)).fetchone()
        return f"(deleted bucket {bucket})" if row is None else str(row[0])

    def about(self, row: Mapping[str, Any], kind: str, text: str) -> None:
        """Report a finding about the version, upload or annotation of a row."""
        bucket = self.bucket_name(row["bucket_id"])
        key = row["key"].decode()
        self.report(Finding(kind, text, bucket, key, row.get("version")))

    def report_gaps(self) -> None:
        """Report the ranges in which rows may be missing.

        Call this after the buckets are repaired, so that their names are known.
        """
        for name, content in CONTENTS.items():
            table = self.tables[name]
            is_named = table.shape.key_columns[:2] == ["bucket_id", "key"] or name == "iam"
            for gap in table.gaps if is_named else table.gaps[:1]:
                self.report(Finding(LOST, f"{content} may be missing{self._range(gap) if is_named else ''}"))

        if self.tables["notes"].gaps and not self.exists("notes WHERE name = ?", DIALECT):
            self.report(Finding(LOST, "if the store had a dialect, it is lost: set server.dialect again"))
        if self.tables["sinks"].gaps and self.exists("events"):
            self.report(Finding(LOST, "targets may not receive the events that were waiting for them"))

    def report_missing(self) -> None:
        """Name the damaged and lost rows that no older row has replaced. Call this before the checks."""
        for name, table in self.tables.items():
            if not isinstance(table, CheckedRows):
                continue
            text = "the row of {} is dropped: it has no checksum, so its name may be damaged"
            self._report_rows(LOST, [(name, row, text) for row in table.dropped])
            columns = table.shape.key_columns or [str(table.shape.rowid_column)]
            for key in table.missing() if name in CONTENTS else ():
                row = dict(zip(columns, key, strict=True))
                if name == "history":
                    row["seq"] = -row["seq"]
                if self.exists(f"{name} WHERE {' = ? AND '.join(row)} = ?", *row.values()):
                    continue
                version = table.damaged.get(key, {}).get("version")
                if name == "history" and version_seq(version or "") == row["seq"]:
                    row["version"] = version
                text = "{} is lost: its row is damaged or missing"
                self.report(row_finding(LOST, name, row, text, self.bucket_name))

    def _range(self, gap: Gap) -> str:
        ends = [
            f"{word} {self._name(key)}" for word, key in zip(("after", "before"), gap, strict=True) if key
        ]
        return f" {' and '.join(ends)}" if ends else ""

    def _name(self, key: Key) -> str:
        return str(key[0]) if len(key) == 1 else f"{self.bucket_name(key[0])}/{key[1].decode()}"


def saved_forms(table: CheckedRows, backup: PageTrees, new: sqlite3.Connection) -> Iterator[Row]:
    """The rows of a backup in the forms that they may have now, for a comparison with checksums.

    A version may have moved between ``current`` and ``history``. ``new`` has the intact rows of both.
    """
    name = table.shape.name
    yield from TableRows(backup, name).decoded()
    if name == "current":
        yield from TableRows(backup, "history").decoded()
    for source in ("current", "history") if name == "history" else ():
        for row in TableRows(backup, source).decoded():
            if any(table.missing(*(key := table.shape.key(row)))):
                # ``since`` is the time at which the next version was written.
                times = new.execute(_NEXT_TIMES, (row["bucket_id"], row["key"], row["seq"])).fetchall()
                for (since,) in (*times, (table.damaged.get(key, {}).get("since"),)):
                    yield {"marker": 0, **row, "since": since}


def row_finding(kind: str, table: str, row: Row, text: str, bucket_name: BucketName) -> Finding:
    """A finding that names a single row.

    ``row`` needs only its key columns. ``{}`` in ``text`` stands for what the row describes.
    """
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
