"""Copies the readable rows into a new database, and older rows that fall into the gaps.

Older rows wait in the tables ``work.older_NAME``, with their source in the column ``source``. The repairs
decide which of them are used.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Mapping
from typing import Any

from bleepstore.metadata.commands import COPY_LEVEL
from bleepstore.sqlite.apply.dialect_note import DIALECT
from bleepstore.sqlite.salvaging.findings import DAMAGE, LOST, Finding, Report
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.sqlite.salvaging.readable_rows import Gap, TableRows
from bleepstore.sqlite.salvaging.table_shapes import Key, Row, table_shapes

BACKUP, STRAY, MISPLACED = 0, 1, 2
"""Sources of older rows. Of rows with the same ``seq``, the lowest source is used."""
DOUBTS = {
    BACKUP: "is from the backup, and may have been changed or deleted since",
    STRAY: "is from a page that may have been free, and may have been changed or deleted since",
    MISPLACED: "was out of order, so its name may be damaged",
}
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
    "events": "events that waited for their targets",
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

    def copy(self, damaged: PageTrees, backup: PageTrees | None) -> None:
        for name in table_shapes():
            table = self.tables[name] = TableRows(damaged, name)
            if name == "state":
                self.state = next(table.rows(), None)
            elif name not in REBUILT:
                self.insert(name, table.rows())
            if name in WITH_OLDER_ROWS:
                self._keep_older(table, backup)
            if table.gaps:
                self.report(Finding(DAMAGE, f"the table {name} has {len(table.gaps):,} damaged ranges"))
        self.insert("inline", self.tables["inline"].misplaced)
        self.insert("inline", self.tables["inline"].strays())  # the data of a name never changes
        if backup is not None:
            self.backup_state = next(TableRows(backup, "state").rows(), None)
            running = (row["target"] for row in TableRows(backup, "bucket_copies").rows())
            self.older_copies = {id for id in running if self.tables["bucket_copies"].is_in_gap((id,))}

    def insert(self, table: str, rows: Iterable[Row]) -> None:
        """Rows that conflict with existing ones are left out."""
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
        if backup is not None and table.gaps:
            saved = TableRows(backup, shape.name).rows()
            sources[BACKUP] = (row for row in saved if table.is_in_gap(shape.key(row)))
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
        bucket, key = self.bucket_name(row["bucket_id"]), row["key"].decode()
        self.report(Finding(kind, text, bucket, key, row.get("version")))

    def report_gaps(self) -> None:
        """Call this when the buckets are repaired, so that their names are known."""
        for name, content in CONTENTS.items():
            table = self.tables[name]
            is_named = table.shape.key_columns[:2] == ["bucket_id", "key"] or name == "iam"
            for gap in table.gaps if is_named else table.gaps[:1]:
                self.report(Finding(LOST, f"{content} may be missing{self._range(gap) if is_named else ''}"))

        if self.tables["notes"].gaps and not self.exists("notes WHERE name = ?", DIALECT):
            self.report(Finding(LOST, "if the store had a dialect, it is lost: set server.dialect again"))
        if self.tables["sinks"].gaps and self.exists("events"):
            self.report(Finding(LOST, "targets may not get the events that waited for them"))

    def _range(self, gap: Gap) -> str:
        ends = [
            f"{word} {self._name(key)}" for word, key in zip(("after", "before"), gap, strict=True) if key
        ]
        return f" {' and '.join(ends)}" if ends else ""

    def _name(self, key: Key) -> str:
        return str(key[0]) if len(key) == 1 else f"{self.bucket_name(key[0])}/{key[1].decode()}"
