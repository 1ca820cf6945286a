"""Replaces the line ends in the values of CSV by Unicode noncharacters, and restores them in SQL.

DuckDB then sees one record in each line. If it has to find quoted line ends itself, it reads with one thread
and keeps all text of a pipe in memory.
"""

from __future__ import annotations

from bleepstore_select.select_request import Serialization
from bleepstore_select.sql.typed_values import quoted

LINE_ENDS = ("\n", "\r\n", "\r")
_LF = "\ufdd0"
_CR = "\ufdd1"
_DELIMITER = "\ufdd3"
_ESCAPE = "\ufdd4"
_ESCAPED = {mark: _ESCAPE + chr(0xFDE0 + n) for n, mark in enumerate((_ESCAPE, _LF, _CR, _DELIMITER))}
"""Replacements for noncharacters that the object itself has."""


class HiddenLineEnds:
    def __init__(self, options: Serialization) -> None:
        self._delimiter = "" if options.record_delimiter in LINE_ENDS else options.record_delimiter
        marks = {**_ESCAPED, "\n": _LF, "\r": _CR} | (
            {self._delimiter: _DELIMITER} if self._delimiter else {}
        )
        needed = self._delimiter or options.quoted_delimiters
        self._originals = [(mark, text) for text, mark in reversed(marks.items())] if needed else []

    def in_block(self, block: bytes) -> bytes:
        """The block with line ends for record delimiters, also in quoted fields."""
        if self._originals and _LF.encode()[:2] in block:
            for mark, escaped in _ESCAPED.items():
                block = block.replace(mark.encode(), escaped.encode())
        if self._delimiter:
            block = _hidden(block.replace(self._delimiter.encode(), b"\xff")).replace(b"\xff", b"\n")
        return block

    def in_field(self, field: bytes) -> bytes:
        """A quoted field of the result of ``in_block``, without line ends."""
        return field.replace(b"\n", _DELIMITER.encode()) if self._delimiter else _hidden(field)

    def restored(self, text: str) -> str:
        for mark, original in self._originals:
            text = text.replace(mark, original)
        return text

    def restored_sql(self, column: str) -> str:
        sql = column
        for mark, original in self._originals:
            sql = f"replace({sql}, '{mark}', {quoted(original)})"
        is_ascii = f"strlen({column}) = length({column})"
        return f"(CASE WHEN {is_ascii} THEN {column} ELSE {sql} END)" if self._originals else column


def _hidden(text: bytes) -> bytes:
    return text.replace(b"\n", _LF.encode()).replace(b"\r", _CR.encode())
