"""RecordServedBucket."""

from __future__ import annotations

import json

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata._served_bucket import RecordServedBucket
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.apply.usage_counters import SERVED_BUCKET_NOTE, SERVED_BUCKET_QUERY

# An idle server records its clock among the documents of IAM, and a new cluster its storage.
_IS_USED = (
    "SELECT 1 FROM buckets UNION ALL "
    "SELECT 1 FROM iam WHERE name NOT IN ('clock', 'storage-founding') LIMIT 1"
)


def record_served_bucket(transaction: Transaction, command: RecordServedBucket) -> None:
    db = transaction.connection
    (recorded,) = db.execute(SERVED_BUCKET_QUERY).fetchone() or (None,)
    if _place(recorded) != _place(command.record) and db.execute(_IS_USED).fetchone():
        raise Refused(Reason.BUCKET_STATE)
    if command.record is None:
        db.execute("DELETE FROM notes WHERE name = ?", (SERVED_BUCKET_NOTE,))
    else:
        db.execute("INSERT OR REPLACE INTO notes VALUES (?, ?)", (SERVED_BUCKET_NOTE, command.record))


def _place(record: str | None) -> tuple[str, str] | None:
    if record is None:
        return None
    fields = json.loads(record)
    return fields["url"], fields["as_bucket"]
