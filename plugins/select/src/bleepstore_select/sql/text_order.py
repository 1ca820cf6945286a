"""Notes for people whose query compares the text of a CSV column, and probably means its values."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from bleepstore_select.sql.syntax_tree import Node

_INTEGER = re.compile(r"[+-]?[0-9]{1,18}")
_DECIMAL = re.compile(r"[+-]?([0-9]++\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")
_FORMATTED = re.compile(r"[-+$€£\s]*[0-9][0-9.,'\s]*[$€£%]?")
_SHORTEST = re.compile(r"-?(0|[1-9][0-9]*+)(\.[0-9]*[1-9])?")
"""A number as it is written when it is compared with text."""
_GROUPED = re.compile(r"[+-]?([0-9]++,[0-9]++|[0-9]{1,3}([.,'\s][0-9]{3})+([.,][0-9]++)?)")


def text_columns(node: Node) -> Iterator[Node]:
    """The paths whose text can be the value of an expression. ``CAST(x AS STRING)`` asks for text."""
    if node.kind == "path":
        yield node
    elif node.kind in ("call", "CASE"):
        for argument in node.arguments:
            yield from text_columns(argument)


def note(column: Node, sample: Sequence[str], *, with_number: bool) -> str | None:
    """A note that a column was compared as text, or ``None`` if that is probably intended.

    ``sample`` has the first values of the column.
    """
    values = [value.strip() for value in sample if value.strip()]
    numbers = [value for value in values if _is_number(value)]
    if values and not numbers and not with_number:
        return None
    name = _name(column)
    operand = name if len(values) == len(sample) else f"NULLIF({name}, '')"
    target = "INT" if all(map(_INTEGER.fullmatch, numbers)) else "DECIMAL"
    text = (
        f"The column {name} was compared as text, so 9 is greater than 100. "
        f"To compare numbers, write CAST({operand} AS {target})."
    )
    other = next((value for value in values if not _DECIMAL.fullmatch(value)), None)
    return (
        text if other is None else f"{text} CAST fails for values such as {other[:40]!r}.{cast_cause(other)}"
    )


def equality_note(column: Node, sample: Sequence[str], literals: Sequence[Node]) -> str | None:
    """A note if values differ from the literals only in their spelling, so that ``=`` does not find them."""
    name = _name(column)
    texts = {literal.text for literal in literals if literal.kind == "string"}
    padded = next((value for value in sample if value not in texts and value.strip(" ") in texts), None)
    if padded is not None:
        return (
            f"The column {name} has spaces around values, such as {padded[:40]!r}, which were included in "
            f"the comparison. To ignore them, write TRIM({name})."
        )
    if all(literal.kind != "number" for literal in literals):
        return None
    numbers = (value for value in sample if _is_number(value.strip()))
    other = next((value for value in numbers if not _SHORTEST.fullmatch(value)), None)
    if other is None:
        return None
    advice = cast_cause(other) or f" To compare numbers, write CAST({name} AS DECIMAL)."
    return (
        f"The column {name} was compared as text, so {other[:40]!r} is not equal to its numeric "
        f"value.{advice}"
    )


def cast_cause(value: str) -> str:
    """A sentence, after a space, about a number that CAST cannot read; empty for other text."""
    if _DECIMAL.fullmatch(value.strip()) or not _GROUPED.fullmatch(value.strip()):
        return ""
    return (
        " Numbers cannot have a decimal comma or thousands separators: "
        "export the data with numbers such as 1234.5."
    )


def _is_number(value: str) -> bool:
    return bool(_DECIMAL.fullmatch(value) or _FORMATTED.fullmatch(value))


def _name(column: Node) -> str:
    return ".".join(
        s.text if s.kind == "word" else '"' + s.text.replace('"', '""') + '"' for s in column.path
    )
