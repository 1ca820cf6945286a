"""Adds versions to the queue of replication when they are written or changed.

Call these functions only for buckets that are tracked (:attr:`Facts.tracked`).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.replication import ACL, ANNOTATIONS, DATA, PENDING, TAGS, UNSUPPORTED
from bleepstore.metadata.replication_rules import ParsedReplicationRule
from bleepstore.sqlite.apply.transaction import Transaction, Write
from bleepstore.sqlite.checksums.row_checksums import check, check_where, checked_rows
from bleepstore.sqlite.rows import OF_KEPT_ID, PROPERTY_COLUMNS, load_properties

VERSION = "bucket_id = ? AND key = ? AND seq = ?"
_ADD = f"""
    INSERT INTO replication_queue (bucket_id, key, seq, target, state, rule, work, modified, queued, changed)
    VALUES (?, ?, ?, ?, '{PENDING}', ?, ?, ?, ?, ?)
    ON CONFLICT (bucket_id, key, seq, target) DO UPDATE
    SET work = work | excluded.work, changed = excluded.changed, rule = excluded.rule,
        modified = max(modified, excluded.modified),
        state = CASE state WHEN '{UNSUPPORTED}' THEN state ELSE excluded.state END"""
_VERSIONS = " UNION ALL ".join(
    f"SELECT seq, modified, {marker}, "
    "EXISTS (SELECT 1 FROM replicas r WHERE r.bucket_id = ?1 AND r.key = ?2 AND r.version = v.version), "
    f"{PROPERTY_COLUMNS} FROM {table} v WHERE bucket_id = ?1 AND key = ?2"
    for table, marker in (("history", "marker"), ("current", "0"))
)
_KNOWN_TARGETS = " UNION ".join(
    f"SELECT target FROM {table} WHERE bucket_id = ?1 AND key = ?2 AND seq = ?3"
    for table in ("replication_queue", "replication_ledger")
)


class Version(NamedTuple):
    """A version with the facts that decide whether it is queued."""

    key: str
    seq: int
    modified: int
    """See :attr:`bleepstore.metadata.replication.QueuedVersion.modified`."""
    properties: ObjectProperties | None
    """``None`` for a delete marker."""
    is_replica: bool = False


def versions(transaction: Transaction, bucket: int, key: str) -> Iterator[Version]:
    """All versions of a key, the oldest first. It reads them while the caller changes other tables."""
    for table in ("current", "history", "replicas"):
        check(transaction.connection, table, bucket, key.encode())
    newest = 0
    rows = transaction.connection.execute(f"{_VERSIONS} ORDER BY seq", (bucket, key.encode()))
    for seq, modified, marker, is_replica, *columns in rows:
        newest = max(newest, modified)  # an import can put an older date on top
        yield Version(key, seq, newest, None if marker else load_properties(columns), is_replica == 1)


def find(transaction: Transaction, bucket: int, key: str, seq: int) -> Version | None:
    """One version. It reads all versions of the key."""
    matching = [version for version in versions(transaction, bucket, key) if version.seq == seq]
    return matching[0] if matching else None


def add(
    transaction: Transaction, bucket: int, version: Version, rule: ParsedReplicationRule, work: int, at: int
) -> None:
    """Queue ``work`` of a version for the target of a rule."""
    if work & DATA and version.properties is not None and version.properties.acl is not None:
        work |= ACL
    place = bucket, version.key.encode(), version.seq, rule.target
    if work & DATA and not version.is_replica and transaction.facts(bucket).annotated:
        first = "bucket_id = ?1 AND key = ?2 AND seq = ?3 LIMIT 1"
        if checked_rows(transaction.connection, "1", "annotations", first, place[:3]):
            work |= ANNOTATIONS
    transaction.connection.execute(_ADD, (*place, rule.id, work, version.modified, at, transaction.seq))


def version_written(transaction: Transaction, write: Write, version: Version) -> None:
    """Queue a new version or delete marker."""
    rules = transaction.facts(write.bucket).rules
    if rules is None:
        return
    if version.modified < write.at:
        version = find(transaction, write.bucket, write.key, version.seq) or version
    for rule in rules.matching(write.key, version.properties):
        add(transaction, write.bucket, version, rule, DATA, write.at)


def marker_expired(transaction: Transaction, write: Write, seq: int) -> None:
    """Record that a lifecycle rule made a delete marker, so that no later walk queues it."""
    check(transaction.connection, "replication_targets", write.bucket)
    transaction.connection.execute(
        "INSERT INTO replication_ledger (bucket_id, key, seq, target, version, etag) "
        "SELECT bucket_id, ?, ?, target, NULL, '' FROM replication_targets WHERE bucket_id = ?",
        (write.key.encode(), seq, write.bucket),
    )


def version_changed(transaction: Transaction, write: Write, version: Version, work: int) -> None:
    """Queue a change of tags, ACL or lock. New tags can also make a rule match the version."""
    rules = transaction.facts(write.bucket).rules
    bucket = write.bucket
    if rules is None or version.properties is None:
        return
    check_entries(transaction, bucket, write.key.encode(), version.seq)
    rows = transaction.connection.execute(_KNOWN_TARGETS, (bucket, write.key.encode(), version.seq))
    known = {target for (target,) in rows}
    for target in rules.by_target:
        rule = rules.for_change(target, write.key, version.properties)
        if rule is None:
            continue
        sends_change = rule.modifications if version.is_replica else target in known
        if sends_change:
            add(transaction, bucket, version, rule, work, write.at)
        elif work == TAGS and not version.is_replica:
            # The target has no copy. It gets the whole version if the new tags match a rule's filter.
            rule = rules.for_target(target, write.key, version.properties)
            if rule is not None and rule.tags:
                dated = find(transaction, bucket, write.key, version.seq) or version
                add(transaction, bucket, dated, rule, DATA, write.at)


def version_removed(transaction: Transaction, bucket: int, key: bytes, seq: int, version: str | None) -> None:
    """Delete all rows about a version that is deleted permanently."""
    db = transaction.connection
    db.execute(f"DELETE FROM replication_queue WHERE {VERSION}", (bucket, key, seq))
    db.execute(f"DELETE FROM replication_ledger WHERE {VERSION}", (bucket, key, seq))
    db.execute(f"DELETE FROM replicas WHERE {OF_KEPT_ID}", (bucket, key, version))
    check_entries(transaction, bucket, key, seq)  # finds a checksum without a row
    check_where(db, "replicas", OF_KEPT_ID, (bucket, key, version))


def check_entries(transaction: Transaction, *place: int | bytes | str) -> None:
    for table in ("replication_queue", "replication_ledger"):
        check(transaction.connection, table, *place)
