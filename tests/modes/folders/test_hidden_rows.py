"""Objects whose names become excluded are hidden, and keep their files, tags and ACLs."""

import shutil

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import share_of
from tests.modes.folders.scanned import QUICK_ROUNDS
from tests.support.commands import run_command
from tests.support.status_client import call
from tests.support.waiting import wait_for

HIDDEN = ["a/old/x", "b/c/old", *(f"old/{number:02}" for number in range(40)), "z/old/deep/x"]
SHOWN = ["a/new", "old.txt", "older/x", "y"]
TAGS = {"kept": "yes"}


def exclude(server, *names):
    server.stop()
    server.settings["storage"]["files"]["exclude"] = list(names)
    return server.start()


def paged(server, operation, member, **options):
    pages = server.s3.get_paginator(operation).paginate(Bucket="docs", **options)
    entries = [one for page in pages for one in (*page.get(member, ()), *page.get("CommonPrefixes", ()))]
    return sorted(one.get("Key") or one["Prefix"] for one in entries)


@pytest.fixture
def server(own_server):
    server = own_server(prelude=QUICK_ROUNDS, buckets=["docs"]).start()
    for key in (*HIDDEN, *SHOWN):
        server.s3.put_object(Bucket="docs", Key=key, Body=b"x", Tagging="kept=yes")
    server.buckets = ()
    return server


def test_rows_below_excluded_names_are_hidden_and_kept(server):
    s3 = exclude(server, "old").s3
    key = HIDDEN[0]
    for size in (1, 2, 1000):
        for operation, member in (("list_objects_v2", "Contents"), ("list_object_versions", "Versions")):
            options = {"PaginationConfig": {"PageSize": size}}
            assert paged(server, operation, member, **options) == SHOWN
            assert paged(server, operation, member, Delimiter="/", **options) == [
                "a/",
                "old.txt",
                "older/",
                "y",
            ]
    assert paged(server, "list_objects", "Contents", Delimiter="l") == ["a/new", "ol", "y"]
    assert call(server, "GET", "buckets", "docs", "folder", delimiter="/")["folders"] == ["a/", "older/"]
    for path, query in (("find", {}), ("find", {"words": "o"}), ("sorted", {"by": "biggest", "limit": 2})):
        found = call(server, "GET", "buckets", "docs", path, text="old", **query)["objects"]
        assert [one["key"] for one in found] == SHOWN[1:3]
    for read in (
        s3.get_object,
        s3.head_object,
        s3.get_object_tagging,
        s3.get_object_acl,
        s3.delete_object_tagging,
    ):
        with pytest.raises(ClientError, match=r"NoSuchKey|404"):
            read(Bucket="docs", Key=key)
    with pytest.raises(ClientError, match="NoSuchKey"):
        s3.copy_object(Bucket="docs", Key="copy", CopySource=f"docs/{key}")
    with pytest.raises(ClientError, match=r"storage\.files\.exclude"):
        s3.delete_object(Bucket="docs", Key=key)
    deleted = s3.delete_objects(Bucket="docs", Delete={"Objects": [{"Key": key}, {"Key": "y"}]})
    assert [one["Key"] for one in deleted["Errors"]] == [key]
    assert server.log_lines("hides them: docs/a/old/, docs/b/c/old, docs/old/, docs/z/old/. ")
    assert run_command("rescan", server.data, "--fix").returncode == 0

    exclude(server, "!old")
    assert [server.tags("docs", key) for key in HIDDEN[:3]] == [TAGS] * 3
    assert server.keys("docs") == sorted([*HIDDEN, *SHOWN[:-1]])


def test_lifecycle_skips_hidden_rows_and_delete_bucket_waits_for_their_files(server):
    server.settings = {**server.settings, "lifecycle": {"day": "1s"}}
    s3 = exclude(server, "old").s3
    folder = share_of(server) / "docs"
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket="docs", LifecycleConfiguration={"Rules": [rule]})
    wait_for(lambda: not server.keys("docs"))
    with pytest.raises(ClientError, match=r"BucketNotEmpty.*4 excluded names"):
        s3.delete_bucket(Bucket="docs")
    assert all((folder / key).exists() for key in HIDDEN)
    assert not server.log_lines("ERROR")
    shutil.rmtree(folder)
    s3.delete_bucket(Bucket="docs")


@pytest.mark.full
def test_excluded_bucket_is_hidden_and_kept(server):
    s3 = exclude(server, "docs").s3
    assert s3.list_buckets()["Buckets"] == []
    assert server.keys("docs") == []
    for request, error in ((s3.head_bucket, "404"), (s3.delete_bucket, r"storage\.files\.exclude")):
        with pytest.raises(ClientError, match=error):
            request(Bucket="docs")
    assert exclude(server, "!docs").tags("docs", "y") == TAGS


def test_uploads_at_excluded_names_are_not_listed(server):
    for key in (*HIDDEN, *SHOWN):
        server.s3.create_multipart_upload(Bucket="docs", Key=key)
    exclude(server, "old")
    for size in (1, 1000):
        options = {"PaginationConfig": {"PageSize": size}}
        assert paged(server, "list_multipart_uploads", "Uploads", **options) == SHOWN
        top = paged(server, "list_multipart_uploads", "Uploads", Delimiter="/", **options)
        assert top == ["a/", "old.txt", "older/", "y"]
    assert [one["key"] for one in call(server, "GET", "buckets", "docs", "uploads")["uploads"]] == SHOWN
