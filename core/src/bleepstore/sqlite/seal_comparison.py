"""Compares all rows with their seals, for scrub, backups and the nodes of a cluster."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Collection, Iterator
from typing import Any

from bleepstore.sqlite.integrity import MAX_FINDINGS, MISMATCH, any_text
from bleepstore.sqlite.seal_tables import SEALED, fits
from bleepstore.sqlite.seals import sealed_tables

ROWS = 300
"""Rows of one step."""


def find_damaged_rows(database: sqlite3.Connection) -> list[str]:
    """The first findings. Raises sqlite3.Error."""
    findings: list[str] = []
    for step in _steps(database, SEALED):
        if len(findings := findings + step) >= MAX_FINDINGS:
            break
    return findings[:MAX_FINDINGS]


async def find_damaged_rows_in_steps(
    database: sqlite3.Connection, tables: Collection[str] = SEALED.keys()
) -> list[str]:
    """The same between a server's requests. In a thread, each row would wait for the interpreter lock."""
    findings: list[str] = []
    for step in _steps(database, tables):
        if len(findings := findings + step) >= MAX_FINDINGS:
            break
        await asyncio.sleep(0)
    return findings[:MAX_FINDINGS]


def _steps(database: sqlite3.Connection, tables: Collection[str]) -> Iterator[list[str]]:
    with any_text(database):
        for table in sealed_tables(database):
            if table in tables:
                yield from _steps_of_table(database, table)


def _steps_of_table(database: sqlite3.Connection, table: str) -> Iterator[list[str]]:
    sealed = SEALED[table]
    stored = f"SELECT seal FROM {table}_seals WHERE {sealed.same_key('t')}"
    cursor = database.execute(f"SELECT {sealed.columns}, ({stored}) FROM {table} t")
    while rows := cursor.fetchmany(ROWS):
        keys = [row[: sealed.width] for row in rows if not fits(row[:-1], row[-1])]
        yield [f"{_describe(database, table, key)}: {MISMATCH.format(table)}" for key in keys]
    present = f"SELECT 1 FROM {table} WHERE {sealed.same_key('s')}"
    cursor = database.execute(f"SELECT {sealed.keys}, EXISTS ({present}) FROM {table}_seals s")
    while rows := cursor.fetchmany(ROWS):
        keys = [row[:-1] for row in rows if not row[-1]]
        yield [f"{_describe(database, table, key)}: its row in the table {table} is missing" for key in keys]


def _describe(database: sqlite3.Connection, table: str, key: tuple[Any, ...]) -> str:
    """The bucket and the name of the object, document or user that a row belongs to, or else its key."""
    values = dict(zip(SEALED[table].keys.split(", "), key, strict=True))
    if "list" in values:
        return f"the parts of list {values['list']}"
    names = [values[name] for name in ("key", "name") if name in values] or [*key]
    query = "SELECT name FROM buckets WHERE id = ?"
    names[:0] = database.execute(query, (values.get("bucket_id"),)).fetchone() or ()
    text = "/".join(name.decode(errors="replace") if isinstance(name, bytes) else str(name) for name in names)
    return text if text.isprintable() else repr(text)
