"""CSV as people type it and spreadsheets save it: an error or a note names the cause."""

import pytest
from bleepstore_select.query_error import QueryError

from plugins.select.tests.select_queries_in_process import HEADER, run

SPACED = b"name, city, age\nAda, Paris, 36\n"
NOTES = {"BleepStoreOptions": {"Notes": "true"}}


def test_name_with_space_in_header_fails_with_a_query_that_works():
    with pytest.raises(QueryError) as error:
        run(SPACED, "SELECT city FROM S3Object", HEADER)
    assert error.value.code == "MissingHeaders"
    assert 'TRIM(" city")' in error.value.message
    assert (
        run(SPACED, "SELECT name FROM S3Object WHERE TRIM(\" city\") = 'Paris'", HEADER, **NOTES) == "Ada\n"
    )


@pytest.mark.parametrize(
    ("value", "expression"),
    [
        ("2,5", "SUM(price)"),
        ("2,5", "CAST(price AS INT)"),
        ("-2,5", "CAST(price AS DECIMAL)"),
        ("1.234,5", "CAST(price AS FLOAT)"),
        ("1,234.5", "price * 2"),
        ("1\u00a0234,5", "AVG(price)"),
    ],
)
def test_number_with_comma_fails_with_the_cause(value, expression):
    with pytest.raises(QueryError) as error:
        run(f'price\n"{value}"\n'.encode(), f"SELECT {expression} FROM S3Object", HEADER)
    assert error.value.code == "CastFailed"
    assert "decimal comma" in error.value.message


@pytest.mark.parametrize(
    ("data", "condition", "note"),
    [
        (SPACED, "_2 = 'Paris'", "write TRIM(_2)"),
        (SPACED, "_2 IN ('Rome', 'Paris')", "write TRIM(_2)"),
        (SPACED, "_3 = 36", "write CAST(_3 AS DECIMAL)"),
        (b"price\n2.50\n", "price = 2.5", "write CAST(price AS DECIMAL)"),
        (b'price\n"2,5"\n', "price = 2.5", "decimal comma"),
        (b'price\n"2,5"\n', "price > 10 AND price < 2", "decimal comma"),
        (b"name,price\ntea,2\ncake,2,5\n", "CAST(price AS FLOAT) > 2", "Record 2 has more fields"),
    ],
)
def test_comparison_that_misses_values_has_a_note_only_on_request(data, condition, note):
    query = f"SELECT COUNT(*) FROM S3Object WHERE {condition}"
    assert note in run(data, query, HEADER, **NOTES)
    assert run(data, query, HEADER) == "0\n"


def test_plain_values_have_no_note():
    query = "SELECT name FROM S3Object WHERE price = 2.5 AND name = 'tea'"
    assert run(b"name,price\ntea,2.5,\ncake,30\npie,\n", query, HEADER, **NOTES) == "tea\n"
