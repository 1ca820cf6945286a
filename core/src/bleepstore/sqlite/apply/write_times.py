"""The table ``write_times``: when a version was written to this store, if that is not its date.

Imported versions and replicas have the date of their source. Only undo reads the table; no command does.
So a single server fills it at any feature level. The nodes of a cluster must have
the same rows, and begin at :data:`WRITE_TIME_LEVEL`.
"""

from __future__ import annotations

from bleepstore.metadata.write_times import WRITE_TIME_LEVEL
from bleepstore.sqlite.apply.references import CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction, Write


def record(transaction: Transaction, write: Write, row: CurrentRow) -> None:
    """Record the time of a write, if the version has a different date."""
    # Call this for each new version or delete marker of a bucket with versioning.
    if row.modified != write.at and _is_kept(transaction):
        transaction.connection.execute(
            "INSERT OR REPLACE INTO write_times (bucket_id, key, seq, at) VALUES (?, ?, ?, ?)",
            (write.bucket, write.key.encode(), row.seq, write.at),
        )


def record_before_encryption(transaction: Transaction, write: Write, row: CurrentRow, time: int) -> None:
    """Save the ``time`` in the name of a plain blob. The name of an encrypted blob is no proof of it."""
    if time > row.modified and transaction.facts(write.bucket).versioning and _is_kept(transaction):
        transaction.connection.execute(
            "INSERT OR IGNORE INTO write_times (bucket_id, key, seq, at) VALUES (?, ?, ?, ?)",
            (write.bucket, write.key.encode(), row.seq, time),
        )


def delete(transaction: Transaction, bucket: int, key: bytes, seq: int) -> None:
    # Next to a damaged key, a search can find another row. The last term compares the row itself.
    transaction.connection.execute(
        "DELETE FROM write_times WHERE bucket_id = ?1 AND key = ?2 AND seq = ?3 AND +seq = ?3",
        (bucket, key, seq),
    )


def _is_kept(transaction: Transaction) -> bool:
    return not transaction.applied or transaction.level >= WRITE_TIME_LEVEL
