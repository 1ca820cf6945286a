"""Writes the functions of S3 Select in DuckDB's SQL.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/s3-select-sql-reference-sql-functions.html
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from bleepstore_select.query_error import QueryError
from bleepstore_select.sql.arithmetic import total
from bleepstore_select.sql.syntax_tree import Node
from bleepstore_select.sql.typed_values import (
    NUMBERS,
    Value,
    as_text,
    as_timestamp,
    bound,
    cast,
    common,
    compare,
    local_time,
    quoted,
    zone_text,
)

AGGREGATES = ("COUNT", "SUM", "AVG", "MIN", "MAX")
_TRIMS = {"LEADING": "ltrim", "TRAILING": "rtrim", "BOTH": "trim"}
_PATTERN_PART = re.compile(r"'(?:[^']|'')*'|([A-Za-z])\1*|.", re.DOTALL)
_STRFTIME = {
    "yy": "%y",
    "y": "%Y",
    "yyy": "%Y",
    "yyyy": "%Y",
    "M": "%-m",
    "MM": "%m",
    "MMM": "%b",
    "MMMM": "%B",
    "d": "%-d",
    "dd": "%d",
    "a": "%p",
    "h": "%-I",
    "hh": "%I",
    "H": "%-H",
    "HH": "%H",
    "m": "%-M",
    "mm": "%M",
    "s": "%-S",
    "ss": "%S",
}


def not_null(value: Value) -> Value:
    """The value, with SQL's NULL for the null of JSON."""
    if value.type != "json":
        return value
    return Value(bound(value.sql, lambda v: f"CASE WHEN json_type({v}) <> 'NULL' THEN {v} END"), "json")


def aggregate(name: str, value: Value) -> Value:
    if name == "COUNT":
        return Value(f"count({not_null(value).sql})", "int")
    return total(name, value)


def call(node: Node, arguments: Sequence[Value]) -> Value:
    """A function that is not an aggregate. The parser has checked its name and its number of arguments."""
    match node.text:
        case "CHAR_LENGTH" | "CHARACTER_LENGTH":
            return Value(f"length({as_text(arguments[0])})", "int")
        case "LOWER" | "UPPER":
            return Value(f"{node.text}({as_text(arguments[0])})", "text")
        case "TRIM":
            function = _TRIMS[node.arguments[0].text]
            return Value(f"{function}({as_text(arguments[2])}, {as_text(arguments[1])})", "text")
        case "SUBSTRING":
            return _substring(as_text(arguments[0]), *(cast(value, "int").sql for value in arguments[1:]))
        case "COALESCE":
            return _coalesce(arguments)
        case "NULLIF":
            return _null_if(*arguments)
        case "UTCNOW":
            return Value("CAST(now() AS TIMESTAMP)", "timestamp")
        case "TO_TIMESTAMP":
            return as_timestamp(arguments[0])
        case "TO_STRING":
            return _to_string(as_timestamp(arguments[0]), node.arguments[1])
    return _date_function(node.text, node.arguments[0].text, arguments[1:])


def _coalesce(arguments: Sequence[Value]) -> Value:
    results, result_type = common(arguments)
    if result_type == "json":
        results = [*(not_null(Value(sql, "json")).sql for sql in results), "CAST('null' AS JSON)"]
    return Value(f"coalesce({', '.join(results)})", result_type)


def _null_if(first: Value, second: Value) -> Value:
    """Translate NULLIF.

    The result is never missing. As in AWS's example, a number is not equal to any text.
    """
    types = {first.type, second.type}
    equal = "false" if "text" in types and types & set(NUMBERS) else compare(first, "=", second)
    sql = f"(CASE WHEN {equal} THEN NULL ELSE {first.sql} END)"
    if first.type == "json":
        sql = f"coalesce({sql}, CAST('null' AS JSON))"
    return first._replace(sql=sql, can_be_missing=False)


def _substring(text: str, start: str, length: str | None = None) -> Value:
    """Translate SUBSTRING. Positions before 1 count for the length. DuckDB would count them from the end."""
    first = f"(CASE WHEN {start} < 1 THEN 1 ELSE {start} END)"
    if length is None:
        return Value(f"substring({text}, {first})", "text")
    count = bound(f"{start} + {length} - {first}", lambda v: f"CASE WHEN {v} < 0 THEN 0 ELSE {v} END")
    return Value(f"substring({text}, {first}, {count})", "text")


def _date_function(name: str, part: str, arguments: Sequence[Value]) -> Value:
    time = as_timestamp(arguments[-1])
    if name == "DATE_ADD":
        later = f"{local_time(time)} + to_{part}s({cast(arguments[0], 'int').sql})"
        return Value(f"({later} - to_minutes({time.zone}))", "timestamp", zone=time.zone)
    if name == "DATE_DIFF":
        return Value(f"date_sub('{part}', {as_timestamp(arguments[0]).sql}, {time.sql})", "int")
    if part.startswith("timezone"):
        operator = "//" if part == "timezone_hour" else "%"
        return Value(f"(CASE WHEN {time.sql} IS NOT NULL THEN {time.zone} {operator} 60 END)", "int")
    return Value(f"date_part('{part}', {local_time(time)})", "int")


def _to_string(time: Value, pattern: Node) -> Value:
    if pattern.kind != "string":
        message = "The pattern of TO_STRING must be a string literal"
        raise QueryError("EvaluatorInvalidTimestampFormatPattern", message, pattern.position)
    parts = [_pattern_part(match[0], pattern) for match in _PATTERN_PART.finditer(pattern.text)]
    text = f"CASE WHEN t.time IS NOT NULL THEN concat('', {', '.join(parts or ['NULL'])}) END"
    both = f"{{'time': {local_time(time)}, 'zone': {time.zone}}}"
    return Value(f"list_transform([{both}], lambda t: {text})[1]", "text")


def _pattern_part(part: str, pattern: Node) -> str:
    letter = part[0]
    count = len(part)
    if part in _STRFTIME:
        return f"strftime(t.time, '{_STRFTIME[part]}')"
    if part == "MMMMM":
        return "left(strftime(t.time, '%B'), 1)"
    if letter == "S":
        return f"rpad(strftime(t.time, '%f'), {count}, '0')"
    if part == "n":
        return "(date_part('microsecond', t.time) % 1000000 * 1000)"
    if letter in "Xx" and count <= 5:
        separator = None if count == 1 else ":" if count % 2 else ""
        return zone_text(Value("", "timestamp", zone="t.zone"), separator, "Z" if letter == "X" else "")
    if letter == "'" and count > 1:
        return quoted(part[1:-1].replace("''", "'") or "'")
    if letter == "'" or (letter.isascii() and letter.isalpha()):
        message = f"Invalid part {part[:10]!r} in the timestamp pattern"
        raise QueryError("EvaluatorInvalidTimestampFormatPatternToken", message, pattern.position)
    return quoted(part)
