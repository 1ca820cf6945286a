"""Applies the commands that create, copy, restore, delete, change and lock versions of objects.

Each function first decides, and raises :class:`Refused` if the bucket is missing, a precondition fails, a
quota or a lock forbids the change, or a version has changed since the request read it. Only then does it
write, because a refusal is not rolled back. The writer commits later, and then answers the caller.
"""

# Terms:
#
#   seq           A sequence number. Each version has one, so a command can name the version that it has read.
#   blob          Stored bytes with a name. Those of an *inline* blob are in the database.
#   marker        A delete marker: a version without bytes that hides the older versions.
#   replica       A version or a change that was replicated from another bucket.
#   reservation   A gateway decides a write and records its *intent*, before it changes the object in its
#                 cloud. The command that follows has the name of that intent as its reservation.
#   kept_in       In an undo: the versioned bucket or the snapshot that must keep the replaced object.
#
# `key_versions` changes the rows, and releases the bytes of a version that is replaced or deleted.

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
from bleepstore.sqlite.apply.references import (
    INLINE,
    STORED,
    CurrentRow,
    add_segments,
    share,
    shared_row,
    spans,
)
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.rows import REPLICA_SEQ, dump_attributes, load_attributes

_DOCUMENT_COLUMNS = {"acl": "acl", "tags": "tags", "class": "attributes"}
"""The column that PutObjectDocument changes, by the name in the command."""


def commit_object(transaction: Transaction, command: c.CommitObject) -> Committed:
    """Make an object version from a stored blob or from inline bytes."""
    bucket = command.bucket
    transaction.facts(bucket)  # refuses a missing bucket
    key = command.key.encode()
    content = command.content
    old = transaction.current(bucket, key)

    if command.replica is not None:
        replica_versions.check(transaction, command, command.replica)
    if command.reservation is None:
        check(command.condition, old)
        if command.annotations_of is not None:
            annotation_source = key_versions.place_of(command.annotations_of)
            if key_versions.find_state(transaction, *annotation_source) is None:
                raise Refused(Reason.SOURCE_CHANGED)
        key_versions.check_quota(transaction, command, content.size, command.properties, old)
    else:
        # The cloud has the object already, so nothing is decided again. This refuses only a lost intent.
        write_intents.end(transaction.connection, bucket, key, command.reservation)

    seq, modified = key_versions.next_version(transaction, command, old)
    if command.modified is not None:
        modified = command.modified
    kind = STORED
    if content.data is not None and content.blob is not None:
        transaction.put_inline(content.blob, content.data)
        kind = INLINE
    row = CurrentRow(seq, command.etag, content.size, modified, content.blob, content.token, kind)

    if command.replica is None:
        # Copy the annotations first, because their source may be the version that is replaced.
        if command.annotations_of is not None:
            annotation_source = key_versions.place_of(command.annotations_of)
            annotation_rows.copy(transaction, annotation_source, (bucket, key, seq))
        version = key_versions.put_latest(transaction, command, row, command.properties, old)
    else:
        row = replica_versions.put_object(transaction, command, command.replica, row, command.properties)
        version = row.version

    transaction.event(command.event, command, content.size, command.etag, version)
    return _committed(row, version, command.properties)


def restore_version(transaction: Transaction, command: c.RestoreVersion) -> Committed:
    """Add a new latest version with the bytes and properties of an older one, or of one in a snapshot."""
    db = transaction.connection
    bucket = command.bucket
    key = command.key.encode()
    facts = transaction.facts(bucket)
    source_bucket = command.snapshot or bucket

    if command.snapshot is not None:
        if not _is_snapshot_of(transaction, source_bucket, facts.name):
            raise Refused(Reason.SOURCE_CHANGED)
    elif facts.versioning != "Enabled":
        raise Refused(Reason.BUCKET_STATE, NOT_VERSIONED)
    if command.kept_in is not None:
        check_kept(transaction, bucket, key, command.kept_in)

    # Never replace a write that the caller has not seen.
    old = transaction.current(bucket, key)
    if key_versions.latest_seq(transaction, bucket, key, old) != command.latest:
        raise Refused(Reason.OBJECT_CHANGED)

    source = key_versions.find_state(transaction, source_bucket, key, command.seq)
    if source is None or source.marker:
        raise Refused(Reason.SOURCE_CHANGED)
    properties, parts = key_versions.properties(transaction, source_bucket, key, source)

    is_annotated = transaction.facts(source_bucket).annotated
    annotation_source = (source_bucket, key, source.row.seq)
    size = source.row.size
    if is_annotated:
        size += annotation_rows.overhead_of(transaction, annotation_source)
    key_versions.check_quota(transaction, command, size, properties, old)

    seq, modified = key_versions.next_version(transaction, command, old)
    if is_annotated:
        annotation_rows.copy(transaction, annotation_source, (bucket, key, seq))
    row = shared_row(db, source.row, properties.attributes.encryption, seq, modified)
    version = key_versions.put_latest(transaction, command, row, properties, old, parts)

    transaction.event("s3:ObjectCreated:Copy", command, row.size, row.etag, version)
    return _committed(row, version, properties)


def _is_snapshot_of(transaction: Transaction, snapshot: int, bucket_name: str) -> bool:
    if not transaction.is_hidden(snapshot):  # first, because `facts` would refuse a deleted snapshot
        return False
    return transaction.facts(snapshot).name.startswith(bucket_name + HIDDEN)


def copy_object(transaction: Transaction, command: c.CopyObject) -> Committed:
    """Make an object version that shares the bytes of another one."""
    db = transaction.connection
    transaction.facts(command.bucket)  # refuses a missing bucket
    key = command.key.encode()
    old = transaction.current(command.bucket, key)

    check(command.condition, old)
    encryption = command.properties.attributes.encryption
    source = key_versions.find_source(transaction, command.source, encryption)
    key_versions.check_quota(transaction, command, source.size, command.properties, old)

    # Add the new references before `put_latest` releases the replaced version. Otherwise an object that is
    # copied onto itself would lose its annotations and its bytes.
    seq, modified = key_versions.next_version(transaction, command, old)
    if command.annotations_of is not None:
        annotation_source = key_versions.place_of(command.annotations_of)
        annotation_rows.copy(transaction, annotation_source, (command.bucket, key, seq))
    source_spans = spans(db, source, encryption)
    for span in source_spans:
        share(db, span)

    row = source._replace(seq=seq, etag=command.etag, modified=modified, segments=None, version=None)
    if source.segments is not None and source_spans:
        # The source is a list of ranges of blobs. The copy gets its own list, with all of them as part 1.
        add_segments(db, seq, 1, source_spans, start=0)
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
    """Delete a version permanently. With versioning and without a version id, add a marker instead."""
    if command.replica is not None:  # a replicated marker has no preconditions
        return replica_versions.put_marker(transaction, command, command.replica)

    is_versioned = transaction.facts(command.bucket).versioning is not None  # enabled or suspended
    key = command.key.encode()
    if command.kept_in is not None:
        check_kept(transaction, command.bucket, key, command.kept_in)
    latest = transaction.current(command.bucket, key)

    if is_versioned and command.version is not None:
        target = key_versions.find(transaction, command.bucket, key, command.version)
        # If-Match applies to the latest version, but `match` applies to the version that is deleted.
        check(command.condition, latest)
        if target is None:
            check_match(command, None)
        else:
            check_match(command, target.row, latest=target.is_current)
        # This refuses a version that object lock protects. A missing version is not an error.
        return key_versions.delete_version(transaction, command, command.version, target)

    if not is_versioned:
        latest = only_version(command, latest)  # with any id except `null`, nothing is deleted
    if command.reservation is None:
        check_deletion(command, latest)
    else:
        write_intents.end(transaction.connection, command.bucket, key, command.reservation)
    return key_versions.delete_latest(transaction, command, latest, command.event)


def put_object_document(transaction: Transaction, command: c.PutObjectDocument) -> None:
    """Set the ACL, the tags or the storage class of a version."""
    db = transaction.connection
    transaction.facts(command.bucket)  # refuses a missing bucket
    key = command.key.encode()
    column = _DOCUMENT_COLUMNS[command.name]
    is_transition = command.name == "class"  # only lifecycle rules change the storage class

    target = _find_target(transaction, command, key)
    if target is None or target.marker:
        names_version_id = command.version not in (None, NULL_VERSION)
        raise Refused(Reason.NO_SUCH_VERSION if names_version_id else Reason.NO_SUCH_KEY)

    table = "current" if target.is_current else "history"
    where = "WHERE bucket_id = ? AND key = ? AND seq = ?"
    row_key = (command.bucket, key, target.row.seq)
    (old_value,) = db.execute(f"SELECT {column} FROM {table} {where}", row_key).fetchone()
    if command.expected is not None and command.expected != (old_value or b""):
        raise Refused(Reason.OBJECT_CHANGED)

    new_value: bytes | str | None = command.body
    storage_class: str | None = None
    if is_transition:
        storage_class = (command.body or b"STANDARD").decode()
        attributes = replace(load_attributes(old_value), storage_class=storage_class)
        new_value = dump_attributes(attributes)

    # A quota in bytes also counts metadata, but never refuses a transition.
    if transaction.usage.counts_overhead(command.bucket):
        added_bytes = stored_size(new_value) - stored_size(old_value)
        if not is_transition:
            transaction.usage.check(command.bucket, 0, added_bytes)
        transaction.usage.add(command.bucket, overhead=added_bytes)

    transaction.next()
    db.execute(f"UPDATE {table} SET {column} = ? {where}", (new_value, *row_key))
    if new_value == old_value:
        return

    if is_transition:
        _store_change_event(transaction, command, "s3:LifecycleTransition", target.row, storage_class)
    elif command.name == "acl":
        _store_change_event(transaction, command, "s3:ObjectAcl:Put", target.row)
        _replicate_change(transaction, command, target, ACL)
    else:
        event = "s3:ObjectTagging:Delete" if new_value is None else "s3:ObjectTagging:Put"
        _store_change_event(transaction, command, event, target.row)
        _replicate_change(transaction, command, target, TAGS)


def _replicate_change(
    transaction: Transaction,
    command: c.PutObjectDocument | c.LockVersion,
    target: key_versions.Found,
    work: int,
) -> None:
    """Queue a change for replication, unless it came from another bucket. ``work`` says what changed."""
    bucket = command.bucket
    key = command.key.encode()
    row = target.row
    if transaction.facts(bucket).rules is None or command.replica:
        return

    properties, _ = key_versions.properties(transaction, bucket, key, target)
    replica_row = transaction.connection.execute(REPLICA_SEQ, (bucket, key, row.version)).fetchone()
    is_replica = replica_row is not None
    version = replication_queue.Version(command.key, row.seq, row.modified, properties, is_replica)
    replication_queue.version_changed(transaction, command, version, work)


def _store_change_event(
    transaction: Transaction,
    command: c.PutObjectDocument | c.LockVersion,
    event: str,
    row: CurrentRow,
    storage_class: str | None = None,
) -> None:
    # Releases below this feature level do not know these events, and all nodes must store the same ones.
    if transaction.level >= c.EVENT_LEVEL:
        transaction.event(event, command, row.size, row.etag, row.version, storage_class)


def _find_target(
    transaction: Transaction, command: c.PutObjectDocument, key: bytes
) -> key_versions.Found | None:
    """The version to which a command applies. Raises Refused OBJECT_CHANGED."""
    current = transaction.current(command.bucket, key)
    if command.seq is not None:
        # The request was authorized for this version, and must not change one that has replaced it.
        authorized = key_versions.find_state(transaction, command.bucket, key, command.seq)
        if authorized is None and current is not None:
            raise Refused(Reason.OBJECT_CHANGED)
        return authorized

    if command.version is not None:
        return key_versions.find(transaction, command.bucket, key, command.version)
    if current is None:
        return None
    return key_versions.Found(current, marker=False, is_current=True)


def lock_version(transaction: Transaction, command: c.LockVersion) -> None:
    """Set the retention or the legal hold of a version."""
    bucket = command.bucket
    key = command.key.encode()
    facts = transaction.facts(bucket)
    target = key_versions.find_state(transaction, bucket, key, command.seq)
    if not facts.locked:
        raise Refused(Reason.BUCKET_STATE, "Bucket is missing Object Lock Configuration")
    if target is None or target.marker:
        raise Refused(Reason.OBJECT_CHANGED)

    old_lock = version_locks.find(transaction, bucket, key, command.seq)
    # This refuses any change of a running retention except an extension, unless the command may bypass it.
    new_lock = version_locks.changed(old_lock, command)

    transaction.next()
    version_locks.put(transaction, bucket, key, command.seq, new_lock)

    retention_changed = (new_lock.mode, new_lock.until) != (old_lock.mode, old_lock.until)
    if retention_changed:
        _store_change_event(transaction, command, "s3:ObjectRetention:Put", target.row)
    if new_lock != old_lock:
        work = RETENTION if command.hold is None else LEGAL_HOLD
        _replicate_change(transaction, command, target, work)
