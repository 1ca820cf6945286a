"""Reads the seals of a damaged database from its pages. See ``checksum_tables``."""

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
from bleepstore.sqlite.salvaging.table_shapes import SEAL_PROGRESS, Key, Shape
from bleepstore.sqlite.salvaging.tree_pages import Cell, TreePage


def trusted_tables(trees: PageTrees) -> list[str]:
    """The tables whose seals a server would trust."""
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.create_function("seal", -1, row_checksum)
        for name in ("state", "notes", SEAL_PROGRESS.name):
            table = TableRows(trees, name)
            columns = [column.name for column in table.shape.columns]
            database.execute(f"CREATE TABLE {name} ({', '.join(columns)})")
            database.executemany(f"INSERT INTO {name} VALUES (:{', :'.join(columns)})", table.rows())
        return checksummed_tables(database)


class Seal(NamedTuple):
    key: Key
    value: int
    is_doubtful: bool
    """Its page is damaged, so it can confirm a row, but does not prove that a row is damaged or missing."""


class StoredChecksums(TableRows):
    """The seals of a table that no row has matched yet. They are in the attached database ``work``."""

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
        """Whether each cell of the tree has given a seal of this table."""
        # After lost commits, the pages of rows and of seals may be from different times.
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
            seals, is_damaged = self._of_piece(piece)
            is_doubtful = all_doubtful or is_damaged
            is_open = is_open or is_doubtful or (has_holes and tree.is_open(index))
            for key, value in seals:
                yield (*key, value, is_doubtful)
                if not is_doubtful:
                    self.gaps += [Gap(last, key)] if is_open else []
                    last = key
                    is_open = False
        if is_open or all_doubtful or (has_holes and tree.is_open(len(tree.pieces))):
            self.gaps.append(Gap(last, LAST))

    def _of_piece(self, piece: Piece) -> tuple[list[tuple[Key, int]], bool]:
        """The keys and values of its seals, and whether it is visibly damaged."""
        entries = list(self._entries(piece, self._decode))
        seals = [(entry.key[: self._width], entry.row["seal"]) for entry in entries if entry]
        self._has_all = self._has_all and None not in entries
        return seals, None in entries

    def _decode(self, page: TreePage, cell: Cell) -> Iterator[Entry | None]:
        """A seal whose key is not UTF-8 shows damage, but its value can still confirm a row."""
        (entry,) = super()._decode(page, cell)
        yield entry
        if entry is None and (values := page.record(cell)) is not None:
            valid = [_with_valid_text(value) for value in values]
            if row := self.shape.row(valid, cell.rowid):
                yield Entry(self.shape.key(row), row)

    def drop_foreign(self) -> None:
        """If no row has matched a seal of an unplaced leaf, the leaf may belong to another table."""
        for piece in self._tree.unplaced:
            seals, _ = self._of_piece(piece)
            if len(seals) > 1 and all(Seal(key, value, True) in self.left(*key) for key, value in seals):
                self._has_all = False
                self._db.executemany(self._delete, ((*key, value) for key, value in seals))

    def close_gaps(self) -> None:
        """If all seals were read and each has its row, the gaps come only from keys that are out of order."""
        if self._has_all and not any(self.left()):
            self.gaps.clear()

    def take(self, key: Key, value: int) -> bool:
        """Remove a seal. Returns whether it existed."""
        return self._db.execute(self._delete, (*key, value)).rowcount > 0

    def put(self, seal: Seal) -> None:
        self._db.execute(self._insert, (*seal.key, seal.value, seal.is_doubtful))

    def left(self, *prefix: object) -> Iterator[Seal]:
        """The seals whose keys begin with these values."""
        where = " AND ".join([*(f"k{number} = ?" for number in range(len(prefix))), "TRUE"])
        rows = self._db.execute(f"SELECT * FROM {self._table} WHERE {where}", prefix)
        return (Seal(row[:-2], *row[-2:]) for row in rows)

    def drop_doubtful(self) -> None:
        self._db.execute(f"DELETE FROM {self._table} WHERE is_doubtful")


def _with_valid_text(value: object) -> object:
    return (
        type(value)(value.decode(errors="replace").encode())
        if isinstance(value, bytes | bytearray)
        else value
    )
