"""Finds the delimiter of CSV, and the lines above its header, in the first records."""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

DELIMITERS = "\t;|,"
"""If several fit equally well, the first wins: values contain commas more often than tabs."""
SAMPLE_RECORDS = 100
MAX_TITLE_RECORDS = 20
_SEPARATOR_LINE = re.compile(r'"?sep=([^\r\n])"?[,;\t]*(?:[\r\n]|\Z)', re.IGNORECASE)
_NUMBER = re.compile(r"[-+]?[0-9][-0-9.,:/ ]*")
_QUOTED = re.compile(r'"[^"]*"')


class Layout(NamedTuple):
    """Where the table begins, and how its records are split."""

    delimiter: str
    skip_lines: int
    assumed: tuple[str, ...]
    """The names of the fields above that are not certain."""


class _Record(NamedTuple):
    line: int
    """The number of lines above it."""
    cells: list[str]

    @property
    def filled(self) -> int:
        return sum(1 for cell in self.cells if cell.strip())


def find_layout(text: str, delimiter: str | None, skip_lines: int | None, *, has_header: bool) -> Layout:
    """Guess the layout of a CSV text. Pass ``delimiter`` and ``skip_lines`` if they are known."""
    start = skip_lines or 0
    if separator := _SEPARATOR_LINE.match(text):  # Excel's way to name the delimiter
        delimiter, start = delimiter or separator[1], 1 if skip_lines is None else skip_lines
    lines = io.StringIO(text, newline="").readlines()[start:]
    find_title = skip_lines is None and has_header
    tables = {each: _table(lines, each, find_title=find_title) for each in delimiter or DELIMITERS}
    assumed = []
    if delimiter is None:
        fits = {each: _fit(each, *table) for each, table in tables.items()}
        delimiter = max(fits, key=fits.__getitem__) if max(fits.values())[0] else ","
        shares = sorted(share for share, _ in fits.values())
        is_split_nowhere = not shares[-1] and any(each in _QUOTED.sub("", text) for each in DELIMITERS)
        if not text or is_split_nowhere or shares[-2] > shares[-1] / 2:
            assumed.append("delimiter")
    title_lines = tables[delimiter][0]
    return Layout(delimiter, start + title_lines, (*assumed, "skip_lines") if title_lines else tuple(assumed))


def _table(lines: list[str], delimiter: str, *, find_title: bool) -> tuple[int, list[_Record]]:
    """The number of lines above the header if there is a title, and the records from the header on."""
    reader = csv.reader(lines, delimiter=delimiter)
    records = []
    line = 0
    with suppress(csv.Error):
        for cells in islice(reader, SAMPLE_RECORDS):
            if cells:
                records.append(_Record(line, cells))
            line = reader.line_num
    header = _header_index(records) if find_title and records else 0
    return records[header].line if header else 0, records[header:]


def _header_index(records: list[_Record]) -> int:
    """A title fills few of the table's columns. Spreadsheets add delimiters for the others."""
    width = Counter(len(record.cells) for record in reversed(records)).most_common(1)[0][0]
    for index, record in enumerate(records[: min(MAX_TITLE_RECORDS, len(records) - 1)]):
        following = records[index + 1]
        has_gap = not following.filled or following.line > record.line + 1 + "".join(record.cells).count("\n")
        is_sparse = 2 * record.filled <= width and (record.filled == 0 or bool(record.cells[0].strip()))
        if is_sparse or (has_gap and record.filled < following.filled):
            continue
        numbers = sum(1 for cell in record.cells if _NUMBER.fullmatch(cell.strip()))
        above = records[index - 1]
        is_set_apart = not above.filled or record.line > above.line + 1
        return index if index and (is_set_apart or 2 * numbers < record.filled) else 0
    return 0


def _fit(delimiter: str, title_lines: int, records: list[_Record]) -> tuple[float, bool]:
    """The share of records that match the header, and whether its delimiters look unlike punctuation."""
    if not records or len(header := records[0].cells) < 2:
        return 0, False
    matching = sum(
        1 if len(record.cells) == len(header) else 0.5 if len(record.cells) > 1 else 0
        for record in records
        if not any(cell.endswith('"') and cell.count('"') == 1 for cell in record.cells)  # split in quotes
    )
    share = matching / len(records) * (0.9 if title_lines else 1)  # the title can be the real header
    return share, delimiter == "\t" or not all(cell.startswith(" ") for cell in header[1:])
