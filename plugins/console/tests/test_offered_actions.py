"""People are offered only the changes that they may make."""

import pytest

CHANGES = (
    'class="upload"',
    'data-action="delete"',
    '"1">Delete<',
    "Save metadata",
    "Save tags",
    "Rename or move",
)


@pytest.fixture
def filled(s3, bucket):
    for key in ("a/1", "b/1"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    return bucket


def offered(reply):
    assert reply.status_code == 200, reply.text
    return [change for change in CHANGES if change in reply.text]


def test_reader_of_a_folder_is_offered_no_changes(sign_in_with, console, filled):
    reader = sign_in_with({"ListBucket": filled, "GetObject": f"{filled}/a/*"}, folders="a/*")
    query = {"prefix": "a/", "object": "a/1"}
    page = reader.get(f"/buckets/{filled}", params=query)
    assert offered(page) == []
    assert "Download" in page.text
    assert offered(console.get(f"/buckets/{filled}", params=query)) == list(CHANGES)


def test_writer_of_a_folder_is_offered_changes_there(sign_in_with, filled):
    rights = {"ListBucket": filled, "PutObject": f"{filled}/a/*", "DeleteObject": f"{filled}/a/*"}
    writer = sign_in_with(rights)
    pages = [writer.get(f"/buckets/{filled}", params={"prefix": prefix}) for prefix in ("a/", "b/")]
    assert [offered(page) for page in pages] == [['class="upload"', 'data-action="delete"'], []]


def test_new_bucket_is_offered_to_those_who_may_create_one(sign_in_with, console, filled):
    lists = {"ListAllMyBuckets": "*", "ListBucket": "*"}
    people = (console, sign_in_with(lists), sign_in_with({**lists, "CreateBucket": "*"}))
    pages = [one.get("/").text for one in people]
    assert ["New bucket" in page for page in pages] == [True, False, True]


def test_reader_of_a_folder_finds_it_and_searches_there(sign_in_with, filled):
    reader = sign_in_with({"ListBucket": filled, "GetObject": f"{filled}/a/*"}, folders="a/*")
    refused = reader.get(f"/buckets/{filled}")
    assert refused.status_code == 403
    assert f'value="{filled}/"' in refused.text
    assert (
        reader.get("/open", params={"name": f"{filled}/a/"}).headers["location"]
        == f"/buckets/{filled}?prefix=a/"
    )
    query = {"text": "1", "folder": "a/"}
    for accepted in ("text/html", "application/json"):
        found = reader.get(f"/buckets/{filled}/search", params=query, headers={"Accept": accepted})
        assert found.status_code == 200
        assert "a/1" in found.text
        assert "b/1" not in found.text


def test_users_are_a_link_for_those_who_may_see_keys(sign_in_with, console):
    pages = [one.get("/").text for one in (console, sign_in_with({"ListAllMyBuckets": "*"}))]
    assert ['href="/users"' in page for page in pages] == [True, False]


def test_reader_is_not_offered_to_restore(sign_in_with, console, s3, filled):
    s3.put_bucket_versioning(Bucket=filled, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=filled, Key="a/1", Body=b"new")
    s3.delete_object(Bucket=filled, Key="b/1")
    reader = sign_in_with({"ListBucket": filled, "ListBucketVersions": filled, "GetObject*": f"{filled}/*"})
    for path, query in (("versions", {"key": "a/1"}), ("deleted", {"prefix": "b/"})):
        pages = [one.get(f"/buckets/{filled}/{path}", params=query) for one in (console, reader)]
        assert [(page.status_code, ">Restore" in page.text) for page in pages] == [(200, True), (200, False)]


def test_writer_who_may_not_list_gets_a_page_for_uploads_in_that_folder_alone(sign_in_with, filled):
    writer = sign_in_with({"PutObject": f"{filled}/a/*"})
    own, other = (writer.get(f"/buckets/{filled}", params={"prefix": prefix}) for prefix in ("a/", "b/"))
    assert offered(own) == ['class="upload"']
    assert "a/1" not in own.text
    assert 'id="search"' not in own.text
    assert other.status_code == 403
    assert 'class="upload"' not in other.text
