"""Records and ends *intents*: writes that are accepted here, and that a gateway then makes in its backend.

A key has at most one intent. Until it ends, other writes of the key are refused with HELD.
"""

# The backend (*upstream*), such as a cloud or a folder, stores each object under its own key. A write there
# replaces the old object, and cannot be undone. So a write has three steps:
#
# 1. Reserve carries the *announced* command: a PUT, the completion of an upload, or a deletion. `reserve`
#    checks its preconditions and quotas, and records the intent under a unique name, the `reservation`.
# 2. The process `holder` changes the object upstream.
# 3. The announced command is applied, and calls `end`. If it is known that the write did not take place,
#    Release ends the intent instead.
#
# After a crash, the intent shows whether step 2 has happened: it has the `token` (the upstream ETag or
# generation) of the old object, and the `fingerprint` of the new one. Its `seq` is the sequence number of the
# old object, or 0 if the key had none.
#
# `row` is the present object of the key, or None. The checks of `row_checksums` raise DamagedRow.

from __future__ import annotations

import sqlite3
from dataclasses import replace

from bleepstore.metadata import Reason, Refused, Reserved
from bleepstore.metadata import commands as c
from bleepstore.metadata._file_commands import ReserveRename
from bleepstore.metadata.codec import encode
from bleepstore.sqlite.apply import key_versions, upload_parts
from bleepstore.sqlite.apply.overhead import of_upload
from bleepstore.sqlite.apply.preconditions import check, check_deletion, only_version
from bleepstore.sqlite.apply.references import LIST_COLUMNS, CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums import row_checksums


def reserve(transaction: Transaction, command: c.Reserve) -> Reserved:
    """Check a write, and record its intent. Returns the object that upstream should have now."""
    db = transaction.connection
    announced = command.command
    bucket = announced.bucket
    key = announced.key.encode()
    transaction.facts(bucket)  # refuses with NO_SUCH_BUCKET

    other_intent = find(db, bucket, key)
    if other_intent is not None:
        raise Refused(Reason.HELD, other_intent)

    row = transaction.current(bucket, key)
    growth = 0
    if isinstance(announced, c.DeleteObject):
        named_version = only_version(announced, row)
        row = check_deletion(announced, named_version)
        if row is None:  # there is nothing to delete, so no intent is recorded
            return Reserved(blob=None, token="", seq=0)
    else:
        if isinstance(announced, c.CompleteUpload):
            upload = upload_parts.find(db, bucket, announced.key, announced.upload)
            parts_have_changed = upload.generation != announced.generation
            if upload.completed is not None or parts_have_changed:
                raise Refused(Reason.UPLOAD_CHANGED)
        check(announced.condition, row)  # If-Match and If-None-Match
        growth = _check_quota(transaction, announced, row)

    transaction.next()  # only after all checks, because a refusal must change nothing
    return record(db, command, announced.key, row, growth)


def record(
    db: sqlite3.Connection,
    command: c.Reserve | ReserveRename,
    key: str,
    row: CurrentRow | None,
    growth: int = 0,
) -> Reserved:
    """Store an intent, which reserves ``growth`` bytes of the quotas."""
    announced = command.command
    expected = Reserved(blob=None, token="", seq=0)
    if row is not None:
        expected = Reserved(blob=row.blob, token=row.token or "", seq=row.seq, size=row.size)
        if row.segments is not None:
            # The commit changes the rows of the old object's parts. Find damage now: otherwise the commit
            # would fail after the object has changed upstream.
            for table in LIST_COLUMNS:
                row_checksums.check(db, table, row.segments)

    upload = announced.upload if isinstance(announced, c.CompleteUpload) else None
    db.execute(
        "INSERT INTO intents (bucket_id, key, reservation, holder, fingerprint, token, seq, at, upload, "
        "command, growth) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        (
            announced.bucket,
            key.encode(),
            command.reservation,
            command.holder,
            command.fingerprint,
            expected.token,
            expected.seq,
            command.at,
            upload,
            encode(announced),
            growth,
        ),
    )
    return expected


def _check_quota(
    transaction: Transaction, command: c.CommitObject | c.CompleteUpload, row: CurrentRow | None
) -> int:
    """Check that a write fits the quotas together with all other intents. Raises Refused QUOTA_EXCEEDED.

    Returns the bytes that the write will add; 0 if there is no quota.
    """
    limited = transaction.usage.enforced(command.bucket)  # the bucket and its account, if they have quotas
    if not limited:
        return 0

    db = transaction.connection
    if isinstance(command, c.CompleteUpload):
        # The upload is already counted, and the object takes its place.
        upload = upload_parts.find(db, command.bucket, command.key, command.upload)
        part_count, freed_bytes = upload_parts.held(db, upload)
        if transaction.usage.counts_overhead(command.bucket):  # the quota also counts metadata
            freed_bytes += of_upload(upload.properties, part_count)
        size = command.size
        properties = upload_parts.finished(upload, command)
    else:
        freed_bytes = 0
        size = command.content.size
        properties = command.properties
    added_objects, added_bytes = key_versions.growth(transaction, command, size, properties, row)
    added_bytes -= freed_bytes

    is_cluster = bool(transaction.applied)
    if is_cluster:  # a damaged intent could change the result on this node only
        row_checksums.check_where(db, "intents", "TRUE", ())

    # The other intents count as if they were committed, because no quota can refuse them any more.
    for used in limited:
        reserved_objects, reserved_bytes = db.execute(
            "SELECT coalesce(sum(i.seq = 0), 0), coalesce(sum(i.growth), 0) "
            "FROM intents i JOIN buckets b ON b.id = i.bucket_id WHERE b.owner = ? AND ? IN (0, b.id)",
            (used.owner, used.bucket),  # the bucket 0 stands for the whole account
        ).fetchone()
        expected = replace(used, objects=used.objects + reserved_objects, bytes=used.bytes + reserved_bytes)
        expected.check(added_objects, added_bytes)
    return max(added_bytes, 0)  # a smaller object frees nothing yet, because its write may fail


def release(transaction: Transaction, command: c.Release) -> bool:
    """End an intent whose write did not take place. Returns whether it existed."""
    existed = _remove(transaction.connection, command.bucket, command.key.encode(), command.reservation)
    if existed:
        transaction.next()
    return existed


def find(connection: sqlite3.Connection, bucket: int, key: bytes) -> str | None:
    """The name of the intent on a key, if it has one."""
    row_checksums.check(connection, "intents", bucket, key)
    row = connection.execute(
        "SELECT reservation FROM intents WHERE bucket_id = ? AND key = ?", (bucket, key)
    ).fetchone()
    return None if row is None else str(row[0])


def end(connection: sqlite3.Connection, bucket: int, key: bytes, reservation: str) -> None:
    """End the intent of a write that is being recorded. Raises Refused RESERVATION_LOST."""
    if not _remove(connection, bucket, key, reservation):
        raise Refused(Reason.RESERVATION_LOST)


def _remove(connection: sqlite3.Connection, bucket: int, key: bytes, reservation: str) -> bool:
    row_checksums.check(connection, "intents", bucket, key)
    removed = connection.execute(
        "DELETE FROM intents WHERE bucket_id = ? AND key = ? AND reservation = ?", (bucket, key, reservation)
    )
    return removed.rowcount > 0


def check_upload(connection: sqlite3.Connection, bucket: int, key: bytes, upload: str) -> None:
    """Check that no intent is completing an upload. Raises Refused HELD."""
    row_checksums.check(connection, "intents", bucket, key)
    row = connection.execute(
        "SELECT reservation FROM intents WHERE bucket_id = ? AND key = ? AND upload = ?",
        (bucket, key, upload),
    ).fetchone()
    if row is not None:
        (reservation,) = row
        raise Refused(Reason.HELD, reservation)
