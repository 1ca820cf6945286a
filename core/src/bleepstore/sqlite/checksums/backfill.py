"""The command FillChecksums, which adds checksums to some of the rows that have none."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass
from typing import Any

from bleepstore.metadata.commands import Command
from bleepstore.sqlite.checksums.damaged_values import any_text
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED, key_order

ROWS = 300
"""Rows of one step."""
UNFINISHED = f"SELECT done, total FROM seal_progress WHERE tables < {len(CHECKSUMMED)}"
"""Selects how many rows got a checksum, and their total at the start or NULL. No row: all are complete."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class FillChecksums(Command):
    """Add the checksums of the next rows. It changes no row of the store, so no replicated log has it."""

    is_short = True  # in a thread, each checksum would wait for the interpreter lock

    total: int | None = None
    """The number of rows in all tables, if it has been counted."""


def fill_checksums(database: sqlite3.Connection, command: FillChecksums) -> None:
    tables, *cursor = database.execute("SELECT tables, k1, k2, k3, k4 FROM seal_progress").fetchone()
    left = ROWS
    done = 0
    for table in [*CHECKSUMMED][tables:]:
        covered = CHECKSUMMED[table]
        if cursor[0] is None and (left := left - _delete_old_checksums(database, table, left)) == 0:
            break
        with any_text(database):
            rows = _next_rows(database, table, cursor[: covered.width], left)
        marks = [f"?{number}" for number in range(1, covered.columns.count(",") + 2)]
        # The triggers have added the checksums of the rows that were written in the meantime.
        values = f"{', '.join(marks[: covered.width])}, seal({', '.join(marks)})"
        insert = f"INSERT OR IGNORE INTO {table}_seals ({covered.keys}, seal) VALUES ({values})"
        database.executemany(insert, rows)
        left, done = left - len(rows), done + len(rows)
        if left == 0:
            cursor = [*rows[-1][: covered.width], None, None, None][:4]
            break
        tables, cursor = tables + 1, [None] * 4
    database.execute(
        "UPDATE seal_progress SET tables = ?, done = done + ?, total = coalesce(?, total), "
        "k1 = ?, k2 = ?, k3 = ?, k4 = ?",
        (tables, done, command.total, *cursor),
    )


def _delete_old_checksums(database: sqlite3.Connection, table: str, limit: int) -> int:
    keys = CHECKSUMMED[table].keys
    return database.execute(
        f"DELETE FROM {table}_seals WHERE ({keys}) IN (SELECT {keys} FROM {table}_seals LIMIT ?)", (limit,)
    ).rowcount


def _next_rows(database: sqlite3.Connection, table: str, cursor: list[Any], limit: int) -> list[Any]:
    covered = CHECKSUMMED[table]
    ranges: list[tuple[str, list[Any]]]
    if cursor[0] is None:
        ranges = [("TRUE", [])]
    elif table == "history":  # its last key column descends
        ranges = [
            ("bucket_id = ? AND key = ? AND seq < ?", cursor),
            ("(bucket_id, key) > (?, ?)", cursor[:2]),
        ]
    else:
        ranges = [(f"({covered.keys}) > ({', '.join('?' * covered.width)})", cursor)]
    rows: list[Any] = []
    for where, values in ranges:
        query = f"SELECT {covered.columns} FROM {table} WHERE {where} ORDER BY {key_order(table)} LIMIT ?"
        rows += database.execute(query, (*values, limit - len(rows)))
    return rows
