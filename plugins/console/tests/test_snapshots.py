"""Snapshots and forks, as pages without scripts."""

import html
import json
import re

import pytest

from tests.access.iam.guarded_scene import admin_call
from tests.support.accounts import FIRST
from tests.support.held_copies import held_copies, server_that_holds_copies
from tests.support.query_calls import connect
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

OLD = {"a/1": b"old", "a/b/2": b"old", "top": b"old"}
NEW = {"a/1": b"new", "a/added": b"new", "top": b"new"}
SCRIPT = {"Accept": "application/json"}


def text(reply, status=200):
    assert reply.status_code == status, reply.text
    return html.unescape(reply.text)


def links(page, part):
    return re.findall(rf'<a [^>]*href="([^"]*{part}[^"]*)"', page)


def contents(s3, bucket):
    listed = s3.list_objects_v2(Bucket=bucket).get("Contents", ())
    return {each["Key"]: s3.get_object(Bucket=bucket, Key=each["Key"])["Body"].read() for each in listed}


def no_deletions(bucket):
    resource = f"arn:aws:s3:::{bucket}/*"
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": resource}
    return json.dumps({"Statement": [deny]})


def finished(console, path):
    """Wait until the copies of a page are ready, and return their ids."""
    wait_for(lambda: all(job["stage"] == "ready" for job in console.get(path, headers=SCRIPT).json()["jobs"]))
    return [job["id"] for job in console.get(path, headers=SCRIPT).json()["jobs"]]


def take(console, bucket, name="monday"):
    """Take a snapshot, and return its address."""
    path = f"/buckets/{bucket}/snapshots"
    text(console.post(path, data={"name": name}), 303)
    return f"{path}/{finished(console, path)[0]}"


def fork(console, bucket, **fields):
    """Fork a bucket, and return the fork's name and the page that follows."""
    name = f"{bucket}-fork"
    reply = console.post(f"/buckets/{bucket}/forks", data={"name": name, **fields})
    text(reply, 303)
    finished(console, f"/buckets/{bucket}/forks/{name}")
    return name, text(console.get(reply.headers["location"]))


@pytest.fixture
def snapshot(console, s3, bucket):
    """The address of the snapshot monday, which has OLD. The bucket has NEW."""
    for key, body in OLD.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    address = take(console, bucket)
    s3.delete_object(Bucket=bucket, Key="a/b/2")
    for key, body in NEW.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)
    return address


def test_snapshots_are_listed_newest_first_and_removed_after_a_question(console, bucket):
    path = f"/buckets/{bucket}/snapshots"
    assert links(text(console.get(f"/buckets/{bucket}")), "/snapshots") == [path]
    assert "This bucket has no snapshots" in text(console.get(path))
    named = take(console, bucket)
    unnamed = take(console, bucket, "")
    assert links(text(console.get(path)), "/remove") == [f"{unnamed}/remove", f"{named}/remove"]
    assert "Remove the snapshot monday?" in text(console.get(f"{named}/remove"))
    page = text(console.post(f"{named}/remove", follow_redirects=True))
    assert links(page, "/remove") == [f"{unnamed}/remove"]


def test_form_of_a_removed_snapshot_leaves_a_later_one_with_its_name(console, bucket):
    first = take(console, bucket)
    console.post(f"{first}/remove")
    second = take(console, bucket)
    assert [console.post(f"{first}/{action}").status_code for action in ("remove", "restore")] == [404, 404]
    assert console.get(second).status_code == 200


@pytest.mark.parametrize(("name", "status"), [("monday", 409), ("<b>/", 400)])
def test_taken_or_invalid_name_is_explained_and_stays_in_the_form(console, bucket, name, status):
    take(console, bucket)
    reply = console.post(f"/buckets/{bucket}/snapshots", data={"name": name})
    page = text(reply, status)
    assert "No snapshot was taken." in page
    assert f'value="{name}"' in page
    assert len(links(page, "/remove")) == 1
    assert "<b>" not in reply.text


def test_snapshot_shows_its_own_folders_and_objects_and_no_writes(console, snapshot):
    [folder] = links(text(console.get(snapshot)), "prefix=a/")
    page = text(console.get(folder))
    assert "This is the snapshot <strong>monday</strong>" in page
    assert f"{snapshot}?prefix=a/b/" in page
    assert "added" not in page
    assert "<form" not in page.partition("<main")[2]
    [download] = links(page, "/file")
    reply = console.get(download)
    assert reply.content == b"old"
    assert reply.headers["content-disposition"] == "attachment; filename*=UTF-8''1"


def test_strange_key_in_a_snapshot_is_text_and_is_downloaded(console, s3, bucket, strange_key):
    s3.put_object(Bucket=bucket, Key=strange_key, Body=b"old")
    snapshot = take(console, bucket)
    s3.delete_object(Bucket=bucket, Key=strange_key)
    reply = console.get(snapshot, params={"prefix": strange_key[: strange_key.rfind("/") + 1]})
    assert "<img src=x" not in reply.text
    assert [console.get(link).content for link in links(text(reply), "/file")] == [b"old"]


@pytest.mark.full
def test_next_page_stays_in_the_snapshot(console, s3, bucket):
    keys = [f"a/{number:03}" for number in range(201)]
    for key in ["a/", *keys]:
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    snapshot = take(console, bucket)
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys]})
    first = text(console.get(snapshot, params={"prefix": "a/"}))
    second = text(console.get(links(first, "after=")[0]))
    assert re.findall(r"key=([^&]*)", first + second) == keys
    assert links(second, "after=") == []


@pytest.mark.parametrize("name", ["unknown", "", "ü", "a\r\nb"])
def test_download_from_an_unknown_snapshot_never_sends_the_current_object(console, s3, bucket, name):
    s3.put_object(Bucket=bucket, Key="k", Body=b"current")
    assert console.get(f"/buckets/{bucket}/file", params={"key": "k", "snapshot": name}).status_code == 404


def test_restore_counts_first_and_names_the_kept_snapshot(console, s3, bucket, snapshot):
    page = text(console.get(f"{snapshot}/restore", params={"prefix": "a/"}))
    assert "get their version of that time</dt><dd>2</dd>" in page
    assert "and will be deleted</dt><dd>1</dd>" in page
    assert contents(s3, bucket) == NEW

    page = text(console.post(f"{snapshot}/restore", data={"prefix": "a/"}, follow_redirects=True))
    assert contents(s3, bucket) == OLD | {"top": b"new"}
    assert "match the snapshot" in text(console.get(f"{snapshot}/restore", params={"prefix": "a/"}))
    kept = re.search(r"2 restored, 1 deleted\. .* is kept as the snapshot (\S+)\.<", page)[1]
    text(console.post(f"/buckets/{bucket}/snapshots/{kept}/restore"), 303)
    assert contents(s3, bucket) == NEW


def test_restore_with_versioning_names_no_snapshot(console, s3, bucket, snapshot):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    page = text(console.post(f"{snapshot}/restore", follow_redirects=True))
    assert "3 restored, 1 deleted.<" in page
    assert contents(s3, bucket) == OLD


def test_restore_reports_objects_that_the_visitor_may_not_change(console, s3, bucket, snapshot):
    s3.put_bucket_policy(Bucket=bucket, Policy=no_deletions(bucket))
    page = text(console.post(f"{snapshot}/restore", follow_redirects=True))
    assert "3 restored, 0 deleted" in page
    assert "not change 1 other object" in page
    assert contents(s3, bucket) == NEW | OLD


def test_fork_of_a_snapshot_has_its_objects_and_shows_its_origin(console, s3, bucket, snapshot):
    [link] = links(text(console.get(snapshot)), "/forks")
    version = re.search(r'name="snapshot" value="(\d+)"', text(console.get(link)))[1]
    name, _ = fork(console, bucket, snapshot=version)
    assert contents(s3, name) == OLD
    origin = f'a fork of <a href="/buckets/{bucket}">{bucket}</a>, from its snapshot '
    assert f"{origin}monday." in text(console.get(f"/buckets/{name}"))
    console.post(f"{snapshot}/remove")
    assert f"{origin}{version}." in text(console.get(f"/buckets/{name}/snapshots"))
    assert "a fork of" not in text(console.get(f"/buckets/{bucket}"))


def test_fork_of_a_bucket_with_a_deny_shows_the_warning(console, s3, bucket, snapshot):
    s3.put_bucket_policy(Bucket=bucket, Policy=no_deletions(bucket))
    name, page = fork(console, bucket)
    assert re.search(r'role="alert">[^<]*den(y|ies)', page, re.IGNORECASE), page
    assert "Open the fork" in page
    assert contents(s3, name) == NEW


def test_fork_with_a_taken_name_shows_the_form_again(console, bucket, snapshot):
    fields = {"name": bucket, "snapshot": snapshot.rpartition("/")[2]}
    page = text(console.post(f"/buckets/{bucket}/forks", data=fields), 409)
    assert "No fork was created." in page
    assert all(f'name="{name}" value="{value}"' in page for name, value in fields.items())


def test_fork_above_the_quota_is_not_shown_as_a_missing_right(console, server, bucket, snapshot):
    path = f"/accounts/{FIRST.access_key}/quota"
    assert admin_call(server, "PUT", path, {"max_bytes": None, "max_objects": 1})[0] == 200
    try:
        page = text(console.post(f"/buckets/{bucket}/forks", data={"name": f"{bucket}-fork"}), 403)
    finally:
        admin_call(server, "PUT", path, {"max_bytes": None, "max_objects": None})
    assert "The quota is exceeded" in page
    assert "administrator" not in page


def test_bucket_with_snapshots_is_not_emptied_by_a_deletion(console, sign_in_with, s3, bucket, snapshot):
    path = f"/buckets/{bucket}/settings/delete"
    form = {"name": bucket, "content": "on"}
    for person in (console, sign_in_with({"*": "*"})):  # s3:* does not list snapshots
        page = text(person.get(path))
        assert ">1 snapshot</a>" in page
        assert 'id="delete-name"' not in page
        page = text(person.post(path, data=form), 409)
        assert "Nothing was deleted" in page
        assert "has 1 snapshot" in page
    assert contents(s3, bucket) == NEW
    console.post(f"{snapshot}/remove")
    text(console.post(path, data=form), 303)


def test_user_with_all_rights_of_s3_cannot_use_snapshots(sign_in_with, s3, bucket, snapshot):
    user = sign_in_with({"*": "*"})
    path = f"/buckets/{bucket}"
    assert links(text(user.get(path)), "/snapshots") == []
    page = text(user.get(f"{path}/snapshots"))
    assert "You may not see the snapshots" in page
    assert "Take a snapshot" not in page
    reads = (snapshot, f"{snapshot}/restore", f"{path}/file?key=top&snapshot=monday")
    writes = (f"{path}/snapshots", f"{snapshot}/restore", f"{snapshot}/remove")
    assert {reply.status_code for reply in (*map(user.get, reads), *map(user.post, writes))} == {403}
    assert contents(s3, bucket) == NEW


def test_reader_browses_a_snapshot_and_is_offered_no_changes(sign_in_with, bucket, snapshot):
    reader = sign_in_with(
        {"ListBucket": bucket, "GetObject": f"{bucket}/*", "bleepstore:ReadSnapshot": bucket}
    )
    [path] = links(text(reader.get(f"/buckets/{bucket}")), "/snapshots")
    pages = text(reader.get(path)) + text(reader.get(snapshot))
    assert links(pages, "/(?:forks|restore|remove)") == []
    assert "Take a snapshot" not in pages
    assert reader.get(links(pages, "/file")[0]).content == b"old"


@pytest.mark.full
def test_running_copies_show_their_progress_and_cannot_be_opened(tmp_path, sign_in):
    server = server_that_holds_copies(tmp_path)
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        console = sign_in(of=server)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="k", Body=b"")
        with held_copies(server):
            listed, forked = (
                text(console.post(f"/buckets/photos/{kind}", data={"name": "trial"}, follow_redirects=True))
                for kind in ("snapshots", "forks")
            )
            for page in (listed, forked):
                assert 'data-stage="copying"' in page
                assert "0 of up to 1 object<" in page
            assert links(listed, "/restore") == []
            assert "Open the fork" not in forked
            assert console.get("/buckets/photos/snapshots/trial").status_code == 303
        assert finished(console, "/buckets/photos/forks/trial") == ["trial"]
        assert "Open the fork" in text(console.get("/buckets/photos/forks/trial"))
    finally:
        server.kill()


@pytest.mark.full
def test_disabled_feature_has_no_link_and_its_snapshots_can_be_removed(tmp_path, sign_in):
    server = ServerProcess(tmp_path, buckets=["photos"])
    try:
        snapshot = take(sign_in(of=server.start()), "photos")
        server.stop()
        server.settings = {"plugins": {"disabled": ["snapshots"]}}
        server.buckets = ()
        console = sign_in(of=server.start())
        assert links(text(console.get("/buckets/photos")), "/snapshots") == []
        page = text(console.get("/buckets/photos/snapshots"))
        assert links(page, "/(?:forks|snapshots/)") == [f"{snapshot}/remove"]
        page = text(console.post(f"{snapshot}/remove", follow_redirects=True))
        assert "does not take snapshots" in page
        assert "Take a snapshot" not in page
    finally:
        server.kill()
