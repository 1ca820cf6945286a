"""Reads the checksums of a damaged database from its pages. See ``checksum_tables``.

The names of tables, columns and SQL functions call a checksum a "seal".
"""

from __future__ import annotations

import contextlib
import sqlite3
from collections.abc import Iterator
from operator import attrgetter
from typing import NamedTuple

from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import row_checksum
from bleepstore.sqlite.salvaging.page_trees import PageTrees, Piece
from bleepstore.sqlite.salvaging.readable_rows import FIRST, LAST, Entry, Gap, TableRows
from bleepstore.sqlite.salvaging.table_shapes import CHECKSUM_PROGRESS, Key, Shape
from bleepstore.sqlite.salvaging.tree_pages import Cell, TreePage


def trusted_tables(trees: PageTrees) -> list[str]:
    """The tables whose checksums a server would trust."""
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.create_function("seal", -1, row_checksum)
        for name in ("state", "notes", CHECKSUM_PROGRESS.name):
            table = TableRows(trees, name)
            columns = [column.name for column in table.shape.columns]
            database.execute(f"CREATE TABLE {name} ({', '.join(columns)})")
            database.executemany(f"INSERT INTO {name} VALUES (:{', :'.join(columns)})", table.rows())
        return checksummed_tables(database)


class StoredChecksum(NamedTuple):
    key: Key
    value: int
    is_doubtful: bool
    """Its page is damaged, so it can confirm a row, but does not prove that a row is damaged or missing."""


class StoredChecksums(TableRows):
    """The checksums of a table that no row has matched yet. They are in the attached database ``work``."""

    def __init__(self, trees: PageTrees, shape: Shape, database: sqlite3.Connection, name: str) -> None:
        super().__init__(trees, f"{shape.name}_seals")
        self._db = database
        self._table = f"work.{name}"
        names = [f"k{number}" for number in range(len(shape.key_columns) or 1)]
        self._of_key = " AND ".join(f"{name} = ?" for name in names)
        self._width = len(names)
        columns = f"{', '.join(names)}, seal"
        database.execute(
            f"CREATE TABLE {self._table} ({columns}, is_doubtful, PRIMARY KEY ({columns})) WITHOUT ROWID"
        )
        self._insert = f"INSERT OR REPLACE INTO {self._table} VALUES ({'?, ' * len(names)}?, ?)"
        self._delete = f"DELETE FROM {self._table} WHERE {self._of_key} AND seal = ?"
        self._has_all = self._tree.is_reached and not trees.file.has_lost_commits
        """Whether each cell of the tree has given a checksum of this table."""
        # After lost commits, the pages of rows and of checksums may be from different times.
        values = self._read(all_doubtful=trees.file.has_lost_commits)
        self.count = database.executemany(self._insert, values).rowcount
        self.has_doubtful = any(stored.is_doubtful for stored in self.left()) if self.gaps else False
        self.gaps.sort(key=attrgetter("after"))

    def _read(self, *, all_doubtful: bool) -> Iterator[Key]:
        tree = self._tree
        last = FIRST
        is_open = False
        has_holes = bool(tree.unplaced) or not tree.is_reached  # otherwise pieces are only out of order
        for piece in tree.unplaced:
            yield from ((*key, value, True) for key, value in self._of_piece(piece)[0])
        for index, piece in enumerate(tree.pieces):
            checksums, is_damaged = self._of_piece(piece)
            is_doubtful = all_doubtful or is_damaged
            is_open = is_open or is_doubtful or (has_holes and tree.is_open(index))
            for key, value in checksums:
                yield (*key, value, is_doubtful)
                if not is_doubtful:
                    self.gaps += [Gap(last, key)] if is_open else []
                    last = key
                    is_open = False
        if is_open or all_doubtful or (has_holes and tree.is_open(len(tree.pieces))):
            self.gaps.append(Gap(last, LAST))

    def _of_piece(self, piece: Piece) -> tuple[list[tuple[Key, int]], bool]:
        """The keys and values of its checksums, and whether it is visibly damaged."""
        entries = list(self._entries(piece, self._decode))
        checksums = [(entry.key[: self._width], entry.row["seal"]) for entry in entries if entry]
        self._has_all = self._has_all and None not in entries
        return checksums, None in entries

    def _decode(self, page: TreePage, cell: Cell) -> Iterator[Entry | None]:
        """Decode a checksum. A key that is not UTF-8 shows damage, but the value can still confirm a row."""
        (entry,) = super()._decode(page, cell)
        yield entry
        if entry is None and (values := page.record(cell)) is not None:
            valid = [_with_valid_text(value) for value in values]
            if row := self.shape.row(valid, cell.rowid):
                yield Entry(self.shape.key(row), row)

    def drop_foreign(self) -> None:
        """Drop the checksums of each unplaced leaf that no row has matched. It may be another table's."""
        for piece in self._tree.unplaced:
            checksums, _ = self._of_piece(piece)
            if len(checksums) > 1 and all(
                StoredChecksum(key, value, True) in self.left(*key) for key, value in checksums
            ):
                self._has_all = False
                self._db.executemany(self._delete, ((*key, value) for key, value in checksums))

    def close_gaps(self) -> None:
        """Forget the gaps if all checksums were read and each has its row.

        The gaps then come only from keys that are out of order.
        """
        if self._has_all and not any(self.left()):
            self.gaps.clear()

    def take(self, key: Key, value: int) -> bool:
        """Remove a checksum. Returns whether it existed."""
        return self._db.execute(self._delete, (*key, value)).rowcount > 0

    def put(self, checksum: StoredChecksum) -> None:
        self._db.execute(self._insert, (*checksum.key, checksum.value, checksum.is_doubtful))

    def left(self, *prefix: object) -> Iterator[StoredChecksum]:
        """The checksums whose keys begin with these values."""
        where = " AND ".join([*(f"k{number} = ?" for number in range(len(prefix))), "TRUE"])
        rows = self._db.execute(f"SELECT * FROM {self._table} WHERE {where}", prefix)
        return (StoredChecksum(row[:-2], *row[-2:]) for row in rows)

    def drop_doubtful(self) -> None:
        self._db.execute(f"DELETE FROM {self._table} WHERE is_doubtful")


def _with_valid_text(value: object) -> object:
    return (
        type(value)(value.decode(errors="replace").encode())
        if isinstance(value, bytes | bytearray)
        else value
    )
