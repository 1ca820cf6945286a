"""SQL that decides whether the version ``v`` was written after ``:time``.

``modified`` is the time of the write, except for imports and replicas. For these, ``write_times`` has it.
Versions that release 0.3 or an older one wrote have no such row, and the evidence is weaker:

- The name of a blob begins with the time at which it was written (``:name`` is higher than all names of the
  millisecond ``:time``). But the rekey of 0.3 gave blobs new names, so an encrypted blob that is newer
  than its version may be an import or a rekeyed version.
- ``since`` of the version below is not later than the write. A replica or an imported version with its
  own id is no evidence: it may have arrived after newer versions.

If all this leaves the answer open, the version counts as written at its date, and is :data:`UNDATED`.
"""

from __future__ import annotations

from bleepstore.sqlite.rows import IMPORTED_VERSION

_RECORDED = "(SELECT w.at FROM write_times w WHERE (w.bucket_id, w.key, w.seq) = (v.bucket_id, v.key, v.seq))"
_NEWER_BLOB = "(coalesce(v.blob, '') > :name AND coalesce(v.blob, '') < '1')"
_HAS_DATA_KEY = "json_extract(v.attributes, '$[4][2]') IS NOT NULL"
_REPLACED_AT = f"""coalesce((
    SELECT iif(EXISTS (SELECT 1 FROM replicas r WHERE r.bucket_id = u.bucket_id AND r.key = u.key
                       AND r.version IN (u.version, '{IMPORTED_VERSION}' || u.version)), 0, u.since)
    FROM history u WHERE u.bucket_id = v.bucket_id AND u.key = v.key AND u.seq < v.seq
    ORDER BY u.seq DESC LIMIT 1), 0)"""
"""When the version below stopped being the latest one; 0 if that is not known."""

WRITTEN = f"coalesce({_RECORDED}, v.modified)"
"""The time of the write, or an earlier time."""
LATER = f"""coalesce({_RECORDED} > :time, CASE
    WHEN v.modified > :time THEN TRUE
    WHEN {_NEWER_BLOB} THEN NOT {_HAS_DATA_KEY} OR {_REPLACED_AT} > :time
    WHEN v.blob IS NULL THEN {_REPLACED_AT} > :time
    ELSE FALSE END)"""
"""Whether it is certain that the version was written after the time."""
UNDATED = f"""CASE WHEN {_NEWER_BLOB} THEN
    {_RECORDED} IS NULL AND NOT {LATER} AND {_REPLACED_AT} != v.modified
    ELSE FALSE END"""
"""Whether it may have been written before or after the time."""
