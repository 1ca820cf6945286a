"""Versions of a key: adds a new latest version, and deletes versions with their bytes.

The latest version is in ``current`` if it is an object. All other versions and all delete markers are in
``history``. A version keeps its ``seq`` when it moves between the tables. Invariants:

1. If a key has no row in ``current``, it has no versions, or its newest version in ``history`` is a marker.
2. ``current.seq`` is higher than any ``seq`` of the key in ``history``. There ``since`` is NULL only for a
   marker that is the latest version.
3. A key has at most one version ``null`` (``version`` is NULL) in both tables together.

Only :func:`drop` releases the bytes of a version, and it checks the object lock.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from bleepstore.metadata import Attributes, Deleted, ObjectProperties, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.encryption import Encryption, blob_key
from bleepstore.metadata.version_ids import NULL_VERSION, version_id, version_seq
from bleepstore.sqlite.apply import (
    annotation_rows,
    deleted_versions,
    overhead,
    replication_queue,
    version_locks,
    write_times,
)
from bleepstore.sqlite.apply.references import CURRENT_COLUMNS, CurrentRow, drop_list, release
from bleepstore.sqlite.apply.replication_queue import Version
from bleepstore.sqlite.apply.transaction import Transaction, Write
from bleepstore.sqlite.checksums.row_checksums import NEWEST, check, check_no_null, check_where, checked_rows
from bleepstore.sqlite.rows import (
    IS_NULL_VERSION,
    KEPT_SEQ,
    OF_KEPT_ID,
    PROPERTY_COLUMNS,
    dump_attributes,
    dump_properties,
    load_properties,
)

_COLUMNS = f"bucket_id, key, {CURRENT_COLUMNS}, {PROPERTY_COLUMNS}, parts"
_VALUES = ", ".join("?" * len(_COLUMNS.split(", ")))
_PUT_CURRENT = f"INSERT OR REPLACE INTO current ({_COLUMNS}) VALUES ({_VALUES})"
_PUT_OLDER = f"INSERT INTO history ({_COLUMNS}, since) VALUES ({_VALUES}, ?)"
_KEEP = (
    f"INSERT INTO history ({_COLUMNS}, since) "
    f"SELECT {_COLUMNS}, ? FROM current WHERE bucket_id = ? AND key = ?"
)
_RESTORE = f"INSERT INTO current ({_COLUMNS}) SELECT {_COLUMNS} FROM history"
_PUT_MARKER = (
    "INSERT INTO history "
    "(bucket_id, key, seq, version, size, etag, modified, owner, attributes, marker, since) "
    "SELECT id, ?, ?, ?, 0, '', ?, owner, ?, 1, ? FROM buckets WHERE id = ?"
)
NO_ATTRIBUTES = dump_attributes(Attributes())
SUSPENDED = "Suspended"
REMOVED = "s3:ObjectRemoved"
GAP = 1 << 16
"""Unused values of ``seq`` below each version of a tracked bucket, for older replicas that arrive later."""


class Found(NamedTuple):
    """A version of a key."""

    row: CurrentRow
    marker: bool
    is_current: bool
    """Whether it is in ``current``, and not in ``history``."""


def find(transaction: Transaction, bucket: int, key: bytes, version: str) -> Found | None:
    """Find a version in both tables by its version id."""
    row = transaction.current(bucket, key)
    if row is not None and (row.version or NULL_VERSION) == version:
        return Found(row, marker=False, is_current=True)
    if version == NULL_VERSION:
        null = _older(transaction, bucket, key, IS_NULL_VERSION)
        if null is None:
            check_no_null(transaction.connection, bucket, key)
        else:
            check(transaction.connection, "history", bucket, key, null.row.seq)
        return null
    seq = version_seq(version)
    if transaction.facts(bucket).tracked:
        check_where(transaction.connection, "replicas", OF_KEPT_ID, (bucket, key, version))
        (seq,) = transaction.connection.execute(KEPT_SEQ, (bucket, key, version)).fetchone() or (seq,)
    check(transaction.connection, "history", bucket, key, seq)
    return _older(transaction, bucket, key, "seq = ? AND version = ?", seq, version)


def find_state(transaction: Transaction, bucket: int, key: bytes, seq: int) -> Found | None:
    """Find a version in both tables by its ``seq``."""
    row = transaction.current(bucket, key)
    if row is not None and row.seq == seq:
        return Found(row, marker=False, is_current=True)
    check(transaction.connection, "history", bucket, key, seq)
    return _older(transaction, bucket, key, "seq = ?", seq)


def _older(transaction: Transaction, bucket: int, key: bytes, which: str, *values: str | int) -> Found | None:
    found = transaction.connection.execute(
        f"SELECT {CURRENT_COLUMNS}, marker FROM history WHERE bucket_id = ? AND key = ? AND {which}",
        (bucket, key, *values),
    ).fetchone()
    return None if found is None else Found(CurrentRow(*found[:-1]), marker=found[-1] == 1, is_current=False)


def latest_seq(transaction: Transaction, bucket: int, key: bytes, row: CurrentRow | None) -> int:
    """The ``seq`` of the latest version or delete marker; 0 if the key has none. ``row``: its current row."""
    if row is not None:
        return row.seq
    newest = _newest(transaction, "seq", bucket, key)
    return 0 if newest is None else int(newest[0])


def _newest(transaction: Transaction, columns: str, bucket: int, key: bytes) -> Any:
    """The newest row of a key in ``history``, or ``None``."""
    return next(iter(checked_rows(transaction.connection, columns, "history", NEWEST, (bucket, key))), None)


def properties(
    transaction: Transaction, bucket: int, key: bytes, found: Found
) -> tuple[ObjectProperties, int]:
    """The properties of a version, and the number of its parts."""
    table = "current" if found.is_current else "history"
    *columns, parts = transaction.connection.execute(
        f"SELECT {PROPERTY_COLUMNS}, parts FROM {table} WHERE bucket_id = ? AND key = ? AND seq = ?",
        (bucket, key, found.row.seq),
    ).fetchone()
    return load_properties(columns), parts


def find_source(transaction: Transaction, source: c.Source, encryption: Encryption | None) -> CurrentRow:
    """The version that a copy request read. ``encryption`` belongs to the copy, which shares its blobs.

    Raises Refused SOURCE_CHANGED if it was deleted, if the request named no version and a newer one exists,
    or if its blobs have another key, as after RekeyVersion.
    """
    found = find_state(transaction, source.bucket, source.key.encode(), source.seq)
    if (
        found is None
        or found.marker
        or found.row.etag != source.etag
        or not (found.is_current or source.version)
    ):
        raise Refused(Reason.SOURCE_CHANGED)
    stored, _ = properties(transaction, source.bucket, source.key.encode(), found)
    if blob_key(stored.attributes.encryption) != blob_key(encryption):
        raise Refused(Reason.SOURCE_CHANGED)
    return found.row


def place_of(source: c.Source) -> annotation_rows.Place:
    return source.bucket, source.key.encode(), source.seq


def check_quota(
    transaction: Transaction,
    write: Write,
    size: int,
    properties: ObjectProperties,
    old: CurrentRow | None,
    freed: int = 0,
) -> None:
    """Raises Refused QUOTA_EXCEEDED if a new version of ``size`` bytes would exceed a quota.

    ``freed``: bytes that the write frees, in addition to those of the version that it replaces.
    """
    if transaction.usage.limited(write.bucket):
        objects, added = growth(transaction, write, size, properties, old)
        transaction.usage.check(write.bucket, objects, added - freed)


def growth(
    transaction: Transaction,
    write: Write,
    size: int,
    properties: ObjectProperties,
    old: CurrentRow | None,
) -> tuple[int, int]:
    """Objects and bytes that a new version adds to the usage. ``old``: the current version."""
    bucket = write.bucket
    key = write.key.encode()
    facts = transaction.facts(write.bucket)
    replaced = None if old is None else Found(old, marker=False, is_current=True)
    if facts.versioning is not None:
        replaced = find(transaction, bucket, key, NULL_VERSION) if facts.versioning == SUSPENDED else None
    if transaction.usage.counts_overhead(bucket):
        size += overhead.of_properties(properties)
        if replaced is not None:
            size -= _overhead(transaction, bucket, key, replaced)
        if replaced is not None and facts.annotated:
            size -= annotation_rows.overhead_of(transaction, (bucket, key, replaced.row.seq))
        if (source := getattr(write, "annotations_of", None)) is not None:
            size += annotation_rows.overhead_of(transaction, place_of(source))
    if replaced is None or replaced.marker:
        return 1, size
    return 0, size - replaced.row.size


def _overhead(transaction: Transaction, bucket: int, key: bytes, found: Found) -> int:
    """The overhead of a version; 0 if overhead is not counted for the bucket."""
    if not transaction.usage.counts_overhead(bucket):
        return 0
    table = "current" if found.is_current else "history"
    return overhead.of_version(transaction.connection, table, bucket, key, found.row.seq)


def next_version(transaction: Transaction, write: Write, old: CurrentRow | None) -> tuple[int, int]:
    """Assign the ``seq`` and the date of a new latest version. ``old``: the current version.

    In a tracked bucket it is newer than the version that it follows, even if that one is from a server whose
    clock is ahead. Otherwise a target would sort them the other way.
    """
    if not transaction.facts(write.bucket).tracked:
        return transaction.next(), write.at
    previous = (old.modified,) if old else _newest(transaction, "modified", write.bucket, write.key.encode())
    transaction.seq += GAP
    return transaction.next(), write.at if previous is None else max(write.at, previous[0] + 1)


def put_latest(
    transaction: Transaction,
    write: Write,
    row: CurrentRow,
    properties: ObjectProperties,
    old: CurrentRow | None,
    parts: int = 0,
) -> str | None:
    """Add a new latest version, which replaces or follows ``old``. Returns its version id, if it has one.

    Only the ``row`` of a replica or of an imported version has a version id already.
    """
    bucket = write.bucket
    key = write.key.encode()
    facts = transaction.facts(write.bucket)
    versioning = facts.versioning
    is_queued = facts.tracked and row.version is None
    more = overhead.of_properties(properties) if transaction.usage.counts_overhead(bucket) else 0
    if versioning is not None:
        _make_room(transaction, write, key, old, row.seq, versioning)
        write_times.record(transaction, write, row)
        old = None
        if versioning != SUSPENDED:
            row = row._replace(version=row.version or version_id(row.seq, write.id))
    elif old is not None and more:
        more -= overhead.of_version(transaction.connection, "current", bucket, key, old.seq)
    transaction.connection.execute(_PUT_CURRENT, (bucket, key, *row, *dump_properties(properties), parts))
    if facts.locked:
        version_locks.lock_new(transaction, bucket, key, row.seq, properties.lock, write.at)
    if old is None:
        transaction.usage.add(bucket, 1, row.size, overhead=more)
    else:
        transaction.usage.add(bucket, 0, row.size - old.size, overhead=more)
        drop(transaction, write, key, old, row.seq)
    if is_queued:
        replication_queue.version_written(
            transaction, write, Version(write.key, row.seq, row.modified, properties)
        )
    return row.version


def put_older(
    transaction: Transaction, write: Write, row: CurrentRow, properties: ObjectProperties, parts: int
) -> None:
    """Add a replica that is older than the latest version."""
    bucket = write.bucket
    key = write.key.encode()
    values = (bucket, key, *row, *dump_properties(properties), parts, write.at)
    transaction.connection.execute(_PUT_OLDER, values)
    write_times.record(transaction, write, row)
    if transaction.facts(bucket).locked:
        version_locks.lock_new(transaction, bucket, key, row.seq, properties.lock, write.at)
    more = overhead.of_properties(properties) if transaction.usage.counts_overhead(bucket) else 0
    transaction.usage.add(bucket, 1, row.size, overhead=more)


def only_hides(transaction: Transaction, command: c.DeleteObject) -> bool:
    """Whether a deletion only adds a delete marker: it then frees no bytes, and needs disk space."""
    versioning = transaction.facts(command.bucket).versioning
    if command.version is not None or versioning is None:
        return False
    if versioning != SUSPENDED:
        return True
    null = find(transaction, command.bucket, command.key.encode(), NULL_VERSION)
    return null is None or null.marker


def delete_latest(
    transaction: Transaction, write: Write, old: CurrentRow | None, event: str = REMOVED
) -> Deleted:
    """Delete an object without a version id. With versioning this adds a delete marker."""
    bucket = write.bucket
    key = write.key.encode()
    facts = transaction.facts(write.bucket)
    if facts.versioning is not None:
        return _hide_latest(transaction, write, old, event)
    if old is None:
        return Deleted(was_there=False)
    seq = transaction.next()
    less = _overhead(transaction, bucket, key, Found(old, marker=False, is_current=True))
    transaction.connection.execute("DELETE FROM current WHERE bucket_id = ? AND key = ?", (bucket, key))
    transaction.usage.add(bucket, -1, -old.size, overhead=-less)
    drop(transaction, write, key, old, seq)
    transaction.event(f"{event}:Delete", write, old.size, old.etag)
    return Deleted(was_there=True)


def _hide_latest(transaction: Transaction, write: Write, old: CurrentRow | None, event: str) -> Deleted:
    facts = transaction.facts(write.bucket)
    seq, modified = next_version(transaction, write, old)
    version = None if facts.versioning == SUSPENDED else version_id(seq, write.id)
    put_marker(transaction, write, CurrentRow(seq, "", 0, modified, version=version), old, event)
    if facts.tracked and event == REMOVED:
        replication_queue.version_written(transaction, write, Version(write.key, seq, modified, None))
    elif facts.tracked:
        replication_queue.marker_expired(transaction, write, seq)
    return Deleted(version=version or NULL_VERSION, marker=True, was_there=old is not None)


def put_marker(
    transaction: Transaction,
    write: Write,
    marker: CurrentRow,
    old: CurrentRow | None,
    event: str,
    *,
    is_latest: bool = True,
) -> None:
    """Add a delete marker. Only a replica can be older than the latest version."""
    db = transaction.connection
    bucket = write.bucket
    key = write.key.encode()
    versioning = transaction.facts(bucket).versioning
    assert versioning is not None
    if is_latest:
        _make_room(transaction, write, key, old, marker.seq, versioning)
        db.execute("DELETE FROM current WHERE bucket_id = ? AND key = ?", (bucket, key))
    since = None if is_latest else write.at
    db.execute(_PUT_MARKER, (key, marker.seq, marker.version, marker.modified, NO_ATTRIBUTES, since, bucket))
    write_times.record(transaction, write, marker)
    if transaction.usage.counts_overhead(bucket):  # no quota is checked, because deletions must always work
        transaction.usage.add(bucket, overhead=overhead.ENTRY + len(NO_ATTRIBUTES))
    transaction.event(f"{event}:DeleteMarkerCreated", write, 0, "", marker.version or NULL_VERSION)


def _make_room(
    transaction: Transaction, write: Write, key: bytes, old: CurrentRow | None, seq: int, versioning: str
) -> None:
    """Move the latest version to ``history``. If versioning is suspended, delete the version ``null``."""
    db = transaction.connection
    bucket = write.bucket
    if versioning == SUSPENDED:
        null = find(transaction, bucket, key, NULL_VERSION)
        if null is not None:
            remove(transaction, write, key, null, seq)
            old = None if null.is_current else old
    if old is not None:
        db.execute(_KEEP, (write.at, bucket, key))
        return
    if _newest(transaction, "since", bucket, key) != (None,):
        return
    # The latest version was a marker.
    db.execute(
        "UPDATE history SET since = ?1 WHERE bucket_id = ?2 AND key = ?3 "
        "AND seq = (SELECT max(seq) FROM history WHERE bucket_id = ?2 AND key = ?3)",
        (write.at, bucket, key),
    )


def delete_version(
    transaction: Transaction, write: c.DeleteObject, version: str, found: Found | None
) -> Deleted:
    """Delete a version permanently. The newest remaining version becomes the latest one."""
    bucket = write.bucket
    key = write.key.encode()
    if found is None:
        return Deleted(version=version, was_there=False)
    row = found.row
    seq = transaction.seq + 1
    remove(transaction, write, key, found, seq)
    transaction.next()
    if found.is_current or transaction.current(bucket, key) is None:
        _restore_newest(transaction, bucket, key)
    transaction.event(f"{write.event}:Delete", write, row.size, row.etag, version)
    return Deleted(version=version, marker=found.marker, was_there=True)


def remove(transaction: Transaction, write: Write, key: bytes, found: Found, seq: int) -> None:
    """Delete the row of a version or a marker, without an event. No other version becomes the latest."""
    less = _overhead(transaction, write.bucket, key, found)
    if not found.marker:
        drop(transaction, write, key, found.row, seq)
        transaction.usage.add(write.bucket, -1, -found.row.size, overhead=-less)
    elif less:
        transaction.usage.add(write.bucket, overhead=-less)
    table = "current" if found.is_current else "history"
    transaction.connection.execute(
        f"DELETE FROM {table} WHERE bucket_id = ? AND key = ? AND seq = ?", (write.bucket, key, found.row.seq)
    )
    write_times.delete(transaction, write.bucket, key, found.row.seq)
    if transaction.facts(write.bucket).tracked:
        deleted_versions.record(transaction, write, key, found.row)
        replication_queue.version_removed(transaction, write.bucket, key, found.row.seq, found.row.version)


def _restore_newest(transaction: Transaction, bucket: int, key: bytes) -> None:
    """Make the newest version in ``history`` the latest one."""
    db = transaction.connection
    newest = _newest(transaction, "seq, marker", bucket, key)
    if newest is None:
        return
    seq, marker = newest
    where = "WHERE bucket_id = ? AND key = ? AND seq = ?"
    values = (bucket, key, seq)
    if marker:
        db.execute(f"UPDATE history SET since = NULL {where}", values)
    else:
        db.execute(f"{_RESTORE} {where}", values)
        db.execute(f"DELETE FROM history {where}", values)


def drop(transaction: Transaction, write: Write, key: bytes, row: CurrentRow, seq: int) -> None:
    """Release the bytes of a version whose row the command ``seq`` deletes. Raises Refused LOCKED.

    When a client deletes a version by its id, call this before anything is changed. All other callers release
    versions only in buckets whose versioning is off or suspended, and these have no object lock.
    """
    facts = transaction.facts(write.bucket)
    if facts.locked:
        bypass = isinstance(write, c.DeleteObject) and write.bypass
        version_locks.check_removal(transaction, write.bucket, key, row.seq, write.at, bypass=bypass)
    if facts.annotated:
        annotation_rows.drop(transaction, (write.bucket, key, row.seq))
    if facts.has_restores:
        query = "DELETE FROM restores WHERE bucket_id = ? AND key = ? AND seq = ?"
        transaction.connection.execute(query, (write.bucket, key, row.seq))
    if row.segments is not None:
        drop_list(transaction.connection, seq, row.segments)
    if row.blob is not None:
        release(transaction.connection, seq, row.blob, row.token, row.inline)
