"""Finds rows that contradict each other, although SQLite's structure and their checksums are intact."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from bleepstore.metadata.encryption import BLOCK, TAG
from bleepstore.sqlite.apply.usage_counters import has_damaged_counters
from bleepstore.sqlite.checksums.damaged_values import MAX_FINDINGS, any_text
from bleepstore.sqlite.checksums.row_descriptions import holders_of_blobs
from bleepstore.sqlite.rows import IS_ENCRYPTED

SLICE = 200_000
"""References that are counted together, in memory."""

_STORED_END = (
    f"offset + length + coalesce({IS_ENCRYPTED}, 0) * {TAG} * ((offset + length + {BLOCK - 1}) / {BLOCK})"
)
_LIST_IS_BROKEN = f"""segments IS NOT NULL AND blob IS NULL AND (
    SELECT total(length) != v.size OR total(is_wrong) FROM (
        SELECT length, start IS NOT sum(length) OVER (ORDER BY part, n) - length
            OR offset < 0 OR {_STORED_END} > blob_size AS is_wrong
        FROM segments WHERE list = v.segments))"""
"""Invariant 3 of ``specs/metadata-schema.md``, and that each range lies inside its blob."""
_TEXTS = "coalesce(version, '') || etag || owner || attributes || CAST(key AS TEXT)"
_TEXT_IS_INVALID = f"{_TEXTS} GLOB '*[^ -~]*' AND NOT is_utf8(CAST({_TEXTS} AS BLOB))"
_KEY_IS_MISSING = "json_extract(attributes, '$[4][2]') NOT IN (SELECT id FROM keys UNION ALL SELECT '')"
_WRONG_REFERENCES = """
    SELECT blob, sum(n), coalesce(max(refs), 1) FROM ({}) GROUP BY blob
    HAVING iif(max(refs) IS NULL, sum(is_counted) > 1, max(refs) != sum(n)) LIMIT ?3"""
"""A blob with one reference has no row in ``blobs``, and neither has a blob with a token."""
_DIGIT = "instr('123456789abcdef', substr({{0}}, {}, 1))"
_IN_SLICE = f"({_DIGIT.format(-1)} + 16 * {_DIGIT.format(-2)}) % ?1 = ?2"


def find_contradictions(database: sqlite3.Connection) -> Sequence[str]:
    """The first findings. Call it only if ``integrity.find_damage`` has none. Raises sqlite3.Error."""
    if has_damaged_counters(database):
        return ["the counters in the table state are damaged"]
    return find_broken_versions(database) or _find_wrong_references(database)


def _find_wrong_references(database: sqlite3.Connection) -> Sequence[str]:
    # All references to a blob are read by one statement, so that concurrent writes do not matter.
    tables = dict.fromkeys(("current", "history", "segments"), "token IS NULL")
    if database.execute("SELECT 1 FROM sqlite_master WHERE name = 'annotations'").fetchone():
        tables["annotations"] = "TRUE"
    sources = [
        f"SELECT blob, 1 AS n, {is_counted} AS is_counted, NULL AS refs FROM {table} "
        f"WHERE {_IN_SLICE.format('blob')}"
        for table, is_counted in tables.items()
    ]
    sources.append(f"SELECT id, 0, FALSE, refs FROM blobs WHERE {_IN_SLICE.format('id')}")
    query = _WRONG_REFERENCES.format(" UNION ALL ".join(sources))
    total = sum(database.execute(f"SELECT count(*) FROM {table}").fetchone()[0] for table in tables)
    slices = min(total // SLICE + 1, 256)
    wrong = list[tuple[str, int, int]]()
    database.execute("PRAGMA temp_store = MEMORY")
    with any_text(database):
        for number in range(slices):
            wrong += database.execute(query, (slices, number, MAX_FINDINGS - len(wrong)))
        holders = holders_of_blobs(database, [blob for blob, _, _ in wrong])
    return [
        f"blob {blob}{f' of {holders[blob]}' if blob in holders else ''}: its reference count is {recorded}, "
        f"but should be {counted}"
        for blob, counted, recorded in wrong
    ]


def find_broken_versions(database: sqlite3.Connection) -> Sequence[str]:
    """The first versions whose rows cannot give their bytes."""
    database.create_function("is_utf8", 1, _is_utf8, deterministic=True)
    has_keys = database.execute("SELECT 1 FROM sqlite_master WHERE name = 'keys'").fetchone()
    fault = (
        "CASE WHEN NOT json_valid(attributes) THEN 'its attributes are damaged' "
        f"WHEN {_TEXT_IS_INVALID} THEN 'its row has invalid text' "
        f"WHEN {_LIST_IS_BROKEN} THEN 'the list of its parts is damaged' "
        f"WHEN {_KEY_IS_MISSING if has_keys else 0} THEN 'its data key is missing' END"
    )
    findings = []
    for table in ("current", "history"):
        rows = database.execute(
            f"SELECT (SELECT name FROM buckets WHERE id = bucket_id), CAST(key AS BLOB), {fault} AS fault "
            f"FROM {table} v WHERE fault IS NOT NULL LIMIT {MAX_FINDINGS}"
        )
        findings += [f"{bucket}/{key.decode(errors='replace')}: {text}" for bucket, key, text in rows]
    return findings[:MAX_FINDINGS]


def _is_utf8(text: bytes) -> bool:
    return text.decode(errors="ignore").encode() == text
