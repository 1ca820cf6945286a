"""The page of deleted objects: which rows it has, and what Restore and Delete permanently change."""

import html
import re
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.query_calls import connect
from tests.support.waiting import wait_for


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
    """The rows of all pages."""
    reply = console.get(f"/buckets/{bucket}/deleted", params={"prefix": prefix})
    found = []
    while True:
        assert reply.status_code == 200, reply.text
        found += map(html.unescape, re.findall(r'type="checkbox" name="\w+" value="([^"]*)"', reply.text))
        following = re.search(r'rel="next" href="([^"]*)"', reply.text)
        if not following:
            return found
        reply = console.get(html.unescape(following[1]))


def question(console, bucket, **fields):
    """The page that asks before a permanent deletion, and its form."""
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
    reply = console.post(
        f"/buckets/{bucket}/deleted", data={"all": "1", "prefix": "a/"}, follow_redirects=True
    )
    assert "3 objects were restored." in reply.text
    assert current(s3, bucket) == sorted(["a/", "a/b/twice", key])
    assert s3.get_object(Bucket=bucket, Key="a/b/twice")["Body"].read() == b"last"


def restore(console, bucket, *folders):
    return console.post(f"/buckets/{bucket}/deleted", data={"folder": folders}, follow_redirects=True).text


def delete(console, bucket, **selection):
    assert console.post(f"/buckets/{bucket}/delete", data=selection).status_code == 303


def rename(console, bucket, key, name):
    fields = {"action": "rename", "key": key, "name": name}
    assert console.post(f"/buckets/{bucket}/moves", data=fields).status_code == 303


@pytest.mark.parametrize("program", ["console", "other"])
def test_restore_of_folder_leaves_objects_that_were_deleted_or_renamed_before(console, s3, bucket, program):
    write(s3, bucket, "f/a", "f/b", "f/c")
    s3.delete_object(Bucket=bucket, Key="f/a")
    rename(console, bucket, "f/b", "d")
    if program == "console":
        delete(console, bucket, folder="f/")
    else:
        for key in current(s3, bucket):
            s3.delete_object(Bucket=bucket, Key=key)
    report = restore(console, bucket, "f/")
    assert "2 objects were restored" in report
    assert "2 objects were deleted or moved" in report
    assert current(s3, bucket) == ["f/c", "f/d"]


def test_restore_of_folder_takes_back_one_deletion_after_the_other(console, s3, bucket):
    write(s3, bucket, "f/a", "f/old/a", "f/sub/a", "f/sub/new\nline", "g/a", "g/b")
    for selection in ({"key": ["f/a", "g/a"]}, {"folder": "f/old/"}, {"folder": "f/"}, {"folder": "g/"}):
        delete(console, bucket, **selection)
    s3.delete_object(Bucket=bucket, Key="f/a")  # this marker hides nothing
    restore(console, bucket, "f/", "g/")
    assert current(s3, bucket) == ["f/sub/a", "f/sub/new\nline", "g/b"]
    restore(console, bucket, "f/")
    assert current(s3, bucket) == ["f/old/a", "f/sub/a", "f/sub/new\nline", "g/b"]


def test_restore_of_subfolder_leaves_the_rest_of_the_deletion(console, s3, bucket):
    write(s3, bucket, "f/a", "f/sub/a", "f/sub/b")
    delete(console, bucket, key="f/sub/a")
    delete(console, bucket, folder="f/")
    restore(console, bucket, "f/sub/")
    assert current(s3, bucket) == ["f/sub/b"]


def test_undo_to_a_time_leaves_objects_that_were_deleted_or_renamed_before(console, s3, bucket):
    """``bleepstore undo`` makes the same call."""
    write(s3, bucket, "f/a", "f/b", "f/c")
    delete(console, bucket, key="f/a")
    rename(console, bucket, "f/b", "d")
    time = datetime.now(UTC)
    wait_for(lambda: datetime.now(UTC) > time + timedelta(milliseconds=1))
    delete(console, bucket, folder="f/")
    console.post(f"/buckets/{bucket}/undo", data={"prefix": "f/", "time": time.isoformat()})
    assert current(s3, bucket) == ["f/c", "f/d"]


@pytest.mark.full
def test_restore_of_folder_includes_all_requests_of_its_deletion(console, s3, bucket):
    keys = [f"f/{number:04}" for number in range(1002)]
    write(s3, bucket, *keys)
    delete(console, bucket, key=keys[0])
    delete(console, bucket, folder="f/")
    assert "1,001 objects were restored. 1 object was deleted" in restore(console, bucket, "f/")


@pytest.mark.parametrize("digits", ["", "de1e7e", "DE1E7E000000", "de1e7e 00000"])
def test_deletion_with_invalid_id_deletes_nothing(server, s3, bucket, digits):
    write(s3, bucket, "a")
    client = connect(server.url, "s3", FIRST)
    header = {"x-bleepstore-deletion-id": digits}
    client.meta.events.register("before-call", lambda params, **_: params["headers"].update(header))
    with pytest.raises(ClientError, match="12 lowercase hex digits"):
        client.delete_object(Bucket=bucket, Key="a")
    with pytest.raises(ClientError, match="12 lowercase hex digits"):
        client.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}]})
    assert current(s3, bucket) == ["a"]


def test_button_of_a_row_restores_only_that_row(console, s3, bucket):
    write(s3, bucket, "a", "ab", "b", deleted=True)
    console.post(f"/buckets/{bucket}/deleted", data={"only-key": "a", "key": "b"})
    assert current(s3, bucket) == ["a"]


def test_deletion_for_good_removes_only_what_the_question_counted(console, s3, bucket):
    write(s3, bucket, "a/gone", "a/kept", "a/kept", "a/later")
    write(s3, bucket, "a/gone", "a/back", "b", deleted=True)
    text, form = question(console, bucket, folder="a/")
    assert "Delete 2 objects permanently?" in text
    assert "3 versions" in text
    assert len(history(s3, bucket)) == 10
    # listings have whole seconds
    wait_for(lambda: datetime.now(UTC) >= datetime.fromisoformat(form["until"][0]) + timedelta(seconds=1))
    s3.delete_object(Bucket=bucket, Key="a/later")
    write(s3, bucket, "a/back")
    reply = console.post(f"/buckets/{bucket}/deleted/purge", data=form, follow_redirects=True)
    assert "1 object was deleted permanently." in reply.text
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
    assert "1 object was deleted" in reply.text
    assert "1 object was not" in reply.text
    assert "locked: " in reply.text
    assert current(s3, bucket) == []
    assert rows(console, bucket) == ["locked"]


def test_visitor_who_may_not_delete_versions_gets_no_buttons_and_changes_nothing(sign_in_with, s3, bucket):
    write(s3, bucket, "a", deleted=True)
    console = sign_in_with({"List*": bucket, "DeleteObject": f"{bucket}/*"})
    text = console.get(f"/buckets/{bucket}/deleted").text
    assert 'value="a"' in text
    assert "Restore" not in text
    assert "permanently" not in text
    reply = console.post(f"/buckets/{bucket}/deleted", data={"key": "a"})
    assert reply.status_code == 403
    assert current(s3, bucket) == []
