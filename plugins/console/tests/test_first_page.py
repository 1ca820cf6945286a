"""The first page offers only the steps that the visitor may take, and claims nothing unchecked."""

import pytest

from tests.modes.folders.folder_server import folder_server, write
from tests.support.accounts import SECOND, Account
from tests.support.server import ServerProcess

USER = Account("anna", "secret-of-anna")
CREATE = 'action="/buckets"'
UPLOAD = "Upload the first file"


@pytest.fixture
def server(tmp_path):
    """An empty store for each test."""
    server = ServerProcess(tmp_path / "empty", settings={"users": [f"anna:{USER.secret_key}:read-only"]})
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.mark.parametrize("path", ["/", "/overview"])
def test_empty_store_leads_to_a_bucket_and_then_to_an_upload(console, path):
    assert "Create the bucket" in console.get(path).text
    assert "Upload files" in console.post("/buckets", data={"name": "photos"}, follow_redirects=True).text
    assert UPLOAD in console.get(path).text
    console.put("/buckets/photos/file", params={"key": "a"}, content=b"")
    assert UPLOAD not in console.get(path).text


def test_empty_store_offers_a_reader_neither_bucket_nor_upload(server, sign_in):
    reader = sign_in(USER)
    assert CREATE not in reader.get("/").text
    server.s3.create_bucket(Bucket="photos")
    assert UPLOAD not in reader.get("/").text
    assert "Upload files" not in reader.get("/buckets/photos").text


def test_first_page_of_user_who_only_sees_bucket_names_offers_no_new_bucket(server, sign_in_with):
    server.s3.create_bucket(Bucket="photos")
    assert CREATE not in sign_in_with({"ListAllMyBuckets": "*"}).get("/").text


@pytest.mark.parametrize("permissions", [{"CreateBucket": "*"}, {"ListAllMyBuckets": "*", "*": "team-*"}])
def test_first_page_of_user_who_may_create_buckets_offers_it(server, sign_in_with, permissions):
    server.s3.create_bucket(Bucket="photos")
    assert CREATE in sign_in_with(permissions).get("/").text


def test_bucket_list_says_what_a_missing_badge_means(server, console, sign_in):
    server.s3.create_bucket(Bucket="photos")
    server.client(SECOND).create_bucket(Bucket="other")
    assert "can still have public objects" in console.get("/").text
    for account in (USER, SECOND):
        assert "which buckets are public" in sign_in(account).get("/").text


def test_first_page_in_read_only_folder_promises_no_changes(sign_in, tmp_path):
    write(tmp_path / "share/lake/raw/a.txt")
    settings = {"users": [f"anna:{USER.secret_key}:read-write:lake/raw/"]}
    served = folder_server(tmp_path, read_only=True, settings=settings)
    try:
        served.start()
        assert served.keys("lake") == ["raw/a.txt"]
        assert "Browse, download</td>" in sign_in(USER, of=served).get("/").text
        assert CREATE not in sign_in(SECOND, of=served).get("/").text
    finally:
        served.kill()
