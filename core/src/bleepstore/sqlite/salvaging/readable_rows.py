"""The rows of a table that can be read, and the ranges of keys in which rows may be missing."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator
from functools import lru_cache, partial
from itertools import chain
from typing import NamedTuple

from bleepstore.sqlite.salvaging.page_trees import MAX_DEPTH, PageTrees, Piece
from bleepstore.sqlite.salvaging.table_shapes import Key, Row
from bleepstore.sqlite.salvaging.tree_pages import Cell, TreePage, tree_page

FIRST: Key = ()
LAST = None


class Gap(NamedTuple):
    """The keys between two readable rows."""

    after: Key
    """It is :data:`FIRST` at the beginning of the table."""
    before: Key | None
    """It is :data:`LAST` at the end of the table."""


class Entry(NamedTuple):
    key: Key
    row: Row
    matches_checksum: bool = False
    """A row that matches its checksum is certain, even if it is out of order."""


class TableRows:
    def __init__(self, trees: PageTrees, table: str) -> None:
        self._tree = trees.trees[table]
        self._page = lru_cache(MAX_DEPTH)(partial(tree_page, trees.file))
        self.shape = self._tree.shape
        self.gaps: list[Gap] = []
        """The list is sorted. It is complete when :meth:`rows` has ended."""
        self.misplaced: list[Row] = []
        """Rows that are out of order, so that their key may be damaged. Each lies in a gap."""
        self.doubtful: list[Row] = []
        """Rows whose checksums neither confirm nor refute them. Each lies in a gap."""

    @property
    def has_gaps(self) -> bool:
        return bool(self.gaps)

    def missing(self, *prefix: object) -> Iterator[Key]:
        """The keys that begin with these values, and whose rows are known to be damaged or lost."""
        return iter(())

    def decoded(self) -> Iterator[Row]:
        """All rows in use, also those that are out of order."""
        return (entry.row for entry in self._stored() if entry)

    def rows(self) -> Iterator[Row]:
        """The rows that are certainly in use. Only rows that match their checksums may be out of order."""
        last = FIRST
        is_open = False
        for entry, is_in_order in self._ordered():
            if entry is None:
                is_open = True
                continue
            if is_in_order:
                if is_open:
                    self._add_gap(last, entry.key)
                last = entry.key
                is_open = False
            yield entry.row
        if is_open:
            self._add_gap(last, LAST)

    def _add_gap(self, after: Key, before: Key | None) -> None:
        if self.shape.name == "state" and after:
            return
        if self.shape.key_columns or not after or before != (after[0] + 1,):
            self.gaps.append(Gap(after, before))

    def strays(self) -> Iterator[Row]:
        """Rows in the gaps from pages that may be free."""
        return (entry.row for entry in self._all_strays() if self.is_in_gap(entry.key))

    def _all_strays(self) -> Iterator[Entry]:
        for piece in self._tree.strays:
            yield from (entry for entry in self._entries(piece, self._decode) if entry)

    def is_in_gap(self, key: Key) -> bool:
        index = bisect_left(self.gaps, key, key=lambda gap: gap.after)
        before = self.gaps[index - 1].before if index else FIRST
        return before is LAST or key < before

    def has_gap_within(self, first: int) -> bool:
        """Whether keys that begin with this value may be missing."""
        return any(
            after[:1] <= (first,) and (before is LAST or first <= before[0]) for after, before in self.gaps
        )

    def _entries(
        self, piece: Piece, read: Callable[[TreePage, Cell], Iterator[Entry | None]]
    ) -> Iterator[Entry | None]:
        page = self._page(piece.page)
        if page is None:  # the disk has failed since the page was read first
            yield None
        elif page.is_leaf or not page.has_rowids:
            for cell in page.cells if piece.cell is None else [page.cells[piece.cell]]:
                yield from [None] if cell is None else read(page, cell)

    def _decode(self, page: TreePage, cell: Cell) -> Iterator[Entry | None]:
        row = self.shape.row(page.record(cell), cell.rowid)
        yield Entry(self.shape.key(row, cell.rowid), row) if row and self.shape.is_usable(row) else None

    def _in_use(self, page: TreePage, cell: Cell) -> Iterator[Entry | None]:
        """The entry of a cell in the tree. A subclass may hold it back."""
        return self._decode(page, cell)

    def _stored(self) -> Iterator[Entry | None]:
        """All entries, and ``None`` where some are missing."""
        for index, piece in enumerate(self._tree.pieces):
            if self._tree.is_open(index):
                yield None
            yield from self._entries(piece, self._in_use)
        if self._tree.is_open(len(self._tree.pieces)):
            yield None

    def _ordered(self) -> Iterator[tuple[Entry | None, bool]]:
        """Each entry, and whether it is in order.

        A misplaced entry becomes ``None`` unless it matches its checksum.

        If two entries are in the wrong order, an entry is misplaced if the order is right without it. Often
        this is true for both.
        """
        last = FIRST
        is_next_suspect = False
        window: deque[Entry | None] = deque()
        for newest in chain(self._stored(), (None, None)):
            window.append(newest)
            if len(window) < 3:
                continue
            entry = window.popleft()
            (following, third) = window
            if entry is None:
                yield None, False
                continue
            is_suspect, is_next_suspect = is_next_suspect or entry.key <= last, False
            if not is_suspect and following is not None and following.key <= entry.key:
                is_suspect = last < following.key
                is_next_suspect = third is None or entry.key < third.key
            if not is_suspect:
                last = entry.key
            elif not entry.matches_checksum:
                self._note_misplaced(entry, last, following)
                entry = None
            yield entry, not is_suspect

    def _note_misplaced(self, entry: Entry, last: Key, following: Entry | None) -> None:
        """Remember a row that is out of order, unless the id of its bucket is damaged.

        Such a row is dropped, because it could be read with the permissions of another bucket.
        """
        neighbours = [key[0] for key in (last, following and following.key) if key]
        if "bucket_id" not in self.shape.key_columns[:1] or entry.key[0] in neighbours:
            self.misplaced.append(entry.row)
