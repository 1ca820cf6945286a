"""Integers stay exact in all formats, and a query that sorts numbers as text can get a note."""

import re

import pyarrow
import pytest

from plugins.select.tests.select_queries_in_process import HEADER, LINES, PARQUET, parquet, run

T = 1798253923856000001
OBJECTS = {
    "json": (b'{"t": %d}\n{"t": null}\n{"t": %d}\n' % (T, T + 1), LINES),
    "csv": (b"n,t\n1,%d\n2\n3,%d\n" % (T, T + 1), HEADER),
    "parquet": (parquet({"t": [T, None, T + 1]}), PARQUET),
    "unsigned": (parquet({"t": pyarrow.array([T, None, T + 1], pyarrow.uint64())}), PARQUET),
}
TOTALS = {
    "MIN(t)": T,
    "MAX(t)": T + 1,
    "SUM(t)": 2 * T + 1,
    "AVG(t)": f"{T}.5",
    "AVG(CAST(t AS DECIMAL))": f"{T}.5",
    "MAX(t) - MIN(t)": 1,
    "MAX(-t)": -T,
    "SUM(t + 1)": 2 * T + 3,
}
VALUES = {
    "t + 1": T + 1,
    "t * 2 - t": T,
    "t % 10": 1,
    "t / 1": T,
    "(t - 1) / 1000": T // 1000,
    "CAST(t AS DECIMAL) / 1000": f"{T // 1000}.001",
    "CAST((t - 2) / 1000 AS INT)": T // 1000 - 1,
    f"CAST('{T}.9' AS INT)": T,
    "COALESCE(t + 0, 0.5)": T,
    "t + 1 > t + 0": "true",
    f"t + 0 IN ({T - 1}, {T + 1})": "false",
    f"t = CAST('{T + 1}' AS DECIMAL)": "false",
}
NOTES = {"BleepStoreOptions": {"Notes": "true"}}
COLUMNS = b'name,age,"net price",size,day\nAda,9,1.5,"1,5",2024-01-02\nBob,100,,2,2024-01-03\n'


def results(data, source, expressions, rest=""):
    line = run(data, f"SELECT {', '.join(expressions)} FROM S3Object s {rest}", source)
    return dict(zip(expressions, line.strip().split(","), strict=True))


@pytest.mark.parametrize("name", OBJECTS)
@pytest.mark.parametrize(("expected", "rest"), [(TOTALS, ""), (VALUES, "LIMIT 1")], ids=["totals", "values"])
def test_large_integers_stay_exact(name, expected, rest):
    assert results(*OBJECTS[name], expected, rest) == {sql: str(value) for sql, value in expected.items()}


def test_integers_and_fractions_are_mixed():
    expected = {"MIN(t)": "-0.5", "MAX(t)": "10", "SUM(t)": "12", "AVG(t)": "4", "MAX(t / 4)": "2.5"}
    expected |= {"MIN(t * 1e0)": "-0.5", "SUM(s.absent)": "", "AVG(s.absent)": "", "AVG(t) > 3.5": "true"}
    assert results(b'{"t": 10}\n{"t": -0.5}\n{"t": 2.5}', LINES, expected) == expected


def test_json_integers_beyond_64_bits_are_compared_exactly():
    assert run(b'{"t": %d}' % (T * T), f"SELECT t > {T * T - 1} FROM S3Object", LINES) == "true\n"


def test_sum_may_exceed_64_bits():
    assert run(b'{"t": %d}\n' % T * 100, "SELECT SUM(t) FROM S3Object", LINES) == f"{100 * T}\n"


@pytest.mark.parametrize(
    ("expression", "casts"),
    [
        ("MAX(s.age), MIN(s.age)", ["CAST(s.age AS INT)"]),
        ("name > 5, 40 < TRIM(_2)", ["CAST(name AS INT)", "CAST(_2 AS INT)"]),
        ("""s."net price" BETWEEN '1' AND '2'""", ["""CAST(NULLIF(s."net price", '') AS DECIMAL)"""]),
        ("MAX(size)", ["CAST(size AS DECIMAL)"]),
        ("MAX(name), MIN(day), SUM(age), MAX(CAST(age AS INT)), MAX(CAST(age AS STRING))", []),
        ("age = 9, age + 0 > 5, day > '2024'", []),
    ],
)
def test_note_shows_the_cast_for_numbers_in_text_order(expression, casts):
    reply = run(COLUMNS, f"SELECT {expression} FROM S3Object s", HEADER, **NOTES)
    assert re.findall(r"write (CAST.*? AS \w+\))", reply) == casts


def test_request_of_s3_gets_no_note():
    assert run(COLUMNS, "SELECT MAX(age) FROM S3Object", HEADER) == "9\n"
