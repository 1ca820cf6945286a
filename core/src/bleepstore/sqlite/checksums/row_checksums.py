"""Keeps a checksum of each important row, and raises DamagedRow if rows and checksums differ.

SQLite notices a broken page, but not a changed value. So temporary triggers of the writing connection store
the checksum of each new row, and abort a statement that changes or deletes a damaged row. Code that decides
something by a row, or by the absence of a row, calls :func:`check`. Nothing here repairs a row.
"""

# The SQL calls a checksum `seal`, and these names are stored (see `ddl/checksum_tables.py`):
#
#   seal(...)       The function that computes the checksum of a row.
#   T_seals         The primary key and the checksum of each row of the table T.
#   seal_progress   One row. Its column `tables` says how many tables of CHECKSUMMED are *complete*, so that
#                   each of their rows has a checksum. Only these are checked. In a store of release
#                   0.5 or earlier, a background task completes one table after the other.
#
# A damaged primary key is out of order, and can hide intact rows. Which rows it hides depends on the search,
# and changes with each write. So a check must search as the read does, and no write to that table may come
# between the two.
#
# Releases up to 0.5 changed rows without updating their checksums. So checksums are *trusted* only while the
# text `state.gains` ends with a space, which each commit of these releases removed, and while none of them
# has restored the store. Without trust no table is complete, and the next writer replaces all checksums.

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
"""This value changes if a release covers other columns, or if Python computes different checksums."""
_RESTORED = f"coalesce(({LAST_RESTORE}), (SELECT seq > 1e15 FROM state))"
"""Each restore changes this value. A restore by release 0.4 left no note, but set ``seq`` to the time."""
TRUSTED = f"""SELECT tables FROM seal_progress, state WHERE form = {_FORM} AND restored = {_RESTORED}
    AND tables BETWEEN 0 AND {len(CHECKSUMMED)} AND gains GLOB '* ' AND counted = seq"""
"""Selects the number of complete tables. It gives no row if the checksums cannot be trusted."""
NEWEST = "bucket_id = ?1 AND key = ?2 ORDER BY seq DESC LIMIT 1"
"""The condition for the newest row of a key in ``history``."""

log = logging.getLogger("bleepstore.sqlite")


def checksummed_tables(database: sqlite3.Connection) -> list[str]:
    """The complete tables, in which each row must match its checksum. Raises sqlite3.Error."""
    count = _complete_table_count(database)
    if count is None:
        return []
    return list(CHECKSUMMED)[:count]


def _complete_table_count(database: sqlite3.Connection) -> int | None:
    """The number of complete tables; ``None`` if the checksums are missing or not trusted."""
    if not has_checksum_tables(database):
        return None
    row = database.execute(TRUSTED).fetchone()
    return None if row is None else int(row[0])


def has_checksum_tables(database: sqlite3.Connection) -> bool:
    return database.execute("SELECT 1 FROM sqlite_master WHERE name = 'seal_progress'").fetchone() is not None


def attach_empty_checksums(database: sqlite3.Connection) -> None:
    """Attach empty checksum tables, so that statements which name them run in a database without them.

    SQLite looks for a name in attached databases last. So the real tables are used as soon as they exist.
    """
    database.execute("ATTACH ':memory:' AS empty_seals")
    for statement in checksum_table_statements():
        database.execute(statement.replace("IF NOT EXISTS ", "empty_seals."))


def check(database: sqlite3.Connection, table: str, *key: Any) -> None:
    """Check the rows whose key begins with these values.

    Raises DamagedRow if a row is changed, is missing, or has no checksum.
    """
    check_where(database, table, _key_condition(table, len(key)), key)


def check_where(database: sqlite3.Connection, table: str, where: str, values: Any) -> None:
    """Run :func:`check` for a condition on key columns with numbered or named parameters.

    The condition may end with ORDER BY and LIMIT. A table that is not complete passes.
    """
    query = _comparison_query(table, where)
    try:
        (rows_match,) = database.execute(query, values).fetchone()
    except sqlite3.OperationalError:  # an older backup lacks tables and columns
        if table in checksummed_tables(database):
            raise
        return
    if rows_match or table not in checksummed_tables(database):
        return

    # Compare again, because the table may have become complete only after the first comparison.
    (rows_match,) = database.execute(query, values).fetchone()
    if not rows_match:
        raise DamagedRow(table)


def delete_all(database: sqlite3.Connection, table: str, *key: Any) -> None:
    """Delete the rows whose key begins with these values. Raises DamagedRow if a damaged key hides one."""
    database.execute(f"DELETE FROM {table} WHERE {_key_condition(table, len(key))}", key)
    check(database, table, *key)  # afterwards, because a row that was missed has left its checksum behind


def check_no_null(database: sqlite3.Connection, bucket: int, key: bytes) -> None:
    """Check that no damage hides a key's version with the id ``null`` in ``history``. Raises DamagedRow."""
    hidden_version = database.execute(HIDDEN_NULL, (bucket, key)).fetchone()
    if hidden_version is not None and "history" in checksummed_tables(database):
        raise DamagedRow("history")


def checked_rows(
    database: sqlite3.Connection, columns: str, table: str, where: str, values: Any
) -> list[Any]:
    """Select rows, and run :func:`check_where` with the same condition. Raises DamagedRow."""
    rows = database.execute(f"SELECT {columns} FROM {table} WHERE {where}", values).fetchall()
    check_where(database, table, where, values)
    return rows


@cache
def _key_condition(table: str, length: int) -> str:
    names = CHECKSUMMED[table].keys.split(", ")[:length]
    return " AND ".join(f"{name} = ?{number}" for number, name in enumerate(names, 1))


@lru_cache(maxsize=256)
def _comparison_query(table: str, where: str) -> str:
    """The query that says whether the selected rows match their checksums."""
    computed = f"SELECT seal({CHECKSUMMED[table].columns}) AS seal FROM {table} WHERE {where}"
    stored = f"SELECT seal FROM {table}_seals WHERE {where}"
    # A checksum also covers the key of its row. So it is enough to compare the sums, without a join.
    return f"SELECT (SELECT total(seal) FROM ({computed})) = (SELECT total(seal) FROM ({stored}))"


def begin_checksums(database: sqlite3.Connection) -> None:
    """Call :func:`maintain_checksums`. If the checksums are missing or not trusted, begin new ones."""
    if maintain_checksums(database):
        return
    attached = [name for _number, name, _file in database.execute("PRAGMA database_list")]
    if "empty_seals" in attached:  # with `attach_empty_checksums`, the caller chose to work without them
        return

    is_new_store = database.execute("SELECT seq FROM state").fetchone() == (0,)
    if has_checksum_tables(database) and not is_new_store:
        log.warning(
            "the metadata row checksums cannot be trusted, for example because an older release has run, so "
            "they are being recomputed; existing damage will not be detected"
        )

    complete_tables = len(CHECKSUMMED) if is_new_store else 0  # empty tables are complete
    with database:
        database.execute("BEGIN IMMEDIATE")
        for statement in checksum_table_statements():
            database.execute(statement)
        database.execute("DELETE FROM seal_progress")
        database.execute(
            f"INSERT INTO seal_progress (form, restored, tables, done) VALUES ({_FORM}, {_RESTORED}, ?, 0)",
            (complete_tables,),
        )
        database.execute("UPDATE state SET gains = rtrim(gains) || ' '")  # the mark of trust
    maintain_checksums(database)


def maintain_checksums(database: sqlite3.Connection) -> bool:
    """Create the triggers for this connection, if the checksums are trusted. Returns whether it has them.

    Call it before the first change, which would otherwise look like damage. Raises sqlite3.Error.
    """
    trigger = database.execute("SELECT 1 FROM sqlite_temp_master WHERE name = 'current_inserted'").fetchone()
    if trigger is not None:
        return True

    database.create_function("seal", -1, row_checksum, deterministic=True)  # first, because TRUSTED calls it
    is_trusted = _complete_table_count(database) is not None
    if not is_trusted:
        return False

    database.execute("PRAGMA recursive_triggers = ON")  # otherwise REPLACE deletes a row without the trigger
    database.execute("SAVEPOINT triggers")
    for statement in _triggers():
        database.execute(statement)
    database.execute("RELEASE triggers")
    database.execute("PRAGMA shrink_memory")  # the pages of a new database would stay in the cache
    return True


def _triggers() -> Iterator[str]:
    for position, (table, covered) in enumerate(CHECKSUMMED.items()):
        columns = covered.columns.split(", ")  # the key columns come first
        new_key = ", ".join(f"NEW.{name}" for name in columns[: covered.width])
        new_row = ", ".join(f"NEW.{name}" for name in columns)
        old_row = ", ".join(f"OLD.{name}" for name in columns)
        is_complete = f"(SELECT tables > {position} FROM seal_progress)"
        fail = f"RAISE(ABORT, '{MISMATCH.format(table)}')"

        # If a new row already has a checksum, an earlier row with its key is lost or hidden.
        add = f"""INSERT INTO {table}_seals ({covered.keys}, seal)
            VALUES ({new_key}, seal({new_row}))
            ON CONFLICT ({covered.keys}) DO UPDATE SET seal = iif({is_complete}, {fail}, excluded.seal);"""
        # If no checksum is deleted, the old row did not match it.
        remove = f"""DELETE FROM {table}_seals WHERE {covered.same_key("OLD")} AND seal = seal({old_row});
            SELECT {fail} WHERE changes() = 0 AND {is_complete};"""

        for name, event, body in (
            ("inserted", "INSERT", add),
            ("updated", f"UPDATE OF {covered.columns}", remove + add),
            ("deleted", "DELETE", remove),
        ):
            yield f"CREATE TEMP TRIGGER {table}_{name} AFTER {event} ON main.{table} BEGIN {body} END"


def trust_restore(database: sqlite3.Connection) -> None:
    """Keep the checksums trusted after a restore whose connection has called :func:`maintain_checksums`."""
    database.execute(f"UPDATE seal_progress SET restored = {_RESTORED}")
