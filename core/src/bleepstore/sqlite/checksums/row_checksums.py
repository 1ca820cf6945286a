"""Keeps the seals of rows up to date, and compares rows with them. See ``checksum_tables``.

Temporary triggers of the writing connection seal each new row, and refuse to change or delete a damaged one.
Code that decides something by a row, or by the absence of a row, calls :func:`check`. A damaged key is out of
order, and which rows it hides depends on the search and changes with each write. So a check must search as
the read does, and no write to that table may come between the two.

Older releases change rows without their seals. So seals are trusted only while ``state.gains`` ends with a
space, which each commit of an older release removes, and while no older release has restored the store.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator
from functools import cache, lru_cache
from typing import Any

from bleepstore.sqlite.checksums.damaged_values import MISMATCH, DamagedRow
from bleepstore.sqlite.ddl.checksum_tables import (
    CHECKSUMMED,
    CoveredColumns,
    checksum_table_statements,
    row_checksum,
)
from bleepstore.sqlite.restore_notes import LAST_RESTORE
from bleepstore.sqlite.rows import HIDDEN_NULL

# Stores have a checksum of this text, so it keeps the name that the class had in release 0.6.
_LAYOUT = repr(CHECKSUMMED).replace(CoveredColumns.__name__, "Sealed")
_FORM = f"seal({row_checksum(_LAYOUT)}, NULL, -1, 0.5, x'00ff', 'é' || char(0) || 'a')"
"""This value changes if a release seals other columns, or if Python gives another seal to the same row."""
_RESTORED = f"coalesce(({LAST_RESTORE}), (SELECT seq > 1e15 FROM state))"
"""Each restore changes this value. A restore by release 0.4 leaves no note, but sets ``seq`` to the time."""
TRUSTED = f"""SELECT tables FROM seal_progress, state WHERE form = {_FORM} AND restored = {_RESTORED}
    AND tables BETWEEN 0 AND {len(CHECKSUMMED)} AND gains GLOB '* ' AND counted = seq"""
"""The number of sealed tables. No row: no seal can be trusted."""
NEWEST = "bucket_id = ?1 AND key = ?2 ORDER BY seq DESC LIMIT 1"
"""The condition for the newest row of a key in ``history``."""

log = logging.getLogger("bleepstore.sqlite")


def checksummed_tables(database: sqlite3.Connection) -> list[str]:
    """The tables in which each row must fit its seal. Raises sqlite3.Error."""
    return [*CHECKSUMMED][: _trusted(database) or 0]


def _trusted(database: sqlite3.Connection) -> int | None:
    """The number of sealed tables; ``None`` if no seal can be trusted."""
    row = database.execute(TRUSTED).fetchone() if has_checksum_tables(database) else None
    return None if row is None else int(row[0])


def has_checksum_tables(database: sqlite3.Connection) -> bool:
    return database.execute("SELECT 1 FROM sqlite_master WHERE name = 'seal_progress'").fetchone() is not None


def attach_empty_checksums(database: sqlite3.Connection) -> None:
    """Let the statements that name the tables of seals run in a database that lacks them.

    SQLite looks for a name in attached databases last. So the real tables are used as soon as they exist.
    """
    database.execute("ATTACH ':memory:' AS empty_seals")
    for statement in checksum_table_statements():
        database.execute(statement.replace("IF NOT EXISTS ", "empty_seals."))


def check(database: sqlite3.Connection, table: str, *key: Any) -> None:
    """Raises DamagedRow if a row whose key begins with these values is changed, missing or foreign."""
    check_where(database, table, _key_condition(table, len(key)), key)


def check_where(database: sqlite3.Connection, table: str, where: str, values: Any) -> None:
    """Run :func:`check` for a condition on key columns with numbered or named parameters.

    The condition may end with ORDER BY and LIMIT. A table that is not sealed yet passes.
    """
    query = _comparison(table, where)
    try:
        if database.execute(query, values).fetchone()[0]:
            return
    except sqlite3.OperationalError:  # an older backup lacks tables and columns
        if table in checksummed_tables(database):
            raise
        return
    # The table may have got its last seals since the first comparison.
    if table in checksummed_tables(database) and not database.execute(query, values).fetchone()[0]:
        raise DamagedRow(table)


def delete_all(database: sqlite3.Connection, table: str, *key: Any) -> None:
    """Delete the rows whose key begins with these values. Raises DamagedRow if a damaged key hides one."""
    database.execute(f"DELETE FROM {table} WHERE {_key_condition(table, len(key))}", key)
    check(database, table, *key)


def check_no_null(database: sqlite3.Connection, bucket: int, key: bytes) -> None:
    """Raises DamagedRow if damage may be the reason why ``history`` has no version ``null`` of a key."""
    values = bucket, key
    if database.execute(HIDDEN_NULL, values).fetchone() and "history" in checksummed_tables(database):
        raise DamagedRow("history")


def checked_rows(
    database: sqlite3.Connection, columns: str, table: str, where: str, values: Any
) -> list[Any]:
    """Select rows by a condition for :func:`check_where`. Raises DamagedRow."""
    rows = database.execute(f"SELECT {columns} FROM {table} WHERE {where}", values).fetchall()
    check_where(database, table, where, values)
    return rows


@cache
def _key_condition(table: str, length: int) -> str:
    names = CHECKSUMMED[table].keys.split(", ")[:length]
    return " AND ".join(f"{name} = ?{number}" for number, name in enumerate(names, 1))


@lru_cache(maxsize=256)
def _comparison(table: str, where: str) -> str:
    """A seal also covers the key. So equal sums mean equal rows, and no join is needed."""
    rows = f"SELECT seal({CHECKSUMMED[table].columns}) AS seal FROM {table} WHERE {where}"
    seals = f"SELECT seal FROM {table}_seals WHERE {where}"
    return f"SELECT (SELECT total(seal) FROM ({rows})) = (SELECT total(seal) FROM ({seals}))"


def begin_checksums(database: sqlite3.Connection) -> None:
    """Call :func:`maintain_checksums`. If the seals are missing or not trusted, begin new ones.

    It does nothing after :func:`attach_empty_checksums`.
    """
    if maintain_checksums(database) or "empty_seals" in (
        row[1] for row in database.execute("PRAGMA database_list")
    ):
        return
    is_new = database.execute("SELECT seq FROM state").fetchone() == (0,)
    if has_checksum_tables(database) and not is_new:
        log.warning(
            "the checksums of the metadata's rows cannot be trusted, for example because an older release "
            "has run, so the rows get new ones; damage from before now is not found"
        )
    with database:
        database.execute("BEGIN IMMEDIATE")
        for statement in checksum_table_statements():
            database.execute(statement)
        database.execute("DELETE FROM seal_progress")
        database.execute(
            f"INSERT INTO seal_progress (form, restored, tables, done) VALUES ({_FORM}, {_RESTORED}, ?, 0)",
            (len(CHECKSUMMED) if is_new else 0,),
        )
        database.execute("UPDATE state SET gains = rtrim(gains) || ' '")
    maintain_checksums(database)


def maintain_checksums(database: sqlite3.Connection) -> bool:
    """Make this connection seal its changes, if the database has trusted seals. Returns whether it has.

    Call it before the first change. Raises sqlite3.Error.
    """
    if database.execute("SELECT 1 FROM sqlite_temp_master WHERE name = 'current_inserted'").fetchone():
        return True
    database.create_function("seal", -1, row_checksum, deterministic=True)
    if _trusted(database) is None:
        return False
    database.execute("PRAGMA recursive_triggers = ON")  # else REPLACE deletes a row without the trigger
    database.execute("SAVEPOINT triggers")
    for statement in _triggers():
        database.execute(statement)
    database.execute("RELEASE triggers")
    database.execute("PRAGMA shrink_memory")  # the pages of a new database would stay in the cache
    return True


def _triggers() -> Iterator[str]:
    for number, (table, sealed) in enumerate(CHECKSUMMED.items()):
        columns = sealed.columns.split(", ")
        is_sealed = f"(SELECT tables > {number} FROM seal_progress)"
        new = [f"NEW.{name}" for name in columns]
        old = ", ".join(f"OLD.{name}" for name in columns)
        fail = f"RAISE(ABORT, '{MISMATCH.format(table)}')"
        add = f"""INSERT INTO {table}_seals ({sealed.keys}, seal)
            VALUES ({", ".join(new[: sealed.width])}, seal({", ".join(new)}))
            ON CONFLICT ({sealed.keys}) DO UPDATE SET seal = iif({is_sealed}, {fail}, excluded.seal);"""
        remove = f"""DELETE FROM {table}_seals WHERE {sealed.same_key("OLD")} AND seal = seal({old});
            SELECT {fail} WHERE changes() = 0 AND {is_sealed};"""
        for name, event, body in (
            ("inserted", "INSERT", add),
            ("updated", f"UPDATE OF {sealed.columns}", remove + add),
            ("deleted", "DELETE", remove),
        ):
            yield f"CREATE TEMP TRIGGER {table}_{name} AFTER {event} ON main.{table} BEGIN {body} END"


def trust_restore(database: sqlite3.Connection) -> None:
    """Record that the last restore was sealed: its connection has called :func:`maintain_checksums`."""
    database.execute(f"UPDATE seal_progress SET restored = {_RESTORED}")
