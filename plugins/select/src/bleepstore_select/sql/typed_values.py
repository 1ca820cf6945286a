"""Expressions in DuckDB's SQL with their types, and the conversions between the types.

Text of a request or an object gets into SQL only through :func:`quoted`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from bleepstore_select.query_error import QueryError

NUMBERS = ("int", "decimal", "number", "float")
"""Each includes the ones before it. ``number`` is the text of an integer or a float."""
SQL_TYPES = {
    "int": "BIGINT",
    "decimal": "DECIMAL(38, 10)",
    "number": "VARCHAR",
    "float": "DOUBLE",
    "bool": "BOOLEAN",
    "text": "VARCHAR",
    "timestamp": "TIMESTAMP",
    "json": "JSON",
}
JSON_INTEGERS = "('BIGINT', 'UBIGINT')"
JSON_NUMBERS = "('BIGINT', 'UBIGINT', 'DOUBLE')"
_MAX_REPEATED = 60
_INTEGER = r"' *[+-]?\d{1,38} *'"
_FRACTION = r"'(\d)\.\d*\s*$'"
_OFFSET = r"':.*([+-])(\d\d):?(\d\d)?$'"


class Value(NamedTuple):
    sql: str
    type: str
    """A key of SQL_TYPES, or ``null``. The type of a ``json`` value differs from record to record."""
    can_be_missing: bool = False
    """Whether SQL's NULL stands for MISSING. It always does in ``json``, which has a null of its own."""
    zone: str = "0"
    """SQL for the offset of a timestamp in minutes. The timestamp's ``sql`` is in UTC."""


MISSING = Value("CAST(NULL AS JSON)", "json")


def quoted(text: str) -> str:
    """A string literal."""
    literal = "'" + text.replace("'", "''") + "'"
    return "(" + literal.replace("\0", "' || chr(0) || '") + ")" if "\0" in text else literal


def raised(error: QueryError) -> str:
    """SQL that fails with this error when it is evaluated."""
    return f"error({quoted(f'<{error.code}> {error.message}')})"


def bound(sql: str, body: Callable[[str], str]) -> str:
    """The equivalent of ``body(sql)`` in which a long ``sql`` occurs only once.

    Nested calls would otherwise grow exponentially.
    """
    if len(sql) <= _MAX_REPEATED:
        return f"({body(sql)})"
    return f"list_transform([{sql}], lambda v: {body('v')})[1]"


def bound_pair(left: Value, right: Value, body: Callable[[Value, Value], str]) -> str:
    """The equivalent of :func:`bound` for two values."""
    left, right = (Value(as_text(v), "text") if v.type in ("json", "timestamp") else v for v in (left, right))
    if max(len(left.sql), len(right.sql)) <= _MAX_REPEATED:
        return f"({body(left, right)})"
    sql = body(Value("pair.a", left.type), Value("pair.b", right.type))
    return f"list_transform([{{'a': {left.sql}, 'b': {right.sql}}}], lambda pair: {sql})[1]"


def json_scalar(sql: str, types: str, target: str) -> str:
    """A JSON value as an SQL type; NULL if its JSON type is not among ``types``."""
    return bound(sql, lambda v: f"CASE WHEN json_type({v}) IN {types} THEN CAST({v} ->> '$' AS {target}) END")


def as_text(value: Value) -> str:
    match value.type:
        case "text":
            return value.sql
        case "json":
            return f"({value.sql} ->> '$')"
        case "timestamp":
            time = f"strftime({local_time(value)}, '%Y-%m-%dT%H:%M:%S.%f')"
            return f"(rtrim(rtrim({time}, '0'), '.') || {zone_text(value, ':', 'Z')})"
        case "number" | "decimal":
            digits = rf"regexp_replace(CAST({value.sql} AS VARCHAR), '^(-?)\.', '\10.')"  # DuckDB writes .5
            return rf"regexp_replace({digits}, '\.0*$|(\.\d*[1-9])0+$', '\1')"
    return f"CAST({value.sql} AS VARCHAR)"


def local_time(value: Value) -> str:
    return value.sql if value.zone == "0" else f"({value.sql} + to_minutes({value.zone}))"


def zone_text(value: Value, separator: str | None, utc: str = "") -> str:
    """The offset as ``+01:30``. Without ``separator``, minutes are omitted if they are 0."""

    def offset(zone: str) -> str:
        hours = f"CASE WHEN {zone} < 0 THEN '-' ELSE '+' END || printf('%02d', abs({zone}) // 60)"
        minutes = f"printf('{separator or ''}%02d', abs({zone}) % 60)"
        if separator is None:
            minutes = f"CASE WHEN {zone} % 60 = 0 THEN '' ELSE {minutes} END"
        return f"CASE WHEN {zone} = 0 AND {bool(utc)} THEN '{utc}' ELSE {hours} || {minutes} END"

    return bound(value.zone, offset)


def as_json(value: Value) -> str:
    """JSON text; NULL if the value is missing."""
    if value.type == "json":
        return value.sql
    if value.type in ("text", "timestamp"):
        sql = f"to_json({as_text(value)})"
    elif value.type in ("float", "number"):
        text = as_text(value)
        sql = bound(
            text, lambda v: f"CASE WHEN {v} LIKE '%n%' THEN '\"' || {v} || '\"' ELSE {v} END"
        )  # inf, nan
    else:
        sql = as_text(value)
    return f"CAST({sql} AS JSON)" if value.can_be_missing else f"CAST(coalesce({sql}, 'null') AS JSON)"


def as_float(value: Value) -> str:
    """Text that is not a number fails the query."""
    return f"CAST({value.sql if value.type in NUMBERS else as_text(value)} AS DOUBLE)"


def as_integer(value: Value) -> str:
    """The value with 128 bits; NULL if it is not written as an integer."""
    if value.type == "int":
        return f"CAST({value.sql} AS HUGEINT)"
    return bound(
        value.sql if value.type == "number" else as_text(value),
        lambda v: f"CASE WHEN regexp_full_match({v}, {_INTEGER}) THEN CAST({v} AS HUGEINT) END",
    )


def as_timestamp(value: Value) -> Value:
    if value.type == "timestamp":
        return value
    text = as_text(value)
    complete = text
    for short, long in (
        (r"^(\d{4})T$", r"\1-01-01"),
        (r"^(\d{4}-\d\d)T$", r"\1-01"),
        ("T$", ""),
        (r"([T ]\d\d:\d\d)([Z+-]|$)", r"\1:00\2"),
        (r"^\s*(\d{1,3}\D)", r"not ISO 8601: \1"),  # DuckDB would read 01/02/24 as the year 1
    ):
        complete = f"regexp_replace({complete}, '{short}', '{long}')"
    parts = f"regexp_extract({text}, {_OFFSET}, ['sign', 'hours', 'minutes'])"
    minutes = "TRY_CAST(z.sign || z.hours AS INT) * 60 + TRY_CAST(z.sign || '0' || z.minutes AS INT)"
    zone = f"coalesce(list_transform([{parts}], lambda z: {minutes})[1], 0)"
    return Value(f"CAST(CAST({complete} AS TIMESTAMPTZ) AS TIMESTAMP)", "timestamp", zone=zone)


def cast(value: Value, target: str) -> Value:
    if target == value.type:
        return value
    if target == "timestamp":
        return as_timestamp(value)
    if target in ("text", "json"):
        return Value(as_text(value) if target == "text" else as_json(value), target)
    sql = as_text(value) if value.type == "json" else value.sql
    if target == "bool" and value.type == "number":
        sql = as_float(value)
    elif target == "int" and value.type in ("decimal", "float"):
        sql = f"trunc({sql})"
    elif target == "int" and value.type in ("text", "json", "number"):  # DuckDB would round the fraction
        sql = bound(
            sql,
            lambda v: (
                f"CASE WHEN NOT contains({v}, '.') THEN CAST({v} AS BIGINT) "
                f"WHEN regexp_matches({v}, {_FRACTION}) THEN CAST(split_part({v}, '.', 1) AS BIGINT) "
                f"ELSE CAST(trunc(CAST({v} AS DOUBLE)) AS BIGINT) END"
            ),
        )
    return Value(f"CAST({sql} AS {SQL_TYPES[target]})", target)


def common(values: Sequence[Value]) -> tuple[list[str], str]:
    """The results of a CASE or a COALESCE in one type, and that type."""
    types = {value.type for value in values} - {"null"}
    if len(types) <= 1 and "json" not in types:
        return [value.sql for value in values], next(iter(types), "null")
    if types <= set(NUMBERS):
        widest = max(types, key=NUMBERS.index)
        if "number" in types:
            return [as_float(value) if widest == "float" else as_text(value) for value in values], widest
        return [value.sql for value in values], widest
    return [as_json(value) for value in values], "json"


def compare(left: Value, operator: str, right: Value) -> str:
    """Text is compared with a number as text. A JSON value of another type gives NULL."""
    types = {left.type, right.type}
    if "null" in types:
        return "CAST(NULL AS BOOLEAN)"
    if "timestamp" in types:
        return f"({as_timestamp(left).sql} {operator} {as_timestamp(right).sql})"
    if "json" in types:
        return _compare_json(left, operator, right)
    if "number" in types and types <= set(NUMBERS):
        return _compare_numbers(left, operator, right)
    if len(types) == 1 or types <= set(NUMBERS):
        return f"({left.sql} {operator} {right.sql})"
    return f"({as_text(left)} {operator} {as_text(right)})"


def _compare_numbers(left: Value, operator: str, right: Value) -> str:
    def exact_or_float(a: Value, b: Value) -> str:
        return f"coalesce({as_integer(a)} {operator} {as_integer(b)}, {as_float(a)} {operator} {as_float(b)})"

    return bound_pair(left, right, exact_or_float)


def _compare_json(left: Value, operator: str, right: Value) -> str:
    def as_type(types: str, target: str) -> str:
        sides = [json_scalar(v.sql, types, target) if v.type == "json" else v.sql for v in (left, right)]
        return f"({sides[0]} {operator} {sides[1]})"

    other = right.type if left.type == "json" else left.type
    if other in ("text", "bool"):
        return as_type(f"('{SQL_TYPES[other]}')", SQL_TYPES[other])
    exceeds_64_bits = other == "int" and "HUGEINT" in left.sql + right.sql
    if other in ("number", "decimal") or exceeds_64_bits:
        left, right = (
            Value(json_scalar(v.sql, JSON_NUMBERS, "VARCHAR"), "number") if v.type == "json" else v
            for v in (left, right)
        )
        return _compare_numbers(left, operator, right)
    ways = [as_type(JSON_NUMBERS, "DOUBLE")]
    if other in ("int", "json"):  # a float cannot tell large integers apart
        ways.insert(0, as_type(JSON_INTEGERS, "HUGEINT"))
    if other == "json":
        ways.append(as_type("('VARCHAR', 'BOOLEAN', 'ARRAY', 'OBJECT')", "VARCHAR"))
    return f"coalesce({', '.join(ways)})"


def member(sql: str, kind: str, text: str) -> str:
    """A member or an element of a JSON value. ``kind`` is the kind of a step in a path."""
    if kind == "index":
        return f"json_extract({sql}, '$[{int(text)}]')"
    pointer = quoted("/" + text.replace("~", "~0").replace("/", "~1"))
    if kind == "name":
        return f"json_extract({sql}, {pointer})"

    def in_any_case(v: str) -> str:
        key = f"list_filter(json_keys({v}), lambda k: lower(k) = lower({quoted(text)}))[1]"
        return f"coalesce(json_extract({v}, {pointer}), json_extract({v}, '/' || {key}))"

    return bound(sql, in_any_case)
