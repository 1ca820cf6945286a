"""Makes text easier to read: JSON with indentation, and CSV as a table."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterator
from itertools import islice

from bleepstore.client.pages import in_turns

MAX_DEPTH = 20
"""Deeper values of JSON are not indented further."""
MAX_ROWS = 200
MAX_COLUMNS = 50

_TOKEN = re.compile(r"""\s*("(?:[^"\\]|\\.)*"|[\[\]{},:]|[-+.\w]+)""", re.DOTALL)


async def indented(text: str, *, is_cut: bool) -> str | None:
    """JSON with a line for each value; ``None`` if the text is not JSON.

    Numbers and strings stay as they are. If ``is_cut``, the text can end anywhere.
    """
    if not text.lstrip().startswith(("{", "[")):
        return None
    if not is_cut:
        try:
            json.loads(text)
        except (ValueError, RecursionError):
            return None
    parts: list[str] = []
    depth = at = 0
    opened = False
    """Whether the last token began an object or a list."""
    async for token in in_turns(_tokens(text)):
        mark = token[1]
        at = token.end()
        if mark in ("}", "]"):
            depth -= 1
            parts += mark if opened else (_line(depth), mark)
            if depth <= 0 and text[at:].strip():
                return None  # a value in each line
        else:
            parts += (_line(depth), mark) if opened else (mark,)
            if mark == ",":
                parts.append(_line(depth))
            elif mark == ":":
                parts.append(" ")
        opened = mark in ("{", "[")
        depth += opened
    return "".join(parts) + text[at:].strip()


def _tokens(text: str) -> Iterator[re.Match[str]]:
    at = 0
    while token := _TOKEN.match(text, at):
        at = token.end()
        yield token


def _line(depth: int) -> str:
    return "\n" + "  " * min(depth, MAX_DEPTH)


def table(text: str, delimiter: str, skip_lines: int = 0, *, is_cut: bool) -> list[list[str]] | None:
    """The rows of CSV; ``None`` if it has no columns."""
    rows: list[list[str]] = []
    try:
        for row in csv.reader(islice(io.StringIO(text, newline=""), skip_lines, None), delimiter=delimiter):
            if len(rows) > MAX_ROWS:
                break
            if row:
                rows.append(row[:MAX_COLUMNS])
        else:
            if is_cut and len(rows) > 1:
                rows.pop()
    except csv.Error:
        return None
    return rows if any(row[1:] for row in rows) else None
