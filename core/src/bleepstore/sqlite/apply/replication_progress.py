"""WalkExisting, QueueVersions, RecordAttempt and RecordTarget, and the targets of a new configuration."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from itertools import groupby

from bleepstore.events import ReplicationFailure
from bleepstore.metadata import replication_commands as c
from bleepstore.metadata.replication import DATA, PENDING
from bleepstore.sqlite.apply import key_versions, replication_queue
from bleepstore.sqlite.apply.replication_queue import VERSION
from bleepstore.sqlite.apply.skipped_rows import is_intact
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, check_where
from bleepstore.sqlite.listings.key_ranges import KeyRange

FAILURE_EVENT = "s3:Replication:OperationFailedReplication"
_TARGET = "bucket_id = ? AND target = ?"
_ENTRY = f"{VERSION} AND target = ?"
_KEY_TABLES = ("current", "history", "replicas", "replication_queue", "replication_ledger")

log = logging.getLogger("bleepstore.replication")


def configure(transaction: Transaction, bucket: int) -> None:
    """Start a walk for each target of a new configuration.

    Queue and ledger of other targets are kept, so that a rule that is added again copies nothing twice.
    """
    db = transaction.connection
    rules = transaction.facts(bucket).rules
    check(db, "replication_targets", bucket)
    db.execute("UPDATE replication_targets SET enabled = 0 WHERE bucket_id = ?", (bucket,))
    targets = () if rules is None else rules.by_target
    db.executemany(
        "INSERT INTO replication_targets (bucket_id, target, enabled, walked) VALUES (?, ?, 1, x'') "
        "ON CONFLICT (bucket_id, target) DO UPDATE SET enabled = 1, walked = x''",
        [(bucket, target) for target in targets],
    )


def walk_existing(transaction: Transaction, command: c.WalkExisting) -> bool:
    db = transaction.connection
    place = (command.bucket, command.target)
    transaction.facts(command.bucket)
    check(db, "replication_targets", *place)
    row = db.execute(f"SELECT walked, again FROM replication_targets WHERE {_TARGET} AND enabled", place)
    walked, again = row.fetchone() or (None, 0)
    if walked is None:
        return False
    transaction.next()
    # It also finds the keys that have only a checksum. Without damage, all nodes get the same keys.
    keys = KeyRange.of_bucket(("current", "history"), command.bucket, "", "").after((command.bucket, walked))
    seen = 0
    for _, key in keys.keys(db, command.keys):
        if not is_intact(transaction, _KEY_TABLES, command.bucket, key):
            text = "the damaged key %r is not queued for %s: put the rules again after the salvage"
            log.warning(text, key.decode(errors="replace"), command.target)
            seen += 1
            versions: Iterable[replication_queue.Version] = ()
        else:
            versions = replication_queue.versions(transaction, command.bucket, key.decode())
        for version in versions:
            seen += 1
            if not version.is_replica:
                _queue_existing(transaction, command, version, again=again == 1)
        if seen >= command.keys:  # all other writes wait for this command
            db.execute(f"UPDATE replication_targets SET walked = ? WHERE {_TARGET}", (key, *place))
            return True
    db.execute(f"UPDATE replication_targets SET walked = NULL, again = 0 WHERE {_TARGET}", place)
    return False


def _queue_existing(
    transaction: Transaction, command: c.WalkExisting, version: replication_queue.Version, *, again: bool
) -> None:
    """Queue a version that the walk has reached, if needed. ``again``: the target has lost its copies."""
    db = transaction.connection
    rules = transaction.facts(command.bucket).rules
    rule = None if rules is None else rules.for_target(command.target, version.key, version.properties)
    if rule is None:
        return
    place = command.bucket, version.key.encode(), version.seq, command.target
    # With a new `changed`, a sender that has read the previous rules cannot remove the entry.
    update = f"UPDATE replication_queue SET rule = ?, changed = ? WHERE {_ENTRY}"
    queued = db.execute(update, (rule.id, transaction.seq, *place)).rowcount
    copy = db.execute(f"SELECT version FROM replication_ledger WHERE {_ENTRY}", place).fetchone()

    needs_first_copy = copy is None and rule.existing and not queued
    # A ledger entry whose version is NULL is a lifecycle rule's delete marker, which is never copied.
    has_lost_copy = copy is not None and again and copy[0] is not None
    if needs_first_copy or has_lost_copy:
        replication_queue.add(transaction, command.bucket, version, rule, DATA, command.at)


def queue_versions(transaction: Transaction, command: c.QueueVersions) -> int:
    rules = transaction.facts(command.bucket).rules
    queued = 0
    if rules is None:
        return 0
    transaction.next()
    for key, entries in groupby(command.versions, key=lambda entry: entry[0]):
        works = {seq: work for _, seq, work in entries}
        for version in replication_queue.versions(transaction, command.bucket, key):
            work = works.get(version.seq)
            properties = version.properties
            if not work:
                continue
            if work & DATA or properties is None:
                rule = rules.for_target(command.target, key, properties)
            else:
                rule = rules.for_change(command.target, key, properties)
            if rule is not None:
                replication_queue.add(transaction, command.bucket, version, rule, work, command.at)
                queued += 1
    return queued


def record_attempt(transaction: Transaction, command: c.RecordAttempt) -> None:
    db = transaction.connection
    place = (command.bucket, command.key.encode(), command.seq, command.target)
    transaction.facts(command.bucket)
    replication_queue.check_entries(transaction, *place)
    row = db.execute(
        f"SELECT work, changed, tried, error FROM replication_queue WHERE {_ENTRY}", place
    ).fetchone()
    if row is None:
        return
    transaction.next()
    work, changed, tried, error = row
    is_current = changed == command.changed
    if command.copy is not None:
        db.execute(
            "INSERT OR REPLACE INTO replication_ledger VALUES (?, ?, ?, ?, ?, ?)", (*place, *command.copy)
        )
        work &= ~DATA
        tried = False
        if not command.keeps_order:
            _queue_newest_again(transaction, command)
    if is_current:  # otherwise the entry changed during the attempt, and its changes must be sent again
        work &= ~command.done
    if not work:
        db.execute(f"DELETE FROM replication_queue WHERE {_ENTRY}", place)
        return
    if command.tried is not None:
        tried = command.tried
    db.execute(f"UPDATE replication_queue SET work = ?, tried = ? WHERE {_ENTRY}", (work, tried, *place))
    if command.state is not None:
        db.execute(
            f"UPDATE replication_queue SET state = ?, error = ?, error_at = ? WHERE {_ENTRY}",
            (command.state if is_current else PENDING, command.error, command.at, *place),
        )
        is_first_failure = error is None
        if is_first_failure:
            _failure_event(transaction, command, place)


def _failure_event(
    transaction: Transaction, command: c.RecordAttempt, place: tuple[int, bytes, int, str]
) -> None:
    db = transaction.connection
    version = key_versions.find_state(transaction, *place[:3])
    if version is None:
        return
    failure = None
    row = version.row
    if command.reason:
        rule, queued = db.execute(
            f"SELECT rule, queued FROM replication_queue WHERE {_ENTRY}", place
        ).fetchone()
        failure = ReplicationFailure(
            rule=rule, target=command.target, is_marker=version.marker, queued=queued, reason=command.reason
        )
    transaction.event(FAILURE_EVENT, command, row.size, row.etag, row.version, replication=failure)


def _queue_newest_again(transaction: Transaction, command: c.RecordAttempt) -> None:
    """Queue the newest version that the target has, if the copy of an older one hides it now."""
    newer = command.bucket, command.key.encode(), command.seq
    check_where(
        transaction.connection, "replication_ledger", "bucket_id = ?1 AND key = ?2 AND seq > ?3", newer
    )
    (seq,) = transaction.connection.execute(
        "SELECT max(seq) FROM replication_ledger "
        "WHERE bucket_id = ? AND key = ? AND seq > ? AND target = ? AND version IS NOT NULL",
        (command.bucket, command.key.encode(), command.seq, command.target),
    ).fetchone()
    if seq is not None:
        versions = ((command.key, seq, DATA),)
        again = c.QueueVersions(
            id=command.id, at=command.at, bucket=command.bucket, target=command.target, versions=versions
        )
        queue_versions(transaction, again)


def record_target(transaction: Transaction, command: c.RecordTarget) -> None:
    db = transaction.connection
    place = (command.bucket, command.target)
    transaction.facts(command.bucket)
    transaction.next()
    check(db, "replication_targets", *place)
    update = "UPDATE replication_targets SET {} WHERE " + _TARGET
    db.execute(update.format("state = ?"), (command.state, *place))
    if command.error:
        db.execute(update.format("error = ?, error_at = ?"), (command.error, command.at, *place))
    if command.identity:
        replaced = update.format("walked = x'', again = 1") + " AND identity NOT IN ('', ?)"
        db.execute(replaced, (*place, command.identity))
        db.execute(update.format("identity = ?"), (command.identity, *place))
