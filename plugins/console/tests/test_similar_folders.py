"""Pages say if no object has the prefix of a right, and offer the folder with a similar name."""

import html
import re
import uuid

import pytest

TYPED = "Zo\u00eb/"
OF_MAC = "Zoe\u0308/"


def post(console, path, **fields):
    reply = console.post(path, data=fields, follow_redirects=True)
    assert reply.status_code == 200, reply.text
    return reply.text


def press(console, page, button, **more):
    form = page[: page.index(f">{button}</button>")].rpartition("<form")[2]
    fields = {name: html.unescape(text) for name, text in re.findall(r'name="(\w+)" value="([^"]*)"', form)}
    return post(console, html.unescape(re.search(r'action="([^"]*)"', form)[1]), **fields, **more)


@pytest.mark.parametrize(("typed", "existing"), [(TYPED, OF_MAC), ("zoe/", "Zoe/")])
def test_one_click_replaces_the_right_of_a_user_or_group(console, s3, bucket, typed, existing):
    s3.put_object(Bucket=bucket, Key=f"{existing}a", Body=b"")
    name = f"zoe-{uuid.uuid4().hex[:8]}"
    rights = {"rights": "read-only", "bucket": f"{bucket}/{typed}"}
    assert f"Did you mean {bucket}/{existing}?" in post(console, "/users", name=name, **rights)
    post(console, "/users/groups", name=name)
    panel = console.get("/users", params={"user": name}).text
    for page in (panel, post(console, "/users/groups/rights", group=name, **rights)):
        assert f"The folder {bucket}/{typed} has no objects yet" in page
        corrected = press(console, page, "Use this name")
        assert f'aria-label="Remove read-only in {bucket}/{existing}"' in corrected
        assert "has no objects yet" not in corrected


@pytest.mark.full
def test_key_for_the_similar_folder_keeps_the_expiry(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key=f"{OF_MAC}a", Body=b"")
    name = f"zoe-{uuid.uuid4().hex[:8]}"
    post(console, "/users", name=name, rights="read-only")
    limits = {"key_rights": "read-only", "key_bucket": f"{bucket}/{TYPED}", "expires": "2099-01-31T12:00"}
    assert "Unicode form" in post(console, "/users/keys", user=name, action="create", **limits)
    page = press(console, console.get("/users", params={"user": name}).text, "Create a key for this name")
    assert OF_MAC in page
    assert "2099-01-31" in page
    assert "has no objects yet" not in page


def test_empty_folder_links_to_the_similar_one_only_for_those_who_may_list(console, sign_in_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key=f"{OF_MAC}a", Body=b"")
    user = sign_in_with({"ListBucket": bucket}, folders=f"{TYPED}*")
    pages = [each.get(f"/buckets/{bucket}", params={"prefix": TYPED}).text for each in (console, user)]
    assert [("This folder is empty" in page, "Zoe%CC%88/" in page) for page in pages] == [
        (True, True),
        (True, False),
    ]


def test_store_without_a_served_folder_hides_nothing(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key=".DS_Store", Body=b"")
    assert 'data-key=".DS_Store"' in console.get(f"/buckets/{bucket}").text


@pytest.mark.full
@pytest.mark.parametrize("prefix", [TYPED, "Zoe/"])
def test_note_for_a_name_with_accents_mentions_empty_folders(console, bucket, prefix):
    name = f"zoe-{uuid.uuid4().hex[:8]}"
    created = post(console, "/users", name=name, rights="read-only", bucket=f"{bucket}/{prefix}")
    for page in (created, console.get("/users", params={"user": name}).text):
        assert ("two encodings" in page) == (prefix == TYPED)
