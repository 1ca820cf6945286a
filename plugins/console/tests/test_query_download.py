"""The whole result of a query as a file."""

import asyncio
import csv
import html
import io
import json
import re

import httpx
import pytest
from bleepstore_console.objects import query_download


def rows(content):
    return list(csv.reader(io.StringIO(content.decode("utf-8-sig"), newline="")))


def download(console, bucket, key, sql, **query):
    return console.get(f"/buckets/{bucket}/query", params={"key": key, "sql": sql, **query})


@pytest.mark.full
def test_links_of_cut_table_download_all_rows_with_chosen_format(console, s3, bucket):
    expected = [["city", "note"], *([f"Łódź {n}", "a,\n" + "x" * 300] for n in range(4000))]
    content = "title\n" + "".join(f'{city}|"{note}"\n' for city, note in expected)
    s3.put_object(Bucket=bucket, Key="raw/a.csv", Body=content.encode("iso-8859-2"))
    query = {"sql": "SELECT * FROM S3Object", "encoding": "iso-8859-2", "delimiter": "|", "skip": "1"}
    page = console.get(f"/buckets/{bucket}", params={"object": "raw/a.csv", "full": "1", **query}).text
    assert "The first 500 rows." in page
    links = re.findall(rf'href="(/buckets/{bucket}/query.*?)"', page)
    as_csv, as_json = (console.get(html.unescape(link)) for link in links)
    assert as_csv.headers["content-disposition"] == "attachment; filename*=UTF-8''a-result.csv"
    assert rows(as_csv.content) == expected
    assert [list(json.loads(line).values()) for line in as_json.content.splitlines()] == expected[1:]


@pytest.mark.parametrize(
    ("sample", "expected"),
    [(1000, [["a", "b"], ["1", ""], ["3", "2"]]), (1, [["a"], ["1"], ["3", "2"]])],
    ids=["within the sample", "after the sample"],
)
def test_later_column_keeps_its_values(monkeypatch, sample, expected):
    monkeypatch.setattr(query_download, "PIECE", 1)
    monkeypatch.setattr(query_download, "SAMPLE", sample)

    async def result():
        yield b'{"a": 1}\n{"b": 2, "a": 3}\n'

    async def converted():
        return b"".join([piece async for piece in query_download.as_csv(result())])

    assert rows(asyncio.run(converted())) == expected


def test_error_before_first_rows_is_page_with_reason(console, sign_in_with, s3, bucket):
    for key in ("a.csv", "a.txt"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"a,b\n1,2\n")
    everything = "SELECT * FROM S3Object"
    replies = [
        download(console, bucket, "a.csv", "SELECT FROM"),
        download(console, bucket, "a.txt", everything),
        download(console, bucket, "a.csv", everything, format="xls"),
        download(sign_in_with({"ListBucket": bucket}), bucket, "a.csv", everything),
    ]
    assert [reply.status_code for reply in replies] == [400, 400, 400, 403]
    assert not any("content-disposition" in reply.headers for reply in replies)


@pytest.mark.full
def test_error_after_first_rows_leaves_download_incomplete(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a.csv", Body="a,b\n" + f"1,{'x' * 500}\n" * 20_000 + "one,x\n")
    with pytest.raises(httpx.TransportError):
        download(console, bucket, "a.csv", "SELECT CAST(s.a AS INT), s.b FROM S3Object s", format="jsonl")
