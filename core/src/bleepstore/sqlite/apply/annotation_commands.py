"""PutAnnotation, DeleteAnnotation, RekeyAnnotation and PurgeAnnotations."""

from __future__ import annotations

from bleepstore.metadata import Attributes, Reason, Refused
from bleepstore.metadata.encryption import blob_key
from bleepstore.metadata.object_annotations import (
    MAX_ANNOTATIONS,
    DeleteAnnotation,
    PurgeAnnotations,
    PutAnnotation,
    RekeyAnnotation,
)
from bleepstore.metadata.replication import ANNOTATIONS
from bleepstore.sqlite.apply import key_versions, overhead, replication_queue, version_locks
from bleepstore.sqlite.apply.annotation_rows import COLUMNS, OF_VERSION, Place, mark_bucket
from bleepstore.sqlite.apply.references import INLINE, release
from bleepstore.sqlite.apply.skipped_rows import is_intact
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, check_where
from bleepstore.sqlite.listings.key_ranges import LAST_TEXT, KeyRange
from bleepstore.sqlite.rows import DELETE_INLINE, REPLICA_SEQ, dump_attributes

PURGED_VALUES = 8
"""Values that one PurgeAnnotations deletes. Each has up to 1 MiB."""


def put_annotation(transaction: Transaction, command: PutAnnotation) -> None:
    annotation = command.annotation
    bucket = command.bucket
    place, version = _version(transaction, command)
    properties, _ = key_versions.properties(transaction, bucket, place[1], version)
    if blob_key(properties.attributes.encryption) != blob_key(annotation.encryption):
        raise Refused(Reason.OBJECT_CHANGED)
    blob, freed = _existing(transaction, place, annotation.name)
    if blob is None:
        query = f"SELECT count(*) FROM annotations WHERE {OF_VERSION}"
        if transaction.connection.execute(query, place).fetchone()[0] >= MAX_ANNOTATIONS:
            raise Refused(Reason.TOO_MANY_ANNOTATIONS)
    elif transaction.facts(bucket).locked:
        version_locks.check_unlocked(transaction, *place, command.at, bypass=command.bypass)
    if transaction.usage.counts_overhead(bucket):
        added = overhead.ENTRY + len(annotation.name.encode()) + annotation.size - freed
        transaction.usage.check(bucket, 0, added)
        transaction.usage.add(bucket, overhead=added)
    transaction.next()
    mark_bucket(transaction, bucket)
    _store(transaction, place, command, blob)
    _changed(transaction, command, version, "s3:ObjectAnnotation:Put")


def delete_annotation(transaction: Transaction, command: DeleteAnnotation) -> None:
    db = transaction.connection
    bucket = command.bucket
    place, version = _version(transaction, command)
    blob, freed = _existing(transaction, place, command.name)
    if blob is None:
        return
    if transaction.facts(bucket).locked:
        version_locks.check_unlocked(transaction, *place, command.at, bypass=command.bypass)
    if transaction.usage.counts_overhead(bucket):
        transaction.usage.add(bucket, overhead=-freed)
    release(db, transaction.next(), blob, None, INLINE)
    db.execute(f"DELETE FROM annotations WHERE {OF_VERSION} AND name = ?", (*place, command.name))
    _changed(transaction, command, version, "s3:ObjectAnnotation:Delete")


def rekey_annotation(transaction: Transaction, command: RekeyAnnotation) -> None:
    transaction.facts(command.bucket)
    place = command.bucket, command.key.encode(), command.seq
    if _existing(transaction, place, command.annotation.name)[0] == command.replaces:
        transaction.next()
        _store(transaction, place, command, command.replaces)


def purge_annotations(transaction: Transaction, command: PurgeAnnotations) -> None:
    db = transaction.connection
    tables = ("annotation_garbage",)
    keys = KeyRange(tables, "blob", ("",), (LAST_TEXT,))
    candidates = keys.keys(db, PURGED_VALUES)
    blobs = [key for key in candidates if is_intact(transaction, tables, *key)]
    if not blobs:
        check_where(db, "annotation_garbage", "TRUE", ())  # else the caller would never end
    transaction.next()
    db.executemany(DELETE_INLINE, blobs)
    db.executemany("DELETE FROM annotation_garbage WHERE blob = ?", blobs)


def _version(
    transaction: Transaction, command: PutAnnotation | DeleteAnnotation
) -> tuple[Place, key_versions.Found]:
    """Find the version that the command names. Raises Refused NO_SUCH_BUCKET, OBJECT_CHANGED."""
    transaction.facts(command.bucket)
    place = command.bucket, command.key.encode(), command.seq
    version = key_versions.find_state(transaction, *place)
    if version is None or version.marker or (command.latest and not version.is_current):
        raise Refused(Reason.OBJECT_CHANGED)
    return place, version


def _changed(
    transaction: Transaction,
    command: PutAnnotation | DeleteAnnotation,
    version: key_versions.Found,
    event: str,
) -> None:
    """Store the event, and queue the change for replication.

    Changes of a replica are not queued. It may lack annotations yet, which would be deleted from its source.
    """
    bucket = command.bucket
    key = command.key.encode()
    row = version.row
    transaction.event(event, command, row.size, row.etag, row.version)
    if transaction.facts(bucket).rules is None:
        return
    if transaction.connection.execute(REPLICA_SEQ, (bucket, key, row.version)).fetchone() is None:
        properties, _ = key_versions.properties(transaction, bucket, key, version)
        queued = replication_queue.Version(command.key, row.seq, row.modified, properties)
        replication_queue.version_changed(transaction, command, queued, ANNOTATIONS)


def _existing(transaction: Transaction, place: Place, name: str) -> tuple[str | None, int]:
    """The name of the value and the overhead of an annotation; ``None`` and 0 if it does not exist."""
    check(transaction.connection, "annotations", *place, name)
    query = f"SELECT blob, {overhead.OF_ANNOTATION} FROM annotations WHERE {OF_VERSION} AND name = ?"
    blob, size = transaction.connection.execute(query, (*place, name)).fetchone() or (None, 0)
    return blob, size


def _store(
    transaction: Transaction, place: Place, command: PutAnnotation | RekeyAnnotation, replaced: str | None
) -> None:
    db = transaction.connection
    new = command.annotation
    if replaced is not None:
        release(db, transaction.seq, replaced, None, INLINE)
    transaction.put_inline(new.blob, command.data)
    attributes = dump_attributes(Attributes(checksum=new.checksum, encryption=new.encryption))
    db.execute(
        f"INSERT OR REPLACE INTO annotations (bucket_id, key, seq, {COLUMNS}) VALUES (?{', ?' * 8})",
        (*place, new.name, new.size, new.etag, new.modified, new.blob, attributes),
    )
