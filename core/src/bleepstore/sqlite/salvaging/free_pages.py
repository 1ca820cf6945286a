"""Tells pages in use from free pages, which look alike but contain deleted and replaced rows.

Authority: https://www.sqlite.org/fileformat2.html#the_freelist and #pointer_map_or_ptrmap_pages. Databases
that were created without ``auto_vacuum`` have no pointer map.
"""

from __future__ import annotations

import struct
from collections import defaultdict
from functools import cached_property
from typing import NamedTuple

from bleepstore.sqlite.salvaging.page_file import PageFile
from bleepstore.sqlite.salvaging.tree_pages import tree_page

# Types of entries in the pointer map.
_ROOT = 1
_FREE = 2
_CHILD = 5
_LAST_TYPE = 5

_LOCK_BYTE = 2**30
"""The page with this byte is never used."""


class MapEntry(NamedTuple):
    kind: int
    parent: int


class FreePages:
    def __init__(self, file: PageFile) -> None:
        self._file = file
        self._lock_page = _LOCK_BYTE // file.size + 1
        header = file.header()
        second = file.read(2) or b""
        self._has_map = second.startswith(bytes((_ROOT, 0, 0, 0, 0))) or (
            header is not None and any(header[52:56]) and any(header[64:68])
        )
        self._listed: set[int] = set()
        self._is_list_complete = header is not None and self._follow_list(header)
        if not self._is_list_complete:
            self._find_trunks()
        if header is None and not self._has_map and not file.is_cut:
            self._is_list_complete = self.unknown_pages <= {1}  # then no trunk is lost

    def _trunk(self, number: int) -> tuple[int, tuple[int, ...]] | None:
        """The next trunk and the leaves, if the page can be a trunk of the free list."""
        page = self._file.read(number)
        if page is None:
            return None
        following, count = struct.unpack_from(">2I", page)
        if count > len(page) // 4 - 2:
            return None
        leaves = struct.unpack_from(f">{count}I", page, 8)
        is_valid = len(set(leaves)) == count and all(1 < leaf <= self._file.count for leaf in leaves)
        return (following, leaves) if is_valid else None

    def _follow_list(self, header: bytes) -> bool:
        """Read the free list. Returns whether it has as many pages as the header says."""
        number, expected = struct.unpack_from(">2I", header, 32)
        while number and number not in self._listed and (trunk := self._trunk(number)) is not None:
            self._listed.update((number, *trunk[1]))
            number = trunk[0]
        return not number and len(self._listed) == expected

    def _find_trunks(self) -> None:
        """Find the rest of a broken list. An overflow page can look like a trunk, but only rarely."""
        for number in range(2, self._file.count + 1):
            if self._map_type(number) in (None, _FREE) and not self.is_reserved(number):
                following, leaves = self._trunk(number) or (0, ())
                if leaves and following <= self._file.count:
                    self._listed.update((number, *leaves))

    def _map_page(self, number: int) -> int:
        span = self._file.size // 5 + 1
        page = (number - 2) // span * span + 2
        return page + 1 if page == self._lock_page else page

    def _map_type(self, number: int) -> int | None:
        entry = self._map_entry(number)
        return None if entry is None else entry.kind

    def _map_entry(self, number: int) -> MapEntry | None:
        """The entry of a page in the pointer map; ``None`` if it is unknown."""
        if not self._has_map or number <= (place := self._map_page(number)):
            return None
        page = self._file.read(place)
        at = 5 * (number - place - 1)
        if page is None or max(page[::5][:-1]) > _LAST_TYPE:
            return None
        kind, parent = struct.unpack_from(">BI", page, at)
        return MapEntry(kind, parent) if kind and (parent == 0) == (kind in (_ROOT, _FREE)) else None

    def is_reserved(self, number: int) -> bool:
        """Whether the page never contains rows."""
        return number == self._lock_page or (
            self._has_map and number > 1 and number == self._map_page(number)
        )

    def is_free(self, number: int) -> bool | None:
        """Whether a page is free; ``None`` if that is unknown, or if the list and the map disagree."""
        entry = self._map_type(number)
        is_listed = number in self._listed
        if entry is None:
            return is_listed if is_listed or self._is_list_complete else None
        if (entry == _FREE) != is_listed and self._is_list_complete:
            return None
        return entry == _FREE

    @cached_property
    def overwritten_parents(self) -> set[int]:
        """Interior pages whose content is lost, so that any rows at their place may be deleted ones.

        The pointer map still lists their children, but no page in use points to these.
        """
        numbers = range(1, self._file.count + 1)
        mapped_children = defaultdict[int, set[int]](set)
        for number in numbers:
            entry = self._map_entry(number)
            if entry is not None and entry.kind == _CHILD:
                mapped_children[entry.parent].add(number)

        suspects = set[int]()
        for parent, children in mapped_children.items():
            # An interior page has at least two children, so a single one means that its entry is damaged.
            if len(children) > 1 and children.isdisjoint(self._children_of(parent)):
                suspects.add(parent)
        if not suspects:
            return suspects

        # If an interior page has only changed places with another page in use, both contain current rows.
        referenced = set[int]()
        for number in numbers:
            if not self.is_free(number):
                referenced |= self._children_of(number)
        return {parent for parent in suspects if mapped_children[parent].isdisjoint(referenced)}

    def _children_of(self, number: int) -> set[int]:
        page = tree_page(self._file, number)
        if page is None or page.is_leaf:
            return set()
        return {page.last_child, *(cell.child for cell in page.cells if cell is not None)}

    def is_in_use(self, number: int) -> bool:
        """Whether a page is neither free nor doubtful."""
        return self.is_free(number) is False and number not in self.overwritten_parents

    @cached_property
    def unknown_pages(self) -> set[int]:
        """Pages in use whose content is not recognized, so that they may have contained any rows."""
        unknown = set[int]()
        overflow = set[int]()
        for number in range(1, self._file.count + 1):
            if self.is_reserved(number) or self.is_free(number):
                continue
            page = tree_page(self._file, number)
            if page is None or not all(page.cells):
                unknown.add(number)
                continue
            for cell in filter(None, page.cells):
                overflow.update(number for number, _ in page.overflow_pages(cell))
            if page.is_leaf and page.cells and not any(map(page.record, page.cells)):
                unknown.add(number)
        return unknown - overflow
