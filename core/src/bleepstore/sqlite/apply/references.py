"""Reference counts of blobs, and the garbage that is left when a count reaches zero.

A blob with one reference has no row in ``blobs``. Sharing it makes a row with the number of references, and
releasing it down to one reference deletes the row. The last release records the blob as garbage, with the
sequence number of the command. Exception: the inline bytes of a version that is one blob are deleted at once,
because a reader gets them in a single read. A list of segments is read for longer.

A blob with a token is an object of native layout, or a part that is deleted with its upload. The write itself
replaces or deletes it upstream, so that it is never shared and never garbage.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from typing import Any, NamedTuple

from bleepstore.metadata.encryption import Encryption, stored_size
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import check, check_where, checksummed_tables, delete_all
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED, fits
from bleepstore.sqlite.rows import DELETE_INLINE

INLINE, STORED = 1, 0
"""Kinds of blobs."""
LIST_COLUMNS = {
    "segments": "part, n, blob, blob_size, token, inline, offset, length, start",
    "parts": "number, size, etag, modified, checksum",
}
"""The tables of a list, with their columns after ``list``."""
_REFS = """SELECT iif(+id = ?1, refs, NULL) FROM blobs WHERE id = ?1
    UNION ALL SELECT NULL FROM blobs_seals WHERE id = ?1 LIMIT 1"""
"""NULL for a seal without a row, and for another row, which a search next to a damaged key can find."""
_SHARED_BY_SEALS = """SELECT count(*) FILTER (WHERE b.id IS NULL AND s.token IS NULL), count(b.id)
    FROM segments s LEFT JOIN blobs_seals b ON b.id = s.blob WHERE s.list = ?"""
"""The seals say how many segments of a list have a blob of their own, and how many share one."""
_SPANS = f"""SELECT {CHECKSUMMED["segments"].columns},
        (SELECT seal FROM segments_seals WHERE list = ?1 AND part = s.part AND n = s.n)
    FROM segments s WHERE list = ?1 AND start < ?3
        AND start >= (SELECT max(start) FROM segments WHERE list = ?1 AND start <= ?2) ORDER BY start"""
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
    """Remove a reference to a blob. ``inline``: its bytes are in the database and are deleted at once."""
    row = connection.execute(_REFS, (blob,)).fetchone()
    if row is not None and row[0] is None:
        check(connection, "blobs", blob)
        row = None
    if row is not None:
        if row[0] != 2:
            connection.execute("UPDATE blobs SET refs = refs - 1 WHERE id = ?", (blob,))
        else:
            connection.execute("DELETE FROM blobs WHERE id = ?", (blob,))
    elif inline:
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
    if row.segments is None or row.blob is not None:
        if row.blob is None or end <= start:
            return []
        return [Span(row.blob, stored_size(row.size, encryption), row.token, row.inline, start, end - start)]
    return segment_spans(connection, row.segments, start, end)


def segment_spans(connection: sqlite3.Connection, segments: int, start: int, end: int) -> list[Span]:
    """The spans of a finished list that cover bytes ``start`` to ``end``, clipped to them."""
    if end <= start:
        return []
    rows = connection.execute(_SPANS, (segments, start, end)).fetchall()
    if all(fits(row[:-1], row[-1]) for row in rows):
        found = _clipped(rows, start, end)
        if sum(span.length for span in found) == end - start:
            return found
    # A row or the index may be damaged, or the list is shorter, deleted or not sealed yet.
    rows = connection.execute(_SPANS_WITHOUT_INDEX, (segments, start, end)).fetchall()
    check(connection, "segments", segments)
    return _clipped(rows, start, end)


def _clipped(rows: Iterable[Any], start: int, end: int) -> list[Span]:
    found = []
    for _, _, _, blob, blob_size, token, inline, offset, length, at, _ in rows:
        skip = max(start - at, 0)
        found.append(Span(blob, blob_size, token, inline, offset + skip, min(length, end - at) - skip))
    return found


def add_segments(
    connection: sqlite3.Connection, segments: int, part: int, found: Iterable[Span], start: int | None = None
) -> None:
    """Append spans to a list as ``part``. ``start``: offset of the part, if the list is complete."""
    for n, span in enumerate(found):
        connection.execute(
            "INSERT INTO segments (list, part, n, blob, blob_size, token, inline, offset, length, start) "
            "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            (segments, part, n, *span, start),
        )
        if start is not None:
            start += span.length


def copy_list(connection: sqlite3.Connection, segments: int, copy: int) -> None:
    """Copy a finished list with its parts, and add a reference to each of its blobs."""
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
    """The row of a new version that shares the bytes of ``row``, and has its ETag and its parts."""
    if row.blob is not None:
        share(
            connection, Span(row.blob, stored_size(row.size, encryption), row.token, row.inline, 0, row.size)
        )
    if row.segments is not None:
        copy_list(connection, row.segments, seq)
    return row._replace(
        seq=seq, modified=modified, version=None, segments=None if row.segments is None else seq
    )


def drop_part(connection: sqlite3.Connection, seq: int, segments: int, number: int) -> None:
    for table in LIST_COLUMNS:
        check(connection, table, segments, number)
    rows = connection.execute(
        "SELECT blob, token FROM segments WHERE list = ? AND part = ?", (segments, number)
    ).fetchall()
    for blob, token in rows:
        release(connection, seq, blob, token, STORED)
    for table in LIST_COLUMNS:
        delete_all(connection, table, segments, number)


def drop_list(connection: sqlite3.Connection, seq: int, segments: int) -> None:
    drop_bytes(connection, seq, segments)
    check(connection, "parts", segments)
    delete_all(connection, "parts", segments)


def drop_bytes(connection: sqlite3.Connection, seq: int, segments: int) -> None:
    """Release and remove the spans of a list. The rows in ``parts`` stay."""
    check(connection, "segments", segments)
    check_where(connection, "blobs", "id IN (SELECT blob FROM segments WHERE list = ?1)", (segments,))
    # One statement for all blobs that are not shared, because a list can have 10,000 parts.
    unshared = connection.execute(
        "INSERT INTO garbage (seq, blob) SELECT ?, blob FROM segments "
        "WHERE list = ? AND token IS NULL AND blob NOT IN (SELECT id FROM blobs)",
        (seq, segments),
    ).rowcount
    shared = connection.execute(
        "SELECT blob, s.token FROM segments s JOIN blobs b ON b.id = s.blob WHERE s.list = ?", (segments,)
    ).fetchall()
    # Next to a damaged key, each of these searches can find other rows.
    expected = connection.execute(_SHARED_BY_SEALS, (segments,)).fetchone()
    if (unshared, len(shared)) != expected and "blobs" in checksummed_tables(connection):
        raise DamagedRow("blobs")
    for blob, token in shared:
        release(connection, seq, blob, token, STORED)
    delete_all(connection, "segments", segments)


def drop_upload(
    connection: sqlite3.Connection, seq: int, upload: str, handle: str | None, bucket: str, key: bytes
) -> None:
    """Record an upload of native layout as garbage, because the backend may still store data of it."""
    if handle is not None:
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
