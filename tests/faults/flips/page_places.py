"""Finds the used bytes of tables and indexes in a database: https://www.sqlite.org/fileformat2.html."""

from __future__ import annotations

import math
import random
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED

from tests.faults.salvage.database_damage import PAGE, opened

CHECKED = {*CHECKSUMMED, *(f"{table}_seals" for table in CHECKSUMMED), "seal_progress", "inline"}
CELL = "cell"
HEADER = "page header"
POINTER = "cell pointer"
SHARES = {CELL: 8, HEADER: 1, POINTER: 1}
ROOT = 1
FREE = 2
FIRST_OVERFLOW = 3
LATER_OVERFLOW = 4
"""Types of pages in the pointer map."""
INTERIOR = (2, 5)


class Flip(NamedTuple):
    tree: str
    """The name of a table or an index."""
    part: str
    at: int
    bit: int

    def __str__(self) -> str:
        page, offset = divmod(self.at, PAGE)
        return f"{self.part} of {self.tree}, bit {self.bit} of byte {offset} of page {page + 1}"


class Places:
    """The positions of the used bytes of the checked tables and their indexes."""

    def __init__(self, database: Path) -> None:
        self._content = content = database.read_bytes()
        with opened(database) as connection:
            rows = connection.execute("SELECT rootpage, name, tbl_name FROM sqlite_master").fetchall()
        trees = {root: name for root, name, table in rows if table in CHECKED}
        self.used: dict[str, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
        self.with_interior: set[str] = set()
        self.with_overflow: set[str] = set()
        assert len(content) // PAGE < PAGE // 5, "one page must hold the pointer map"
        for number in range(3, len(content) // PAGE + 1):
            if (tree := trees.get(self._root_of(number))) is None:
                continue
            start = (number - 1) * PAGE
            if self._map_entry(number)[0] in (FIRST_OVERFLOW, LATER_OVERFLOW):
                self.with_overflow.add(tree)
                self.used[tree][HEADER] += range(start, start + 4)
                end = start + len(content[start : start + PAGE].rstrip(b"\0"))
                self.used[tree][CELL] += range(start + 4, end)
            else:
                self._add_page(tree, start)

    def _number(self, at: int, length: int = 2) -> int:
        return int.from_bytes(self._content[at : at + length])

    def _map_entry(self, number: int) -> tuple[int, int]:
        """The type and the parent of a page."""
        at = PAGE + 5 * (number - 3)
        return self._content[at], self._number(at + 1, 4)

    def _root_of(self, number: int) -> int:
        kind, parent = self._map_entry(number) if number > 1 else (ROOT, 0)
        return number if kind in (ROOT, FREE) else self._root_of(parent)

    def _add_page(self, tree: str, start: int) -> None:
        pointers = start + 8
        if self._content[start] in INTERIOR:
            self.with_interior.add(tree)
            pointers += 4
        self.used[tree][HEADER] += range(start, pointers)
        self.used[tree][POINTER] += range(pointers, pointers + 2 * self._number(start + 3))
        cells = set(range(self._number(start + 5), PAGE))
        free = self._number(start + 1)
        while free:
            cells -= set(range(free, free + self._number(start + free + 2)))
            free = self._number(start + free)
        self.used[tree][CELL] += (start + at for at in sorted(cells))

    def choose(self, seed: int) -> Flip:
        """Large tables are chosen more often, but only by the square root of their size."""
        chance = random.Random(seed)
        (part,) = chance.choices([*SHARES], [*SHARES.values()])
        trees = sorted(tree for tree, parts in self.used.items() if parts[part])
        (tree,) = chance.choices(trees, [math.sqrt(len(self.used[tree][CELL]) + 1) for tree in trees])
        return Flip(tree, part, chance.choice(self.used[tree][part]), chance.randrange(8))
