"""The command ClearStore. Only the process of the test server knows it, so it needs no feature level."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import Command
from bleepstore.sqlite.apply.dialect_note import DIALECT
from bleepstore.sqlite.apply.rehearsal_mark import FOR_TESTS, require_mark
from bleepstore.sqlite.apply.transaction import REFUSED_PREFIX, Transaction
from bleepstore.sqlite.apply.upkeep_commands import FIRST_ACCOUNT
from bleepstore.sqlite.checksums.row_checksums import trust_restore
from bleepstore.sqlite.restore_notes import note_name

KEPT_NOTES = (FOR_TESTS, FIRST_ACCOUNT, DIALECT, REFUSED_PREFIX)
"""The notes that the first start of a server writes."""
DELETED_ROWS = {
    "state": "0",
    "garbage": "0",
    "inline": "blob NOT IN (SELECT blob FROM garbage)",  # a running download may still read the others
    "notes": f"name NOT IN {KEPT_NOTES!r}",
    "sinks": "name NOT IN (SELECT value FROM json_each(:sinks))",
}
"""Conditions for the tables that keep some rows. All other tables lose all rows, also those added later."""
_END_OF_SESSIONS = note_name((1 << 63) - 1)
"""Sessions are not stored, and a note of a restore ends those that began before its time. This note follows
all sequence numbers, so the sequencers of events keep their form."""
_TABLES = """SELECT name FROM sqlite_master
    WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '*seal*'"""
_RELEASE_BLOBS = """INSERT INTO garbage (seq, blob) SELECT ?, blob FROM (
    SELECT blob FROM current WHERE NOT inline UNION SELECT blob FROM history WHERE NOT inline
    UNION SELECT blob FROM segments) WHERE blob IS NOT NULL"""


@dataclass(slots=True, kw_only=True)
class ClearStore(Command):
    """Delete all that a store has got since its creation. Result: whether blobs wait to be removed.

    Sequence numbers continue, so no cache and no running request confuses a new bucket with an old one.
    Refused: NOT_FOR_TESTS.
    """

    frees = True

    sinks: str
    """A JSON array with the names of the event sinks that stay."""


def clear_store(transaction: Transaction, command: ClearStore) -> bool:
    require_mark(transaction)
    db = transaction.connection
    seq = transaction.bucket_seq = transaction.next()
    db.execute(_RELEASE_BLOBS, (seq,))
    for (table,) in db.execute(_TABLES).fetchall():
        # Without a condition, SQLite would also write the pages of empty tables.
        statement = f"DELETE FROM {table} WHERE {DELETED_ROWS.get(table, '1')}"  # noqa: S608 - our own names
        db.execute(statement, {"sinks": command.sinks})
    db.execute("UPDATE sinks SET cursor = ?", (seq,))
    db.execute("INSERT INTO notes VALUES (?, ?)", (_END_OF_SESSIONS, str(command.at + 1)))
    trust_restore(db)
    transaction.usage.load("[]", transaction.level)
    transaction.save()
    transaction.load()
    return db.execute("SELECT 1 FROM garbage LIMIT 1").fetchone() is not None
