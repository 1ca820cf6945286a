"""Ranges of keys in tables with checksums."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from typing import Any, NamedTuple, TypeAlias

from bleepstore.sqlite.checksums.damaged_values import any_text
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.integrity import is_damage

Key: TypeAlias = tuple[Any, ...]
LAST_TEXT = "\U0010ffff"


class KeyRange(NamedTuple):
    """The rows of some tables from the key ``first`` to the key ``last``."""

    tables: Sequence[str]
    columns: str
    """Key columns of these tables, separated by ``, ``."""
    first: Key
    last: Key

    @classmethod
    def of_bucket(cls, tables: Sequence[str], bucket: int, prefix: str, after: str) -> KeyRange:
        """The keys of objects with a prefix. No key has the byte 255."""
        first = max(prefix.encode(), after.encode() + b"\0" if after else b"")
        return cls(tables, "bucket_id, key", (bucket, first), (bucket, prefix.encode() + b"\xff"))

    @property
    def condition(self) -> str:
        """The SQL condition for the range. Its parameters are :attr:`values`."""
        marks = [f"?{number + 1}" for number in range(len(self.values))]
        width = len(self.first)
        return f"({self.columns}) BETWEEN ({', '.join(marks[:width])}) AND ({', '.join(marks[width:])})"

    @property
    def values(self) -> Key:
        return *self.first, *self.last

    def limited(self, limit: int, table: str = "") -> str:
        order = f"{self.columns}, seq DESC" if table == "history" else self.columns
        return f"{self.condition} ORDER BY {order} LIMIT {limit}"

    def after(self, key: Key) -> KeyRange:
        """The rest of the range. The last column must be a text or bytes."""
        return self._replace(first=(*key[:-1], key[-1] + ("\0" if isinstance(key[-1], str) else b"\0")))

    def keys(self, db: sqlite3.Connection, limit: int) -> list[Key]:
        """The first keys that have a row or a checksum."""
        checksummed = checksummed_tables(db)
        types = [*map(type, self.first)]
        keys = set[Key]()
        with any_text(db):
            for table in (*self.tables, *(f"{table}_seals" for table in self.tables if table in checksummed)):
                query = f"SELECT DISTINCT {self.columns} FROM {table} WHERE {self.limited(limit)}"
                try:
                    keys.update(key for key in db.execute(query, self.values) if [*map(type, key)] == types)
                except sqlite3.Error as error:  # a malformed row: the other table of the pair has the keys
                    if not is_damage(error) or table.removesuffix("_seals") not in checksummed:
                        raise
        return sorted(key for key in keys if self.first <= key <= self.last)[:limit]
