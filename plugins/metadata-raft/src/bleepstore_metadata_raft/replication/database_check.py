"""Checks a whole database for damage, while the server answers requests."""

from __future__ import annotations

import contextlib
import sqlite3
from collections.abc import Collection
from pathlib import Path

from bleepstore.sqlite.checksums.verification import find_damaged_rows_in_steps
from bleepstore.sqlite.integrity import find_broken_structure, is_damage
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.statement_threads import in_thread


class DamageFound(sqlite3.DatabaseError):
    """A finding of a check, in the form that ``is_damage`` accepts."""

    sqlite_errorcode = sqlite3.SQLITE_CORRUPT


async def check_database(database: Path) -> None:
    """Read the whole file. Raises sqlite3.Error, also for the first damage."""
    try:
        with contextlib.closing(connect(database, read_only=True)) as connection:
            findings = await in_thread(connection, find_broken_structure, connection)
            findings = findings or await find_damaged_rows_in_steps(connection)
    except UnicodeDecodeError:  # the message of SQLite quotes a damaged schema
        findings = ["the schema is malformed"]
    if findings:
        raise DamageFound(findings[0])


async def check_tables(database: Path, tables: Collection[str]) -> None:
    """Compare only the rows of these tables with their checksums. Raises sqlite3.Error."""
    with contextlib.closing(connect(database, read_only=True)) as connection:
        if findings := await find_damaged_rows_in_steps(connection, tables):
            raise DamageFound(findings[0])


async def is_damaged(database: Path) -> bool:
    try:
        await check_database(database)
    except sqlite3.Error as error:
        return is_damage(error)
    return False
