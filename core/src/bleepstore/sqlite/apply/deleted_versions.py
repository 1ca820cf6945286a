"""Records the ids of deleted versions in a bucket that ``import --replica`` fills.

The source of the import still has these versions, or their copies. See
:data:`bleepstore.metadata.replication.IMPORTED`.
"""

from __future__ import annotations

from bleepstore.metadata.replication import IMPORT_PERIOD, IMPORTED
from bleepstore.sqlite.apply.references import CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction, Write
from bleepstore.sqlite.checksums.row_checksums import check
from bleepstore.sqlite.rows import DELETED_VERSION

_RECORD = f"""
    INSERT OR IGNORE INTO replicas (bucket_id, key, version, seq)
    SELECT ?1, ?2, '{DELETED_VERSION}' || version, ?3 FROM (
        SELECT ?4 AS version UNION
        SELECT version FROM replication_ledger WHERE bucket_id = ?1 AND key = ?2 AND seq = ?3
    ) WHERE version != ''"""


def record(transaction: Transaction, write: Write, key: bytes, row: CurrentRow) -> None:
    """Record the ids of a deleted version and of its copies, if an import ran recently."""
    # The bucket must be tracked, and the ledger must still have its entries for the version.
    imported = transaction.document(write.bucket, IMPORTED)
    if imported is not None and write.at < int(imported) + IMPORT_PERIOD:
        check(transaction.connection, "replicas", write.bucket, key, f"{DELETED_VERSION}{row.version}")
        transaction.connection.execute(_RECORD, (write.bucket, key, row.seq, row.version))
