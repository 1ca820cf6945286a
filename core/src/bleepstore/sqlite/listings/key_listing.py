"""Pages of keys, with prefix, delimiter and common prefixes.

Keys are compared as UTF-8 bytes. Each common prefix costs one seek, however many keys it has.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from typing import Any

from bleepstore.metadata import Listing, ObjectEntry, UploadRecord
from bleepstore.metadata.columns import ObjectColumns
from bleepstore.sqlite.rows import UPLOAD_COLUMNS, upload_record

_UPLOADS = (
    f"SELECT {UPLOAD_COLUMNS} FROM uploads u WHERE bucket_id = ? AND completed IS NULL "
    "AND (key, created, id) > (?, ?, ?) AND key < ? ORDER BY key, created, id"
)
_WITHIN = "FROM current WHERE bucket_id = ?1 AND key >= ?2 AND key <"
# The storage class, the checksum's algorithm and its type.
_ATTRIBUTES = "json_extract(attributes, '$[2]', '$[3][0]', '$[3][2]')"
_SAID = f"json_array(owner, {_ATTRIBUTES})"
# A GLOB pattern for attributes that end with the same values. These values have no characters that are
# special in JSON or GLOB. Quotes inside of headers and metadata are escaped, so that only a storage class can
# match between the commas.
_ALIKE = """CASE json_type(attributes, '$[3]')
    WHEN 'null' THEN printf('*,"%s",null]', json_extract(attributes, '$[2]'))
    ELSE printf('*,"%s",[[]"%s","*","%s"]]', json_extract(attributes, '$[2]'),
        json_extract(attributes, '$[3][0]'), json_extract(attributes, '$[3][2]')) END"""
# A block is one row, with a JSON array for each column. Fetching many rows would release the interpreter lock
# for each of them, and under load it takes milliseconds to get it back. Parsing the attributes of each object
# would take half of the time, and most objects of a block have the same values: objects that are like the
# second one get NULL here (the first one is often the marker of a folder).
_OBJECTS = f"""
WITH usual AS (SELECT owner, {_SAID} AS said, {_ALIKE} AS alike {_WITHIN} ?3 ORDER BY key LIMIT 1 OFFSET 1)
SELECT
    json_group_array(CAST(key AS TEXT)),
    json_group_array(size),
    json_group_array(etag),
    json_group_array(modified),
    json_group_array(version),
    json_group_array(CASE
        WHEN owner = (SELECT owner FROM usual) AND attributes GLOB (SELECT alike FROM usual) THEN NULL
        ELSE {_SAID} END),
    coalesce((SELECT said FROM usual), '[null,[null,null,null]]')
{_WITHIN} coalesce((SELECT key {_WITHIN} ?3 ORDER BY key LIMIT 1 OFFSET ?4), ?3)"""
_STATES = """
SELECT json_group_array(CAST(key AS TEXT)), json_group_array(size), json_group_array(coalesce(token, '')),
    json_group_array(seq)
FROM (SELECT key, size, token, seq FROM current WHERE bucket_id = ? AND key BETWEEN ? AND ?
    ORDER BY key LIMIT ?)"""
# The common prefix of ``key``. ?4 is the length of the listing's prefix, and ?5 is the delimiter. If the key
# has no delimiter, ``nullif`` makes the length NULL, and with it the result.
_PREFIX = "substr(key, 1, nullif(instr(substr(key, ?4 + 1), ?5), 0) + (?4 + length(?5) - 1))"


def rolled_query(seek: str) -> str:
    """The query of :func:`roll_up`. ``seek``: a query for the first ``key`` from ``{0}`` on."""
    # Each row is the common prefix of the first key after all keys of the previous row. NULL ends the rows.
    # Without `+ 0`, recent versions of SQLite compile the statement again for each new limit.
    first = seek.format("?2")
    following = seek.format("CAST(r.prefix || x'ff' AS BLOB)")
    return f"""
    WITH RECURSIVE rolled (prefix) AS (
        SELECT (SELECT {_PREFIX} FROM ({first}))
        UNION ALL
        SELECT (SELECT {_PREFIX} FROM ({following})) FROM rolled r WHERE r.prefix IS NOT NULL LIMIT ?6 + 0)
    SELECT json_group_array(CAST(prefix AS TEXT)) FROM rolled WHERE prefix IS NOT NULL"""


_SEEK = "SELECT key FROM current WHERE bucket_id = ?1 AND key >= {0} AND key < ?3 ORDER BY key LIMIT 1"
_ROLLED = rolled_query(_SEEK)
_ROLLED_UPLOADS = rolled_query(
    "SELECT key FROM uploads WHERE bucket_id = ?1 AND completed IS NULL AND key >= {0} AND key < ?3 "
    "ORDER BY key LIMIT 1"
)
# Objects and common prefixes, with one seek each. A row of `walked` is the position of the next seek: a
# common prefix and the byte 0xFF, or a key and the byte 0. In the result, a common prefix is a string, and an
# object is an array.
_BEYOND = f"CAST(coalesce({_PREFIX} || x'ff', key || x'00') AS BLOB)"
_NAME = "substr(beyond, 1, length(beyond) - 1)"
_MIXED = f"""
WITH RECURSIVE walked (beyond) AS (
    SELECT (SELECT {_BEYOND} FROM ({_SEEK.format("?2")}))
    UNION ALL
    SELECT (SELECT {_BEYOND} FROM ({_SEEK.format("beyond")})) FROM walked WHERE beyond IS NOT NULL
    LIMIT ?6 + 0)
SELECT max(beyond), json_group_array(CASE
    WHEN key IS NULL THEN CAST({_NAME} AS TEXT)
    ELSE json_array(CAST(key AS TEXT), size, etag, modified, owner, version, {_ATTRIBUTES}) END)
FROM walked LEFT JOIN current ON bucket_id = ?1 AND key = CASE substr(beyond, -1) WHEN x'00' THEN {_NAME} END
WHERE beyond IS NOT NULL"""
MAX_SHORT_BLOCKS = 4
"""After this many in a row, objects and common prefixes alternate. Two queries per change are too slow."""
MIXED_BLOCK = 1000
SMALL_BLOCK = 16
"""Objects in a block if the next ones may be below common prefixes."""
_loads = json.JSONDecoder().decode
_LAST = b"\xff\xff\xff\xff"
"""It is higher than every key, because UTF-8 never contains this byte."""


def successor(prefix: bytes) -> bytes:
    """A byte string that is higher than all keys with ``prefix``; UTF-8 has no byte 0xFF."""
    return prefix + b"\xff" if prefix else _LAST


def common_prefix(key: bytes, prefix: bytes, delimiter: bytes) -> bytes | None:
    """The common prefix of a key, or ``None`` if it has no delimiter after ``prefix``."""
    at = key.find(delimiter, len(prefix)) if delimiter else -1
    return None if at < 0 else key[: at + len(delimiter)]


def objects_page(
    db: sqlite3.Connection, bucket: int, prefix: str, delimiter: str, after: str, limit: int
) -> Listing[ObjectEntry]:
    """Current objects and common prefixes that sort after ``after``."""
    first = prefix.encode()
    split = delimiter.encode()
    mark = after.encode()
    end = successor(first)
    # The next possible key is the same key with a zero byte appended.
    start = start_after(first, split, mark, mark + b"\0")
    found: list[ObjectColumns | ObjectEntry | str] = []
    remaining = limit + 1
    # The listing does not need the keys below a common prefix. So blocks begin small, and grow while no
    # common prefix is found.
    size = SMALL_BLOCK if split else remaining
    short_blocks = 0
    while True:
        if short_blocks >= MAX_SHORT_BLOCKS and remaining > 0:
            mixed, start = _mixed(db, (bucket, end), first, split, start, min(remaining, MIXED_BLOCK))
            found += mixed
            remaining -= len(mixed)
            short_blocks = 0
        if split and remaining > 0 and size == SMALL_BLOCK:  # after a full block, more objects are likely
            rolled, start = roll_up(db, _ROLLED, (bucket, end), first, split, start, remaining)
            found += rolled
            remaining -= len(rolled)
        asked = min(size, remaining)
        if asked <= 0:
            return Listing(entries=_joined(found)[:limit], truncated=True)
        block = _block(db, bucket, start, end, asked)
        keys = block.columns[0]
        if split:
            keys = list(takewhile(lambda key: key.find(delimiter, len(prefix)) < 0, keys))
        found.append(block[: len(keys)])
        remaining -= len(keys)
        if len(keys) == len(block) < asked:
            return Listing(entries=_joined(found)[:limit], truncated=remaining <= 0)
        if keys:  # else the block begins with a common prefix
            start = keys[-1].encode() + b"\0"
        size = size * 4 if len(keys) == len(block) else SMALL_BLOCK
        if len(keys) > SMALL_BLOCK:
            short_blocks = 0
        elif len(keys) < len(block):  # a common prefix ended the block
            short_blocks += 1


def _mixed(
    db: sqlite3.Connection,
    within: tuple[int, bytes],
    prefix: bytes,
    delimiter: bytes,
    start: bytes,
    size: int,
) -> tuple[list[ObjectEntry | str], bytes]:
    """The next ``size`` objects and common prefixes, and the key at which the rest begins."""
    values = (within[0], start, within[1], len(prefix), delimiter, size)
    beyond, rows = db.execute(_MIXED, values).fetchone()
    # The array of an object has the fields of ObjectEntry in order. Its last item has those of _ATTRIBUTES.
    entries = [row if isinstance(row, str) else ObjectEntry(*row[:-1], *row[-1]) for row in _loads(rows)]
    _check_progress(entries)
    return entries, beyond or start


def _joined(found: list[ObjectColumns | ObjectEntry | str]) -> Sequence[ObjectEntry | str]:
    blocks = [one for one in found if isinstance(one, ObjectColumns)]
    if blocks and len(blocks) == len(found):
        return ObjectColumns.joined(blocks)
    entries: list[ObjectEntry | str] = []
    for one in found:
        if isinstance(one, ObjectColumns):
            entries += one
        else:
            entries.append(one)
    return entries


def roll_up(
    db: sqlite3.Connection,
    query: str,
    within: tuple[int, bytes],
    prefix: bytes,
    delimiter: bytes,
    start: bytes,
    room: int,
) -> tuple[list[str], bytes]:
    """The common prefixes at the beginning, with one seek each, and the key at which the rest begins."""
    bucket, end = within
    values = (bucket, start, end, len(prefix), delimiter, room)
    prefixes: list[str] = _loads(db.execute(query, values).fetchone()[0])
    _check_progress(prefixes)
    if prefixes:
        start = successor(prefixes[-1].encode())
    return prefixes, start


def _check_progress(entries: Sequence[ObjectEntry | str]) -> None:
    """Report damage if the seeks were stuck at a key with the byte 0xFF after its common prefix."""
    if len(entries) > 1 and entries[-1] == entries[-2]:
        error = sqlite3.DatabaseError("a key is not valid UTF-8")
        error.sqlite_errorcode = sqlite3.SQLITE_CORRUPT
        raise error


def _block(db: sqlite3.Connection, bucket: int, start: bytes, end: bytes, size: int) -> ObjectColumns:
    """The first ``size`` objects with keys from ``start`` up to ``end``."""
    found = db.execute(_OBJECTS, (bucket, start, end, size)).fetchone()
    *columns, versions, said, usual = map(_loads, found)
    owners: Sequence[str]
    attributes: Iterable[Sequence[str | None]]
    if any(said):
        owners, others = zip(*[one or usual for one in said], strict=True)
        attributes = zip(*others, strict=True)
    else:
        owner, other = usual
        owners = [owner] * len(said)
        attributes = [[one] * len(said) for one in other]
    return ObjectColumns([*columns, owners, versions, *attributes])


def states_page(
    db: sqlite3.Connection, bucket: int, bounds: tuple[bytes, bytes], limit: int
) -> list[tuple[str, int, str, int]]:
    """Key, size, token and seq of the objects from one key to another."""
    columns = db.execute(_STATES, (bucket, *bounds, limit)).fetchone()
    return list(zip(*map(_loads, columns), strict=True))


def uploads_page(
    db: sqlite3.Connection, bucket: int, prefix: str, delimiter: str, after: tuple[str, str], limit: int
) -> Listing[UploadRecord]:
    """Uploads in progress and common prefixes after (key, upload id)."""
    first = prefix.encode()
    split = delimiter.encode()
    mark = after[0].encode()
    upload = after[1]
    end = successor(first)
    last = db.execute("SELECT key, created, id FROM uploads WHERE id = ?", (upload,)).fetchone()

    def rows(start: bytes) -> Iterator[Any]:
        if last is not None and start == mark == last[0]:
            yield from db.execute(_UPLOADS, (bucket, *last, end))
            return
        for found in db.execute(_UPLOADS, (bucket, start, -1, "", end)):
            # If the upload of the marker is gone, its id still gives the position, because ids rise with
            # time.
            if not upload or found[2] != mark or found[0] > upload:
                yield found

    start = start_after(first, split, mark, mark if upload else mark + b"\0")
    entries: list[UploadRecord | str] = []
    while True:
        for row in rows(start):
            if len(entries) >= limit:
                return Listing(entries=entries, truncated=True)
            rolled = common_prefix(row[2], first, split)
            if rolled is not None:  # seek past its keys
                follows_prefix = bool(entries) and isinstance(entries[-1], str)
                entries.append(rolled.decode())
                start = successor(rolled)
                if follows_prefix:  # more are likely, and one statement finds them all
                    remaining = limit - len(entries)
                    more, start = roll_up(db, _ROLLED_UPLOADS, (bucket, end), first, split, start, remaining)
                    entries += more
                break
            entries.append(upload_record(row))
        else:
            return Listing(entries=entries, truncated=False)


def start_after(prefix: bytes, delimiter: bytes, mark: bytes, beyond: bytes) -> bytes:
    """The first key of a listing after ``mark``. If ``mark`` is a common prefix, its keys are skipped."""
    if not mark:
        return prefix
    if mark.startswith(prefix) and common_prefix(mark, prefix, delimiter) == mark:
        return successor(mark)
    return max(prefix, beyond)
