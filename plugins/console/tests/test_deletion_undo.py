"""What the console says and offers around a deletion, and the folder that a deletion or a move empties."""

import re

import pytest


def set_versioning(s3, bucket, status):
    if status:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def write(s3, bucket, *keys):
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")


def current(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]


def delete(console, bucket, key):
    """The form of the Undo button, if there is one."""
    page = console.post(f"/buckets/{bucket}/delete", data={"key": key}, follow_redirects=True).text
    field = re.search(r'name="undo" value="([^"]*)"', page)
    return field and {"undo": field[1]}


def test_undo_in_an_older_tab_restores_its_own_deletion_once(console, s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    write(s3, bucket, "first", "second")
    undo = delete(console, bucket, "first")
    delete(console, bucket, "second")
    for notice in ("The deletion was undone.", "Nothing was restored."):
        assert notice in console.post(f"/buckets/{bucket}/deleted", data=undo, follow_redirects=True).text
        assert current(s3, bucket) == ["first"]


def test_deletion_with_suspended_versioning_has_no_undo(console, s3, bucket):
    set_versioning(s3, bucket, "Suspended")
    write(s3, bucket, "lost")
    assert delete(console, bucket, "lost") is None


def test_user_who_may_not_delete_versions_is_promised_no_undo(sign_in_with, s3, bucket):
    set_versioning(s3, bucket, "Enabled")
    write(s3, bucket, "a")
    user = sign_in_with({"List*": bucket, "DeleteObject": f"{bucket}/*"})
    assert (
        "you may not restore" in user.post(f"/buckets/{bucket}/ask-before-deletion", data={"key": "a"}).text
    )
    assert delete(user, bucket, "a") is None


@pytest.mark.parametrize(
    ("status", "sentence"),
    [("", "cannot be undone"), ("Enabled", "You can undo this:"), ("Suspended", "cannot be undone")],
)
def test_user_of_a_folder_is_told_whether_a_deletion_is_final(sign_in_with, s3, bucket, status, sentence):
    set_versioning(s3, bucket, status)
    user = sign_in_with(
        {"ListBucket": bucket, "ListBucketVersions": bucket, "Delete*": f"{bucket}/kim/*"}, folders="kim/*"
    )
    form = {"key": "kim/a", "prefix": "kim/"}
    assert sentence in user.post(f"/buckets/{bucket}/ask-before-deletion", data=form).text


@pytest.mark.parametrize("route", ["delete", "moves"])
def test_open_folder_stays_after_its_last_object_is_gone(console, s3, bucket, route):
    write(s3, bucket, "f/a", "f/sub/b")
    form = {"prefix": "f/", "action": "move", "to": f"{bucket}/g/"}
    console.post(f"/buckets/{bucket}/{route}", data={**form, "key": "f/a"})
    assert [key for key in current(s3, bucket) if key.startswith("f/")] == ["f/sub/b"]
    console.post(f"/buckets/{bucket}/{route}", data={**form, "folder": "f/sub/"})
    assert [key for key in current(s3, bucket) if key.startswith("f/")] == ["f/"]
    console.post(f"/buckets/{bucket}/{route}", data={**form, "folder": "f/"})
    assert [key for key in current(s3, bucket) if key.startswith("f/")] == []
