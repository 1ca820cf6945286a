"""Percent-encodes text of clients in CSV reports, so that a spreadsheet does not run it as a formula.

A formula begins with ``=``, ``+``, ``-``, ``@``, a tab or a carriage return. All except ``-`` are encoded at
every position, because a spreadsheet that splits lines at other characters than commas finds other cells.
"""

from __future__ import annotations

from urllib.parse import quote

IN_SENTENCE = "/ %,:'()*"
"""Characters that a message for people keeps."""


def encoded_cell(text: str | bytes, safe: str = "/") -> str:
    """The text as in a URL, and with ``%2D`` for a leading minus. ``safe``: characters that are kept."""
    cell = quote(text, safe)
    return f"%{ord(cell[0]):02X}{cell[1:]}" if cell.startswith(("-", " ")) else cell
