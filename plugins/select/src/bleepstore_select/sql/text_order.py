"""Notes for people whose query sorts the numbers of a CSV column as text."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from bleepstore_select.sql.syntax_tree import Node

_INTEGER = re.compile(r"[+-]?[0-9]{1,18}")
_DECIMAL = re.compile(r"[+-]?([0-9]++\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")
_FORMATTED = re.compile(r"[-+$€£\s]*[0-9][0-9.,'\s]*[$€£%]?")


def text_columns(node: Node) -> Iterator[Node]:
    """The paths whose text can be the value of an expression. ``CAST(x AS STRING)`` asks for text."""
    if node.kind == "path":
        yield node
    elif node.kind in ("call", "CASE"):
        for argument in node.arguments:
            yield from text_columns(argument)


def note(column: Node, sample: Sequence[str], *, with_number: bool) -> str | None:
    """``sample``: the first values of the column. ``None`` if text is probably the intended order."""
    values = [value.strip() for value in sample if value.strip()]
    numbers = [value for value in values if _DECIMAL.fullmatch(value) or _FORMATTED.fullmatch(value)]
    if values and not numbers and not with_number:
        return None
    name = ".".join(
        s.text if s.kind == "word" else '"' + s.text.replace('"', '""') + '"' for s in column.path
    )
    operand = name if len(values) == len(sample) else f"NULLIF({name}, '')"
    target = "INT" if all(map(_INTEGER.fullmatch, numbers)) else "DECIMAL"
    text = (
        f"The column {name} was compared as text, so 9 is greater than 100. "
        f"To compare numbers, write CAST({operand} AS {target})."
    )
    other = next((value for value in values if not _DECIMAL.fullmatch(value)), None)
    return text if other is None else f"{text} CAST fails for values such as {other[:40]!r}."
