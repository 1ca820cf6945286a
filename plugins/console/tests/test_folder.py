"""Buckets and folders as pages, without scripts."""

import html
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest
from bleepstore_console.rendering import address
from bleepstore_console.visitor import MAX_LARGE_FORM

from tests.support.waiting import PATIENCE


def shown(reply):
    assert reply.status_code == 200, reply.text
    return html.unescape(reply.text)


def test_new_bucket_is_listed_and_opened(console, s3):
    reply = console.post("/buckets", data={"name": "made-here"})
    assert reply.headers["location"] == "/buckets/made-here"
    assert "This bucket is empty" in shown(console.get("/buckets/made-here"))
    # Other tests may have left more buckets than the unfiltered list shows.
    assert 'href="/buckets/made-here"' in shown(console.get("/", params={"bucket": "made"}))
    s3.delete_bucket(Bucket="made-here")


def test_bucket_with_a_bad_name_gets_the_servers_sentence(console):
    reply = console.post("/buckets", data={"name": "Not Valid"})
    assert reply.status_code == 400
    assert 'role="alert"' in reply.text


def test_folder_shows_its_folders_and_objects(console, s3, bucket):
    for key in ("a/one.txt", "a/b/two.txt", "three.txt"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    page = shown(console.get(address(f"/buckets/{bucket}", prefix="a/")))
    assert "one.txt" in page
    assert address(f"/buckets/{bucket}", prefix="a/b/") in page
    assert "three.txt" not in page


@pytest.mark.full
def test_pages_of_a_large_folder_have_every_object_once(console, s3, bucket):
    keys = {f"{number:04}.txt" for number in range(450)}
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    found = []
    url = f"/buckets/{bucket}"
    while url:
        page = shown(console.get(url))
        found += [part.split('"')[0] for part in page.split('name="key" value="')[1:]]
        following = page.split('rel="next" href="')[1:]
        url = following[0].split('"')[0] if following else None
        assert url is None or urlsplit(url).path == f"/buckets/{bucket}"
    assert sorted(found) == sorted(keys)


def test_strange_key_is_text_in_every_page(console, s3, bucket, strange_key):
    s3.put_object(Bucket=bucket, Key=strange_key, Body=b"x", Metadata={"note": "<b>bold</b>"})
    prefix = "".join(strange_key.rpartition("/")[:2])
    for query in ({"prefix": prefix}, {"prefix": prefix, "object": strange_key}):
        reply = console.get(address(f"/buckets/{bucket}", **query))
        assert f'value="{strange_key}"' in shown(reply) or html.escape(strange_key) in reply.text
        assert "<img src=x" not in reply.text
        assert "<b>bold" not in reply.text


def test_deleted_object_is_gone_from_the_server(console, s3, bucket):
    for key in ("kept", "deleted"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    console.post(f"/buckets/{bucket}/delete", data={"key": ["deleted"], "prefix": ""})
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["kept"]


def test_objects_that_were_not_deleted_are_named(sign_in_with, s3, bucket):
    for key in ("kept", "mine"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    visitor = sign_in_with({"ListBucket": bucket, "DeleteObject": f"{bucket}/mine"})
    reply = visitor.post(f"/buckets/{bucket}/delete", data={"key": ["kept", "mine"], "prefix": ""})
    assert reply.status_code == 403
    assert "1 of 2 objects were not deleted. kept: " in reply.text
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["kept"]


def form_action(page):
    return page.split('id="objects"')[0].rsplit(' action="', 1)[1].split('"')[0]


def test_deletion_that_cannot_be_undone_asks_first(console, s3, bucket):
    for state in (None, "Enabled", "Suspended"):
        if state:
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": state})
        s3.put_object(Bucket=bucket, Key="k", Body=b"x")
        action = form_action(console.get(f"/buckets/{bucket}").text)
        assert (action == f"/buckets/{bucket}/delete") == (state == "Enabled")
        page = shown(console.post(action, data={"key": ["k"], "prefix": ""}, follow_redirects=True))
        assert ("Delete 1 object?" in page) == (state != "Enabled")
        assert ("Contents" in s3.list_objects_v2(Bucket=bucket)) == (state != "Enabled")


def test_chosen_folder_is_deleted_with_everything_in_it_and_nothing_else(console, s3, bucket):
    for key in ("a/", "a/1", "a/b/2", "ab", "c"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    form = {"folder": ["a/"], "key": ["c"], "prefix": ""}
    question = shown(console.post(f"/buckets/{bucket}/ask-before-deletion", data=form))
    assert "Delete 1 folder and 1 object?" in question
    assert 'name="folder" value="a/"' in question
    console.post(f"/buckets/{bucket}/delete", data=form)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["ab"]


@pytest.mark.full
def test_thousands_of_chosen_objects_are_deleted_and_too_many_refused(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="last", Body=b"x")
    for count, status in ((100_010, 400), (2_500, 303)):
        assert "Contents" in s3.list_objects_v2(Bucket=bucket)
        keys = [*range(count), "last"]
        reply = console.post(f"/buckets/{bucket}/delete", data={"key": keys})
        assert reply.status_code == status
        assert ("Nothing was changed" in reply.text) == (status == 400)
    assert "Contents" not in s3.list_objects_v2(Bucket=bucket)


def test_address_of_a_form_leads_to_the_page_above(console, bucket):
    for path, page in (("/buckets/a%20b/delete", "/buckets/a%20b"), ("/buckets", "/"), ("/sign-out", "/")):
        assert console.get(path).headers["location"] == page


def test_unknown_address_leads_to_the_buckets(console):
    reply = console.get("/nothing")
    assert reply.status_code == 404
    assert 'href="/"' in reply.text


@pytest.mark.parametrize("action", ["delete", "ask-before-deletion", "archive", "deleted"])
def test_form_that_needs_too_much_memory_is_refused_unread(console, bucket, action):
    headers = {
        "Cookie": "; ".join(f"{name}={value}" for name, value in console.cookies.items()),
        "Origin": console.headers["Origin"],
        "Content-Type": "application/x-www-form-urlencoded",
        "Content-Length": str(MAX_LARGE_FORM + 1),
    }
    with closing(HTTPConnection(console.base_url.netloc.decode(), timeout=PATIENCE)) as connection:
        connection.request("POST", f"/buckets/{bucket}/{action}", headers=headers)
        reply = connection.getresponse()
        assert reply.status == 413
        assert b"Select fewer objects" in reply.read()


def test_missing_bucket_is_explained(console):
    reply = console.get("/buckets/never-made")
    assert reply.status_code == 404
    assert "The specified bucket does not exist" in html.unescape(reply.text)
