"""Reads and writes that all commands share: counters, facts about buckets, current versions, and events.

Nothing here commits. A missing bucket is refused with NO_SUCH_BUCKET. A bucket, document or version that does
not match its stored checksum raises DamagedRow, and the caller rolls the transaction back.
"""

# Terms:
#
#   seq        The sequence number. Each command that changes the store takes a higher one.
#   document   A named setting of a bucket, such as `versioning`. Some are empty, and serve as flags.
#   facts      The settings of a bucket that most commands need.
#   event      The record of a change, which is committed together with the change.
#   sink       A lasting consumer of events, such as a notification target. It reads the table `events`.
#   watcher    A process whose clients listen for events now. It reads the table `watched_events`.

from __future__ import annotations

import json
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
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.metadata.watch_commands import ALL_BUCKETS, MAX_WATCHED_EVENTS, WATCHED
from bleepstore.sqlite.apply.references import CURRENT_COLUMNS, CurrentRow
from bleepstore.sqlite.apply.usage_counters import UsageCounters
from bleepstore.sqlite.checksums.row_checksums import begin_checksums, check, checked_rows
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.ddl.watch_tables import LAST_NUMBER
from bleepstore.sqlite.rows import as_blob, load_attributes, unnamed

MAX_BUCKETS = 10_000
"""Maximum number of buckets whose facts are cached."""
REFUSED_PREFIX = "dialect/refused_key_prefix"
"""Name of the row in ``notes`` with :attr:`Transaction.refused_key_prefix`."""
_CURRENT = f"""SELECT seal({CHECKSUMMED["current"].columns})
        = (SELECT seal FROM current_seals WHERE bucket_id = ?1 AND key = ?2) AS "", {unnamed(CURRENT_COLUMNS)}
    FROM current WHERE bucket_id = ?1 AND key = ?2
    UNION ALL SELECT FALSE{", NULL" * len(CurrentRow._fields)} FROM current_seals
    WHERE bucket_id = ?1 AND key = ?2 LIMIT 1"""
"""Selects whether the row matches its checksum (``seal`` in SQL), and then the fields of ``CurrentRow``. If
only the checksum exists, these fields are NULL."""
_CURRENT_ATTRIBUTES = "SELECT attributes FROM current WHERE bucket_id = ? AND key = ? AND version IS ?"
_OLDER_ATTRIBUTES = "SELECT attributes FROM history WHERE bucket_id = ? AND key = ? AND version IS ? LIMIT 1"


class Facts(NamedTuple):
    name: str
    versioning: str | None
    """``Enabled`` or ``Suspended``; ``None``: it never had versioning."""
    locked: bool
    """Whether it has a document ``object-lock``: versions may have rows in ``locks``."""
    followed: bool
    """Whether it has a document ``notification``."""
    tracked: bool = False
    """Whether it ever had a replication configuration, or a version that was replicated to it."""
    rules: Rules | None = None
    """The rules of its replication configuration."""
    annotated: bool = False
    """Whether it ever had an annotation."""
    watched: bool = False
    """Whether clients listen for its events."""
    has_restores: bool = False
    """Whether it ever had a restore of an archived version."""


class Write(Protocol):
    """A command that changes a key. If a request caused it, it may also have an ``origin``."""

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
        begin_checksums(connection)  # first: a row that is written without its checksum counts as damaged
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
        """The dialect of the store forbids changes of keys with this prefix. Empty if it forbids none."""
        self.copied_buckets: frozenset[int] = frozenset()
        """The ids of the buckets of which a snapshot or a fork is being copied."""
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

        # `gains` has the recent changes of the buckets' usage.
        self.seq, self.applied, self.level, gains = self.connection.execute(
            "SELECT seq, applied_index, feature_level, gains FROM state"
        ).fetchone()
        self.usage.load(gains, self.level)
        self.load_sinks()
        self.load_watches()

        # A rollback may have undone the first use of a feature, and lowered the level again. So a value that
        # is set in memory is read again at any level.
        if self.level >= COPY_LEVEL or self.copied_buckets:
            self.load_copies()
        if self.level >= DIALECT_LEVEL or self.refused_key_prefix:
            query = "SELECT max(value) FROM notes WHERE name = ?"
            (prefix,) = self.connection.execute(query, (REFUSED_PREFIX,)).fetchone()
            self.refused_key_prefix = prefix or ""

    def load_copies(self) -> None:
        """Read which snapshots and forks are being copied."""
        rows = self.connection.execute("SELECT source FROM bucket_copies")
        self.copied_buckets = frozenset(source for (source,) in rows)
        self.usage.forget_quotas()  # running copies count for quotas, so the cached usage is outdated

    def load_watches(self) -> None:
        """Read whether all buckets are watched."""
        query = "SELECT 1 FROM watches WHERE bucket_id = ? LIMIT 1"
        self.watches_all = self.connection.execute(query, (ALL_BUCKETS,)).fetchone() is not None

    def load_sinks(self) -> None:
        """Read which events must be stored."""
        sinks = self.connection.execute("SELECT only_followed FROM sinks").fetchall()
        self.has_sinks = bool(sinks)
        self.wants_all = any(only_followed == 0 for (only_followed,) in sinks)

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
            facts = self._read_facts(bucket)
            self._facts[bucket] = facts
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
        name, document_names, versioning = row
        documents = document_names.split(" ")

        rules = None
        if REPLICATION in documents:
            configuration = self.document(bucket, REPLICATION)
            if configuration is not None:
                rules = read_rules(configuration)

        return Facts(
            name=name,
            versioning=versioning,
            locked="object-lock" in documents,
            followed=NOTIFICATION in documents,
            tracked=TRACKED in documents,
            watched=WATCHED in documents,
            has_restores=HAS_RESTORES in documents,
            annotated=ANNOTATED in documents,
            rules=rules,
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

        # The row of the bucket lists the names of its documents.
        rows = checked_rows(db, "name", "bucket_documents", "bucket_id = ?1 ORDER BY name", (bucket,))
        check(db, "buckets", bucket)
        documents = " ".join(name for (name,) in rows)
        db.execute("UPDATE buckets SET documents = ? WHERE id = ?", (documents, bucket))

        self.bucket_seq = self.seq  # after the commit, this makes all processes clear their caches
        self.forget_facts(bucket)

    def track(self, bucket: int) -> None:
        """Make a bucket :attr:`Facts.tracked`. Call it after :meth:`next`."""
        if not self.facts(bucket).tracked:
            self.put_document(bucket, TRACKED, b"")

    def forget_facts(self, bucket: int) -> None:
        """Remove a changed or deleted bucket from the cache."""
        self._facts.pop(bucket, None)

    def current(self, bucket: int, key: bytes) -> CurrentRow | None:
        """The latest version of a key; ``None`` if it has none, or if that is a delete marker."""
        row = self.connection.execute(_CURRENT, (bucket, as_blob(key))).fetchone()
        if row is None:
            return None

        matches_checksum = row[0]
        if not matches_checksum:
            # This raises DamagedRow, unless the table is still getting its checksums.
            check(self.connection, "current", bucket, key)

        seq = row[1]
        if seq is None:  # only a checksum exists
            return None
        return CurrentRow._make(row[1:])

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
        """Store an event of the command ``write``, if a sink or watcher wants it. Call :meth:`next` first."""
        bucket = self.facts(write.bucket)
        if not (bucket.watched or self.has_sinks or self.watches_all):
            return

        request = getattr(write, "origin", None)
        failure = None if replication is None else replication.dump()
        change = (name, bucket.name, write.key.encode(), size, etag, write.at, version)

        if self.watches_all:
            self._store_for_watchers(ALL_BUCKETS, (*change, request, storage_class, failure))
        if bucket.watched:
            self._store_for_watchers(write.bucket, (*change, request, storage_class, failure))
            if not bucket.followed:
                request = None  # the command has it only for the watchers

        is_wanted_by_sink = self.wants_all or (self.has_sinks and bucket.followed)
        if not is_wanted_by_sink:
            return

        # The seq is the primary key. The first event of a command shares the command's seq, and each further
        # event takes a new one.
        if self.seq == self._event_seq:
            self.next()
        self._event_seq = self.seq

        # The client has its own column, because `origin` has a fixed format.
        origin, _, client = (request or "").partition(CLIENT_SEPARATOR)
        headers = None
        if client and not name.startswith("s3:ObjectRemoved:"):
            # Store them now, because the version may be gone when the event is delivered.
            headers = event_headers(self.connection, write.bucket, write.key, version)
        self.connection.execute(
            "INSERT INTO events (seq, name, bucket, key, size, etag, at, version, origin, storage_class, "
            "replication, client, headers) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (self._event_seq, *change, origin or None, storage_class, failure, client or None, headers),
        )

    def bucket_event(self, name: str, bucket: str, at: int) -> None:
        """Store a bucket's creation or deletion, if all buckets are watched. Call it after :meth:`next`."""
        if self.watches_all:
            self._store_for_watchers(ALL_BUCKETS, (name, bucket, b"", 0, "", at, None, None, None, None))

    def _store_for_watchers(self, bucket: int, values: tuple[object, ...]) -> None:
        """Store an event for the watchers of a bucket, and delete its oldest events above the limit."""
        db = self.connection
        (last_number,) = db.execute(LAST_NUMBER, (bucket,)).fetchone()
        if last_number is None:  # no watch exists: a salvage keeps the document `watched`, but no watches
            return

        # The event takes no new seq, because the seqs must not depend on the watches.
        number = last_number + 1
        db.execute(
            "INSERT INTO watched_events (bucket_id, number, seq, name, bucket, key, size, etag, at, version, "
            "origin, storage_class, replication) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (bucket, number, self.seq, *values),
        )

        surplus = number - MAX_WATCHED_EVENTS
        if surplus > 0:
            db.execute("DELETE FROM watched_events WHERE bucket_id = ? AND number <= ?", (bucket, surplus))

    def put_inline(self, blob: str, data: bytes) -> None:
        """Store the bytes of a small blob in the database."""
        self.connection.execute(
            "INSERT INTO inline (blob, crc, data) VALUES (?, ?, ?)", (blob, crc32(data), as_blob(data))
        )


def event_headers(db: sqlite3.Connection, bucket: int, key: str, version: str | None) -> str | None:
    """The :attr:`bleepstore.events.Event.headers` as a JSON object, with nothing about encryption."""
    stored_id = None if version == NULL_VERSION else version
    place = (bucket, key.encode(), stored_id)
    row = db.execute(_CURRENT_ATTRIBUTES, place).fetchone()
    if row is None:
        row = db.execute(_OLDER_ATTRIBUTES, place).fetchone()
    if row is None:
        return None

    attributes = load_attributes(row[0])
    headers = {f"x-amz-meta-{name}": value for name, value in attributes.metadata.items()}
    headers.update(attributes.headers)
    if attributes.storage_class != "STANDARD":
        headers["x-amz-storage-class"] = attributes.storage_class
    return json.dumps(headers, sort_keys=True)
