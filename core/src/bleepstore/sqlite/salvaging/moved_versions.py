"""The rows of a backup in the forms that they may have now, for a comparison with seals."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator

from bleepstore.sqlite.salvaging.checked_rows import CheckedRows
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.sqlite.salvaging.readable_rows import TableRows
from bleepstore.sqlite.salvaging.table_shapes import Row

_NEXT_TIMES = """SELECT modified FROM current WHERE bucket_id = ?1 AND key = ?2 UNION ALL SELECT * FROM (
    SELECT modified FROM history WHERE bucket_id = ?1 AND key = ?2 AND seq > ?3 ORDER BY seq LIMIT 1)"""


def saved_forms(table: CheckedRows, backup: PageTrees, new: sqlite3.Connection) -> Iterator[Row]:
    """A version may have moved between ``current`` and ``history``. ``new`` has the intact rows of both."""
    name = table.shape.name
    yield from TableRows(backup, name).decoded()
    if name == "current":
        yield from TableRows(backup, "history").decoded()
    for source in ("current", "history") if name == "history" else ():
        for row in TableRows(backup, source).decoded():
            if any(table.missing(*(key := table.shape.key(row)))):
                # ``since`` is the time at which the next version was written.
                times = new.execute(_NEXT_TIMES, (row["bucket_id"], row["key"], row["seq"])).fetchall()
                for (since,) in (*times, (table.damaged.get(key, {}).get("since"),)):
                    yield {"marker": 0, **row, "since": since}
