"""Older versions, deleted objects and earlier times, as pages without scripts."""

import html
import re
from datetime import datetime

import pytest


@pytest.fixture
def bucket(s3, bucket):
    """A bucket that keeps versions."""
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


@pytest.fixture
def page(console, bucket):
    """``page("/at", prefix=...)``: the text of a page of the bucket."""

    def get(path="", status=200, **query):
        answer = console.get(f"/buckets/{bucket}{path}", params=query)
        assert answer.status_code == status, answer.text
        return html.unescape(answer.text)

    return get


@pytest.fixture
def contents(s3, bucket):
    def contents():
        found = s3.list_objects_v2(Bucket=bucket).get("Contents", ())
        return {one["Key"]: s3.get_object(Bucket=bucket, Key=one["Key"])["Body"].read() for one in found}

    return contents


def after_a_moment():
    """A time between the writes before and after this call."""
    moment = datetime.now()
    while (datetime.now() - moment).total_seconds() < 0.002:
        pass
    return moment.isoformat()


def test_deletion_is_undone_with_one_click(console, s3, bucket, page, contents):
    for key in ("a/1", "a/2", "a/kept"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    before = contents()
    console.post(f"/buckets/{bucket}/delete", data={"key": ["a/1", "a/2"], "prefix": "a/"})
    assert "Deleted 2 objects." in (shown := page(prefix="a/"))
    assert 'name="undo"' in shown
    s3.put_object(Bucket=bucket, Key="a/2", Body=b"written again")
    console.post(f"/buckets/{bucket}/deleted", data={"undo": "1", "prefix": "a/"})
    assert contents() == before | {"a/2": b"written again"}
    assert 'name="undo"' not in page(prefix="a/")


def test_restored_version_keeps_its_redirect_and_storage_class(console, s3, bucket):
    properties = {"WebsiteRedirectLocation": "/elsewhere", "StorageClass": "STANDARD_IA"}
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"old", **properties)["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"newer")
    console.post(f"/buckets/{bucket}/versions", data={"key": "k", "version": version})
    restored = s3.get_object(Bucket=bucket, Key="k")
    assert restored["Body"].read() == b"old"
    assert {name: restored.get(name) for name in properties} == properties


def test_undo_is_not_offered_if_the_bucket_keeps_nothing(console, s3):
    s3.create_bucket(Bucket="without-versions")
    s3.put_object(Bucket="without-versions", Key="k", Body=b"")
    console.post("/buckets/without-versions/delete", data={"key": ["k"], "prefix": ""})
    text = console.get("/buckets/without-versions").text
    assert "Undo" not in text
    assert "Deleted objects" not in text
    s3.delete_bucket(Bucket="without-versions")


def test_deleted_objects_are_listed_and_restored(console, s3, bucket, page, contents):
    for key in ("a/deleted", "a/kept", "deleted"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    for key in ("a/deleted", "deleted"):
        s3.delete_object(Bucket=bucket, Key=key)
    assert 'value="deleted"' in page("/deleted")
    text = page("/deleted", prefix="a/")
    assert 'value="a/deleted"' in text
    assert "a/kept" not in text
    console.post(f"/buckets/{bucket}/deleted", data={"key": ["a/deleted"], "prefix": "a/"})
    assert contents().keys() == {"a/deleted", "a/kept"}


def test_older_version_becomes_the_latest(console, s3, bucket, page, contents):
    for body in (b"first", b"second"):
        s3.put_object(Bucket=bucket, Key="k", Body=body)
    s3.delete_object(Bucket=bucket, Key="k")
    text = page("/versions", key="k")
    versions = re.findall(r'name="version" value="(\w+)"', text)
    assert len(versions) == 2
    assert "deleted" in text
    console.post(f"/buckets/{bucket}/versions", data={"key": "k", "version": versions[-1]})
    assert contents() == {"k": b"first"}
    assert len(re.findall(">Download<", page("/versions", key="k"))) == 3


def test_strange_key_is_text_in_every_list(console, s3, bucket, strange_key):
    s3.put_object(Bucket=bucket, Key=strange_key, Body=b"x")
    time = after_a_moment()
    s3.delete_object(Bucket=bucket, Key=strange_key)
    prefix = strange_key[: strange_key.rfind("/") + 1]
    for path, query in (
        ("versions", {"key": strange_key}),
        ("deleted", {"prefix": prefix}),
        ("at", {"prefix": prefix, "time": time}),
    ):
        reply = console.get(f"/buckets/{bucket}/{path}", params=query)
        assert reply.status_code == 200
        assert strange_key[len(prefix) :] in html.unescape(reply.text), path
        assert "<img src=x" not in reply.text


def test_folder_is_shown_and_brought_back_as_it_was(console, s3, bucket, page, contents):
    for key in ("a/b/1", "a/2", "other"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"old")
    before = contents()
    time = after_a_moment()
    s3.delete_object(Bucket=bucket, Key="a/b/1")
    for key in ("a/2", "a/new", "other"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"new")
    text = page("/at", prefix="a/", time=time)
    assert ">2<" in text.replace("</svg>", ">")
    assert "a/b/" in text
    assert "new" not in text

    text = page("/undo", prefix="a/", time=time)
    assert "get their version of that time</dt><dd>2</dd>" in text
    assert "and will be deleted</dt><dd>1</dd>" in text
    console.post(f"/buckets/{bucket}/undo", data={"prefix": "a/", "time": time})
    assert contents() == before | {"other": b"new"}
    assert "nothing to restore or delete" in page("/undo", prefix="a/", time=time)


@pytest.mark.parametrize(
    ("time", "sentence"), [("2000-01-01T00:00", "did not exist at"), ("2999-01-01", "is in the future")]
)
def test_time_without_bucket_is_explained(page, time, sentence):
    assert sentence in page("/at", time=time)


def test_invalid_time_is_an_error_page(page):
    assert "tomorrow is not a date" in page("/at", 400, time="tomorrow")
