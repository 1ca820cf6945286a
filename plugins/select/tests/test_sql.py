"""The meaning of expressions, and the errors of wrong ones. Many examples are from AWS's SQL reference."""

import json

import pytest
from bleepstore_select.query_error import QueryError

from plugins.select.tests.select_queries_in_process import DOCUMENT, HEADER, LINES, PLAIN, records, run

RECORD = b"""{"n": 7, "f": 2.5, "Text": "it's", "none": null, "yes": true, "id": 9007199254740993,
    "list": [1, {"Deep": "x"}], "a/b": 1, "colours": ["red", "blue"],
    "time": "2020-02-29T23:30:00+01:00"}"""
TIME = "TO_TIMESTAMP('1969-07-20T20:18+08:00')"
EXPRESSIONS = {
    "arithmetic": {
        "1 + 2 * 3 - -1": 8,
        "7 / 2": 3,
        "7 % 4": 3,
        "7.0 / 2": 3.5,
        "0.1 + 0.2": 0.3,
        "n * f": 17.5,
        "'2' + 1": 3,
        ".5": 0.5,
        "CAST('1000.5' AS DECIMAL) * CAST('1000' AS DECIMAL) * CAST('1000' AS DECIMAL)": 1000500000,
    },
    "paths": {
        "s.TEXT": "it's",
        's."text" IS MISSING': True,
        "s.list[1].deep": "x",
        "s['a/b']": 1,
        "s.list[5] IS MISSING": True,
        "s.none IS MISSING": False,
        "s.none IS NULL AND s.absent IS NULL": True,
        "s.n IS NOT NULL": True,
        "s.list": [1, {"Deep": "x"}],
        "s": json.loads(RECORD),
    },
    "predicates": {
        "n = 7 AND f > 2 AND yes AND NOT n <> 7.0": True,
        "id = 9007199254740992": False,
        "n > f": True,
        "n = '7'": None,
        "n BETWEEN 1 AND 7": True,
        "n NOT IN (1, 'x', 7)": False,
        "'b' IN ['a', 'b']": True,
        "text LIKE 'i_''%'": True,
        "'5%' LIKE '5!%' ESCAPE '!'": True,
        "'9' > 10": True,
        "yes IS TRUE": True,
    },
    "arrays": {
        "'red' IN s.colours": True,
        "'red' IN s.colours[*]": True,
        "'pink' IN colours": False,
        "'pink' NOT IN s.colours[*]": True,
        "n - 6 IN s.list": True,
        "'1' IN s.list": False,
        "s.colours[1] IN s.colours": True,
        "'x' IN s.list[*].deep": True,
        "'x' IN s.list[*].*": True,
        "7 IN s.*": True,
        "'red' NOT IN s.absent": None,
        "7 IN s.n": None,
        "s.none IN s.colours": None,
    },
    "conditional": {
        "CASE n WHEN 1 THEN 'one' WHEN 7 THEN 'seven' END": "seven",
        "CASE WHEN n < 0 THEN 'negative' ELSE n END": 7,
        "COALESCE(s.none, s.absent, n)": 7,
        "COALESCE(NULL, MISSING)": None,
        "NULLIF(n, 7)": None,
        "NULLIF(1, 2)": 1,
        "NULLIF(1, '1')": 1,
        "NULLIF(MISSING, NULL)": None,
    },
    "casts": {
        "CAST('1.9' AS INT)": 1,
        "CAST(f AS INTEGER)": 2,
        "CAST(id AS INT)": 9007199254740993,
        "CAST(n AS STRING) || '!'": "7!",
        "CAST('1.50' AS DECIMAL)": 1.5,
        "CAST('100' AS DECIMAL)": 100,
        "CAST(1.256 AS DECIMAL(5, 2))": 1.256,
        "CAST('123456.789' AS DECIMAL(5, 2))": 123456.789,
        "CAST('0.123456789012' AS DECIMAL(2, 50))": 0.123456789012,
        "CAST('1.5' AS NUMERIC(5))": 1.5,
        "CAST('true' AS BOOL)": True,
        "CAST('nan' AS FLOAT)": "nan",
    },
    "strings": {
        "CHAR_LENGTH('größe')": 5,
        "UPPER(text) || LOWER('A')": "IT'Sa",
        "SUBSTRING('123456789', 0)": "123456789",
        "SUBSTRING('123456789', -4, 7)": "12",
        "SUBSTRING('123456789' FROM 2 FOR 3)": "234",
        "TRIM('  a ')": "a",
        "TRIM(LEADING FROM ' a ')": "a ",
        "TRIM(BOTH '12' FROM '1112211foo22211122')": "foo",
    },
    "dates": {
        "TO_TIMESTAMP('2007T')": "2007-01-01T00:00:00Z",
        "CAST(s.time AS TIMESTAMP)": "2020-02-29T23:30:00+01:00",
        "TO_TIMESTAMP('2020-02-29 23:30-03')": "2020-02-29T23:30:00-03:00",
        "DATE_ADD(second, 3000000000, `1970T`)": "2065-01-24T05:20:00Z",
        "DATE_ADD(year, 1, s.time)": "2021-02-28T23:30:00+01:00",
        "DATE_ADD(second, 10, `2010-01-01T00:00:00.5Z`)": "2010-01-01T00:00:10.5Z",
        "DATE_DIFF(month, `2010T`, `2010-05T`)": 4,
        "DATE_DIFF(day, `2010-01-01T23:00Z`, `2010-01-02T01:00Z`)": 0,
        "EXTRACT(HOUR FROM s.time)": 23,
        "EXTRACT(TIMEZONE_MINUTE FROM `2010-01-02T03:04:05-07:08`)": -8,
        "s.time < `2020-02-29T23:00Z` AND UTCNOW() > s.time": True,
        f"TO_STRING({TIME}, 'MMMM d, y h:m a')": "July 20, 1969 8:18 PM",
        f"TO_STRING({TIME}, 'y-MM-dd''T''H:m:ss.SSX XXXXX')": "1969-07-20T20:18:00.00+08 +08:00",
    },
}
PEOPLE = b"Name,age,AGE2,x,X\nAda,36,1,1,2\nBob,9,2,1,2\nCy,100,3,1,2\n"


@pytest.mark.parametrize("group", EXPRESSIONS)
def test_expressions_have_the_documented_values(group):
    expected = EXPRESSIONS[group]
    items = ", ".join(f"{expression} AS e{index}" for index, expression in enumerate(expected))
    (record,) = records(RECORD, f"SELECT {items} FROM S3Object s", DOCUMENT)
    assert json.dumps(dict(zip(expected, record.values(), strict=True)), indent=1) == json.dumps(
        expected, indent=1
    )


@pytest.mark.parametrize(
    ("query", "result"),
    [
        ("SELECT name FROM S3Object WHERE age > 10", "Ada\nBob\nCy\n"),
        ("select s.NAME from s3object as s where cast(s.age as int) > 10 limit 1;", "Ada\n"),
        ('SELECT "X", S3Object._1, _9 FROM S3Object[*] LIMIT 1', "2,Ada,\n"),
        ("SELECT s.* FROM S3Object s LIMIT 0", ""),
        (
            "SELECT COUNT(*), SUM(age), AVG(age2), MIN(age), MAX(CAST(age AS INT)) + 1 FROM S3Object",
            "3,145,2,100,101\n",
        ),
        ("SELECT COUNT(*) FROM S3Object LIMIT 2", "2\n"),
        ("SELECT COUNT(*), SUM(age) FROM S3Object WHERE false", "0,\n"),
    ],
)
def test_query_on_csv_finds_columns_by_name_and_position(query, result):
    assert run(PEOPLE, query, HEADER) == result


def test_json_result_names_items_and_omits_missing_values():
    query = 'SELECT s.a.b, s.c AS "x""y", 1, s.d FROM S3Object s'
    assert records(b'{"a": {"b": 1}, "c": null}', query, LINES) == [{"b": 1, 'x"y': None, "_3": 1}]


@pytest.mark.parametrize(
    ("query", "result"),
    [
        ("SELECT id FROM S3Object[*].Rules[*].id", [{"id": "1"}, {}, {}]),
        ("SELECT r.expr FROM S3Object[*].rules[*] r WHERE r.id IS MISSING", [{"expr": "y"}, {}]),
        ("SELECT * FROM S3Object[*].Rules[0].*", [{"_1": "1"}, {}]),
        ("SELECT COUNT(_1.created) FROM S3Object[*]", [{"_1": 1}]),
    ],
)
def test_path_in_from_selects_the_records(query, result):
    data = b'{"Rules": [{"id": "1"}, {"expr": "y"}]}\n{"created": "June 27"}'
    assert records(data, query, DOCUMENT) == result


@pytest.mark.parametrize(
    ("query", "code", "message"),
    [
        ("SELECT *\n  FRM S3Object", "ParseSelectMissingFrom", "found 'FRM' at line 2, column 3."),
        ("SELECT FROM S3Object", "ParseEmptySelect", "line 1, column 8"),
        ("SELECT /* a */ 1 /* b FROM S3Object", "LexerInvalidLiteral", "column 18"),
        ("SELECT 'a FROM S3Object", "LexerInvalidLiteral", "column 8"),
        ("SELECT # FROM S3Object", "LexerInvalidChar", "column 8"),
        ("SELECT *, age FROM S3Object", "ParseAsteriskIsNotAloneInSelectList", "column 8"),
        ("SELECT * FROM S3Object WHERE", "ParseExpectedExpression", "the end of the expression"),
        ("SELECT * FROM S3Object ORDER BY age", "UnsupportedSqlStructure", "ORDER BY at line 1, column 24"),
        ("SELECT * FROM S3Object LIMIT -1", "EvaluatorNegativeLimit", "column 30"),
        ("SELECT CAST(age AS BLOB) FROM S3Object", "ParseExpectedTypeName", "column 20"),
        ("SELECT LOWER(1, 2) FROM S3Object", "EvaluatorInvalidArguments", "column 8"),
        ("SELECT SUM(*) FROM S3Object", "ParseUnsupportedCallWithStar", "column 12"),
        ("SELECT age, COUNT(*) FROM S3Object", "UnsupportedSqlStructure", "column 8"),
        ("SELECT * FROM S3Object WHERE COUNT(*) > 1", "UnsupportedSqlStructure", "column 30"),
        ('SELECT "name" FROM S3Object', "MissingHeaders", "(Name, age, AGE2, x, X) has no column 'name'"),
        ("SELECT x FROM S3Object", "AmbiguousFieldName", "column 8"),
        ("SELECT 'a' IN name FROM S3Object", "InvalidDataType", "IN needs a list in parentheses"),
        ("SELECT SUM(name) FROM S3Object", "CastFailed", "'Ada'"),
        ("SELECT age / 0 FROM S3Object", "EvaluatorDivisionByZero", "zero"),
        ("SELECT _0 FROM S3Object", "InvalidColumnIndex", "column 8"),
        ("SELECT CAST(name AS INT) FROM S3Object", "CastFailed", "'Ada'"),
        ("SELECT TO_TIMESTAMP('01/02/24') FROM S3Object", "CastFailed", "01/02/24"),
        ("SELECT TO_TIMESTAMP('2024-02-01 10:00:00 PM') FROM S3Object", "CastFailed", "PM"),
        ("SELECT 1 / (CAST(age AS INT) - 9) FROM S3Object", "EvaluatorDivisionByZero", "zero"),
        ("SELECT 9223372036854775807 + CAST(age AS INT) FROM S3Object", "IntegerOverflow", "Overflow"),
    ],
)
def test_wrong_query_has_code_and_position(query, code, message):
    with pytest.raises(QueryError) as raised:
        run(PEOPLE, query, HEADER)
    assert raised.value.code == code
    assert message in raised.value.message


def test_name_without_header_is_refused_with_the_remedy():
    with pytest.raises(QueryError, match="FileHeaderInfo USE"):
        run(PEOPLE, "SELECT name FROM S3Object", PLAIN)


def test_long_list_of_alternatives_is_not_too_deep():
    alternatives = " OR ".join(f"age = '{number}'" for number in range(50, 1200))
    assert run(PEOPLE, f"SELECT name FROM S3Object WHERE {alternatives}", HEADER) == "Cy\n"
