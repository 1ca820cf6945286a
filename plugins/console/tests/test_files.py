"""The content of objects, as a browser gets it from the console."""

import gzip
from urllib.parse import quote

import pytest


@pytest.fixture
def get_file(console, bucket):
    """``get_file(headers=None, **query)``: the reply for a file of the bucket."""

    def get(headers=None, **query):
        return console.get(f"/buckets/{bucket}/file", params=query, headers=headers)

    return get


def test_download_has_content_and_name(get_file, s3, bucket, strange_key):
    key = strange_key
    s3.put_object(Bucket=bucket, Key=key, Body=b"content")
    answer = get_file(key=key, download="1")
    assert answer.status_code == 200
    assert answer.content == b"content"
    name = quote(key.rstrip("/").rpartition("/")[2], safe="")
    assert answer.headers["content-disposition"] == f"attachment; filename*=UTF-8''{name}"


@pytest.mark.parametrize("content_type", ["text/html", "image/svg+xml", "text/xml", "application/javascript"])
def test_file_that_could_run_is_sent_as_download(get_file, s3, bucket, content_type):
    s3.put_object(Bucket=bucket, Key="k", Body=b"<script>alert(1)</script>", ContentType=content_type)
    for query in ({}, {"as": content_type}):
        headers = get_file(key="k", **query).headers
        assert headers["content-type"] == "application/octet-stream"
        assert headers["content-disposition"].startswith("attachment")
        assert headers["content-security-policy"].startswith("sandbox; default-src 'none'")
        assert headers["x-content-type-options"] == "nosniff"


def test_text_is_sent_as_plain_text_in_a_sandbox(get_file, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"<script>alert(1)</script>", ContentType="text/html")
    headers = get_file(**{"key": "k", "as": "text/plain; charset=utf-8"}).headers
    assert headers["content-type"] == "text/plain; charset=utf-8"
    assert headers["content-security-policy"].startswith("sandbox")
    assert headers["x-content-type-options"] == "nosniff"


def test_range_is_sent_as_range(get_file, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"0123456789", ContentType="video/mp4")
    answer = get_file({"range": "bytes=2-4"}, key="k")
    assert answer.status_code == 206
    assert answer.content == b"234"
    assert answer.headers["content-range"] == "bytes 2-4/10"
    assert answer.headers["content-type"] == "video/mp4"


def test_range_behind_the_end_is_refused(get_file, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"0123456789")
    assert get_file({"range": "bytes=20-"}, key="k").status_code == 416


def test_head_request_gets_headers_only(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"content")
    answer = console.head(f"/buckets/{bucket}/file", params={"key": "k", "download": "1"})
    assert answer.status_code == 200
    assert answer.headers["content-length"] == "7"
    assert answer.content == b""


def test_unchanged_file_is_not_sent_again(get_file, s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="k", Body=b"content")["ETag"]
    answer = get_file({"if-none-match": etag}, key="k")
    assert answer.status_code == 304
    assert answer.content == b""


def test_packed_file_is_unpacked_by_the_browser(get_file, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=gzip.compress(b"words"), ContentEncoding="gzip")
    answer = get_file(key="k", download="1")
    assert answer.headers["content-encoding"] == "gzip"
    assert answer.content == b"words"


def test_file_with_wrong_encoding_can_be_downloaded(get_file, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"not packed", ContentEncoding="gzip")
    assert get_file(key="k", download="1").content == b"not packed"


def test_old_version_is_sent(get_file, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"old")["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"new")
    assert get_file(key="k", version=version).content == b"old"


def test_missing_file_is_an_error_page(get_file):
    answer = get_file(key="missing")
    assert answer.status_code == 404
    assert "The specified key does not exist" in answer.text
