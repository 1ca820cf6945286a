"""The rows of annotations, for commands that add, copy and delete versions.

Values are inline blobs, which copies share. A version can have a gigabyte of them. So the command that
deletes it only lists the large ones in ``annotation_garbage``, and PurgeAnnotations deletes them later.
Call these functions only for buckets that are ``Facts.annotated``.
"""

from __future__ import annotations

from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.sqlite.apply.overhead import OF_ANNOTATION
from bleepstore.sqlite.apply.references import INLINE, release
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, delete_all

Place = tuple[int, bytes, int]
"""Bucket id, key and seq of a version."""

OF_VERSION = "bucket_id = ? AND key = ? AND seq = ?"
COLUMNS = "name, size, etag, modified, blob, attributes"
SMALL = 4096
"""Values up to this size are deleted together with their version."""


def mark_bucket(transaction: Transaction, bucket: int) -> None:
    """Make a bucket ``Facts.annotated``. Call it after ``Transaction.next``."""
    if not transaction.facts(bucket).annotated:
        transaction.put_document(bucket, ANNOTATED, b"")


def overhead_of(transaction: Transaction, place: Place) -> int:
    """The bytes that a quota counts for the annotations of a version. The bucket may have been deleted."""
    query = f"SELECT coalesce(sum({OF_ANNOTATION}), 0) FROM annotations WHERE {OF_VERSION}"
    return int(transaction.connection.execute(query, place).fetchone()[0])


def copy(transaction: Transaction, source: Place, target: Place) -> None:
    """Give a new version the annotations of another one. Call it before that one is deleted."""
    db = transaction.connection
    check(db, "annotations", *source)
    shared = db.execute(
        f"INSERT INTO blobs (id, size, kind, refs) SELECT blob, size, {INLINE}, 2 FROM annotations "
        f"WHERE {OF_VERSION} ON CONFLICT (id) DO UPDATE SET refs = refs + 1",
        source,
    )
    if not shared.rowcount:
        return
    db.execute(
        f"INSERT INTO annotations (bucket_id, key, seq, {COLUMNS}) "
        f"SELECT ?, ?, ?, {COLUMNS} FROM annotations WHERE {OF_VERSION}",
        (*target, *source),
    )
    mark_bucket(transaction, target[0])
    if transaction.usage.counts_overhead(target[0]):
        transaction.usage.add(target[0], overhead=overhead_of(transaction, target))


def drop(transaction: Transaction, place: Place) -> None:
    db = transaction.connection
    check(db, "annotations", *place)
    values = db.execute(
        f"SELECT blob, size <= {SMALL} OR blob IN (SELECT id FROM blobs) FROM annotations WHERE {OF_VERSION}",
        place,
    ).fetchall()
    if not values:
        return
    if transaction.usage.counts_overhead(place[0]):
        transaction.usage.add(place[0], overhead=-overhead_of(transaction, place))
    for blob, is_cheap in values:
        if is_cheap:
            release(db, transaction.seq, blob, None, INLINE)
        else:
            check(db, "blobs", blob)
            db.execute("INSERT INTO annotation_garbage (blob) VALUES (?)", (blob,))
    delete_all(db, "annotations", *place)
