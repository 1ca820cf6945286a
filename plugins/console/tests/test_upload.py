"""Uploads of whole files: by scripts, and by a form."""

import socket
from urllib.parse import urlsplit

import pytest

from tests.support.waiting import PATIENCE, wait_for

MIB = 1024 * 1024
DATE = 1_600_000_000_123
JSON = {"Accept": "application/json"}


def put(console, bucket, key, content=b"content", **query):
    query = {"key": key, "modified": DATE, **query}
    return console.put(f"/buckets/{bucket}/file", params=query, content=content, headers=JSON)


def names(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


@pytest.mark.parametrize("key", ["a.txt", "a folder/ü+%2F?&#.txt", "../x", "a//b", "<img src=x>.txt", "a\nb"])
def test_put_stores_file_under_any_name_with_its_date(console, s3, bucket, key):
    assert put(console, bucket, key, type="text/x-mine").status_code == 204
    stored = s3.get_object(Bucket=bucket, Key=key)
    assert stored["Body"].read() == b"content"
    assert stored["ContentType"] == "text/x-mine"
    assert stored["Metadata"] == {"mtime": "1600000000.123"}


def test_put_without_type_uses_the_ending(console, s3, bucket):
    for key in ("a.css", "a.tar.gz", "a", "data:a.png", "A.YML"):
        assert put(console, bucket, key, content=b"").status_code == 204
    types = {key: s3.head_object(Bucket=bucket, Key=key)["ContentType"] for key in names(s3, bucket)}
    assert types == {
        "a": "application/octet-stream",
        "A.YML": "application/yaml",
        "a.css": "text/css",
        "a.tar.gz": "application/gzip",
        "data:a.png": "image/png",
    }


def test_put_of_taken_name_keeps_object_until_replace_is_chosen(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"before")
    reply = put(console, bucket, "k", bytes(3 * MIB))
    assert reply.status_code == 412
    assert reply.json()["code"] == "ObjectExists"
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"before"
    assert put(console, bucket, "k", replace=1).status_code == 204
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"content"


def test_repeated_put_of_the_same_file_is_reported_as_unchanged(console, bucket):
    """The reply to the first request can be lost."""
    assert put(console, bucket, "k").status_code == 204
    assert put(console, bucket, "k").json() == {"unchanged": True}
    assert put(console, bucket, "k", modified=DATE + 1).status_code == 412


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "aws:kms"}], ids=["plain", "kms"])
def test_put_with_same_size_and_date_compares_the_content(console, s3, bucket, encryption):
    s3.put_object(Bucket=bucket, Key="k", Body=b"before", Metadata={"mtime": "1600000000.123"}, **encryption)
    reply = put(console, bucket, "k", b"after!")
    assert reply.status_code == 412
    assert reply.json()["code"] == "ObjectExists"
    assert put(console, bucket, "k", b"before").json() == {"unchanged": True}


@pytest.mark.parametrize("query", [{}, {"replace": 1}], ids=["plain", "replace"])
def test_put_by_person_who_may_not_read_the_object_keeps_both(sign_in_with, s3, bucket, query):
    writer = sign_in_with({"PutObject": f"{bucket}/*"})
    assert put(writer, bucket, "a.jpg", b"first", **query).status_code == 204
    keys = [put(writer, bucket, "a.jpg", **query).json()["key"] for _ in range(2)]
    assert names(s3, bucket) == [*keys, "a.jpg"] == ["a (2).jpg", "a (3).jpg", "a.jpg"]
    assert s3.get_object(Bucket=bucket, Key="a.jpg")["Body"].read() == b"first"


def test_put_beyond_quota_is_answered_with_the_reason(console, s3):
    reply = put(console, "small", "large", bytes(7 * MIB))
    assert reply.status_code == 403
    assert reply.json()["code"] == "QuotaExceeded"
    assert "may store 1048576 bytes" in reply.json()["message"]
    assert names(s3, "small") == []


def test_cancelled_put_leaves_nothing(console, s3, bucket, server):
    files = server.directory / "data" / "objects"
    before = sum(1 for path in files.rglob("*") if path.is_file())
    url = urlsplit(str(console.base_url))
    cookie = "; ".join(f"{name}={value}" for name, value in console.cookies.items())
    head = (
        f"PUT /buckets/{bucket}/file?key=k HTTP/1.1\r\nHost: {url.netloc}\r\nOrigin: {url.scheme}://{url.netloc}\r\n"
        f"Cookie: {cookie}\r\nContent-Length: {9 * MIB}\r\n\r\n"
    )
    with socket.create_connection((url.hostname, url.port), PATIENCE) as connection:
        connection.sendall(head.encode() + bytes(5 * MIB))
    wait_for(
        lambda: sum(1 for path in files.rglob("*") if path.is_file()) <= before,
        "the part that was sent is still on the disk",
    )
    assert names(s3, bucket) == []


def test_put_without_session_is_refused(console, s3, bucket):
    console.cookies.clear()
    assert put(console, bucket, "k").status_code == 401
    assert names(s3, bucket) == []


# --- forms ------------------------------------------------------------------------------------------------


def send_form(console, bucket, *files, **query):
    fields = [("file", file) for file in files]
    return console.post(f"/buckets/{bucket}/upload", params=query, files=fields)


def test_form_stores_files_of_any_size(console, s3, bucket):
    large = bytes(range(256)) * (20 * MIB // 256) + b"end"
    reply = send_form(
        console, bucket, ("a/b.txt", b"small", "text/x-mine"), ("empty", b""), ("large", large), prefix="up/"
    )
    assert reply.status_code == 303
    assert reply.headers["location"] == f"/buckets/{bucket}?prefix=up/"
    assert names(s3, bucket) == ["up/a/b.txt", "up/empty", "up/large"]
    assert s3.get_object(Bucket=bucket, Key="up/large")["Body"].read() == large
    assert s3.head_object(Bucket=bucket, Key="up/a/b.txt")["ContentType"] == "text/x-mine"


def test_form_names_files_that_were_stored_and_that_were_not(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="<b>taken</b>", Body=b"before")
    reply = send_form(console, bucket, ("first", b"1"), ("<b>taken</b>", b"2"), ("last", b"3"))
    assert reply.status_code == 400
    refused, stored = reply.text.split("<h2>Stored</h2>")
    assert "&lt;b&gt;taken&lt;/b&gt; exists already" in refused
    assert "<li>first</li>" in stored
    assert "<li>last</li>" in stored
    assert s3.get_object(Bucket=bucket, Key="<b>taken</b>")["Body"].read() == b"before"


@pytest.mark.parametrize("size", [1, pytest.param(8 * MIB + 1, marks=pytest.mark.ci)])
def test_form_of_visitor_who_may_only_write_keeps_both(sign_in_with, s3, bucket, size):
    s3.put_object(Bucket=bucket, Key="taken", Body=b"before")
    writer = sign_in_with({"PutObject": f"{bucket}/*"})
    assert send_form(writer, bucket, ("taken", bytes(size)), ("new", b"1"), replace=1).status_code == 303
    assert s3.get_object(Bucket=bucket, Key="taken")["Body"].read() == b"before"
    assert s3.head_object(Bucket=bucket, Key="taken (2)")["ContentLength"] == size
    assert names(s3, bucket) == ["new", "taken", "taken (2)"]
    page = writer.get(f"/buckets/{bucket}").text
    assert "1 name got a number" in page
    assert "replace existing files" not in page


def test_form_of_another_site_stores_nothing(console, s3, bucket):
    console.headers["Origin"] = "http://elsewhere.example"
    assert send_form(console, bucket, ("first", b"1")).status_code == 403
    assert names(s3, bucket) == []
