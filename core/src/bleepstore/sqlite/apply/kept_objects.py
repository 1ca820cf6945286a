"""Whether a snapshot has an object as it is now, and the check of ``kept_in`` in the commands of an undo.

Dates and the keys of the server are not compared. So an object equals its row in the snapshot after it was
restored from there, and after a rekey.
"""

from __future__ import annotations

import sqlite3

from bleepstore.metadata import Reason, Refused
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check

NOT_VERSIONED = "Versioning is not enabled for the bucket."

_IS_READY = """SELECT 1 FROM buckets b CROSS JOIN buckets s WHERE b.id = :bucket AND s.id = :snapshot
    AND s.name > b.name || '@' AND s.name < b.name || 'A'
    AND NOT EXISTS (SELECT 1 FROM bucket_copies WHERE target = s.id)"""
# In these templates, `{0}` is the alias of a version.
ITS_ANNOTATIONS = "FROM annotations WHERE bucket_id = {0}.bucket_id AND key = {0}.key AND seq = {0}.seq"
_ANNOTATIONS = (
    f"(SELECT group_concat(etag || quote(name)) FROM (SELECT name, etag {ITS_ANNOTATIONS} ORDER BY name))"
)
_ATTRIBUTES = "(json_remove({0}.attributes, '$[4]'), json_extract({0}.attributes, '$[4][7]'))"
"""The attributes without their encryption, and the salt that identifies a client's key (SSE-C)."""
IS_SAME = f"""(c.size, c.etag, c.owner, c.acl, c.tags) IS (s.size, s.etag, s.owner, s.acl, s.tags)
    AND (c.attributes IS s.attributes OR {_ATTRIBUTES.format("c")} IS {_ATTRIBUTES.format("s")})
    AND {_ANNOTATIONS.format("c")} IS {_ANNOTATIONS.format("s")}"""
"""Whether the versions ``c`` and ``s`` are the same object. It is also true if both are missing."""
_IS_KEPT = f"""SELECT {IS_SAME} FROM state
    LEFT JOIN current c ON c.bucket_id = :bucket AND c.key = :key
    LEFT JOIN current s ON s.bucket_id = :snapshot AND s.key = :key"""


def check_kept(transaction: Transaction, bucket: int, key: bytes, kept_in: int) -> None:
    """Check that the present state of a key can be restored after a change. Raises Refused."""
    db = transaction.connection
    for holder in (bucket, kept_in):
        check(db, "current", holder, key)
    if kept_in == bucket:
        if transaction.facts(bucket).versioning != "Enabled":
            raise Refused(Reason.BUCKET_STATE, NOT_VERSIONED)
    elif not is_ready(db, bucket, kept_in):
        raise Refused(Reason.BUCKET_STATE, "The snapshot that keeps the replaced objects was removed.")
    elif not _is_kept(transaction, bucket, key, kept_in):
        raise Refused(Reason.OBJECT_CHANGED)


def _is_kept(transaction: Transaction, bucket: int, key: bytes, snapshot: int) -> bool:
    """Whether the snapshot has the object as it is now. Raises DamagedRow."""
    # A damaged annotation could change the answer either way, so these rows are checked too.
    db = transaction.connection
    for holder in (bucket, snapshot):
        row = transaction.current(holder, key)
        if row is not None:
            check(db, "annotations", holder, key, row.seq)
    return bool(db.execute(_IS_KEPT, {"bucket": bucket, "snapshot": snapshot, "key": key}).fetchone()[0])


def is_ready(db: sqlite3.Connection, bucket: int, snapshot: int) -> bool:
    """Whether it is a snapshot of this bucket, is finished, and was not dropped."""
    return db.execute(_IS_READY, {"bucket": bucket, "snapshot": snapshot}).fetchone() is not None
