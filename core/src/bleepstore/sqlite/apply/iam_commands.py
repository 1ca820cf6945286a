"""PutIamDocuments."""

from __future__ import annotations

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check


def put_iam_documents(transaction: Transaction, command: c.PutIamDocuments) -> None:
    """Store and delete IAM documents. Raises Refused IAM_CHANGED."""
    db = transaction.connection
    for name, seq in command.unchanged.items():
        check(db, "iam", name)
        row = db.execute("SELECT seq FROM iam WHERE name = ?", (name,)).fetchone()
        if seq != (0 if row is None else row[0]):
            raise Refused(Reason.IAM_CHANGED, name)
    seq = transaction.next()
    transaction.bucket_seq = seq  # makes all processes clear their caches of buckets and users
    for name, body in command.documents.items():
        if body is None:
            check(db, "iam", name)
            db.execute("DELETE FROM iam WHERE name = ?", (name,))
        else:
            db.execute("INSERT OR REPLACE INTO iam (name, seq, body) VALUES (?, ?, ?)", (name, seq, body))
