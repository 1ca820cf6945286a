"""The page of deleted objects: which rows it has, and what Restore and Delete for good change."""

import html
import re
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.waiting import wait_for

pytestmark = pytest.mark.ci


@pytest.fixture
def bucket(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    return bucket


def write(s3, bucket, *keys, deleted=False):
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
        if deleted:
            s3.delete_object(Bucket=bucket, Key=key)


def current(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]


def history(s3, bucket):
    """The key of each version and delete marker."""
    listing = s3.list_object_versions(Bucket=bucket)
    return sorted(entry["Key"] for kind in ("Versions", "DeleteMarkers") for entry in listing.get(kind, ()))


def rows(console, bucket, prefix=""):
    """Of all pages."""
    reply, found = console.get(f"/buckets/{bucket}/deleted", params={"prefix": prefix}), []
    while True:
        assert reply.status_code == 200, reply.text
        found += map(html.unescape, re.findall(r'type="checkbox" name="\w+" value="([^"]*)"', reply.text))
        following = re.search(r'rel="next" href="([^"]*)"', reply.text)
        if not following:
            return found
        reply = console.get(html.unescape(following[1]))


def question(console, bucket, **fields):
    """The page that asks before a deletion for good, and its form."""
    text = console.post(f"/buckets/{bucket}/deleted/ask", data=fields).text
    form = {}
    for name, value in re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', text):
        form.setdefault(name, []).append(html.unescape(value))
    return text, form


def test_only_folders_with_deleted_objects_are_listed(console, s3, bucket):
    write(s3, bucket, "intact/a", "intact/a", "mixed/kept", "again/a")
    write(s3, bucket, "mixed/deep/a", "mixed/deep/b", "gone/a", "top", "again/a", deleted=True)
    write(s3, bucket, "again/a")
    s3.delete_object(Bucket=bucket, Key="only-a-marker/a")
    assert rows(console, bucket) == ["gone/", "mixed/", "top"]
    assert rows(console, bucket, "mixed/") == ["mixed/deep/"]


@pytest.mark.full
def test_deleted_objects_are_found_across_pages_of_versions(console, s3, bucket):
    write(s3, bucket, "a/first", "b/many", "d/last", "e", deleted=True)
    for keys in ([f"a/marker-{number}" for number in range(1000)], ["b/many"] * 1000, ["c/marker"] * 1000):
        s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
    s3.delete_object(Bucket=bucket, Key="b/many")
    assert rows(console, bucket) == ["a/", "b/", "d/", "e"]
    console.post(f"/buckets/{bucket}/deleted", data={"all": "1", "prefix": ""})
    assert current(s3, bucket) == ["a/first", "b/many", "d/last", "e"]


@pytest.mark.full
def test_whole_folder_is_restored_with_its_last_content(console, s3, bucket, strange_key):
    key = f"a/{strange_key}"[:500]
    write(s3, bucket, "a/", "a/b/twice", key, "a2/other", deleted=True)
    s3.put_object(Bucket=bucket, Key="a/b/twice", Body=b"last")
    for _ in range(2):
        s3.delete_object(Bucket=bucket, Key="a/b/twice")
    reply = console.post(f"/buckets/{bucket}/deleted", data={"folder": "a/"}, follow_redirects=True)
    assert "3 objects were restored." in reply.text
    assert current(s3, bucket) == sorted(["a/", "a/b/twice", key])
    assert s3.get_object(Bucket=bucket, Key="a/b/twice")["Body"].read() == b"last"


def test_button_of_a_row_restores_only_that_row(console, s3, bucket):
    write(s3, bucket, "a", "ab", "b", deleted=True)
    console.post(f"/buckets/{bucket}/deleted", data={"only-key": "a", "key": "b"})
    assert current(s3, bucket) == ["a"]


def test_deletion_for_good_removes_only_what_the_question_counted(console, s3, bucket):
    write(s3, bucket, "a/gone", "a/kept", "a/kept", "a/later")
    write(s3, bucket, "a/gone", "a/back", "b", deleted=True)
    text, form = question(console, bucket, folder="a/")
    assert ("Delete 2 objects for good?" in text, "3 versions" in text) == (True, True)
    assert len(history(s3, bucket)) == 10
    # listings have whole seconds
    wait_for(lambda: datetime.now(UTC) >= datetime.fromisoformat(form["until"][0]) + timedelta(seconds=1))
    s3.delete_object(Bucket=bucket, Key="a/later")
    write(s3, bucket, "a/back")
    reply = console.post(f"/buckets/{bucket}/deleted/purge", data=form, follow_redirects=True)
    assert "1 object was deleted for good." in reply.text
    assert history(s3, bucket) == [*["a/back"] * 3, *["a/kept"] * 2, *["a/later"] * 2, "b", "b"]


def test_deletion_for_good_without_the_question_is_refused(console, s3, bucket):
    write(s3, bucket, "a", deleted=True)
    assert console.post(f"/buckets/{bucket}/deleted/purge", data={"all": "1"}).status_code == 400
    assert history(s3, bucket) == ["a", "a"]


def test_locked_object_is_named_and_stays_deleted(console, s3, bucket):
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    s3.put_object(Bucket=bucket, Key="locked", Body=b"", ObjectLockLegalHoldStatus="ON")
    write(s3, bucket, "locked", "free", deleted=True)
    reply = console.post(f"/buckets/{bucket}/deleted/purge", data=question(console, bucket, all="1")[1])
    assert "1 object was deleted for good. 1 object was not. locked: " in reply.text
    assert (current(s3, bucket), rows(console, bucket)) == ([], ["locked"])


def test_visitor_who_may_not_delete_versions_gets_no_buttons_and_changes_nothing(sign_in_with, s3, bucket):
    write(s3, bucket, "a", deleted=True)
    console = sign_in_with({"List*": bucket, "DeleteObject": f"{bucket}/*"})
    text = console.get(f"/buckets/{bucket}/deleted").text
    assert ('value="a"' in text, "Restore" in text, "for good" in text) == (True, False, False)
    reply = console.post(f"/buckets/{bucket}/deleted", data={"key": "a"})
    assert (reply.status_code, current(s3, bucket)) == (403, [])
