"""MarkForTests, and the check for the commands that need its mark."""

from __future__ import annotations

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.rehearsal_commands import MarkForTests
from bleepstore.sqlite.apply.transaction import Transaction

FOR_TESTS = "for_tests"
"""Name of the row in ``notes`` that marks a store for tests."""
MARK_QUERY = f"SELECT 1 FROM notes WHERE name = '{FOR_TESTS}'"


def mark_for_tests(transaction: Transaction, command: MarkForTests) -> None:
    db = transaction.connection
    if transaction.seq or transaction.applied or db.execute("SELECT 1 FROM notes").fetchone():
        require_mark(transaction)
    else:
        db.execute("INSERT INTO notes VALUES (?, ?)", (FOR_TESTS, str(command.at)))


def require_mark(transaction: Transaction) -> None:
    """Check that the store was created for tests. Raises Refused NOT_FOR_TESTS."""
    if transaction.connection.execute(MARK_QUERY).fetchone() is None:
        raise Refused(Reason.NOT_FOR_TESTS)
