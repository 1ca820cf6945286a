"""Pages of keys, with prefix, delimiter and common prefixes.

Keys are compared as UTF-8 bytes. Each common prefix costs one seek, however many keys it has. The
last column of a query says whether the checksums have the same keys: see ``key_checks``.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection, Iterable, Sequence
from itertools import chain, takewhile

from bleepstore.metadata import Listing, ObjectEntry
from bleepstore.metadata.columns import ObjectColumns
from bleepstore.sqlite.listings.key_checks import KEYS, checked_row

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
    {KEYS},
    json_group_array(size),
    json_group_array(etag),
    json_group_array(modified),
    json_group_array(version),
    json_group_array(CASE
        WHEN owner = (SELECT owner FROM usual) AND attributes GLOB (SELECT alike FROM usual) THEN NULL
        ELSE {_SAID} END),
    coalesce((SELECT said FROM usual), '[null,[null,null,null]]'),
    {KEYS} = (SELECT {KEYS} FROM (
        SELECT key FROM current_seals WHERE bucket_id = ?1 AND key >= ?2 AND key < ?3
        ORDER BY key LIMIT ?4 + 0))
{_WITHIN} coalesce((SELECT key {_WITHIN} ?3 ORDER BY key LIMIT 1 OFFSET ?4), ?3)"""
_STATES = """
SELECT json_group_array(CAST(key AS TEXT)), json_group_array(size), json_group_array(coalesce(token, '')),
    json_group_array(seq)
FROM (SELECT key, size, token, seq FROM current WHERE bucket_id = ? AND key BETWEEN ? AND ?
    ORDER BY key LIMIT ?)"""
# The common prefix of ``key``. ?4 is the length of the listing's prefix, and ?5 is the delimiter. If the key
# has no delimiter, ``nullif`` makes the length NULL, and with it the result.
PREFIX = "substr(key, 1, nullif(instr(substr(key, ?4 + 1), ?5), 0) + (?4 + length(?5) - 1))"


def checked_seek(rows: str, second_seek: str, value: str = PREFIX) -> str:
    """The SQL for a value of the first ``key`` of some rows.

    ``rows``: the query from its FROM on. ``second_seek``: a query for the same key in the checksums.
    """
    # The type of the value tells the result of the comparison, because another column would be much slower.
    # It is TEXT, and not BLOB, if the keys differ.
    return f"(SELECT iif(key = ({second_seek}), {value}, CAST({value} AS TEXT)) {rows})"


def rolled_query(seek: str) -> str:
    """The query of :func:`roll_up`. ``seek``: the SQL for the ``PREFIX`` of the first key from ``{0}`` on."""
    # Each row is the common prefix of the first key after all keys of the previous row. NULL ends the rows.
    # The caller's next query begins at the same place, and checks what follows.
    # Without `+ 0`, recent versions of SQLite compile the statement again for each new limit.
    # Each text is lower than the empty blob, and this test is faster than `typeof`.
    first = seek.format("?2")
    following = seek.format("CAST(r.prefix || x'ff' AS BLOB)")
    return f"""
    WITH RECURSIVE rolled (prefix) AS (
        SELECT {first} UNION ALL SELECT {following} FROM rolled r WHERE r.prefix IS NOT NULL LIMIT ?6 + 0)
    SELECT json_group_array(CAST(prefix AS TEXT)), count(*) FILTER (WHERE prefix < x'') = 0
    FROM rolled WHERE prefix IS NOT NULL"""


_FIRST_ROW = "FROM current WHERE bucket_id = ?1 AND key >= {0} AND key < ?3 ORDER BY key LIMIT 1"
_FIRST_CHECKSUM = "SELECT key FROM current_seals WHERE bucket_id = ?1 AND key >= {0} ORDER BY key LIMIT 1"
PREFIX_SEEK = checked_seek(_FIRST_ROW, _FIRST_CHECKSUM)
_ROLLED = rolled_query(PREFIX_SEEK)
# Objects and common prefixes, with one seek each. A row of `walked` is the position of the next seek: a
# common prefix and the byte 0xFF, or a key and the byte 0. In the result, a common prefix is a string, and an
# object is an array. The join is a further search, which a damaged key can mislead too.
_BEYOND = f"CAST(coalesce({PREFIX} || x'ff', key || x'00') AS BLOB)"
_STEP = checked_seek(_FIRST_ROW, _FIRST_CHECKSUM, _BEYOND)
_NAME = "substr(beyond, 1, length(beyond) - 1)"
_MIXED = f"""
WITH RECURSIVE walked (step) AS (
    SELECT {_STEP.format("?2")}
    UNION ALL
    SELECT {_STEP.format("CAST(step AS BLOB)")} FROM walked WHERE step IS NOT NULL LIMIT ?6 + 0)
SELECT
    max(beyond),
    json_group_array(CASE
        WHEN key IS NULL THEN CAST({_NAME} AS TEXT)
        ELSE json_array(CAST(key AS TEXT), size, etag, modified, owner, version, {_ATTRIBUTES}) END),
    count(*) FILTER (WHERE step < x'' OR key IS NULL AND substr(step, -1) = x'00') = 0
FROM (SELECT step, CAST(step AS BLOB) AS beyond FROM walked WHERE step IS NOT NULL)
LEFT JOIN current ON bucket_id = ?1 AND key = CASE substr(beyond, -1) WHEN x'00' THEN {_NAME} END"""
_TABLES = ("current",)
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
    """Current objects and common prefixes that sort after ``after``. Raises DamagedRow."""
    first = prefix.encode()
    split = delimiter.encode()
    mark = after.encode()
    end = successor(first)
    # The next possible key is the same key with a zero byte appended.
    start = start_after(first, split, mark, mark + b"\0")
    found: list[Sequence[ObjectEntry | str]] = []
    remaining = limit + 1
    # The listing does not need the keys below a common prefix. So blocks begin small, and grow while no
    # common prefix is found.
    size = SMALL_BLOCK if split else remaining
    short_blocks = 0
    while True:
        if short_blocks >= MAX_SHORT_BLOCKS and remaining > 0:
            mixed, start = _mixed(db, (bucket, end), first, split, start, min(remaining, MIXED_BLOCK))
            found.append(mixed)
            remaining -= len(mixed)
            short_blocks = 0
        if split and remaining > 0 and size == SMALL_BLOCK:  # after a full block, more objects are likely
            rolled, start = roll_up(db, _ROLLED, (bucket, end), first, split, start, remaining, _TABLES)
            found.append(rolled)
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
    beyond, rows = checked_row(db, _MIXED, values, _TABLES)
    # The array of an object has the fields of ObjectEntry in order. Its last item has those of _ATTRIBUTES.
    entries = [row if isinstance(row, str) else ObjectEntry(*row[:-1], *row[-1]) for row in _loads(rows)]
    _check_progress(entries)
    return entries, beyond or start


def _joined(pieces: list[Sequence[ObjectEntry | str]]) -> Sequence[ObjectEntry | str]:
    pieces = [piece for piece in pieces if piece]
    blocks = [piece for piece in pieces if isinstance(piece, ObjectColumns)]
    if blocks and len(blocks) == len(pieces):
        return ObjectColumns.joined(blocks)
    return [*chain.from_iterable(pieces)]


def roll_up(
    db: sqlite3.Connection,
    query: str,
    within: tuple[int, bytes],
    prefix: bytes,
    delimiter: bytes,
    start: bytes,
    room: int,
    tables: Collection[str] = (),
) -> tuple[list[str], bytes]:
    """The common prefixes at the beginning, with one seek each, and the key at which the rest begins.

    ``tables``: those that the query compares with their checksums.
    """
    bucket, end = within
    values = (bucket, start, end, len(prefix), delimiter, room)
    (names,) = checked_row(db, query, values, tables)
    prefixes: list[str] = _loads(names)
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
    found = checked_row(db, _OBJECTS, (bucket, start, end, size), _TABLES)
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


def start_after(prefix: bytes, delimiter: bytes, mark: bytes, beyond: bytes) -> bytes:
    """The first key of a listing after ``mark``. If ``mark`` is a common prefix, its keys are skipped."""
    if not mark:
        return prefix
    if mark.startswith(prefix) and common_prefix(mark, prefix, delimiter) == mark:
        return successor(mark)
    return max(prefix, beyond)
