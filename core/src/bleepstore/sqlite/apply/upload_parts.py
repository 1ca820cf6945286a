"""Creates, finds and deletes the rows of multipart uploads and their parts.

A part is deleted if its number is uploaded again, if the completion leaves it out, or with its upload. An
unknown upload is refused with NO_SUCH_UPLOAD. Damage raises DamagedRow, and the command is rolled back.
"""

# Terms:
#
#   seq             The sequence number of the running command.
#   span            A range of bytes in a *blob*, which is stored bytes with a name.
#   list            The spans (table `segments`) and the parts (table `parts`) of an upload. A variable
#                   `segments` is the number of a list.
#   generation      Counts the writes of parts, so that a command can notice that an upload has changed.
#   runs            The part numbers that a completion keeps, as inclusive ranges (first, last).
#   native layout   The backend, such as a cloud, stores each object as one blob under its own key. `handle`
#                   is the id of the upload there.
#
# The completed object takes over the list of its upload. So only the parts that are left out have to be
# deleted one by one. No file is deleted here: the `drop` functions release blobs, and a background task
# removes the unused ones. The `check` functions compare rows with their checksums.

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import replace

from bleepstore.metadata import Committed, ObjectProperties, Reason, Refused, UploadRecord
from bleepstore.metadata import commands as c
from bleepstore.metadata.codec import encode
from bleepstore.metadata.encryption import stored_size
from bleepstore.sqlite.apply.references import (
    INLINE,
    STORED,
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

MAX_NUMBER = 10_000
"""The highest part number that S3 allows."""
MAX_DELETED_UPLOADS = 100
MAX_DELETED_PARTS = 1000
"""DeleteBucket deletes at most this many uploads and parts at once, because other commands wait for it."""


def create(connection: sqlite3.Connection, seq: int, command: c.CreateUpload) -> UploadRecord:
    """Create the row of an upload. ``seq`` becomes the number of its list."""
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
    """Find an upload, even a completed one. Raises Refused NO_SUCH_UPLOAD."""
    check(connection, "uploads", upload)
    row = connection.execute(
        f"SELECT {UPLOAD_COLUMNS} FROM uploads u WHERE id = ? AND bucket_id = ? AND key = ?",
        (upload, bucket, key.encode()),
    ).fetchone()
    if row is None:
        raise Refused(Reason.NO_SUCH_UPLOAD)
    return upload_record(row)


def pending(connection: sqlite3.Connection, bucket: int, key: str, upload: str) -> UploadRecord:
    """Find an upload that is not completed. Raises Refused NO_SUCH_UPLOAD."""
    record = find(connection, bucket, key, upload)
    if record.completed is not None:
        raise Refused(Reason.NO_SUCH_UPLOAD)
    return record


def held(connection: sqlite3.Connection, upload: UploadRecord, number: int | None = None) -> tuple[int, int]:
    """The count and total size of all parts of an upload, or only of the part ``number``."""
    if number is None:
        first, last = 0, MAX_NUMBER
    else:
        first, last = number, number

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
    blob_size = stored_size(content.size, upload.properties.attributes.encryption)
    kind = STORED if content.data is None else INLINE
    return [Span(content.blob, blob_size, content.token, inline=kind, offset=0, length=content.size)]


def put_part(
    connection: sqlite3.Connection,
    seq: int,
    upload: UploadRecord,
    command: c.CommitPart | c.CopyPart,
    size: int,
    part_spans: Sequence[Span],
) -> Committed:
    """Add or replace a part. The caller has already counted the references to its spans."""
    drop_part(connection, seq, upload.segments, command.number)
    add_segments(connection, upload.segments, command.number, part_spans)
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
    numbers = _stored_numbers(connection, segments)
    kept = _numbers_in(runs)

    # Delete first, because the kept parts may move to the numbers of the deleted ones.
    for number in numbers:
        if number not in kept:
            drop_part(connection, seq, segments, number)
    _renumber(connection, segments, sorted(kept.intersection(numbers)))

    # Each span starts where the previous one ends. Check first: a missing span would shift all later ones.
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

    The rows in ``parts`` stay for the parts in ``runs``. Returns their count.
    """
    segments = upload.segments
    numbers = _stored_numbers(connection, segments)
    kept = _numbers_in(runs).intersection(numbers)

    drop_bytes(connection, seq, segments)
    dropped = [(segments, number) for number in numbers if number not in kept]
    connection.executemany("DELETE FROM parts WHERE list = ? AND number = ?", dropped)
    _renumber(connection, segments, sorted(kept))
    return len(kept)


def _stored_numbers(connection: sqlite3.Connection, segments: int) -> list[int]:
    rows = connection.execute("SELECT number FROM parts WHERE list = ?", (segments,))
    return [number for (number,) in rows]


def _numbers_in(runs: Sequence[tuple[int, int]]) -> set[int]:
    return {number for first, last in runs for number in range(first, last + 1)}


def _renumber(connection: sqlite3.Connection, segments: int, numbers: Sequence[int]) -> None:
    """Number the parts of an object from 1 to N without gaps, because clients read them by these numbers."""
    # In ascending order, each new number is free: the part that had it is already moved or deleted.
    moves = [(new, segments, old) for new, old in enumerate(numbers, 1) if new != old]
    if not moves:
        return
    _, _, first_moved = moves[0]  # all parts after the first gap move

    for table, column in (("segments", "part"), ("parts", "number")):
        where = f"list = ?1 AND {column} >= ?2"
        ((expected_count,),) = checked_rows(connection, "count(*)", table, where, (segments, first_moved))

        statement = f"UPDATE {table} SET {column} = ? WHERE list = ? AND {column} = ?"
        try:
            moved_count = connection.executemany(statement, moves).rowcount
        except sqlite3.IntegrityError as error:  # a damaged or hidden row has the free number
            raise DamagedRow(table) from error
        if moved_count != expected_count:
            raise DamagedRow(table)  # a damaged key can hide rows during the update


# --- uploads of deleted buckets ---------------------------------------------------------------------


def drop_bucket(connection: sqlite3.Connection, seq: int, bucket: int, name: str) -> None:
    """Delete the uploads of a deleted bucket. If there are many, a background task aborts the rest.

    Clients cannot reach the rest, because an upload is looked up through its bucket.
    """
    unfinished = connection.execute(
        "SELECT id, segments, handle, key FROM uploads WHERE bucket_id = ? AND completed IS NULL LIMIT ?",
        (bucket, MAX_DELETED_UPLOADS),
    ).fetchall()
    part_count = 0
    for upload, segments, handle, key in unfinished:
        parts = connection.execute(
            "SELECT 1 FROM parts WHERE list = ? LIMIT ?", (segments, MAX_DELETED_PARTS + 1)
        )
        part_count += len(parts.fetchall())
        if part_count > MAX_DELETED_PARTS:
            break
        drop_list(connection, seq, segments)
        drop_upload(connection, seq, upload, handle, name, key)
        connection.execute("DELETE FROM uploads WHERE id = ?", (upload,))

    # A completed upload is only one row, because its list went to the object. So the higher limit applies.
    connection.execute(
        "DELETE FROM uploads WHERE id IN "
        "(SELECT id FROM uploads WHERE bucket_id = ? AND completed IS NOT NULL LIMIT ?)",
        (bucket, MAX_DELETED_PARTS),
    )

    # Aborting the remaining uploads needs the name of the bucket, to find them in the backend.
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
    for state in ("NULL", "NOT NULL"):  # one statement for each of the two indexes
        query = f"SELECT 1 FROM uploads WHERE bucket_id = ? AND completed IS {state} LIMIT 1"
        if connection.execute(query, (bucket,)).fetchone() is not None:
            return True
    return False
