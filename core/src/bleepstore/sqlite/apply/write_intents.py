"""Intents: writes of native layout that are decided here and then published upstream.

A key has at most one intent. It lasts from Reserve until the announced command is applied, or until it is
known that the write did not take place. Until then all other writes of the key are refused.
"""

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
    """Decide a write, and record its intent. Raises :class:`Refused`."""
    db = transaction.connection
    announced = command.command
    bucket = announced.bucket
    key = announced.key.encode()
    transaction.facts(bucket)
    held = find(db, bucket, key)
    if held is not None:
        raise Refused(Reason.HELD, held)
    row = transaction.current(bucket, key)
    growth = 0
    if isinstance(announced, c.DeleteObject):
        row = check_deletion(announced, only_version(announced, row))
        if row is None:
            return Reserved(blob=None, token="", seq=0)
    else:
        if isinstance(announced, c.CompleteUpload):
            upload = upload_parts.find(db, bucket, announced.key, announced.upload)
            if upload.completed is not None or upload.generation != announced.generation:
                raise Refused(Reason.UPLOAD_CHANGED)
        check(announced.condition, row)
        growth = _check_quota(transaction, announced, row)
    transaction.next()
    return record(db, command, announced.key, row, growth)


def record(
    db: sqlite3.Connection,
    command: c.Reserve | ReserveRename,
    key: str,
    row: CurrentRow | None,
    growth: int = 0,
) -> Reserved:
    """Store the intent of a key that has ``row``."""
    announced = command.command
    expected = Reserved(blob=None, token="", seq=0)
    if row is not None:
        expected = Reserved(blob=row.blob, token=row.token or "", seq=row.seq, size=row.size)
        # The commit changes these rows. It would fail after the object has changed upstream.
        for table in LIST_COLUMNS if row.segments is not None else ():
            row_checksums.check(db, table, row.segments)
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
            announced.upload if isinstance(announced, c.CompleteUpload) else None,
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
    limited = transaction.usage.limited(command.bucket)
    if not limited:
        return 0
    db = transaction.connection
    if isinstance(command, c.CompleteUpload):
        upload = upload_parts.find(db, command.bucket, command.key, command.upload)
        count, held = upload_parts.held(db, upload)
        if transaction.usage.counts_overhead(command.bucket):
            held += of_upload(upload.properties, count)
        properties = upload_parts.finished(upload, command)
        more, size = key_versions.growth(transaction, command, command.size, properties, row)
        size -= held
    else:
        more, size = key_versions.growth(transaction, command, command.content.size, command.properties, row)
    if transaction.applied:  # a damaged intent could change the result on this node only
        row_checksums.check_where(db, "intents", "TRUE", ())
    for used in limited:
        objects, others = db.execute(
            "SELECT coalesce(sum(i.seq = 0), 0), coalesce(sum(i.growth), 0) "
            "FROM intents i JOIN buckets b ON b.id = i.bucket_id WHERE b.owner = ? AND ? IN (0, b.id)",
            (used.owner, used.bucket),
        ).fetchone()
        expected = replace(used, objects=used.objects + objects, bytes=used.bytes + others)
        expected.check(more, size)
    return max(size, 0)


def release(transaction: Transaction, command: c.Release) -> bool:
    """End an intent whose write did not take place."""
    there = _remove(transaction.connection, command.bucket, command.key.encode(), command.reservation)
    if there:
        transaction.next()
    return there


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
        raise Refused(Reason.HELD, row[0])
