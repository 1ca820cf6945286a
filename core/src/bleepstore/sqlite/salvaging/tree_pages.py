"""Reads the cells and records of one page, which may have any content.

Authority: https://www.sqlite.org/fileformat2.html#b_tree_pages and #record_format. A table WITHOUT ROWID is
stored like an index, so its interior pages contain rows too.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Any, NamedTuple

from bleepstore.sqlite.salvaging.page_file import PageFile

INDEX_INTERIOR = 2
TABLE_INTERIOR = 5
INDEX_LEAF = 10
TABLE_LEAF = 13
_INTEGER_BYTES = {1: 1, 2: 2, 3: 3, 4: 4, 5: 6, 6: 8}
_CONSTANTS = {0: None, 8: 0, 9: 1}


class Cell(NamedTuple):
    child: int
    """The page with the lower keys; 0 in a leaf."""
    rowid: int
    payload_size: int
    local: bytes
    """The part of the payload in the page itself."""
    overflow: int
    """The first page with the rest."""
    size: int


class TreePage:
    """A page of a b-tree. Create it with :func:`tree_page`."""

    def __init__(self, file: PageFile, number: int, data: bytes) -> None:
        self._file = file
        self._data = data
        self.number = number
        self._start = 100 if number == 1 else 0
        self._kind = data[self._start]
        self.is_leaf = self._kind in (INDEX_LEAF, TABLE_LEAF)
        self.has_rowids = self._kind in (TABLE_INTERIOR, TABLE_LEAF)
        self._pointers = self._start + (8 if self.is_leaf else 12)
        self.last_child = 0 if self.is_leaf else int.from_bytes(data[self._start + 8 : self._start + 12])
        self._records: dict[Cell, list[Any] | None] = {}
        self.cells = self._read_cells()
        """``None`` stands for one or more cells that cannot be read."""

    def _number_at(self, at: int) -> int:
        return int.from_bytes(self._data[at : at + 2])

    def _read_cells(self) -> list[Cell | None]:
        """Read the cells. Their sizes must add up to the used space, which also corrects a damaged count."""
        count = self._number_at(self._start + 3)
        content = self._number_at(self._start + 5) or 65536
        used = self._used_bytes(content)
        max_cells = (len(self._data) - self._pointers) // 2
        cells = [self._cell(index) for index in range(min(count, max_cells))]
        total = sum(cell.size for cell in cells if cell is not None)
        if total == used and all(cells):
            return cells
        counted: list[Cell | None] = []
        total = 0
        while total < used and len(counted) < max_cells and (cell := self._cell(len(counted))) is not None:
            counted.append(cell)
            total += cell.size
        if total == used and (counted or not any(cells)):
            return counted
        return cells if None in cells else [*cells, None]

    def _used_bytes(self, content: int) -> int:
        used = len(self._data) - content - self._data[self._start + 7]
        block = self._number_at(self._start + 1)
        while block:
            used -= self._number_at(block + 2)
            following = self._number_at(block)
            block = following if following > block else 0
        return used

    def _cell(self, index: int) -> Cell | None:
        data = self._data
        start = at = self._number_at(self._pointers + 2 * index)
        if start < self._pointers + 2 * (index + 1):
            return None
        child = rowid = size = overflow = 0
        try:
            if not self.is_leaf:
                child, at = int.from_bytes(data[at : at + 4]), at + 4
            if self._kind != TABLE_INTERIOR:
                size, at = _varint(data, at)
            if self.has_rowids:
                rowid, at = _varint(data, at)
        except IndexError:
            return None
        end = at + self._local_size(size)
        local = data[at:end]
        if end - at < size:
            overflow, end = int.from_bytes(data[end : end + 4]), end + 4
        return Cell(child, rowid, size, local, overflow, max(end - start, 4)) if end <= len(data) else None

    def _local_size(self, size: int) -> int:
        usable = len(self._data)
        maximum = usable - 35 if self.has_rowids else (usable - 12) * 64 // 255 - 23
        if size <= maximum:
            return size
        minimum = (usable - 12) * 32 // 255 - 23
        filled = minimum + (size - minimum) % (usable - 4)
        return filled if filled <= maximum else minimum

    def overflow_pages(self, cell: Cell) -> Iterator[tuple[int, bytes]]:
        """Number and content of the pages with the rest of a payload, as far as they can be read."""
        number = cell.overflow
        left = cell.payload_size - len(cell.local)
        seen = set[int]()
        while left > 0 and number not in seen and (page := self._file.read(number)) is not None:
            seen.add(number)
            yield number, page[4 : 4 + left]
            number, left = int.from_bytes(page[:4]), left - (len(page) - 4)

    def record(self, cell: Cell | None) -> list[Any] | None:
        """The values of a cell, with each text as a bytearray; ``None`` if they cannot be read."""
        if cell is None:
            return None
        if cell not in self._records:
            self._records[cell] = self._read_record(cell)
        return self._records[cell]

    def _read_record(self, cell: Cell) -> list[Any] | None:
        payload = self.payload(cell)
        return record_values(payload) if len(payload) == cell.payload_size else None

    def payload(self, cell: Cell) -> bytes:
        if not cell.overflow:
            return cell.local
        return cell.local + b"".join(piece for _, piece in self.overflow_pages(cell))


def tree_page(file: PageFile, number: int) -> TreePage | None:
    """Read a page of a b-tree. Returns ``None`` if the page is missing or of another kind."""
    data = file.read(number)
    kinds = (INDEX_INTERIOR, TABLE_INTERIOR, INDEX_LEAF, TABLE_LEAF)
    if data is None or data[100 if number == 1 else 0] not in kinds:
        return None
    return TreePage(file, number, data)


def record_values(payload: bytes) -> list[Any] | None:
    """Decode the values of a payload, like :meth:`TreePage.record`."""
    try:
        return _values(payload)
    except (IndexError, struct.error):
        return None


def _values(payload: bytes) -> list[Any] | None:
    header, at = _varint(payload, 0)
    values: list[Any] = []
    body = header
    while at < header:
        kind, at = _varint(payload, at)
        if kind >= 12:
            start, body = body, body + (kind - 12) // 2
            values.append(bytearray(payload[start:body]) if kind % 2 else payload[start:body])
        elif kind in _CONSTANTS:
            values.append(_CONSTANTS[kind])
        elif kind in _INTEGER_BYTES:
            start, body = body, body + _INTEGER_BYTES[kind]
            values.append(int.from_bytes(payload[start:body], signed=True))
        elif kind == 7:
            values.append(struct.unpack_from(">d", payload, body)[0])
            body += 8
        else:
            return None
    return values if at == header and body == len(payload) else None


def _varint(data: bytes, start: int) -> tuple[int, int]:
    """A number, and the position after it. Raises IndexError."""
    value = data[start]
    if value < 0x80:
        return value, start + 1
    value = 0
    for at in range(start, start + 8):
        value = value << 7 | data[at] & 0x7F
        if data[at] < 0x80:
            return value, at + 1
    return (value << 8 | data[start + 8]) & (2**63 - 1), start + 9
