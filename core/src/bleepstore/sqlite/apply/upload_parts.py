"""The rows of a multipart upload and its parts.

From its beginning an upload has a list in ``segments``, and the completed object uses the same list. So only
the parts that are left out have to be deleted one by one.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from bleepstore.metadata import Committed, ObjectProperties, Reason, Refused, UploadRecord
from bleepstore.metadata import commands as c
from bleepstore.metadata.codec import encode
from bleepstore.metadata.encryption import stored_size
from bleepstore.sqlite.apply.references import (
    Span,
    add_segments,
    drop_bytes,
    drop_list,
    drop_part,
    drop_upload,
)
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import check, checked_rows
from bleepstore.sqlite.rows import (
    PROPERTY_COLUMNS,
    UPLOAD_COLUMNS,
    dump_checksum,
    dump_properties,
    upload_record,
)

MAX_DELETED_UPLOADS = MOST_UPLOADS = 100  # with its old name
MAX_NUMBER = 10_000
MAX_DELETED_PARTS = MOST_PARTS = 1000  # with its old name
"""DeleteBucket deletes at most this many uploads and parts at once, because other commands wait for it."""


def create(connection: sqlite3.Connection, seq: int, command: c.CreateUpload) -> UploadRecord:
    """Make the row of an upload. ``seq`` is also the id of its segment list."""
    lock = command.properties.lock
    connection.execute(
        "INSERT INTO uploads (id, bucket_id, key, initiator, created, algorithm, checksum_type, generation, "
        f"segments, handle, lock, {PROPERTY_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?, 0, ?, ?, ?, ?, ?, ?, ?)",
        (
            command.upload,
            command.bucket,
            command.key.encode(),
            command.initiator,
            command.at,
            command.algorithm,
            command.checksum_type,
            seq,
            command.handle,
            None if lock is None else encode(lock),
            *dump_properties(command.properties),
        ),
    )
    return find(connection, command.bucket, command.key, command.upload)


def find(connection: sqlite3.Connection, bucket: int, key: str, upload: str) -> UploadRecord:
    """An upload, also a completed one. Raises Refused NO_SUCH_UPLOAD."""
    check(connection, "uploads", upload)
    row = connection.execute(
        f"SELECT {UPLOAD_COLUMNS} FROM uploads u WHERE id = ? AND bucket_id = ? AND key = ?",
        (upload, bucket, key.encode()),
    ).fetchone()
    if row is None:
        raise Refused(Reason.NO_SUCH_UPLOAD)
    return upload_record(row)


def pending(connection: sqlite3.Connection, bucket: int, key: str, upload: str) -> UploadRecord:
    """An upload that is not completed. Raises Refused NO_SUCH_UPLOAD."""
    found = find(connection, bucket, key, upload)
    if found.completed is not None:
        raise Refused(Reason.NO_SUCH_UPLOAD)
    return found


def held(connection: sqlite3.Connection, upload: UploadRecord, number: int | None = None) -> tuple[int, int]:
    """Number and total size of an upload's parts, or of the part with this number."""
    first, last = (0, MAX_NUMBER) if number is None else (number, number)
    where = "list = ?1 AND number BETWEEN ?2 AND ?3"
    values = (upload.segments, first, last)
    ((count, size),) = checked_rows(connection, "count(*), coalesce(sum(size), 0)", "parts", where, values)
    return count, size


def finished(upload: UploadRecord, command: c.CompleteUpload) -> ObjectProperties:
    """The properties of the object that an upload becomes."""
    attributes = replace(upload.properties.attributes, checksum=command.checksum)
    return replace(upload.properties, attributes=attributes)


def whole(content: c.Content, upload: UploadRecord) -> list[Span]:
    """The span of a part that has its own blob; none if the part is empty."""
    if content.blob is None:
        return []
    size = stored_size(content.size, upload.properties.attributes.encryption)
    return [Span(content.blob, size, content.token, int(content.data is not None), 0, content.size)]


def put_part(
    connection: sqlite3.Connection,
    seq: int,
    upload: UploadRecord,
    command: c.CommitPart | c.CopyPart,
    size: int,
    found: Sequence[Span],
) -> Committed:
    """Add or replace a part. The caller has already counted the references to its spans."""
    drop_part(connection, seq, upload.segments, command.number)
    add_segments(connection, upload.segments, command.number, found)
    connection.execute(
        "INSERT INTO parts (list, number, size, etag, modified, checksum) VALUES (?, ?, ?, ?, ?, ?)",
        (upload.segments, command.number, size, command.etag, command.at, dump_checksum(command.checksum)),
    )
    connection.execute("UPDATE uploads SET generation = generation + 1 WHERE id = ?", (upload.id,))
    return Committed(seq=seq, etag=command.etag, size=size, modified=command.at, checksum=command.checksum)


def adopt(
    connection: sqlite3.Connection, seq: int, upload: UploadRecord, runs: Sequence[tuple[int, int]]
) -> int:
    """Turn the segment list of an upload into that of an object. Returns the number of its parts.

    Deletes the parts outside ``runs``, and sets the offsets of the others in the object.
    """
    segments = upload.segments
    numbers = [n for (n,) in connection.execute("SELECT number FROM parts WHERE list = ?", (segments,))]
    kept = {number for first, last in runs for number in range(first, last + 1)}
    for number in numbers:
        if number not in kept:
            drop_part(connection, seq, segments, number)
    _renumber(connection, segments, sorted(kept.intersection(numbers)))
    # A missing segment would shift the others.
    ((count,),) = checked_rows(connection, "count(*)", "segments", "list = ?1", (segments,))
    placed = connection.execute(
        "UPDATE segments SET start = placed.start FROM (SELECT part, n, "
        "sum(length) OVER (ORDER BY part, n) - length AS start FROM segments WHERE list = ?1) AS placed "
        "WHERE list = ?1 AND segments.part = placed.part AND segments.n = placed.n",
        (segments,),
    )
    if placed.rowcount != count:
        raise DamagedRow("segments")  # the update searches each row, and a damaged key can hide it
    return len(kept)


def replace_parts(
    connection: sqlite3.Connection, seq: int, upload: UploadRecord, runs: Sequence[tuple[int, int]]
) -> int:
    """Delete the bytes of all parts, because an object of native layout has its own blob.

    The rows in ``parts`` stay for the parts in ``runs``. Returns how many they are.
    """
    segments = upload.segments
    numbers = [n for (n,) in connection.execute("SELECT number FROM parts WHERE list = ?", (segments,))]
    kept = {number for first, last in runs for number in range(first, last + 1)}.intersection(numbers)
    drop_bytes(connection, seq, segments)
    dropped = [(segments, number) for number in numbers if number not in kept]
    connection.executemany("DELETE FROM parts WHERE list = ? AND number = ?", dropped)
    _renumber(connection, segments, sorted(kept))
    return len(kept)


def _renumber(connection: sqlite3.Connection, segments: int, numbers: Sequence[int]) -> None:
    """Number the parts of an object from 1 to N without gaps, because clients read them by these numbers."""
    moved = [(new, segments, old) for new, old in enumerate(numbers, 1) if new != old]
    # In ascending order, each new number is free: the part that had it has already been moved.
    for table, column in (("segments", "part"), ("parts", "number")) if moved else ():
        where = f"list = ?1 AND {column} >= ?2"
        ((count,),) = checked_rows(connection, "count(*)", table, where, moved[0][1:])
        statement = f"UPDATE {table} SET {column} = ? WHERE list = ? AND {column} = ?"
        try:
            changed = connection.executemany(statement, moved).rowcount
        except sqlite3.IntegrityError as error:  # a damaged or hidden row has the free number
            raise DamagedRow(table) from error
        if changed != count:
            raise DamagedRow(table)  # a damaged key can hide rows during the update


# --- uploads of deleted buckets ---------------------------------------------------------------------


def drop_bucket(connection: sqlite3.Connection, seq: int, bucket: int, name: str) -> None:
    """Delete the uploads of a deleted bucket. If there are many, upkeep aborts the rest one by one.

    Clients cannot reach the rest, because an upload is looked up through its bucket.
    """
    pending = connection.execute(
        "SELECT id, segments, handle, key FROM uploads WHERE bucket_id = ? AND completed IS NULL LIMIT ?",
        (bucket, MAX_DELETED_UPLOADS),
    ).fetchall()
    parts = 0
    for upload, segments, handle, key in pending:
        counted = connection.execute(
            "SELECT 1 FROM parts WHERE list = ? LIMIT ?", (segments, MAX_DELETED_PARTS + 1)
        )
        parts += len(counted.fetchall())
        if parts > MAX_DELETED_PARTS:
            break
        drop_list(connection, seq, segments)
        drop_upload(connection, seq, upload, handle, name, key)
        connection.execute("DELETE FROM uploads WHERE id = ?", (upload,))
    connection.execute(
        "DELETE FROM uploads WHERE id IN "
        "(SELECT id FROM uploads WHERE bucket_id = ? AND completed IS NOT NULL LIMIT ?)",
        (bucket, MAX_DELETED_PARTS),
    )
    if _has_uploads(connection, bucket):
        connection.execute("INSERT INTO deleted_buckets (id, name) VALUES (?, ?)", (bucket, name))


def deleted_bucket(connection: sqlite3.Connection, bucket: int) -> str | None:
    """The name of a deleted bucket that still has uploads."""
    check(connection, "deleted_buckets", bucket)
    row = connection.execute("SELECT name FROM deleted_buckets WHERE id = ?", (bucket,)).fetchone()
    return None if row is None else str(row[0])


def forget_bucket(connection: sqlite3.Connection, bucket: int) -> None:
    """Delete the row of a deleted bucket, unless it still has uploads."""
    if not _has_uploads(connection, bucket):
        connection.execute("DELETE FROM deleted_buckets WHERE id = ?", (bucket,))


def _has_uploads(connection: sqlite3.Connection, bucket: int) -> bool:
    return any(  # one statement for each of the two indexes
        connection.execute(
            f"SELECT 1 FROM uploads WHERE bucket_id = ? AND completed IS {state} LIMIT 1", (bucket,)
        ).fetchone()
        for state in ("NULL", "NOT NULL")
    )
