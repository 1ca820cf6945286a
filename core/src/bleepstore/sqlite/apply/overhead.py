"""Overhead: the bytes that a quota counts in addition to the sizes of objects and parts.

Every version, delete marker, unfinished upload and part of one counts :data:`ENTRY` bytes. Versions and
uploads also count the size of their stored metadata: headers, user metadata, ACL and tags. Otherwise a client
could fill the disk with empty objects. An annotation counts :data:`ENTRY`, its name and its value.

Overhead is counted from feature level :data:`~bleepstore.metadata.commands.QUOTA_LEVEL` on, and only for
buckets with a quota in bytes. A limited bucket without a row in ``overhead`` was made after the quota was
set.
"""

from __future__ import annotations

import sqlite3

from bleepstore.metadata import ObjectProperties
from bleepstore.sqlite.rows import dump_properties

ENTRY = 1024
"""Approximate size in bytes of the rows of a version, a marker, an upload or a part."""
_METADATA = "length(CAST(attributes AS BLOB)) + coalesce(length(acl), 0) + coalesce(length(tags), 0)"
OF_VERSION = f"{ENTRY} + {_METADATA}"
OF_ANNOTATION = f"{ENTRY} + length(CAST(name AS BLOB)) + size"
_ANNOTATIONS = f"UNION ALL SELECT {OF_ANNOTATION} FROM annotations WHERE bucket_id = :bucket"
COUNT_OVERHEAD = f"""
    SELECT coalesce(sum(bytes), 0) AS overhead, count(*) AS entries FROM
        (SELECT {ENTRY} + {_METADATA} AS bytes FROM current WHERE bucket_id = :bucket
         UNION ALL SELECT {ENTRY} + {_METADATA} FROM history WHERE bucket_id = :bucket
         UNION ALL SELECT {ENTRY} + {_METADATA}
            + {ENTRY} * (SELECT count(*) FROM parts WHERE list = u.segments)
            FROM uploads u WHERE bucket_id = :bucket AND completed IS NULL
         {_ANNOTATIONS}
         LIMIT :limit)"""
"""Counts the overhead of a bucket, over all versions and uploads or only over the first ``limit``."""
LIMITED = """
    SELECT DISTINCT b.id FROM usage u JOIN buckets b ON b.owner = u.owner AND u.bucket_id IN (0, b.id)
    WHERE u.max_bytes IS NOT NULL"""
"""Buckets that are limited by a quota in bytes, their own or that of their owner."""


def without_annotations(query: str) -> str:
    """A query with :data:`COUNT_OVERHEAD` for an older store, whose backup lacks the table of annotations."""
    return query.replace(_ANNOTATIONS, "")


def stored_size(value: str | bytes | None) -> int:
    """Size of a column in bytes."""
    return len(value.encode() if isinstance(value, str) else value or b"")


def of_properties(properties: ObjectProperties) -> int:
    """The overhead of a new version or a new upload."""
    _, *metadata = dump_properties(properties)
    return ENTRY + sum(map(stored_size, metadata))


def of_upload(properties: ObjectProperties, parts: int) -> int:
    """The overhead of an unfinished upload with this number of parts."""
    return of_properties(properties) + ENTRY * parts


def of_version(connection: sqlite3.Connection, table: str, bucket: int, key: bytes, seq: int) -> int:
    """The overhead of a version or delete marker. ``table``: ``current`` or ``history``."""
    (size,) = connection.execute(
        f"SELECT {OF_VERSION} FROM {table} WHERE bucket_id = ? AND key = ? AND seq = ?",
        (bucket, key, seq),
    ).fetchone()
    return int(size)
