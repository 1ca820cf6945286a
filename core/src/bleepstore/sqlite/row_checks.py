"""Finds versions whose rows cannot give their bytes, although SQLite's structure is intact."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from bleepstore.metadata.encryption import BLOCK, TAG
from bleepstore.sqlite.integrity import MAX_FINDINGS
from bleepstore.sqlite.rows import IS_ENCRYPTED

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


def find_broken_versions(database: sqlite3.Connection) -> Sequence[str]:
    """The first findings. Call it only if ``integrity.find_damage`` has none. Raises sqlite3.Error."""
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
