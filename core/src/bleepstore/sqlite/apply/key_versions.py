"""Finds, adds and deletes the versions of a key.

Without versioning, a write or a deletion destroys the old version. With versioning enabled, the old version
stays, and a deletion only adds a *delete marker*, unless it names a version id. With versioning suspended,
the new version or marker has the id ``null``, and destroys only the earlier version ``null``.

Only :func:`drop` releases the bytes of a version, and it refuses if object lock protects the version.
"""

# Terms:
#
#   seq        The sequence number of a command. Each version has one, and they order the versions.
#   old        The row of the key in `current` before the command, or None if it has none.
#   since      The time when a version stopped being the latest one.
#   replica    A version that was replicated from another bucket. It may arrive after newer versions.
#   tracked    A bucket is tracked if it ever had replication rules or a replica.
#   overhead   The bytes of metadata that a quota counts in addition to the sizes of objects.
#
# The latest version is in the table `current` if it is an object. All other versions and all delete markers
# are in `history`. A version keeps its seq when it moves between the tables. Invariants:
#
# 1. If a key has no row in `current`, it has no versions, or its newest version in `history` is a marker.
# 2. `current.seq` is higher than any seq of the key in `history`. There `since` is NULL only for a marker
#    that is the latest version.
# 3. A key has at most one version `null` (`version` is NULL) in both tables together.
#
# The `check` functions of `row_checksums` raise DamagedRow if a row is damaged, or if damage hides it.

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
    as_blob,
    dump_attributes,
    dump_properties,
    load_properties,
)

_COLUMNS = f"bucket_id, key, {CURRENT_COLUMNS}, {PROPERTY_COLUMNS}, parts"
_VALUES = ", ".join("?" * len(_COLUMNS.split(", ")))
_PUT_CURRENT = f"INSERT OR REPLACE INTO current ({_COLUMNS}) VALUES ({_VALUES})"
_PUT_PLAIN = (
    "INSERT OR REPLACE INTO current (bucket_id, key, seq, etag, size, modified, blob, inline, owner, "
    "attributes, parts) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
)
"""``_PUT_CURRENT`` without the columns that are NULL for most objects: ``None`` is slow to bind."""
_PUT_OLDER = f"INSERT INTO history ({_COLUMNS}, since) VALUES ({_VALUES}, ?)"
_COPY_TO_HISTORY = (
    f"INSERT INTO history ({_COLUMNS}, since) "
    f"SELECT {_COLUMNS}, ? FROM current WHERE bucket_id = ? AND key = ?"
)
_COPY_TO_CURRENT = f"INSERT INTO current ({_COLUMNS}) SELECT {_COLUMNS} FROM history"
_PUT_MARKER = (
    "INSERT INTO history "
    "(bucket_id, key, seq, version, size, etag, modified, owner, attributes, marker, since) "
    "SELECT id, ?, ?, ?, 0, '', ?, owner, ?, 1, ? FROM buckets WHERE id = ?"
)
NO_ATTRIBUTES = dump_attributes(Attributes())
SUSPENDED = "Suspended"
REMOVED = "s3:ObjectRemoved"
"""The event prefix of an ordinary deletion. Deletions by lifecycle rules have a different one."""
GAP = 1 << 16
"""Unused values of ``seq`` below each version of a tracked bucket, for older replicas that arrive later."""


class Found(NamedTuple):
    """A stored version of a key."""

    row: CurrentRow
    marker: bool
    """Whether it is a delete marker."""
    is_current: bool
    """Whether it is in ``current``, and not in ``history``."""


def find(transaction: Transaction, bucket: int, key: bytes, version: str) -> Found | None:
    """Find a version in both tables by its version id."""
    row = transaction.current(bucket, key)
    if row is not None and (row.version or NULL_VERSION) == version:
        return Found(row, marker=False, is_current=True)

    db = transaction.connection
    if version == NULL_VERSION:
        null_version = _find_in_history(transaction, bucket, key, IS_NULL_VERSION)
        if null_version is None:
            check_no_null(db, bucket, key)
        else:
            check(db, "history", bucket, key, null_version.row.seq)
        return null_version

    # An id contains the seq. But replicas and imports keep the id of their source, so a table has their seq.
    seq = version_seq(version)
    if transaction.facts(bucket).tracked:
        check_where(db, "replicas", OF_KEPT_ID, (bucket, key, version))
        replica = db.execute(KEPT_SEQ, (bucket, key, version)).fetchone()
        if replica is not None:
            (seq,) = replica

    check(db, "history", bucket, key, seq)
    return _find_in_history(transaction, bucket, key, "seq = ? AND version = ?", seq, version)


def find_state(transaction: Transaction, bucket: int, key: bytes, seq: int) -> Found | None:
    """Find a version in both tables by its ``seq``."""
    row = transaction.current(bucket, key)
    if row is not None and row.seq == seq:
        return Found(row, marker=False, is_current=True)
    check(transaction.connection, "history", bucket, key, seq)
    return _find_in_history(transaction, bucket, key, "seq = ?", seq)


def _find_in_history(
    transaction: Transaction, bucket: int, key: bytes, where: str, *values: str | int
) -> Found | None:
    row = transaction.connection.execute(
        f"SELECT {CURRENT_COLUMNS}, marker FROM history WHERE bucket_id = ? AND key = ? AND {where}",
        (bucket, key, *values),
    ).fetchone()
    if row is None:
        return None
    *columns, marker = row
    return Found(CurrentRow(*columns), marker=marker == 1, is_current=False)


def latest_seq(transaction: Transaction, bucket: int, key: bytes, row: CurrentRow | None) -> int:
    """The ``seq`` of the latest version or delete marker; 0 if the key has none. ``row``: its current row."""
    if row is not None:
        return row.seq
    newest = _newest_in_history(transaction, "seq", bucket, key)
    if newest is None:
        return 0
    (seq,) = newest
    return int(seq)


def _newest_in_history(transaction: Transaction, columns: str, bucket: int, key: bytes) -> Any:
    rows = checked_rows(transaction.connection, columns, "history", NEWEST, (bucket, key))
    return rows[0] if rows else None


def properties(
    transaction: Transaction, bucket: int, key: bytes, version: Found
) -> tuple[ObjectProperties, int]:
    """The properties of a version, and the number of its parts."""
    table = "current" if version.is_current else "history"
    *columns, parts = transaction.connection.execute(
        f"SELECT {PROPERTY_COLUMNS}, parts FROM {table} WHERE bucket_id = ? AND key = ? AND seq = ?",
        (bucket, key, version.row.seq),
    ).fetchone()
    return load_properties(columns), parts


def find_source(transaction: Transaction, source: c.Source, encryption: Encryption | None) -> CurrentRow:
    """Find the version that a copy request has read. Raises Refused SOURCE_CHANGED.

    ``encryption`` is that of the copy.
    """
    key = source.key.encode()
    version = find_state(transaction, source.bucket, key, source.seq)
    if version is None or version.marker or version.row.etag != source.etag:
        raise Refused(Reason.SOURCE_CHANGED)

    wants_latest = not source.version
    if wants_latest and not version.is_current:
        raise Refused(Reason.SOURCE_CHANGED)

    # The copy shares the blobs, so it needs their encryption key. RekeyVersion may have changed that key.
    stored, _ = properties(transaction, source.bucket, key, version)
    if blob_key(stored.attributes.encryption) != blob_key(encryption):
        raise Refused(Reason.SOURCE_CHANGED)
    return version.row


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
    """Check that a new version of ``size`` bytes fits the quotas. Raises Refused QUOTA_EXCEEDED.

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
    """The objects and bytes that a new version would add to the usage."""
    bucket = write.bucket
    key = write.key.encode()
    facts = transaction.facts(bucket)

    replaced = None
    if facts.versioning is None and old is not None:
        replaced = Found(old, marker=False, is_current=True)
    elif facts.versioning == SUSPENDED:
        replaced = find(transaction, bucket, key, NULL_VERSION)

    if transaction.usage.counts_overhead(bucket):
        size += overhead.of_properties(properties)
        if replaced is not None:
            size -= _overhead(transaction, bucket, key, replaced)
            if facts.annotated:
                size -= annotation_rows.overhead_of(transaction, (bucket, key, replaced.row.seq))
        annotation_source = getattr(write, "annotations_of", None)
        if annotation_source is not None:
            size += annotation_rows.overhead_of(transaction, place_of(annotation_source))

    if replaced is None or replaced.marker:  # a marker does not count as an object
        return 1, size
    return 0, size - replaced.row.size


def _overhead(transaction: Transaction, bucket: int, key: bytes, version: Found) -> int:
    """The overhead of a version; 0 if overhead is not counted for the bucket."""
    if not transaction.usage.counts_overhead(bucket):
        return 0
    table = "current" if version.is_current else "history"
    return overhead.of_version(transaction.connection, table, bucket, key, version.row.seq)


def next_version(transaction: Transaction, write: Write, old: CurrentRow | None) -> tuple[int, int]:
    """Assign the ``seq`` and the date of a new latest version."""
    if not transaction.facts(write.bucket).tracked:
        return transaction.next(), write.at

    # The date must be later than that of the previous version, even if that came from a server whose clock is
    # ahead. Otherwise a replication target would sort the two the other way.
    modified = write.at
    if old is not None:
        modified = max(modified, old.modified + 1)
    elif newest := _newest_in_history(transaction, "modified", write.bucket, write.key.encode()):
        (previous_date,) = newest
        modified = max(modified, previous_date + 1)

    transaction.seq += GAP
    return transaction.next(), modified


def put_latest(
    transaction: Transaction,
    write: Write,
    row: CurrentRow,
    properties: ObjectProperties,
    old: CurrentRow | None,
    parts: int = 0,
) -> str | None:
    """Add a new latest version, which replaces or follows ``old``. Returns its version id, if it has one."""
    bucket = write.bucket
    key = write.key.encode()
    facts = transaction.facts(bucket)
    # Only a replica or an imported version has an id already. So decide this before the id is assigned.
    may_replicate = facts.tracked and row.version is None
    added_overhead = overhead.of_properties(properties) if transaction.usage.counts_overhead(bucket) else 0

    # Measure or save the old row first, because the new row overwrites it.
    if facts.versioning is None:
        replaced = old
        if old is not None and added_overhead:
            added_overhead -= overhead.of_version(transaction.connection, "current", bucket, key, old.seq)
    else:
        replaced = None
        _retire_latest(transaction, write, key, old, row.seq, facts.versioning)
        write_times.record(transaction, write, row)
        if facts.versioning != SUSPENDED:
            row = row._replace(version=row.version or version_id(row.seq, write.id))

    _put_current(transaction, bucket, key, row, properties, parts)
    if facts.locked:
        version_locks.lock_new(transaction, bucket, key, row.seq, properties.lock, write.at)

    if replaced is None:
        transaction.usage.add(bucket, 1, row.size, overhead=added_overhead)
    else:
        transaction.usage.add(bucket, 0, row.size - replaced.size, overhead=added_overhead)
        drop(transaction, write, key, replaced, row.seq)

    if may_replicate:
        version = Version(write.key, row.seq, row.modified, properties)
        replication_queue.version_written(transaction, write, version)
    return row.version


def _put_current(
    transaction: Transaction,
    bucket: int,
    key: bytes,
    row: CurrentRow,
    properties: ObjectProperties,
    parts: int,
) -> None:
    db = transaction.connection
    seq, etag, size, modified, blob, token, inline, segments, version = row
    owner, acl, tags, attributes = dump_properties(properties)
    is_plain = token is None and segments is None and version is None and acl is None and tags is None
    if is_plain:
        values = (bucket, as_blob(key), seq, etag, size, modified, blob, inline, owner, attributes, parts)
        db.execute(_PUT_PLAIN, values)
    else:
        db.execute(_PUT_CURRENT, (bucket, as_blob(key), *row, owner, acl, tags, attributes, parts))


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

    added_overhead = overhead.of_properties(properties) if transaction.usage.counts_overhead(bucket) else 0
    transaction.usage.add(bucket, 1, row.size, overhead=added_overhead)


def only_hides(transaction: Transaction, command: c.DeleteObject) -> bool:
    """Whether a deletion only adds a delete marker: it then frees no bytes, and needs disk space."""
    versioning = transaction.facts(command.bucket).versioning
    is_permanent = command.version is not None or versioning is None
    if is_permanent:
        return False
    if versioning != SUSPENDED:
        return True

    replaced = find(transaction, command.bucket, command.key.encode(), NULL_VERSION)
    return replaced is None or replaced.marker


def delete_latest(
    transaction: Transaction, write: Write, old: CurrentRow | None, event: str = REMOVED
) -> Deleted:
    """Delete an object without a version id. With versioning this adds a delete marker."""
    db = transaction.connection
    bucket = write.bucket
    key = write.key.encode()
    if transaction.facts(bucket).versioning is not None:
        return _hide_latest(transaction, write, old, event)
    if old is None:
        return Deleted(was_there=False)

    seq = transaction.next()
    freed_overhead = 0
    if transaction.usage.counts_overhead(bucket):  # measure the row while it still exists
        freed_overhead = overhead.of_version(db, "current", bucket, key, old.seq)
    db.execute("DELETE FROM current WHERE bucket_id = ? AND key = ?", (bucket, as_blob(key)))
    transaction.usage.add(bucket, -1, -old.size, overhead=-freed_overhead)
    drop(transaction, write, key, old, seq)

    transaction.event(f"{event}:Delete", write, old.size, old.etag)
    return Deleted(was_there=True)


def _hide_latest(transaction: Transaction, write: Write, old: CurrentRow | None, event: str) -> Deleted:
    """Add a delete marker as the latest version, even if the key has no object."""
    facts = transaction.facts(write.bucket)
    seq, modified = next_version(transaction, write, old)
    version = None if facts.versioning == SUSPENDED else version_id(seq, write.id)
    marker = CurrentRow(seq, etag="", size=0, modified=modified, version=version)
    put_marker(transaction, write, marker, old, event)

    if facts.tracked:
        if event == REMOVED:
            replication_queue.version_written(transaction, write, Version(write.key, seq, modified, None))
        else:  # the markers of lifecycle rules are never replicated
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
        _retire_latest(transaction, write, key, old, marker.seq, versioning)
        db.execute("DELETE FROM current WHERE bucket_id = ? AND key = ?", (bucket, key))
    since = None if is_latest else write.at
    db.execute(_PUT_MARKER, (key, marker.seq, marker.version, marker.modified, NO_ATTRIBUTES, since, bucket))
    write_times.record(transaction, write, marker)

    if transaction.usage.counts_overhead(bucket):  # no quota is checked, because deletions must always work
        transaction.usage.add(bucket, overhead=overhead.ENTRY + len(NO_ATTRIBUTES))
    transaction.event(f"{event}:DeleteMarkerCreated", write, 0, "", marker.version or NULL_VERSION)


def _retire_latest(
    transaction: Transaction, write: Write, key: bytes, old: CurrentRow | None, seq: int, versioning: str
) -> None:
    """Make the latest version an older one. If versioning is suspended, delete the version ``null``."""
    db = transaction.connection
    bucket = write.bucket
    if versioning == SUSPENDED:  # the new version will have the id `null`
        null_version = find(transaction, bucket, key, NULL_VERSION)
        if null_version is not None:
            remove(transaction, write, key, null_version, seq)
            if null_version.is_current:
                old = None  # it was just deleted

    if old is not None:
        # The caller overwrites or deletes the row in `current`.
        db.execute(_COPY_TO_HISTORY, (write.at, bucket, key))
        return

    latest_is_marker = _newest_in_history(transaction, "since", bucket, key) == (None,)  # see invariant 2
    if latest_is_marker:
        db.execute(
            "UPDATE history SET since = ?1 WHERE bucket_id = ?2 AND key = ?3 "
            "AND seq = (SELECT max(seq) FROM history WHERE bucket_id = ?2 AND key = ?3)",
            (write.at, bucket, key),
        )


def delete_version(
    transaction: Transaction, write: c.DeleteObject, version: str, stored: Found | None
) -> Deleted:
    """Delete the version ``stored`` permanently. The newest remaining version becomes the latest one."""
    bucket = write.bucket
    key = write.key.encode()
    if stored is None:
        return Deleted(version=version, was_there=False)

    # Take the seq only after the removal: object lock may refuse it, and a refusal must change nothing.
    seq = transaction.seq + 1
    remove(transaction, write, key, stored, seq)
    transaction.next()

    has_no_current_row = stored.is_current or transaction.current(bucket, key) is None
    if has_no_current_row:
        _restore_newest(transaction, bucket, key)

    transaction.event(f"{write.event}:Delete", write, stored.row.size, stored.row.etag, version)
    return Deleted(version=version, marker=stored.marker, was_there=True)


def remove(transaction: Transaction, write: Write, key: bytes, version: Found, seq: int) -> None:
    """Delete a version or a marker, without an event. No other version becomes the latest."""
    bucket = write.bucket
    row = version.row
    freed_overhead = _overhead(transaction, bucket, key, version)
    if not version.marker:
        drop(transaction, write, key, row, seq)  # before any other change, because it may refuse
        transaction.usage.add(bucket, -1, -row.size, overhead=-freed_overhead)
    elif freed_overhead:
        transaction.usage.add(bucket, overhead=-freed_overhead)

    table = "current" if version.is_current else "history"
    transaction.connection.execute(
        f"DELETE FROM {table} WHERE bucket_id = ? AND key = ? AND seq = ?", (bucket, key, row.seq)
    )
    write_times.delete(transaction, bucket, key, row.seq)

    if transaction.facts(bucket).tracked:
        # The first call reads the ids of the version's replicated copies, and the second deletes these ids.
        deleted_versions.record(transaction, write, key, row)
        replication_queue.version_removed(transaction, bucket, key, row.seq, row.version)


def _restore_newest(transaction: Transaction, bucket: int, key: bytes) -> None:
    """Make the newest version in ``history`` the latest one."""
    db = transaction.connection
    newest = _newest_in_history(transaction, "seq, marker", bucket, key)
    if newest is None:
        return

    seq, is_marker = newest
    where = "WHERE bucket_id = ? AND key = ? AND seq = ?"
    values = (bucket, key, seq)
    if is_marker:  # a marker stays in `history`
        db.execute(f"UPDATE history SET since = NULL {where}", values)
    else:
        db.execute(f"{_COPY_TO_CURRENT} {where}", values)
        db.execute(f"DELETE FROM history {where}", values)


def drop(transaction: Transaction, write: Write, key: bytes, row: CurrentRow, seq: int) -> None:
    """Release the bytes of a version whose row the command ``seq`` deletes. Raises Refused LOCKED."""
    # A refusal is not rolled back. So a deletion by version id must call this before it changes anything. All
    # other callers release versions only if versioning is off or suspended, which excludes object lock.
    facts = transaction.facts(write.bucket)
    if facts.locked:
        bypass = isinstance(write, c.DeleteObject) and write.bypass
        version_locks.check_removal(transaction, write.bucket, key, row.seq, write.at, bypass=bypass)

    if facts.annotated:
        annotation_rows.drop(transaction, (write.bucket, key, row.seq))
    if facts.has_restores:
        query = "DELETE FROM restores WHERE bucket_id = ? AND key = ? AND seq = ?"
        transaction.connection.execute(query, (write.bucket, key, row.seq))

    # This only removes references. Bytes that another version shares stay.
    if row.segments is not None:
        drop_list(transaction.connection, seq, row.segments)
    if row.blob is not None:
        release(transaction.connection, seq, row.blob, row.token, row.inline)
