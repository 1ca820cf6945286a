"""Lets a command that works through many rows skip the damaged ones.

Only a single server does so. A node of a cluster must get the same result as the others, so it fails, and
takes their database.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from pathlib import Path

from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check
from bleepstore.sqlite.integrity import is_damage, record_damage


def is_intact(transaction: Transaction, tables: Sequence[str], *key: object) -> bool:
    """Whether the rows with this key fit their checksums. If not, it records the problem or raises."""
    db = transaction.connection
    try:
        for table in tables:
            check(db, table, *key)
    except sqlite3.Error as error:
        if transaction.applied or not is_damage(error):
            raise
        record_damage(Path(db.execute("PRAGMA database_list").fetchone()[2]), error)
        return False
    return True
