"""Writes the SQL that turns the values of a row into one record of the result, without its delimiter."""

from __future__ import annotations

import json
from collections.abc import Sequence

from bleepstore_select.select_request import Serialization
from bleepstore_select.sql.typed_values import Value, as_json, as_text, bound, quoted


def record_of_items(items: Sequence[tuple[str, Value]], output: Serialization, *, star: bool) -> str:
    """SQL for a result record with these items.

    JSON omits missing values. In CSV they are empty, but ``SELECT *`` adds no fields to a short record.
    """
    if output.format == "JSON":
        members = [f"{quoted(json.dumps(name, ensure_ascii=False) + ':')} || {_json(v)}" for name, v in items]
        return f"'{{' || concat_ws(',', {', '.join(members)}) || '}}'"
    texts = [as_text(v) if star and v.can_be_missing else f"coalesce({as_text(v)}, '')" for _, v in items]
    return _joined(f"[{', '.join(texts)}]", output)


def record_of_json(sql: str, output: Serialization) -> str:
    """SQL for the record of ``SELECT *`` of a JSON value. A value that is not an object is named ``_1``."""
    is_object = f"json_type({sql}) = 'OBJECT'"
    if output.format == "JSON":
        other = f"""coalesce('{{"_1":' || json({sql}) || '}}', '{{}}')"""
        return f"CASE WHEN {is_object} THEN CAST(json({sql}) AS VARCHAR) ELSE {other} END"
    values = f"CASE WHEN {is_object} THEN json_extract_string({sql}, '$.*') ELSE [{sql} ->> '$'] END"
    return _joined(f"list_transform({values}, lambda field: coalesce(field, ''))", output)


def _joined(texts: str, output: Serialization) -> str:
    """A CSV record of a list. With an expression for each field, DuckDB plans 1,000 columns for seconds."""
    fields = f"list_transform({texts}, lambda field: {_field('field', output)})"
    return f"coalesce(array_to_string({fields}, {quoted(output.field_delimiter)}), '')"


def _json(value: Value) -> str:
    return f"CAST({as_json(value)} AS VARCHAR)"


def _field(text: str, output: Serialization) -> str:
    if not output.quote:
        return text
    quote = quoted(output.quote)

    def in_quotes(v: str) -> str:
        if output.escape != output.quote:
            v = f"replace({v}, {quoted(output.escape)}, {quoted(output.escape * 2)})"
        return f"{quote} || replace({v}, {quote}, {quoted(output.escape + output.quote)}) || {quote}"

    def as_needed(v: str) -> str:
        special = sorted({output.field_delimiter, output.record_delimiter, output.quote, "\r", "\n"})
        needed = " OR ".join(f"contains({v}, {quoted(characters)})" for characters in special)
        return f"CASE WHEN {needed} THEN {in_quotes(v)} ELSE {v} END"

    return f"({in_quotes(text)})" if output.always_quote else bound(text, as_needed)
