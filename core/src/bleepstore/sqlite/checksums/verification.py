"""Compares all rows with their checksums, for scrub, backups and the nodes of a cluster."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Iterator
from typing import Any

from bleepstore.sqlite.checksums.damaged_values import MAX_FINDINGS
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.checksums.row_descriptions import DamagedKey, describe_rows
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED, fits
from bleepstore.sqlite.statement_threads import in_thread

ROWS = 300
"""Rows of one step."""


def find_damaged_rows(database: sqlite3.Connection) -> list[str]:
    """The first findings. Raises sqlite3.Error."""
    damaged: list[DamagedKey] = []
    for _ in _steps(database, CHECKSUMMED, damaged, MAX_FINDINGS):
        pass
    return describe_rows(database, damaged)


async def find_damaged_rows_in_steps(
    database: sqlite3.Connection, tables: Collection[str] = CHECKSUMMED.keys(), limit: int = MAX_FINDINGS
) -> list[str]:
    """Compare between a server's requests. In a thread, each row would wait for the interpreter lock."""
    damaged: list[DamagedKey] = []
    for _ in _steps(database, tables, damaged, limit):
        await asyncio.sleep(0)
    return await in_thread(database, describe_rows, database, damaged) if damaged else []


def _steps(
    database: sqlite3.Connection, tables: Collection[str], damaged: list[DamagedKey], limit: int
) -> Iterator[None]:
    """Compare the tables in steps, and add to ``damaged`` until it has ``limit`` rows."""
    before, database.text_factory = database.text_factory, _text_or_bytes
    try:
        for table in checksummed_tables(database):
            if table in tables and len(damaged) < limit:
                yield from _steps_of_table(database, table, damaged, limit - len(damaged))
    finally:
        database.text_factory = before


def _text_or_bytes(text: bytes) -> str | bytes:
    # Requests fail on invalid text. So it must match no checksum, even if it is older than the checksum.
    try:
        return text.decode()
    except UnicodeDecodeError:
        return text


def _steps_of_table(
    database: sqlite3.Connection, table: str, damaged: list[DamagedKey], limit: int
) -> Iterator[None]:
    covered = CHECKSUMMED[table]
    changed = list[Any]()
    orphans = list[Any]()
    stored = f"SELECT seal FROM {table}_seals WHERE {covered.same_key('t')}"
    cursor = database.execute(f"SELECT {covered.columns}, ({stored}) FROM {table} t")
    while len(changed) < limit and (rows := cursor.fetchmany(ROWS)):
        changed += [row for row in rows if not fits(row[:-1], row[-1])]
        yield
    present = f"SELECT 1 FROM {table} WHERE {covered.same_key('s')}"
    cursor = database.execute(f"SELECT {covered.keys}, seal, EXISTS ({present}) FROM {table}_seals s")
    while len(orphans) < limit and (rows := cursor.fetchmany(ROWS)):
        orphans += [row[:-1] for row in rows if not row[-1]]
        yield
    cursor.close()
    keys = []
    for row in changed[:limit]:
        key = row[: covered.width]
        # A flipped bit in a key leaves a row without a checksum, and a checksum without a row. That checksum
        # has the true key.
        for orphan in orphans[:MAX_FINDINGS]:
            if fits(row[:-1], orphan[-1]):
                orphans.remove(orphan)
                break
            if fits((*orphan[:-1], *row[covered.width : -1]), orphan[-1]):
                key = orphan[:-1]
                orphans.remove(orphan)
                break
        keys.append(DamagedKey(table, key, is_missing=False))
    damaged += [*keys, *(DamagedKey(table, orphan[:-1], is_missing=True) for orphan in orphans)][:limit]
