"""Counts the references to blobs, and records a blob as garbage when its last reference is released.

A *blob* is stored bytes with a name, which copies of an object share. *Garbage* is a table of unused blobs.
No file is deleted here: a background task does that when no request reads the blob any more. A damaged row
raises DamagedRow and the command is rolled back, because a wrong count could delete a blob that is in use.
"""

# Terms:
#
#   inline   The bytes of the blob are in the database, not in the storage backend.
#   span     A range of bytes in a blob.
#   list     The spans of an upload or of a multipart object (table `segments`), and its parts (table
#            `parts`). The argument `segments` is the number of a list. A version has one blob or a list.
#   seq      The sequence number of the running command. A new list gets it as its number.
#   token    The backend's ETag or generation of a blob. Only blobs of *native layout* have one. There the
#            backend, such as a cloud, stores each object under its own key.
#
# A blob with one reference has no row in `blobs`. Sharing it creates a row with the number of references,
# and releasing it down to one reference deletes the row. The last release records the blob as garbage, with
# the seq of the command. There are two exceptions:
#
# - If a version is one inline blob, its bytes are deleted at once, because a reader gets them in a single
#   read. Reading a list takes longer, so the inline blobs of a list become garbage.
# - A blob with a token is never shared and never garbage. The write itself replaces or deletes it in the
#   backend, and a part is deleted with its upload.
#
# `check` compares rows with their checksums, which the SQL calls `seal`. The table `T_seals` has those of T.
# `fits` compares a row that was already read. Triggers check the rows that a statement updates or deletes.
# In the SQL, `+column` keeps SQLite from using an index for that comparison.

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from typing import Any, NamedTuple

from bleepstore.metadata.encryption import Encryption, stored_size
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import check, check_where, checksummed_tables, delete_all
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED, fits
from bleepstore.sqlite.rows import DELETE_INLINE

INLINE = 1
"""The kind of a blob whose bytes are in the database."""
STORED = 0
"""The kind of a blob whose bytes are in the storage backend."""
LIST_COLUMNS = {
    "segments": "part, n, blob, blob_size, token, inline, offset, length, start",
    "parts": "number, size, etag, modified, checksum",
}
"""The tables of a list, with their columns after ``list``."""
_REFS = """SELECT iif(+id = ?1, refs, NULL) FROM blobs WHERE id = ?1
    UNION ALL SELECT NULL FROM blobs_seals WHERE id = ?1 LIMIT 1"""
"""Selects the reference count of a shared blob. NULL is a sign of damage: only the checksum exists, or the
search has found the row of a different blob, which can happen next to a damaged key."""
_COUNTS_BY_CHECKSUMS = """SELECT count(*) FILTER (WHERE b.id IS NULL AND s.token IS NULL), count(b.id)
    FROM segments s LEFT JOIN blobs_seals b ON b.id = s.blob WHERE s.list = ?"""
"""Counts the unshared and the shared spans of a list, from the checksums of ``blobs`` instead of its rows."""
_SPANS = f"""SELECT {CHECKSUMMED["segments"].columns},
        (SELECT seal FROM segments_seals WHERE list = ?1 AND part = s.part AND n = s.n)
    FROM segments s WHERE list = ?1 AND start < ?3
        AND start >= (SELECT max(start) FROM segments WHERE list = ?1 AND start <= ?2) ORDER BY start"""
"""Selects the rows of the list ?1 that cover the bytes ?2 to ?3. The last column is the row's checksum."""
_SPANS_WITHOUT_INDEX = f"""SELECT {CHECKSUMMED["segments"].columns}, NULL FROM segments
    WHERE list = ?1 AND +start < ?3 AND start + length > ?2 ORDER BY part, n"""


class Span(NamedTuple):
    """A span of a blob, with the columns of ``segments``."""

    blob: str
    blob_size: int
    token: str | None
    inline: int
    offset: int
    length: int


def share(connection: sqlite3.Connection, span: Span) -> None:
    """Add a reference to a blob."""
    connection.execute(
        "INSERT INTO blobs (id, size, kind, refs) VALUES (?, ?, ?, 2) "
        "ON CONFLICT (id) DO UPDATE SET refs = refs + 1",
        (span.blob, span.blob_size, INLINE if span.inline else STORED),
    )


def release(connection: sqlite3.Connection, seq: int, blob: str, token: str | None, inline: int) -> None:
    """Remove a reference to a blob. ``inline``: with the last reference, delete its bytes at once."""
    row = connection.execute(_REFS, (blob,)).fetchone()
    if row is not None:
        (references,) = row
        if references == 2:  # one reference is left, which needs no row
            connection.execute("DELETE FROM blobs WHERE id = ?", (blob,))
            return
        if references is not None:
            connection.execute("UPDATE blobs SET refs = refs - 1 WHERE id = ?", (blob,))
            return
        # Damage may hide the row of a shared blob. Only if this check passes does the blob count as unshared.
        check(connection, "blobs", blob)

    # This was the last reference.
    if inline:
        connection.execute(DELETE_INLINE, (blob,))
    elif token is None:
        connection.execute("INSERT INTO garbage (seq, blob) VALUES (?, ?)", (seq, blob))


def spans(
    connection: sqlite3.Connection,
    row: CurrentRow,
    encryption: Encryption | None,
    start: int = 0,
    length: int | None = None,
) -> list[Span]:
    """The spans that make ``length`` bytes from ``start`` of a version (all of it by default)."""
    end = row.size if length is None else start + length

    # The blob comes first: in native layout, a multipart object also has a list, but only for its parts.
    if row.blob is not None:
        if end <= start:
            return []
        blob_size = stored_size(row.size, encryption)
        return [Span(row.blob, blob_size, row.token, row.inline, start, end - start)]
    if row.segments is not None:
        return segment_spans(connection, row.segments, start, end)
    return []  # an empty object


def segment_spans(connection: sqlite3.Connection, segments: int, start: int, end: int) -> list[Span]:
    """The spans of a finished list that cover bytes ``start`` to ``end`` (exclusive), clipped to them."""
    if end <= start:
        return []

    # The index has no checksums. Its result is used only if all rows are intact and no byte is missing.
    rows = connection.execute(_SPANS, (segments, start, end)).fetchall()
    if all(fits(row[:-1], stored=row[-1]) for row in rows):
        clipped = _clipped(rows, start, end)
        if sum(span.length for span in clipped) == end - start:
            return clipped

    # A row or the index may be damaged. Or the list is shorter, was deleted, or has no checksums yet.
    rows = connection.execute(_SPANS_WITHOUT_INDEX, (segments, start, end)).fetchall()
    check(connection, "segments", segments)
    return _clipped(rows, start, end)


def _clipped(rows: Iterable[Any], start: int, end: int) -> list[Span]:
    clipped = []
    for _list, _part, _n, blob, blob_size, token, inline, offset, length, position, _checksum in rows:
        # `position` is where the span begins in the object, and `offset` is where it begins in the blob.
        start_in_span = max(start - position, 0)
        end_in_span = min(length, end - position)
        clipped_length = end_in_span - start_in_span
        clipped.append(Span(blob, blob_size, token, inline, offset + start_in_span, clipped_length))
    return clipped


def add_segments(
    connection: sqlite3.Connection,
    segments: int,
    part: int,
    part_spans: Iterable[Span],
    start: int | None = None,
) -> None:
    """Append spans to a list as ``part``. It adds no references.

    ``start``: the position of the part in the object; ``None`` while the upload is unfinished.
    """
    for n, span in enumerate(part_spans):
        connection.execute(
            "INSERT INTO segments (list, part, n, blob, blob_size, token, inline, offset, length, start) "
            "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (segments, part, n, *span, start),
        )
        if start is not None:
            start += span.length


def copy_list(connection: sqlite3.Connection, segments: int, copy: int) -> None:
    """Copy a finished list with its parts, and add one blob reference for each of its spans."""
    # Check first: the copy of a damaged row would get a valid checksum.
    for table in LIST_COLUMNS:
        check(connection, table, segments)

    connection.execute(
        "INSERT INTO blobs (id, size, kind, refs) SELECT blob, blob_size, inline, 2 FROM segments "
        "WHERE list = ? ON CONFLICT (id) DO UPDATE SET refs = refs + 1",
        (segments,),
    )
    for table, columns in LIST_COLUMNS.items():
        connection.execute(
            f"INSERT INTO {table} (list, {columns}) SELECT ?, {columns} FROM {table} WHERE list = ?",
            (copy, segments),
        )


def shared_row(
    connection: sqlite3.Connection, row: CurrentRow, encryption: Encryption | None, seq: int, modified: int
) -> CurrentRow:
    """Share the bytes of ``row``, and return the row of a new version with the same ETag and parts."""
    if row.blob is not None:
        blob_size = stored_size(row.size, encryption)
        share(connection, Span(row.blob, blob_size, row.token, row.inline, 0, row.size))

    new_list = None
    if row.segments is not None:
        new_list = seq
        copy_list(connection, row.segments, new_list)
    return row._replace(seq=seq, modified=modified, version=None, segments=new_list)


def drop_part(connection: sqlite3.Connection, seq: int, segments: int, number: int) -> None:
    """Delete one part of a list, and release its blobs."""
    for table in LIST_COLUMNS:
        check(connection, table, segments, number)

    rows = connection.execute(
        "SELECT blob, token FROM segments WHERE list = ? AND part = ?", (segments, number)
    ).fetchall()
    for blob, token in rows:
        release(connection, seq, blob, token, STORED)  # even an inline blob of a list becomes garbage

    for table in LIST_COLUMNS:
        delete_all(connection, table, segments, number)


def drop_list(connection: sqlite3.Connection, seq: int, segments: int) -> None:
    """Delete a list with its parts, and release its blobs."""
    drop_bytes(connection, seq, segments)
    check(connection, "parts", segments)
    delete_all(connection, "parts", segments)


def drop_bytes(connection: sqlite3.Connection, seq: int, segments: int) -> None:
    """Delete the spans of a list, and release their blobs. The rows in ``parts`` stay."""
    check(connection, "segments", segments)
    check_where(connection, "blobs", "id IN (SELECT blob FROM segments WHERE list = ?1)", (segments,))

    # One statement releases all unshared blobs, because a list can have 10,000 parts. It must come first:
    # a shared blob that is released down to one reference loses its row, and would then become garbage here.
    unshared_count = connection.execute(
        "INSERT INTO garbage (seq, blob) SELECT ?, blob FROM segments "
        "WHERE list = ? AND token IS NULL AND blob NOT IN (SELECT id FROM blobs)",
        (seq, segments),
    ).rowcount
    shared = connection.execute(
        "SELECT blob, s.token FROM segments s JOIN blobs b ON b.id = s.blob WHERE s.list = ?", (segments,)
    ).fetchall()

    # Next to a damaged key, these two searches can find different rows than the check did. So count again.
    expected_counts = connection.execute(_COUNTS_BY_CHECKSUMS, (segments,)).fetchone()
    counts_differ = (unshared_count, len(shared)) != expected_counts
    if counts_differ and "blobs" in checksummed_tables(connection):
        raise DamagedRow("blobs")

    for blob, token in shared:
        release(connection, seq, blob, token, STORED)  # even an inline blob of a list becomes garbage
    delete_all(connection, "segments", segments)


def drop_upload(
    connection: sqlite3.Connection, seq: int, upload: str, handle: str | None, bucket: str, key: bytes
) -> None:
    """Record an upload of native layout as garbage, because the backend may still store data of it."""
    if handle is not None:  # the id of the upload in the backend, which only native layout has
        connection.execute(
            "INSERT INTO garbage (seq, blob, handle, bucket, key) VALUES (?, ?, ?, ?, ?)",
            (seq, upload, handle, bucket, key),
        )


class CurrentRow(NamedTuple):
    """The columns of a version that ``apply`` needs: they identify it and locate its bytes."""

    seq: int
    etag: str
    size: int
    modified: int
    blob: str | None = None
    token: str | None = None
    inline: int = 0
    segments: int | None = None
    version: str | None = None


CURRENT_COLUMNS = "seq, etag, size, modified, blob, token, inline, segments, version"
"""The columns of :class:`CurrentRow`, in the order of its fields."""
