"""Commands of the server itself: ForgetGarbage, MendInline, KeepAccount, CountUsage and AddOverhead."""

from __future__ import annotations

import json

from zlib_ng.zlib_ng import crc32

from bleepstore.metadata import commands as c
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.rows import DELETE_INLINE

FIRST_ACCOUNT = "first_account"
"""Name of the row in ``notes`` with the canonical id of the first account."""


def forget_garbage(transaction: Transaction, command: c.ForgetGarbage) -> None:
    transaction.next()
    blobs = [(blob,) for blob in command.blobs]
    transaction.connection.executemany(
        f"{DELETE_INLINE} AND EXISTS (SELECT 1 FROM garbage WHERE blob = ?1)", blobs
    )
    transaction.connection.executemany("DELETE FROM garbage WHERE blob = ?", blobs)


def mend_inline(transaction: Transaction, command: MendInline) -> None:
    """It always counts as a change, because the other replicas may have no damage."""
    transaction.next()
    db = transaction.connection
    names = json.dumps([*command.blobs])
    wanted = "blob IN (SELECT value FROM json_each(?1))"
    query = f"SELECT blob, crc, CAST(data AS BLOB) FROM inline WHERE {wanted}"
    intact = {name: crc32(data or b"") == crc for name, crc, data in db.execute(query, (names,))}
    if len(intact) < len(command.blobs):  # this reads all versions
        tables = ("current", "history", "segments")
        query = " UNION ".join(f"SELECT blob FROM {one} WHERE inline AND {wanted}" for one in tables)
        intact = {name: False for (name,) in db.execute(query, (names,))} | intact
    for name, data in command.blobs.items():
        if intact.get(name) is False:
            db.execute("DELETE FROM inline WHERE blob = ?", (name,))
            transaction.put_inline(name, data)


def keep_account(transaction: Transaction, command: c.KeepAccount) -> str:
    db = transaction.connection
    db.execute("INSERT OR IGNORE INTO notes VALUES (?, ?)", (FIRST_ACCOUNT, command.account))
    (kept,) = db.execute("SELECT value FROM notes WHERE name = ?", (FIRST_ACCOUNT,)).fetchone()
    return str(kept)


def count_usage(transaction: Transaction, command: c.CountUsage) -> None:
    """Raises Refused NO_SUCH_BUCKET."""
    transaction.facts(command.bucket)
    transaction.next()
    transaction.usage.recount(command.bucket)


def add_overhead(transaction: Transaction, command: c.AddOverhead) -> None:
    if transaction.usage.complete_overhead(command.bucket, command.since, command.bytes):
        transaction.next()
