"""Writes arithmetic and aggregates in DuckDB's SQL, so that integers stay exact.

Whether a JSON value or a CSV field is an integer differs from record to record. Their SQL therefore has two
branches, one with integers of 128 bits and one with floats, and its result has the type ``number``.
"""

from __future__ import annotations

from bleepstore_select.sql.typed_values import (
    NUMBERS,
    SQL_TYPES,
    Value,
    as_float,
    as_integer,
    bound_pair,
)

_EXACT_FLOATS = 2**53
_CAST_TO_DECIMAL = "AS DECIMAL(38, "


def signed(sign: str, value: Value) -> Value:
    if value.type in ("int", "decimal", "float"):
        return Value(f"({sign} {value.sql})", value.type)
    return calculate(Value("0", "int"), sign, value)


def calculate(left: Value, operator: str, right: Value) -> Value:
    """Text that is not a number fails the query."""
    result_type = max((v.type if v.type in NUMBERS else "number" for v in (left, right)), key=NUMBERS.index)
    if result_type == "float":
        return Value(f"({as_float(left)} {operator} {as_float(right)})", "float")
    if result_type == "number" or (operator == "/" and result_type == "decimal"):
        return Value(bound_pair(left, right, lambda a, b: _exact_or_float(a, operator, b)), "number")
    if operator == "*" and result_type == "decimal" and _CAST_TO_DECIMAL in left.sql + right.sql:
        # Each factor that was cast to DECIMAL would add ten fractional digits, and three would overflow.
        return Value(f"CAST({left.sql} * {right.sql} AS {SQL_TYPES['decimal']})", "decimal")
    return Value(f"({left.sql} {'//' if operator == '/' else operator} {right.sql})", result_type)


def _exact_or_float(left: Value, operator: str, right: Value) -> str:
    first = as_integer(left)
    second = as_integer(right)
    exact = _quotient(first, second) if operator == "/" else f"CAST({first} {operator} {second} AS VARCHAR)"
    return f"coalesce({exact}, CAST({as_float(left)} {operator} {as_float(right)} AS VARCHAR))"


def _quotient(dividend: str, divisor: str) -> str:
    """The text of a quotient of integers; NULL if a float has at least as many correct digits."""

    def text(a: Value, b: Value) -> str:
        whole = f"({a.sql} // {b.sql})"
        rest = f"({a.sql} % {b.sql})"
        decimal = SQL_TYPES["decimal"]
        return (
            f"CASE WHEN {rest} = 0 THEN CAST({whole} AS VARCHAR) "
            f"WHEN abs({a.sql}) > {_EXACT_FLOATS} AND abs({whole}) BETWEEN 1e6 AND 1e27 "
            f"THEN CAST(CAST({whole} AS {decimal}) + CAST({rest} / {b.sql} AS {decimal}) AS VARCHAR) END"
        )

    return bound_pair(Value(dividend, "int"), Value(divisor, "int"), text)


def total(name: str, value: Value) -> Value:
    """Translate the aggregate ``SUM``, ``AVG``, ``MIN`` or ``MAX``."""
    if name == "AVG" and value.type == "float":
        return Value(f"CAST(avg({value.sql}) AS VARCHAR)", "number")
    if name == "AVG":
        return calculate(_sum(value), "/", Value(f"CAST(count({as_float(value)}) AS VARCHAR)", "number"))
    if name == "SUM":
        return _sum(value)
    if value.type not in ("json", "number"):
        return Value(f"{name}({value.sql})", value.type)
    integer = f"CAST({name}({as_integer(value)}) AS VARCHAR)"
    rounded = f"{name}({as_float(value)})"
    return _integer_if(f"CAST({integer} AS DOUBLE) = {rounded}", integer, rounded)


def _sum(value: Value) -> Value:
    if value.type in ("int", "decimal", "float"):
        return Value(f"sum({value.sql})", value.type)
    integers = as_integer(value)
    floats = as_float(value)
    all_integers = f"count({integers}) = count({floats})"
    return _integer_if(all_integers, f"CAST(sum({integers}) AS VARCHAR)", f"sum({floats})")


def _integer_if(condition: str, integer_text: str, rounded: str) -> Value:
    return Value(f"(CASE WHEN {condition} THEN {integer_text} ELSE CAST({rounded} AS VARCHAR) END)", "number")
