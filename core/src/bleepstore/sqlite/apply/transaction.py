"""Reads and writes that all commands share: counters, facts about buckets, the current version of a key."""

from __future__ import annotations

import sqlite3
from typing import NamedTuple, Protocol

from zlib_ng.zlib_ng import crc32

from bleepstore.events import CLIENT_SEPARATOR, NOTIFICATION, ReplicationFailure
from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.commands import COPY_LEVEL
from bleepstore.metadata.commands.store_commands import DIALECT_LEVEL
from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.metadata.replication import REPLICATION, TRACKED
from bleepstore.metadata.replication_rules import Rules, read_rules
from bleepstore.metadata.restore_records import HAS_RESTORES
from bleepstore.metadata.watch_commands import ALL_BUCKETS, MAX_WATCHED_EVENTS, WATCHED
from bleepstore.sqlite.apply.event_headers import event_headers
from bleepstore.sqlite.apply.references import CURRENT_COLUMNS, CurrentRow
from bleepstore.sqlite.apply.usage_counters import UsageCounters
from bleepstore.sqlite.checksums.row_checksums import begin_checksums, check, checked_rows
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.ddl.watch_tables import LAST_NUMBER

MAX_BUCKETS = MOST_BUCKETS = 10_000  # with its old name
"""Maximum number of buckets whose facts are cached."""
REFUSED_PREFIX = "dialect/refused_key_prefix"
"""Name of the row in ``notes`` with :attr:`Transaction.refused_key_prefix`."""
_CURRENT = f"""SELECT seal({CHECKSUMMED["current"].columns})
        = (SELECT seal FROM current_seals WHERE bucket_id = ?1 AND key = ?2), {CURRENT_COLUMNS}
    FROM current WHERE bucket_id = ?1 AND key = ?2
    UNION ALL SELECT FALSE{", NULL" * len(CurrentRow._fields)} FROM current_seals
    WHERE bucket_id = ?1 AND key = ?2 LIMIT 1"""
"""Whether the row fits its seal, and the row. A seal without a row gives NULLs."""


class Facts(NamedTuple):
    name: str
    versioning: str | None
    """``Enabled`` or ``Suspended``; ``None``: it never had versioning."""
    locked: bool
    """Whether it has a document ``object-lock``: versions may have rows in ``locks``."""
    followed: bool
    """Whether it has a document ``notification``."""
    tracked: bool = False
    """Whether it ever had a replication configuration or a replica."""
    rules: Rules | None = None
    """The rules of its replication configuration."""
    annotated: bool = False
    """Whether it ever had an annotation."""
    watched: bool = False
    """Whether clients listen for its events."""
    has_restores: bool = False
    """Whether it ever had a restore of an archived version."""


class Write(Protocol):
    """A command that changes a key. Those of clients also have an ``origin``."""

    id: str
    at: int
    bucket: int
    key: str


class Transaction:
    """The state of the database inside the writer's transaction.

    The caller begins and ends the transactions. It calls :meth:`load` after a rollback and :meth:`save`
    before a commit.
    """

    def __init__(self, connection: sqlite3.Connection) -> None:
        begin_checksums(connection)
        self.connection = connection
        self.seq = 0
        """Sequence number of the last command that changed the database."""
        self.bucket_seq = 0
        """Sequence number of the last change of a bucket or an IAM document. After a rollback it may be
        higher."""
        self.applied = 0
        """Index of the last applied entry of a replicated log; 0 without a log."""
        self.level = 0
        """Feature level of the store: the highest level that an applied command needed."""
        self.has_sinks = False
        """Whether any sink exists, so that events of buckets with a document ``notification`` are stored."""
        self.wants_all = False
        """Whether a sink wants the events of all buckets."""
        self.watches_all = False
        """Whether clients listen for the events of all buckets."""
        self.refused_key_prefix = ""
        """No command may change a key with this beginning, because of the dialect of the store."""
        self.copied_buckets: frozenset[int] = frozenset()
        """The sources of running snapshots and forks."""
        self.usage = UsageCounters(connection)
        self._facts: dict[int, Facts] = {}
        """Facts about buckets by id. Cached, because every command needs them."""
        self._event_seq = 0
        """Sequence number of the last event since :meth:`load`."""
        self.load()

    def load(self) -> None:
        """Read the counters from the database, and clear the cache, which may contain rolled-back facts."""
        self._facts.clear()
        self._event_seq = 0
        self.seq, self.applied, self.level, gains = self.connection.execute(
            "SELECT seq, applied_index, feature_level, gains FROM state"
        ).fetchone()
        self.usage.load(gains, self.level)
        self.load_sinks()
        self.load_watches()
        if self.level >= COPY_LEVEL or self.copied_buckets:
            self.load_copies()
        if self.level >= DIALECT_LEVEL or self.refused_key_prefix:
            query = "SELECT max(value) FROM notes WHERE name = ?"
            self.refused_key_prefix = self.connection.execute(query, (REFUSED_PREFIX,)).fetchone()[0] or ""

    def load_copies(self) -> None:
        """Read which copies are running. They count for quotas."""
        rows = self.connection.execute("SELECT source FROM bucket_copies")
        self.copied_buckets = frozenset(source for (source,) in rows)
        self.usage.forget_quotas()

    def load_watches(self) -> None:
        """Read whether all buckets are watched."""
        query = "SELECT 1 FROM watches WHERE bucket_id = ? LIMIT 1"
        self.watches_all = self.connection.execute(query, (ALL_BUCKETS,)).fetchone() is not None

    def load_sinks(self) -> None:
        """Read which events must be stored."""
        sinks = self.connection.execute("SELECT only_followed FROM sinks").fetchall()
        self.has_sinks = bool(sinks)
        self.wants_all = (0,) in sinks

    def save(self) -> None:
        """Write the counters to the database."""
        self.connection.execute(
            "UPDATE state SET seq = ?1, counted = ?1, gains = ?2, applied_index = ?3",
            (self.seq, self.usage.gains(), self.applied),
        )

    def set_level(self, level: int) -> None:
        """Raise the feature level: releases with a lower level then refuse to open the database."""
        self.connection.execute("UPDATE state SET feature_level = ?", (level,))
        self.level = level
        self.usage.set_level(level, self.seq)

    def next(self) -> int:
        """Assign the next sequence number, for a command that changes the database."""
        self.seq += 1
        return self.seq

    def facts(self, bucket: int) -> Facts:
        """The facts about a bucket. Raises Refused NO_SUCH_BUCKET."""
        facts = self._facts.get(bucket)
        if facts is None:
            if len(self._facts) >= MAX_BUCKETS:
                self._facts.clear()
            facts = self._facts[bucket] = self._read_facts(bucket)
        return facts

    def is_hidden(self, bucket: int) -> bool:
        """Whether it is a snapshot, an unfinished fork or a dropped bucket. A missing bucket is not."""
        try:
            return HIDDEN in self.facts(bucket).name
        except Refused:
            return False

    def _read_facts(self, bucket: int) -> Facts:
        check(self.connection, "buckets", bucket)
        check(self.connection, "bucket_documents", bucket, "versioning")
        row = self.connection.execute(
            "SELECT b.name, b.documents, CAST(d.body AS TEXT) FROM buckets b LEFT JOIN bucket_documents d "
            "ON d.bucket_id = b.id AND d.name = 'versioning' WHERE b.id = ?",
            (bucket,),
        ).fetchone()
        if row is None:
            raise Refused(Reason.NO_SUCH_BUCKET)
        documents = row[1].split(" ")
        replication = self.document(bucket, REPLICATION) if REPLICATION in documents else None
        return Facts(
            name=row[0],
            versioning=row[2],
            locked="object-lock" in documents,
            followed=NOTIFICATION in documents,
            tracked=TRACKED in documents,
            watched=WATCHED in documents,
            has_restores=HAS_RESTORES in documents,
            annotated=ANNOTATED in documents,
            rules=None if replication is None else read_rules(replication),
        )

    def document(self, bucket: int, name: str) -> bytes | None:
        check(self.connection, "bucket_documents", bucket, name)
        row = self.connection.execute(
            "SELECT body FROM bucket_documents WHERE bucket_id = ? AND name = ?", (bucket, name)
        ).fetchone()
        return None if row is None else bytes(row[0])

    def put_document(self, bucket: int, name: str, body: bytes | None) -> None:
        """Set a document of a bucket; ``None`` removes it. Call it after :meth:`next`."""
        db = self.connection
        check(db, "bucket_documents", bucket, name)
        if body is None:
            db.execute("DELETE FROM bucket_documents WHERE bucket_id = ? AND name = ?", (bucket, name))
        else:
            db.execute(
                "INSERT INTO bucket_documents (bucket_id, name, body) VALUES (?, ?, ?) "
                "ON CONFLICT (bucket_id, name) DO UPDATE SET body = excluded.body",
                (bucket, name, body),
            )
        rows = checked_rows(db, "name", "bucket_documents", "bucket_id = ?1 ORDER BY name", (bucket,))
        check(db, "buckets", bucket)
        documents = " ".join(name for (name,) in rows)
        db.execute("UPDATE buckets SET documents = ? WHERE id = ?", (documents, bucket))
        self.bucket_seq = self.seq
        self.forget_facts(bucket)

    def track(self, bucket: int) -> None:
        """Make a bucket :attr:`Facts.tracked`. Call it after :meth:`next`."""
        if not self.facts(bucket).tracked:
            self.put_document(bucket, TRACKED, b"")

    def forget_facts(self, bucket: int) -> None:
        """Remove a changed or deleted bucket from the cache."""
        self._facts.pop(bucket, None)

    def current(self, bucket: int, key: bytes) -> CurrentRow | None:
        row = self.connection.execute(_CURRENT, (bucket, key)).fetchone()
        if row is None:
            return None
        if not row[0]:
            check(self.connection, "current", bucket, key)
        return None if row[1] is None else CurrentRow(*row[1:])

    def event(
        self,
        name: str,
        write: Write,
        size: int,
        etag: str,
        version: str | None = None,
        storage_class: str | None = None,
        replication: ReplicationFailure | None = None,
    ) -> None:
        """Store an event of the command ``write``, if a sink or a watcher wants events of its bucket.

        Call it after :meth:`next`. The event has the sequence number of the command. Further events of the
        same command get numbers of their own.
        """
        bucket = self.facts(write.bucket)
        if not (bucket.watched or self.has_sinks or self.watches_all):
            return
        request = getattr(write, "origin", None)
        failure = None if replication is None else replication.dump()
        values = (name, bucket.name, write.key.encode(), size, etag, write.at, version)
        if self.watches_all:
            self._watched_event(ALL_BUCKETS, (*values, request, storage_class, failure))
        if bucket.watched:
            self._watched_event(write.bucket, (*values, request, storage_class, failure))
            request = request if bucket.followed else None  # it was recorded only for the watchers
        if not (self.wants_all or (self.has_sinks and bucket.followed)):
            return
        self._event_seq = self.next() if self.seq == self._event_seq else self.seq
        # The client has a column of its own, because older releases read ``origin``.
        origin, _, client = (request or "").partition(CLIENT_SEPARATOR)
        has_headers = client and not name.startswith("s3:ObjectRemoved:")
        self.connection.execute(
            "INSERT INTO events (seq, name, bucket, key, size, etag, at, version, origin, storage_class, "
            "replication, client, headers) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (
                self._event_seq,
                name,
                bucket.name,
                write.key.encode(),
                size,
                etag,
                write.at,
                version,
                origin or None,
                storage_class,
                failure,
                client or None,
                event_headers(self.connection, write.bucket, write.key, version) if has_headers else None,
            ),
        )

    def bucket_event(self, name: str, bucket: str, at: int) -> None:
        """Store a bucket's creation or deletion, if all buckets are watched. Call it after :meth:`next`."""
        if self.watches_all:
            self._watched_event(ALL_BUCKETS, (name, bucket, b"", 0, "", at, None, None, None, None))

    def _watched_event(self, bucket: int, values: tuple[object, ...]) -> None:
        """It takes no sequence number: a release that ignores watches must assign the same ones."""
        db = self.connection
        (last,) = db.execute(LAST_NUMBER, (bucket,)).fetchone()
        if last is None:  # a salvage keeps the document, but no watches
            return
        db.execute(
            "INSERT INTO watched_events (bucket_id, number, seq, name, bucket, key, size, etag, at, version, "
            "origin, storage_class, replication) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (bucket, last + 1, self.seq, *values),
        )
        if (surplus := last + 1 - MAX_WATCHED_EVENTS) > 0:
            db.execute("DELETE FROM watched_events WHERE bucket_id = ? AND number <= ?", (bucket, surplus))

    def put_inline(self, blob: str, data: bytes) -> None:
        self.connection.execute(
            "INSERT INTO inline (blob, crc, data) VALUES (?, ?, ?)", (blob, crc32(data), data)
        )
