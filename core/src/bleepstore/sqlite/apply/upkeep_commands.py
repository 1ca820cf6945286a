"""Applies the commands with which the server maintains its own store."""

# Terms:
#
#   blob       Stored bytes with a name. Those of an *inline* blob are in the table `inline`, not in a file.
#   garbage    The table of the blobs that no object uses any more, and that wait for their removal.
#   overhead   The bytes of metadata that a quota counts in addition to the sizes of objects.
#
# `transaction.next()` takes a sequence number, and so counts a command as a change of the store.

from __future__ import annotations

import json

from zlib_ng.zlib_ng import crc32

from bleepstore.metadata import commands as c
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.rows import DELETE_INLINE

FIRST_ACCOUNT = "first_account"
"""Name of the row in ``notes`` with the canonical id of the root account."""


def forget_garbage(transaction: Transaction, command: c.ForgetGarbage) -> None:
    """Delete the garbage records of removed blobs, and the bytes of those that are inline."""
    transaction.next()
    db = transaction.connection
    blobs = [(blob,) for blob in command.blobs]

    # The bytes first: only the record proves that no object uses them. A blob without a record is kept.
    db.executemany(f"{DELETE_INLINE} AND EXISTS (SELECT 1 FROM garbage WHERE blob = ?1)", blobs)
    db.executemany("DELETE FROM garbage WHERE blob = ?", blobs)


def mend_inline(transaction: Transaction, command: MendInline) -> None:
    """Repair damaged or missing inline blobs with the bytes in the command. Intact blobs stay."""
    # Even if nothing is damaged here: all nodes must take the same numbers, although their damage differs.
    transaction.next()
    db = transaction.connection
    names = json.dumps([*command.blobs])
    in_command = "blob IN (SELECT value FROM json_each(?1))"

    query = f"SELECT blob, crc, CAST(data AS BLOB) FROM inline WHERE {in_command}"
    is_intact = {name: crc32(data or b"") == crc for name, crc, data in db.execute(query, (names,))}
    to_repair = {name for name in is_intact if not is_intact[name]}

    some_are_missing = len(is_intact) < len(command.blobs)
    if some_are_missing:
        # A missing blob is stored again only if a row still uses it. This query reads all versions.
        tables = ("current", "history", "segments")
        query = " UNION ".join(f"SELECT blob FROM {table} WHERE inline AND {in_command}" for table in tables)
        in_use = {name for (name,) in db.execute(query, (names,))}
        to_repair |= in_use - is_intact.keys()

    for name, data in command.blobs.items():
        if name in to_repair:
            db.execute("DELETE FROM inline WHERE blob = ?", (name,))
            transaction.put_inline(name, data)


def keep_account(transaction: Transaction, command: c.KeepAccount) -> str:
    """Record the id of the root account, unless one is recorded. Returns the recorded id."""
    # It takes no sequence number, so a store that had no other command still counts as new.
    db = transaction.connection
    db.execute("INSERT OR IGNORE INTO notes VALUES (?, ?)", (FIRST_ACCOUNT, command.account))
    (recorded,) = db.execute("SELECT value FROM notes WHERE name = ?", (FIRST_ACCOUNT,)).fetchone()
    return str(recorded)


def count_usage(transaction: Transaction, command: c.CountUsage) -> None:
    """Count the objects and bytes of a bucket again."""
    transaction.facts(command.bucket)  # refuses a missing bucket, before anything is changed
    transaction.next()
    transaction.usage.recount(command.bucket)


def add_overhead(transaction: Transaction, command: c.AddOverhead) -> None:
    """Record the overhead that a background task has counted, unless that count is obsolete."""
    was_recorded = transaction.usage.complete_overhead(command.bucket, command.since, command.bytes)
    if was_recorded:
        transaction.next()
