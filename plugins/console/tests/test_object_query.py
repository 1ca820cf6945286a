"""Tables and queries in the panel of an object."""

import html
import json
import re

import boto3
import duckdb
import pytest

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

CITIES = b"city,people\n<b>Porto</b>,230\nFaro,60\n"
REPORT = "Raport;\r\n\r\nMiasto, kraj;Ludność\r\nŁódź, PL;9\r\nPłock, PL;100\r\n".encode("cp1250")


def panel(console, bucket, key, **query):
    reply = console.get(f"/buckets/{bucket}", params={"object": key, **query})
    assert reply.status_code == 200
    return reply.text.partition('<aside class="panel"')[2]


def leaving(page):
    """The page without the links that show or download the same result."""
    return re.sub(r'data-step="full" href="[^"]*"|href="/buckets/[^/"]*/query[^"]*"', "", page)


def rows(page):
    table = page.partition('class="cells"')[2].partition("</table>")[0]
    cells = (re.findall(r"<t[hd]>(.*?)</t[hd]>", row) for row in re.findall("<tr>.*?</tr>", table))
    return [[html.unescape(cell) for cell in row] for row in cells]


@pytest.mark.full
def test_parquet_is_a_table_of_its_first_rows(console, s3, bucket, tmp_path):
    with duckdb.connect() as database:
        database.sql("SELECT range AS n FROM range(500)").write_parquet(str(tmp_path / "n"))
    s3.put_object(Bucket=bucket, Key="n.parquet", Body=(tmp_path / "n").read_bytes())
    page = panel(console, bucket, "n.parquet")
    assert rows(page) == [["n"], *([str(n)] for n in range(100))]
    assert ">SELECT * FROM S3Object s LIMIT 100</textarea>" in page


def test_result_of_query_is_escaped_and_links_drop_the_query(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.csv", Body=CITIES)
    query = "SELECT s.city FROM S3Object s WHERE s.people = '230' OR s.city = '</textarea>'"
    page = panel(console, bucket, "a.csv", sql=query)
    assert rows(page) == [["city"], ["<b>Porto</b>"]]
    assert "<b>" not in page
    assert page.count("</textarea>") == 1
    assert "sql=" not in leaving(page)


@pytest.mark.full
def test_rows_columns_and_cells_are_bounded(console, s3, bucket):
    record = json.dumps({"long": "x" * 300, **{f"c{n}": n for n in range(60)}})
    s3.put_object(Bucket=bucket, Key="a.jsonl", Body=f"{record}\n" * 150)
    page = panel(console, bucket, "a.jsonl", sql="SELECT * FROM S3Object")
    table = rows(page)
    assert len(table) == 101
    assert len(table[0]) == 50
    assert table[1][0] == "x" * 200 + "…"
    assert "more rows or columns" in page


def test_error_is_next_to_the_field_and_the_preview_stays(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.csv", Body=CITIES)
    page = panel(console, bucket, "a.csv", sql="SELECT FROM")
    assert re.search(r'id="sql-error" role="alert">\w+: .*column \d+', page)
    assert rows(page)[0] == ["city", "people"]


@pytest.mark.full
@pytest.mark.parametrize("sql", ["", "SELECT * FROM S3Object"], ids=["preview", "query"])
def test_csv_shows_assumptions_and_follows_choices(console, s3, bucket, sql):
    s3.put_object(Bucket=bucket, Key="a.csv", Body=REPORT)
    page = panel(console, bucket, "a.csv", sql=sql)
    assert rows(page)[:2] == [["Miasto, kraj", "Ludność"], ["Łódź, PL", "9"]]
    assert re.search("Assumed .* windows-1250.* first 2 lines", page)
    page = panel(console, bucket, "a.csv", sql=sql, encoding="windows-1252", delimiter=",", skip="3")
    assert rows(page) == [["£ódŸ", " PL;9"], ["P³ock", " PL;100"]]
    assert "Assumed" not in page
    assert "skip=" not in leaving(page)


def test_invalid_choices_are_ignored(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.csv", Body=CITIES)
    page = panel(console, bucket, "a.csv", encoding="zlib", delimiter='"', skip="-1")
    assert rows(page)[0] == ["city", "people"]
    assert "Comma (automatic)" in page


@pytest.mark.full
def test_numbers_in_text_order_get_a_note_with_the_cast(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.csv", Body=CITIES)
    page = panel(console, bucket, "a.csv", sql="SELECT MAX(s.people) FROM S3Object s")
    assert rows(page)[1] == ["60"]
    assert re.search(r"compared as text.*CAST\(s.people AS INT\)", page)


def test_single_json_record_is_text_and_other_text_has_no_field(console, s3, bucket):
    for key in ("a.json", "a.txt"):
        s3.put_object(Bucket=bucket, Key=key, Body=b'{"a": 1}')
    page = panel(console, bucket, "a.json")
    assert "<pre" in page
    assert 'id="sql"' in page
    assert 'id="sql"' not in panel(console, bucket, "a.txt")


@pytest.mark.full
def test_preview_stays_without_select(sign_in, tmp_path):
    server = ServerProcess(tmp_path, settings={"plugins": {"disabled": ["select"]}, "buckets": ["lake"]})
    try:
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region)
        s3 = session.client("s3", endpoint_url=server.start().url)
        s3.put_object(Bucket="lake", Key="a.csv", Body=CITIES)
        page = panel(sign_in(of=server), "lake", "a.csv", sql="SELECT s.city FROM S3Object s")
    finally:
        server.kill()
    assert rows(page)[0] == ["city", "people"]
    assert 'id="sql"' not in page
    assert 'name="encoding"' in page
