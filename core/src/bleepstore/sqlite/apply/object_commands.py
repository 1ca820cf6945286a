"""CommitObject, CopyObject, DeleteObject, PutObjectDocument and LockVersion."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.metadata import Committed, Deleted, ObjectProperties, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.replication import ACL, LEGAL_HOLD, RETENTION, TAGS
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.sqlite.apply import (
    annotation_rows,
    key_versions,
    replica_versions,
    replication_queue,
    version_locks,
    write_intents,
)
from bleepstore.sqlite.apply.kept_objects import NOT_VERSIONED, check_kept
from bleepstore.sqlite.apply.overhead import stored_size
from bleepstore.sqlite.apply.preconditions import check, check_deletion, check_match, only_version
from bleepstore.sqlite.apply.references import CurrentRow, add_segments, share, shared_row, spans
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.rows import REPLICA_SEQ, dump_attributes, load_attributes


def commit_object(transaction: Transaction, command: c.CommitObject) -> Committed:
    """Make an object version from a stored blob or from inline bytes."""
    transaction.facts(command.bucket)
    key = command.key.encode()
    old = transaction.current(command.bucket, key)
    if command.replica is not None:
        replica_versions.check(transaction, command, command.replica)
    if command.reservation is None:
        check(command.condition, old)
        source = command.annotations_of
        if (
            source is not None
            and key_versions.find_state(transaction, *key_versions.place_of(source)) is None
        ):
            raise Refused(Reason.SOURCE_CHANGED)
        key_versions.check_quota(transaction, command, command.content.size, command.properties, old)
    else:
        write_intents.end(transaction.connection, command.bucket, key, command.reservation)
    (seq, modified) = key_versions.next_version(transaction, command, old)
    content = command.content
    inline = 0
    if content.data is not None and content.blob is not None:
        transaction.put_inline(content.blob, content.data)
        inline = 1
    modified = modified if command.modified is None else command.modified
    row = CurrentRow(seq, command.etag, content.size, modified, content.blob, content.token, inline)
    if command.replica is None:
        if command.annotations_of is not None:
            annotation_rows.copy(
                transaction, key_versions.place_of(command.annotations_of), (command.bucket, key, seq)
            )
        version = key_versions.put_latest(transaction, command, row, command.properties, old)
    else:
        row = replica_versions.put_object(transaction, command, command.replica, row, command.properties)
        version = row.version
    transaction.event(command.event, command, content.size, command.etag, version)
    return _committed(row, version, command.properties)


def restore_version(transaction: Transaction, command: c.RestoreVersion) -> Committed:
    """Add a new latest version that shares the bytes of an older one, and has its properties."""
    db = transaction.connection
    bucket = command.bucket
    key = command.key.encode()
    facts = transaction.facts(bucket)
    holder = command.snapshot or bucket
    if command.snapshot is not None:
        if not (
            transaction.is_hidden(holder) and transaction.facts(holder).name.startswith(facts.name + HIDDEN)
        ):
            raise Refused(Reason.SOURCE_CHANGED)
    elif facts.versioning != "Enabled":
        raise Refused(Reason.BUCKET_STATE, NOT_VERSIONED)
    if command.kept_in is not None:
        check_kept(transaction, bucket, key, command.kept_in)
    old = transaction.current(bucket, key)
    if key_versions.latest_seq(transaction, bucket, key, old) != command.latest:
        raise Refused(Reason.OBJECT_CHANGED)
    found = key_versions.find_state(transaction, holder, key, command.seq)
    if found is None or found.marker:
        raise Refused(Reason.SOURCE_CHANGED)
    source = found.row
    properties, parts = key_versions.properties(transaction, holder, key, found)
    is_annotated = transaction.facts(holder).annotated
    place = (holder, key, source.seq)
    size = source.size + (annotation_rows.overhead_of(transaction, place) if is_annotated else 0)
    key_versions.check_quota(transaction, command, size, properties, old)
    seq, modified = key_versions.next_version(transaction, command, old)
    if is_annotated:
        annotation_rows.copy(transaction, place, (bucket, key, seq))
    row = shared_row(db, source, properties.attributes.encryption, seq, modified)
    version = key_versions.put_latest(transaction, command, row, properties, old, parts)
    transaction.event("s3:ObjectCreated:Copy", command, row.size, row.etag, version)
    return _committed(row, version, properties)


def copy_object(transaction: Transaction, command: c.CopyObject) -> Committed:
    """Make an object version that shares the bytes of another one."""
    db = transaction.connection
    transaction.facts(command.bucket)
    key = command.key.encode()
    old = transaction.current(command.bucket, key)
    check(command.condition, old)
    encryption = command.properties.attributes.encryption
    source = key_versions.find_source(transaction, command.source, encryption)
    key_versions.check_quota(transaction, command, source.size, command.properties, old)
    seq, modified = key_versions.next_version(transaction, command, old)
    if command.annotations_of is not None:
        annotation_rows.copy(
            transaction, key_versions.place_of(command.annotations_of), (command.bucket, key, seq)
        )
    found = spans(db, source, encryption)
    for span in found:
        share(db, span)
    row = source._replace(seq=seq, etag=command.etag, modified=modified, segments=None, version=None)
    if source.segments is not None and found:
        add_segments(db, seq, 1, found, start=0)
        row = row._replace(blob=None, token=None, inline=0, segments=seq)
    version = key_versions.put_latest(transaction, command, row, command.properties, old)
    transaction.event("s3:ObjectCreated:Copy", command, source.size, command.etag, version)
    return _committed(row, version, command.properties)


def _committed(row: CurrentRow, version: str | None, properties: ObjectProperties) -> Committed:
    checksum = properties.attributes.checksum
    return Committed(
        seq=row.seq, etag=row.etag, size=row.size, modified=row.modified, version=version, checksum=checksum
    )


def delete_object(transaction: Transaction, command: c.DeleteObject) -> Deleted:
    if command.replica is not None:
        return replica_versions.put_marker(transaction, command, command.replica)
    versioned = transaction.facts(command.bucket).versioning is not None
    key = command.key.encode()
    if command.kept_in is not None:
        check_kept(transaction, command.bucket, key, command.kept_in)
    latest = transaction.current(command.bucket, key)
    if versioned and command.version is not None:
        found = key_versions.find(transaction, command.bucket, key, command.version)
        check(command.condition, latest)
        if found is None:
            check_match(command, None)
        else:
            check_match(command, found.row, latest=found.is_current)
        return key_versions.delete_version(transaction, command, command.version, found)
    if not versioned:
        latest = only_version(command, latest)
    if command.reservation is None:
        check_deletion(command, latest)
    else:
        write_intents.end(transaction.connection, command.bucket, key, command.reservation)
    return key_versions.delete_latest(transaction, command, latest, command.event)


def put_object_document(transaction: Transaction, command: c.PutObjectDocument) -> None:
    """Set the ACL, the tags or the storage class of a version."""
    transaction.facts(command.bucket)
    key = command.key.encode()
    column = {"acl": "acl", "tags": "tags", "class": "attributes"}[command.name]
    found = _named(transaction, command, key)
    if found is None or found.marker:
        is_id = command.version not in (None, NULL_VERSION)
        raise Refused(Reason.NO_SUCH_VERSION if is_id else Reason.NO_SUCH_KEY)
    table = "current" if found.is_current else "history"
    place = command.bucket, key, found.row.seq
    where = "WHERE bucket_id = ? AND key = ? AND seq = ?"
    body: bytes | str | None = command.body
    storage_class: str | None = None
    (before,) = transaction.connection.execute(f"SELECT {column} FROM {table} {where}", place).fetchone()
    if command.expected not in (None, before or b""):
        raise Refused(Reason.OBJECT_CHANGED)
    if command.name == "class":
        storage_class = (command.body or b"STANDARD").decode()
        body = dump_attributes(replace(load_attributes(before), storage_class=storage_class))
    if transaction.usage.counts_overhead(command.bucket):
        more = stored_size(body) - stored_size(before)
        if command.name != "class":  # only lifecycle rules change the storage class
            transaction.usage.check(command.bucket, 0, more)
        transaction.usage.add(command.bucket, overhead=more)
    transaction.next()
    transaction.connection.execute(f"UPDATE {table} SET {column} = ? {where}", (body, *place))
    if body != before:
        tagging = "s3:ObjectTagging:Delete" if body is None else "s3:ObjectTagging:Put"
        event = {"acl": "s3:ObjectAcl:Put", "tags": tagging, "class": "s3:LifecycleTransition"}[command.name]
        _changed(transaction, command, event, found.row, storage_class)
        if command.name != "class":
            _replicate_change(transaction, command, found, ACL if command.name == "acl" else TAGS)


def _replicate_change(
    transaction: Transaction,
    command: c.PutObjectDocument | c.LockVersion,
    found: key_versions.Found,
    work: int,
) -> None:
    """Queue a change for the targets of the bucket, unless it came from another bucket."""
    bucket = command.bucket
    key = command.key.encode()
    row = found.row
    if transaction.facts(bucket).rules is None or command.replica:
        return
    properties, _ = key_versions.properties(transaction, bucket, key, found)
    is_replica = (
        transaction.connection.execute(REPLICA_SEQ, (bucket, key, row.version)).fetchone() is not None
    )
    version = replication_queue.Version(command.key, row.seq, row.modified, properties, is_replica)
    replication_queue.version_changed(transaction, command, version, work)


def _changed(
    transaction: Transaction,
    command: c.PutObjectDocument | c.LockVersion,
    event: str,
    row: CurrentRow,
    storage_class: str | None = None,
) -> None:
    """Store an event that older releases do not know. In a cluster, all nodes must store the same."""
    if transaction.level >= c.EVENT_LEVEL:
        transaction.event(event, command, row.size, row.etag, row.version, storage_class)


def _named(transaction: Transaction, command: c.PutObjectDocument, key: bytes) -> key_versions.Found | None:
    """The version to which a command applies. Raises Refused OBJECT_CHANGED."""
    current = transaction.current(command.bucket, key)
    if command.seq is not None:
        found = key_versions.find_state(transaction, command.bucket, key, command.seq)
        if found is None and current is not None:
            raise Refused(Reason.OBJECT_CHANGED)
        return found
    if command.version is not None:
        return key_versions.find(transaction, command.bucket, key, command.version)
    return None if current is None else key_versions.Found(current, marker=False, is_current=True)


def lock_version(transaction: Transaction, command: c.LockVersion) -> None:
    bucket = command.bucket
    key = command.key.encode()
    facts = transaction.facts(bucket)
    found = key_versions.find_state(transaction, bucket, key, command.seq)
    if not facts.locked:
        raise Refused(Reason.BUCKET_STATE, "Bucket is missing Object Lock Configuration")
    if found is None or found.marker:
        raise Refused(Reason.OBJECT_CHANGED)
    before = version_locks.find(transaction, bucket, key, command.seq)
    lock = version_locks.changed(before, command)
    transaction.next()
    version_locks.put(transaction, bucket, key, command.seq, lock)
    if (lock.mode, lock.until) != (before.mode, before.until):
        _changed(transaction, command, "s3:ObjectRetention:Put", found.row)
    if lock != before:
        _replicate_change(transaction, command, found, RETENTION if command.hold is None else LEGAL_HOLD)
