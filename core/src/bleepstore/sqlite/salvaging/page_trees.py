"""Finds the pages of each table, puts them in the order of their keys, and notes where some are missing.

A table becomes a list of *pieces*: leaves, and between them the cells of interior pages. Two pieces are
*joined* if pointers prove that nothing lies between them. Pages that no pointer reaches are recognized by the
types of their values.
"""

from __future__ import annotations

from bisect import bisect
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from bleepstore.sqlite.salvaging.free_pages import FreePages
from bleepstore.sqlite.salvaging.page_file import PageFile
from bleepstore.sqlite.salvaging.table_shapes import (
    BUCKET_NAMES,
    BUCKET_OWNERS,
    SCHEMA,
    Key,
    Shape,
    checksum_shapes,
    table_shapes,
)
from bleepstore.sqlite.salvaging.tree_pages import Cell, TreePage, tree_page

MAX_DEPTH = 20
SAMPLES = 5
"""Number of cells that decide to which table a page belongs, and where."""
LOOKALIKES = ("sinks", "log_writers", "blobs", "overhead", "annotation_garbage")
"""Tables that are not recognized by their values, because other tables or indexes have the same types."""
_PLACE = attrgetter("place")


@dataclass(slots=True, eq=False)
class Piece:
    page: int
    cell: int | None
    """Its index in an interior page; ``None`` for a leaf."""
    place: tuple[Key, int]
    """The sort key: a key from its middle, and 1 for a cell, whose key can also be in the leaf before it."""
    before: Piece | None = None
    """The piece to which it is joined."""


START = Piece(0, None, ((), 0))


@dataclass(slots=True)
class Tree:
    shape: Shape
    has_root: bool = False
    pieces: list[Piece] = field(default_factory=list)
    last: Piece | None = None
    """The piece that is joined to the end of the table."""
    strays: list[Piece] = field(default_factory=list)
    """Pieces that may contain deleted rows."""
    bad_pages: set[int] = field(default_factory=set)
    """Pages to which it points, but which are not its own."""
    unplaced: list[Piece] = field(default_factory=list)
    """Pieces it points to, but whose keys are out of order or unreadable. Checksums can confirm them."""
    is_reached: bool = False
    """Whether each pointer from its root leads to one of ``pieces`` or ``unplaced``."""

    def before(self, index: int) -> Piece:
        return self.pieces[index - 1] if index else START

    def is_open(self, index: int) -> bool:
        """Whether rows may be missing before a piece, or at the end."""
        joined = self.pieces[index].before if index < len(self.pieces) else self.last
        return joined is not self.before(index)

    def join(self, index: int) -> None:
        if index < len(self.pieces):
            self.pieces[index].before = self.before(index)
        else:
            self.last = self.before(index)


class PageTrees:
    def __init__(self, file: PageFile) -> None:
        self.file = file
        self._free = FreePages(file)
        self._used: set[int] = set()
        self._displaced: set[int] = set()
        """Pages to which a tree points, but at a place or in a table where they do not fit."""
        self.trees: dict[str, Tree] = {SCHEMA.name: self._tree(SCHEMA, 1)}
        if not self.is_whole(SCHEMA.name):
            self._adopt([SCHEMA])
        roots = self._roots()
        for shape in (*table_shapes().values(), BUCKET_OWNERS, BUCKET_NAMES, *checksum_shapes().values()):
            self.trees[shape.name] = self._tree(shape, roots.get(shape.name))
        self._adopt([shape for name, shape in table_shapes().items() if name not in LOOKALIKES])
        has_schema = self.is_whole(SCHEMA.name)
        for tree in self.trees.values():
            if has_schema and not tree.has_root and not tree.pieces and self._is_newer_table(tree, roots):
                tree.last = START
            elif not self.is_whole(tree.shape.name) and tree.shape.name not in checksum_shapes():
                self._close(tree)

    def is_whole(self, name: str) -> bool:
        """Whether no page of a table or index is missing."""
        tree = self.trees[name]
        return not any(map(tree.is_open, range(len(tree.pieces) + 1)))

    @staticmethod
    def _is_newer_table(tree: Tree, roots: Mapping[str, int]) -> bool:
        """Whether the release of the database had no such table. Otherwise its name is damaged."""
        known = (*table_shapes(), *checksum_shapes(), BUCKET_OWNERS.name, BUCKET_NAMES.name)
        return tree.shape.name in table_shapes() and all(name in known for name in roots)

    def _roots(self) -> dict[str, int]:
        """The first page of each table, by name."""
        roots = {}
        tree = self.trees[SCHEMA.name]
        for index, piece in enumerate(tree.pieces):
            page = tree_page(self.file, piece.page) if piece.cell is None else None
            for cell in page.cells if page is not None else ():
                row = None if page is None else SCHEMA.row(page.record(cell), 0)
                if row is None:
                    tree.pieces[index].before = None
                elif row["type"] != "index" or row["name"] in (BUCKET_OWNERS.name, BUCKET_NAMES.name):
                    roots[row["name"]] = row["rootpage"]
        return roots

    # --- following pointers -----------------------------------------------------------------------------

    def _tree(self, shape: Shape, root: int | None) -> Tree:
        tree = Tree(shape, has_root=root is not None)
        page = None if root is None else tree_page(self.file, root)
        if (
            page is not None
            and page.is_leaf
            and not page.cells
            and page.has_rowids != bool(shape.key_columns)
        ):
            tree.last = START
            tree.is_reached = True
        elif root is not None:
            tree.is_reached = True
            tree.pieces, tree.last = self._subtree(tree, root, START)
            tree.pieces.sort(key=_PLACE)
        return tree

    def _subtree(self, tree: Tree, top: int, first: Piece | None) -> tuple[list[Piece], Piece | None]:
        """The pieces below a page that are in their place, and the one that is joined to the end."""
        reached: list[Piece | None] = []
        self._walk(tree, top, reached, [])
        walked = _without_displaced(reached, self._displaced)
        tree.unplaced += [piece for piece, kept in zip(reached, walked, strict=True) if piece and not kept]
        pieces = [piece for piece in walked if piece is not None]
        self._used.update(piece.page for piece in pieces)
        for before, piece in zip([first, *walked], walked, strict=False):
            if piece is not None:
                piece.before = before
        return pieces, walked[-1]

    def _walk(self, tree: Tree, number: int, walked: list[Piece | None], path: list[int]) -> None:
        """Append the pieces below a page, and ``None`` where some are missing."""
        is_new = number not in self._used and number not in path and len(path) < MAX_DEPTH
        is_free = is_new and 0 < number <= self.file.count and self._free.is_free(number)
        is_stale = is_free or number in self._free.overwritten_parents
        page = tree_page(self.file, number) if is_new and not is_stale else None
        key = None if page is None else self._middle_key(tree.shape, page)
        if page is None or key is None:
            tree.is_reached = False
            tree.bad_pages.add(number)
            self._displaced.add(number)
            walked.append(None)
        elif page.is_leaf:
            walked.append(Piece(number, None, (key, 0)))
        else:
            self._used.add(number)
            for index, cell in enumerate(page.cells):
                key = None if cell is None else _key(tree.shape, page, cell)
                if cell is None:
                    tree.is_reached = False
                else:
                    self._walk(tree, cell.child, walked, [*path, number])
                    tree.unplaced += [Piece(number, index, ((), 1))] if key is None else []
                walked.append(None if key is None else Piece(number, index, (key, 1)))
            self._walk(tree, page.last_child, walked, [*path, number])

    def _middle_key(self, shape: Shape, page: TreePage, depth: int = 0) -> Key | None:
        """A key from the middle of a page; ``None`` if the page does not belong to the table."""
        if page.has_rowids == bool(shape.key_columns):
            return None
        cells = [cell for cell in page.cells if cell is not None]
        if page.has_rowids and not page.is_leaf:  # only its leaves have values
            numbers = [*(cell.child for cell in cells), page.last_child] if depth < 4 else []
            for child in filter(None, (tree_page(self.file, number) for number in numbers[:SAMPLES])):
                if (key := self._middle_key(shape, child, depth + 1)) is not None:
                    return key
            return None
        samples = cells[:: len(cells) // SAMPLES + 1]
        keys = sorted(filter(None, (_key(shape, page, cell, exact=True) for cell in samples)))
        return keys[len(keys) // 2] if keys else None

    # --- pages that no pointer reaches ------------------------------------------------------------------

    def _adopt(self, shapes: Sequence[Shape]) -> None:
        orphans: dict[str, list[tuple[bool, int, Key]]] = defaultdict(list)
        for number in range(1, self.file.count + 1):
            if number in self._used or self._free.is_reserved(number) or self._free.is_free(number):
                continue
            if (page := tree_page(self.file, number)) is not None:
                fitting = [(shape, key) for shape in shapes if (key := self._middle_key(shape, page))]
                if len(fitting) == 1 and not _has_checksums(fitting[0][0], page):
                    orphans[fitting[0][0].name].append((page.is_leaf, number, fitting[0][1]))
        for name, pages in orphans.items():
            self._adopt_subtrees(self.trees[name], [number for is_leaf, number, _ in pages if not is_leaf])
            leaves = (
                Piece(n, None, (key, 0)) for is_leaf, n, key in pages if is_leaf and n not in self._used
            )
            self._adopt_leaves(self.trees[name], list(leaves))

    def _adopt_subtrees(self, tree: Tree, interior: Sequence[int]) -> None:
        children: set[int] = set()
        for page in filter(None, (tree_page(self.file, number) for number in interior)):
            children.update(cell.child for cell in page.cells if cell is not None)
            children.add(page.last_child)
        for number in sorted(interior, key=children.__contains__):
            if number not in self._used and self._free.is_in_use(number):
                pieces, _ = self._subtree(tree, number, None)
                # Without a leaf in use it may be a free page after all.
                (tree.pieces if any(piece.cell is None for piece in pieces) else tree.strays).extend(pieces)
            elif number not in self._used and (doubtful := tree_page(self.file, number)) is not None:
                tree.strays.extend(Piece(number, index, ((), 1)) for index in range(len(doubtful.cells)))
        tree.pieces.sort(key=_PLACE)

    def _adopt_leaves(self, tree: Tree, leaves: Iterable[Piece]) -> None:
        """Add detached leaves to a tree where it has a hole for them.

        A leaf whose keys fall between joined pieces contains old rows, unless the table seems empty.
        """
        adopted = []
        for leaf in leaves:
            if not tree.pieces and leaf.page in self._displaced:
                tree.last = None  # its root has changed places with that of an empty table
                tree.strays.append(leaf)
            elif self._free.is_in_use(leaf.page) and (
                not tree.pieces or tree.is_open(bisect(tree.pieces, leaf.place, key=_PLACE))
            ):
                adopted.append(leaf)
            else:
                tree.strays.append(leaf)
        self._used.update(leaf.page for leaf in adopted)
        tree.pieces = sorted(tree.pieces + adopted, key=_PLACE)

    def _close(self, tree: Tree) -> None:
        """Join the pieces of a table if no page is missing, as after pages have changed places."""
        others = set[int]().union(*(other.bad_pages for other in self.trees.values() if other is not tree))
        if self.file.is_cut or self.file.has_lost_commits or tree.shape.name in LOOKALIKES:
            return
        if any(other.strays for other in self.trees.values()) or (tree.has_root and not tree.pieces):
            return
        if self._free.unknown_pages - (others - tree.bad_pages):
            return
        for index in range(len(tree.pieces) + 1):
            is_leaf_before = index > 0 and tree.pieces[index - 1].cell is None
            is_leaf_after = index < len(tree.pieces) and tree.pieces[index].cell is None
            if is_leaf_before != is_leaf_after or not tree.pieces:
                tree.join(index)


def _key(shape: Shape, page: TreePage, cell: Cell, *, exact: bool = False) -> Key | None:
    if page.has_rowids and not page.is_leaf:
        return (cell.rowid,)
    row = shape.row(page.record(cell), cell.rowid, exact=exact)
    return None if row is None else shape.key(row, cell.rowid)


def _has_checksums(shape: Shape, page: TreePage) -> bool:
    """Whether a page that seems to belong to ``write_times`` holds checksums of versions.

    Both have the same column types. But unlike a time, a checksum has only 32 bits.
    """
    rows = (shape.row(page.record(cell), 0) for cell in page.cells)
    return shape.name == "write_times" and all(row["at"] < 2**32 for row in rows if row)


def _without_displaced(walked: Sequence[Piece | None], displaced: set[int]) -> list[Piece | None]:
    """Replace the leaves whose keys are not between their neighbours by ``None``, and note their pages."""
    padded = [None, *walked, None]
    for before, piece, after in zip(padded, padded[1:], padded[2:], strict=False):
        if not (piece and before and after) or piece.cell is None:
            continue
        if before.place < after.place and not before.place < piece.place < after.place:
            piece.place = before.place[0], 1  # the key of this cell is damaged, and its leaves are in place
    kept: list[Piece | None] = []
    for before, piece, after in zip(padded, padded[1:], padded[2:], strict=False):
        if (
            piece
            and piece.cell is None
            and ((before and piece.place < before.place) or (after and after.place < piece.place))
        ):
            displaced.add(piece.page)
            kept.append(None)
        else:
            kept.append(piece)
    return kept
