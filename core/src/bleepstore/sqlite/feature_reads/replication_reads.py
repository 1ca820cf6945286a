"""Reads of the tables of bucket replication.

These tables are read only for tracked buckets, and from the feature level of replication on: a backup of an
older store lacks them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from bleepstore.metadata import BucketRecord, MetadataDamaged, ObjectRecord
from bleepstore.metadata.commands import REPLICATION_LEVEL
from bleepstore.metadata.replication import (
    COMPLETED,
    DATA,
    FAILED,
    PENDING,
    REFUSING,
    REPLICA,
    REPLICATION,
    TRACKED,
    UNSUPPORTED,
    WORKING,
    Backlog,
    Copy,
    KeyHistory,
    KnownVersion,
    LedgerEntry,
    QueuedVersion,
    ReplicationReads,
    Standing,
    TargetState,
)
from bleepstore.metadata.replication_rules import read_rules
from bleepstore.sqlite.feature_reads.intact_pages import intact_rows
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.rows import DELETED_VERSION
from bleepstore.sqlite.scan import Scan
from bleepstore.turns import in_turns

SHORT_QUEUE = 50
"""A queue with at most this many versions is counted without a connection of its own."""
_OF_VERSION = "{0}.bucket_id = ?1 AND {0}.key = ?2 AND {0}.seq = ?3 AND {0}.target = t.target"
_PROGRESS = f"""
    SELECT t.target, t.state, t.walked < ?2, t.again, q.state, l.seq IS NOT NULL FROM replication_targets t
    LEFT JOIN replication_queue q ON {_OF_VERSION.format("q")}
    LEFT JOIN replication_ledger l ON {_OF_VERSION.format("l")}
    WHERE t.bucket_id = ?1 AND t.enabled"""
_HAS_WORK = f"""
    EXISTS (SELECT 1 FROM replication_queue q INDEXED BY replication_queue_by_state
            WHERE q.bucket_id = t.bucket_id AND q.target = t.target
            AND q.state IN ('{PENDING}', '{FAILED}'))"""
_ENABLED = f"""
    SELECT t.bucket_id, t.target, b.name, CAST(t.walked AS TEXT), t.identity, t.state, t.error, t.error_at,
        {_HAS_WORK}
    FROM replication_targets t CROSS JOIN buckets b ON b.id = t.bucket_id WHERE t.enabled"""
_TARGETS = f"{_ENABLED} AND t.bucket_id BETWEEN ? AND ? ORDER BY b.name, t.target"
_ACTIVE = f"{_ENABLED} AND (t.walked IS NOT NULL OR t.state != '{WORKING}' OR {_HAS_WORK})"
_CHECKS = ("buckets", 1), ("replication_targets", 2)
_ENTRIES = "replication_queue", "replication_ledger"
_COUNT = "SELECT count(*) FROM replication_targets WHERE enabled"
_KEYS = """
    SELECT DISTINCT CAST(key AS BLOB) FROM replication_queue INDEXED BY replication_queue_by_state
    WHERE bucket_id = ? AND target = ? AND state = ? AND key > ? ORDER BY key LIMIT ?"""
_QUEUED = """
    SELECT q.seq, coalesce(c.version, h.version), coalesce(h.marker, 0), q.state, q.work, q.modified,
        q.changed, q.tried
    FROM replication_queue q
    LEFT JOIN current c ON c.bucket_id = ?1 AND c.key = ?2 AND c.seq = q.seq
    LEFT JOIN history h ON h.bucket_id = ?1 AND h.key = ?2 AND h.seq = q.seq
    WHERE q.bucket_id = ?1 AND q.key = ?2 AND +q.target = ?3 AND q.state = coalesce(?4, q.state)
    ORDER BY q.seq LIMIT ?5"""
# With a single max(), the other columns are those of its row: https://sqlite.org/lang_select.html#bareagg
_BACKLOGS = f"""
    SELECT target, rule, pending, failed, oldest, coalesce(error, ''), error_at, coalesce(key, x'') FROM
        (SELECT target, rule, sum(state = '{PENDING}') AS pending, sum(state != '{PENDING}') AS failed,
            min(queued) AS oldest FROM replication_queue WHERE bucket_id = ?1 GROUP BY target, rule)
    LEFT JOIN
        (SELECT target, rule, max(error_at) AS error_at, error, key FROM replication_queue
         WHERE bucket_id = ?1 AND error_at IS NOT NULL GROUP BY target, rule) USING (target, rule)"""
_LEDGER = "FROM replication_ledger WHERE bucket_id = ? AND key = ? AND target = ?"
_LAST_COPY = """
    SELECT key, seq, version FROM replication_ledger
    WHERE bucket_id = ? AND target = ? AND seq < ? AND version != '' ORDER BY {} LIMIT 1"""
_OF_KEY = "bucket_id = ?1 AND key = ?2"
_KEY_VERSIONS = " UNION ALL ".join(
    f"SELECT 'version', seq, version, modified, etag FROM {table} WHERE {_OF_KEY}"
    for table in ("current", "history")
)
# A single statement, so that an entry that moves from one table to another is not missed.
_KEY_HISTORY = f"""{_KEY_VERSIONS}
    UNION ALL SELECT 'replica', seq, version, 0, '' FROM replicas WHERE {_OF_KEY}
    UNION ALL SELECT 'copy', seq, coalesce(nullif(version, ''), 'null'), 0, '' FROM replication_ledger
        WHERE {_OF_KEY} AND (version != '' OR etag != '')
    UNION ALL SELECT 'unsent', seq, '', 0, '' FROM replication_queue
        WHERE {_OF_KEY} AND work & {DATA} AND +state != '{UNSUPPORTED}' AND
        (tried OR +target IN (SELECT target FROM replication_targets WHERE bucket_id = ?1 AND enabled))"""


class SqliteReplicationReads(ReplicationReads):
    def __init__(self, reader: Reader, scan: Scan) -> None:
        self._reader = reader
        self._scan = scan
        self._active: tuple[int, tuple[int, Sequence[TargetState]]] | None = None
        """The last result of :meth:`active_targets`, after the seq of the store before it."""

    async def status(self, bucket: BucketRecord, version: ObjectRecord) -> str | None:
        if TRACKED not in bucket.documents:
            return None
        is_replica = await self.is_replica(bucket.id, version.key, version.version)
        states = set()
        rows = self._progress(bucket.id, version.key, version.seq)
        for target, target_state, is_unwalked, again, state, is_copied in rows:
            if state is None and is_unwalked and not is_replica:
                is_due = again if is_copied else self._is_existing_copied(bucket, target, version)
                state = PENDING if is_due else None
            if state is not None:
                states.add(PENDING if state == PENDING and target_state != REFUSING else FAILED)
            elif is_copied:
                states.add(COMPLETED)
        if is_replica:
            states.add(REPLICA)
        return next((state for state in (FAILED, PENDING, REPLICA, COMPLETED) if state in states), None)

    def _progress(self, bucket: int, key: str, seq: int) -> list[Any]:
        rows = self._reader.few_rows(_PROGRESS, (bucket, key.encode(), seq))
        self._reader.check("replication_targets", bucket)
        self._check(_ENTRIES, bucket, key.encode(), seq)
        return rows

    def _check(self, tables: Sequence[str], *key: Any) -> None:
        for table in tables:
            self._reader.check(table, *key)

    def _is_existing_copied(self, bucket: BucketRecord, target: str, version: ObjectRecord) -> bool:
        """Whether the walk will queue a version."""
        document = self._reader.bucket_document(bucket.id, REPLICATION)
        rule = document and read_rules(document).for_target(target, version.key, version.properties)
        return bool(rule and rule.existing)

    async def is_queued(self, bucket: int, key: str, seq: int) -> bool:
        rows = self._progress(bucket, key, seq)
        return any(is_unwalked or state is not None for _, _, is_unwalked, _, state, _ in rows)

    async def is_replica(self, bucket: int, key: str, version: str | None) -> bool:
        return version is not None and self._reader.kept_seq(bucket, key, version, imported=False) is not None

    async def targets(self, bucket: int | None = None) -> Sequence[TargetState]:
        if self._reader.feature_level() < REPLICATION_LEVEL:
            return ()
        if bucket:  # a few rows, and the status of all rules reads them for each bucket
            self._check(("buckets", "replication_targets"), bucket)
            return [*map(_target_state, self._reader.few_rows(_TARGETS, (bucket, bucket)))]
        return [*map(_target_state, await intact_rows(self._reader, _TARGETS, (0, (1 << 63) - 1), *_CHECKS))]

    async def active_targets(self) -> tuple[int, Sequence[TargetState]]:
        ((seq, level),) = self._reader.few_rows("SELECT seq, feature_level FROM state", ())
        if level < REPLICATION_LEVEL:
            return 0, ()
        if self._active is None or self._active[0] != seq:
            ((total,),) = await self._reader.rows(_COUNT)
            rows = await intact_rows(self._reader, _ACTIVE, (), *_CHECKS)
            self._active = seq, (max(total - rows.skipped, len(rows)), [*map(_target_state, rows)])
        return self._active[1]

    async def queued_keys(self, bucket: int, target: str, state: str, *, after: str, limit: int) -> list[str]:
        rows = await self._reader.rows(_KEYS, (bucket, target, state, after.encode(), limit))
        return [key.decode(errors="replace") for (key,) in rows if key]

    async def queued_versions(
        self, bucket: int, target: str, key: str, *, state: str | None = None, limit: int = 100
    ) -> Sequence[QueuedVersion]:
        rows = self._reader.few_rows(_QUEUED, (bucket, key.encode(), target, state, limit))
        last = rows[-1][0] if len(rows) == limit else (1 << 63) - 1
        self._reader.check_where(
            "replication_queue", f"{_OF_KEY} AND seq <= ?3", (bucket, key.encode(), last)
        )
        self._reader.check("current", bucket, key.encode())
        for seq, *_ in rows:
            self._check(("history", "replication_queue"), bucket, key.encode(), seq)
        return [
            QueuedVersion._make((key, seq, version, marker == 1, *others, tried == 1))
            for seq, version, marker, *others, tried in rows
        ]

    async def copy(self, bucket: int, target: str, key: str, seq: int) -> Copy | None:
        query = f"SELECT seq, version, etag {_LEDGER} AND seq = ?"
        rows = self._reader.few_rows(query, (bucket, key.encode(), target, seq))
        self._reader.check("replication_ledger", bucket, key.encode(), seq)
        return Copy(*rows[0]) if rows else None

    async def is_copy(self, bucket: int, target: str, key: str, version: str) -> bool:
        query = f"SELECT 1 {_LEDGER} AND version = ? LIMIT 1"
        self._reader.check("replication_ledger", bucket, key.encode())
        return bool(await self._reader.rows(query, (bucket, key.encode(), target, version)))

    async def last_copies(self, bucket: int, target: str, *, before: int) -> Sequence[LedgerEntry]:
        entries = {}
        for order in ("key DESC, seq DESC", "seq DESC"):
            query = _LAST_COPY.format(order)
            for key, seq, version in await self._scan.rows_in_turn(query, (bucket, target, before)):
                with suppress(MetadataDamaged):  # its copy would seem lost
                    self._reader.check("replication_ledger", bucket, key, seq)
                    entries[key, seq] = LedgerEntry(key.decode(), seq, version)
        return [*entries.values()]

    async def key_history(self, bucket: int, key: str) -> KeyHistory:
        query = _KEY_VERSIONS if self._reader.feature_level() < REPLICATION_LEVEL else _KEY_HISTORY
        rows = await self._reader.rows(query, (bucket, key.encode()))
        self._check(("current", "history", "replicas", *_ENTRIES), bucket, key.encode())
        replicas = {version for kind, _, version, _, _ in rows if kind == "replica"}
        deleted = (version for version in replicas if version.startswith(DELETED_VERSION))
        return KeyHistory(
            versions={
                seq: KnownVersion(version, modified, etag, version in replicas)
                for kind, seq, version, modified, etag in rows
                if kind == "version"
            },
            copies={version: seq for kind, seq, version, _, _ in rows if kind == "copy"},
            deleted=frozenset(version.removeprefix(DELETED_VERSION) for version in deleted),
            unsent=frozenset(seq for kind, seq, *_ in rows if kind == "unsent"),
        )

    async def standings(
        self, bucket: int, target: str, versions: Sequence[tuple[str, int]]
    ) -> Mapping[tuple[str, int], Standing]:
        async for key, seq in in_turns(versions):
            self._check(("history", *_ENTRIES), bucket, key.encode(), seq)
        from bleepstore.sqlite.feature_reads import replication_lookups

        async for key in in_turns({key for key, _ in versions}):
            self._check(("current", "replicas"), bucket, key.encode())
        return await self._reader.long(lambda db: replication_lookups.standings(db, bucket, target, versions))

    async def originals(
        self, bucket: int, target: str, copies: Sequence[tuple[str, str]]
    ) -> Mapping[tuple[str, str], int]:
        from bleepstore.sqlite.feature_reads import replication_lookups

        async for key in in_turns({key for key, _ in copies}):
            self._check(("current", "history", "replicas", "replication_ledger"), bucket, key.encode())
        return await self._reader.long(lambda db: replication_lookups.originals(db, bucket, target, copies))

    async def backlogs(self, bucket: int) -> Sequence[Backlog]:
        # Damaged rows stay when the others are sent. So a long queue need not be checked to its end.
        first = f"bucket_id = ?1 ORDER BY key, seq, target LIMIT {SHORT_QUEUE}"
        self._reader.check_where("replication_queue", first, (bucket,))
        beyond = "SELECT 1 FROM replication_queue WHERE bucket_id = ? LIMIT 1 OFFSET ?"
        if self._reader.few_rows(beyond, (bucket, SHORT_QUEUE)):
            rows = await self._scan.rows_in_turn(_BACKLOGS, (bucket,))
        else:
            rows = self._reader.few_rows(_BACKLOGS, (bucket,))
        return [Backlog._make((*row[:-1], row[-1].decode())) for row in rows]


def _target_state(row: Sequence[Any]) -> TargetState:
    bucket, target, name, *others, has_work = row
    return TargetState._make((bucket, name, target, *others, has_work == 1))
