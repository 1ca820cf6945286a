"""Adds replicas: versions and delete markers that keep the id and the date that they have in another bucket.

A replica becomes the latest version only if no version of its key is newer. Otherwise it gets an unused
``seq`` between those of its neighbours, for which writes in tracked buckets leave gaps. The id of a replica
does not contain its ``seq``, so the table ``replicas`` has it.

An imported version (:attr:`Replica.imported`) is added in the same way. Its id has a prefix in that table, so
only lookups by id find it there. For all other purposes it is an ordinary version.
"""

from __future__ import annotations

from contextlib import closing

from bleepstore.metadata import Deleted, ObjectProperties, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.replication import Replica
from bleepstore.sqlite.apply import key_versions, replication_queue
from bleepstore.sqlite.apply.key_versions import GAP
from bleepstore.sqlite.apply.references import CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction, Write
from bleepstore.sqlite.checksums import row_checksums
from bleepstore.sqlite.rows import IMPORTED_VERSION

STEP = 16
"""Distance of a replica from the version below it. Further replicas fit on both sides."""
NO_ROOM = "The key has a newer version, below which no further replicas can be stored."
_NEWEST_FIRST = (
    " UNION ALL ".join(
        f"SELECT seq, modified, coalesce(version, '') FROM {table} WHERE bucket_id = ?1 AND key = ?2"
        for table in ("current", "history")
    )
    + " ORDER BY seq DESC"
)
_NEXT_OLDER = "bucket_id = ?1 AND key = ?2 AND seq < ?3 ORDER BY seq DESC LIMIT 1"
_DATE_REPLACED = """
    UPDATE history SET since = min(since, ?4) WHERE bucket_id = ?1 AND key = ?2 AND modified = ?5
    AND seq = (SELECT max(seq) FROM history WHERE bucket_id = ?1 AND key = ?2 AND seq < ?3)"""


def check(transaction: Transaction, write: Write, replica: Replica) -> None:
    """Check that a replica can be added, before any change. Raises Refused BUCKET_STATE, REPLICA_EXISTS."""
    if transaction.facts(write.bucket).versioning != "Enabled":
        raise Refused(Reason.BUCKET_STATE, "Destination bucket must have versioning enabled.")
    if key_versions.find(transaction, write.bucket, write.key.encode(), replica.version) is not None:
        raise Refused(Reason.REPLICA_EXISTS)
    _seq_below_newer(transaction, write.bucket, write.key.encode(), replica)


def put_object(
    transaction: Transaction,
    write: Write,
    replica: Replica,
    row: CurrentRow,
    properties: ObjectProperties,
    parts: int = 0,
) -> CurrentRow:
    """Add the replica of an object. Returns its row."""
    row, is_latest = _register(transaction, write, replica, row)
    if is_latest:
        old = transaction.current(write.bucket, write.key.encode())
        key_versions.put_latest(transaction, write, row, properties, old, parts)
    else:
        key_versions.put_older(transaction, write, row, properties, parts)
    _finish(transaction, write, replica, row.seq, properties)
    return row


def put_marker(transaction: Transaction, command: c.DeleteObject, replica: Replica) -> Deleted:
    """Add the replica of a delete marker. Raises the errors of :func:`check`."""
    check(transaction, command, replica)
    old = transaction.current(command.bucket, command.key.encode())
    seq, _ = key_versions.next_version(transaction, command, old)
    row, is_latest = _register(transaction, command, replica, CurrentRow(seq, "", 0, replica.modified))
    key_versions.put_marker(transaction, command, row, old, command.event, is_latest=is_latest)
    _finish(transaction, command, replica, row.seq, None)
    return Deleted(version=replica.version, marker=True, was_there=old is not None)


def _finish(
    transaction: Transaction, write: Write, replica: Replica, seq: int, properties: ObjectProperties | None
) -> None:
    """Update the time at which the next older version became noncurrent, and queue an imported version."""
    if replica.follows is not None:
        values = write.bucket, write.key.encode(), seq, replica.modified, replica.follows
        row_checksums.check_where(transaction.connection, "history", _NEXT_OLDER, values[:3])
        transaction.connection.execute(_DATE_REPLACED, values)
    if replica.imported:
        version = replication_queue.Version(write.key, seq, replica.modified, properties)
        replication_queue.version_written(transaction, write, version)


def _register(
    transaction: Transaction, write: Write, replica: Replica, row: CurrentRow
) -> tuple[CurrentRow, bool]:
    """The row with the id, date and ``seq`` of the replica, and whether it is the latest version."""
    bucket = write.bucket
    key = write.key.encode()
    transaction.track(bucket)
    lower_seq = _seq_below_newer(transaction, bucket, key, replica)
    is_latest = lower_seq is None
    row = row._replace(seq=lower_seq or row.seq, version=replica.version, modified=replica.modified)
    stored_id = IMPORTED_VERSION + replica.version if replica.imported else replica.version
    transaction.connection.execute(
        "INSERT INTO replicas (bucket_id, key, version, seq) VALUES (?, ?, ?, ?)",
        (bucket, key, stored_id, row.seq),
    )
    return row, is_latest


def _seq_below_newer(transaction: Transaction, bucket: int, key: bytes, replica: Replica) -> int | None:
    """An unused ``seq`` below all newer versions, or ``None`` if no version is newer.

    If the gap at the right place is full, the next lower gap is used. Raises Refused BUCKET_STATE if all are
    full: as the latest version, the replica would hide a newer write.
    """
    above: int | None = None  # the seq of the previous row
    is_newer = True
    row_checksums.check(transaction.connection, "current", bucket, key)
    row_checksums.check_where(transaction.connection, "history", row_checksums.NEWEST, (bucket, key))
    with closing(transaction.connection.execute(_NEWEST_FIRST, (bucket, key))) as rows:
        for seq, modified, version in rows:
            # The rows down to this one decide. A hidden row shifts the rows against their checksums.
            row_checksums.check_where(
                transaction.connection, "history", _NEXT_OLDER, (bucket, key, above or seq + 1)
            )
            is_newer = is_newer and (modified, version) > (replica.modified, replica.version)
            if not is_newer:
                if above is None:
                    return None
                has_gap = above - seq > 1
                if has_gap:
                    return _between(seq, above)
            above = seq
    row_checksums.check_where(transaction.connection, "history", _NEXT_OLDER, (bucket, key, above or 0))
    if above is None:  # the key has no versions
        return None
    if above == 1:
        raise Refused(Reason.BUCKET_STATE, NO_ROOM)
    return _between(max(above - GAP, 0), above)


def _between(below: int, above: int) -> int:
    return below + min(STEP, (above - below) // 2)
