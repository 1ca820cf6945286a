"""The panel of one object, on a real server, without scripts."""

import gzip
import html
import json
from datetime import UTC, datetime, timedelta

import boto3
import pytest
from bleepstore.terminal import format_time
from botocore.exceptions import ClientError

from tests.support.accounts import SECOND

PUBLIC_READ = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}


@pytest.fixture
def panel(console, bucket):
    """``panel(key)``: the text of the page with the panel of an object."""

    def get(key, status=200, **query):
        answer = console.get(f"/buckets/{bucket}", params={"object": key, **query})
        assert answer.status_code == status, answer.text
        return html.unescape(answer.text)

    return get


@pytest.fixture
def change(console, bucket):
    """``change(action, key, fields)``: the page after a change of an object, and its status."""

    def post(action, key, fields, person=console):
        address = f"/buckets/{bucket}/object/{action}"
        answer = person.post(address, params={"object": key}, data=fields, follow_redirects=True)
        return answer.status_code, html.unescape(answer.text)

    return post


def set_policy(s3, bucket, *statements):
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": list(statements)})
    )


@pytest.fixture
def allow(s3, bucket, server):
    """``allow(*actions)``: give the second account these rights in the bucket."""
    second = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=SECOND.access_key,
        aws_secret_access_key=SECOND.secret_key,
    ).list_buckets()["Owner"]["ID"]
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    rule = {"Effect": "Allow", "Principal": {"CanonicalUser": second}, "Resource": resources}
    return lambda *actions: set_policy(s3, bucket, {**rule, "Action": actions})


# --- what it shows --------------------------------------------------------------------------------


def test_any_name_is_shown_as_text(console, s3, bucket, strange_key):
    key = strange_key
    s3.put_object(Bucket=bucket, Key=key, Body=b"content")
    text = console.get(f"/buckets/{bucket}", params={"object": key}).text
    assert '<aside class="panel"' in text
    assert "<img src=x" not in text
    assert f"s3://{bucket}/{key}" in html.unescape(text)


def test_packed_text_is_shown(panel, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k.txt", Body=gzip.compress(b"packed words"), ContentEncoding="gzip")
    assert "packed words" in panel("k.txt")


def test_empty_object_is_shown(panel, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    assert "This object is empty." in panel("k")


def test_missing_object_is_a_sentence(panel):
    assert "missing is not there any more." in panel("missing")


def test_checksum_and_storage_class_are_shown(panel, s3, bucket):
    stored = s3.put_object(
        Bucket=bucket, Key="k", Body=b"x", ChecksumAlgorithm="SHA256", StorageClass="STANDARD_IA"
    )
    text = panel("k")
    assert stored["ChecksumSHA256"] in text
    assert "STANDARD_IA" in text


def test_neighbours_are_linked(console, s3, bucket):
    for key in "abc":
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    text = html.unescape(console.get(f"/buckets/{bucket}", params={"object": "b", "find": "x"}).text)
    assert f'data-step="previous" href="/buckets/{bucket}?object=a&find=x"' in text
    assert f'data-step="next" href="/buckets/{bucket}?object=c&find=x"' in text
    assert f'data-step="close" href="/buckets/{bucket}?find=x"' in text


def test_old_version_is_shown_and_cannot_be_changed(panel, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"old words")["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"new words")
    text = panel("k", version=version)
    assert "old words" in text
    assert "/object/metadata" not in text


# --- who can read it ------------------------------------------------------------------------------


def test_private_object_has_no_public_readers(panel, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    text = panel("k")
    assert "Users with permission" in text
    assert "with a share link" in text


def test_policy_makes_only_its_objects_public(panel, s3, bucket):
    for key in ("open/k", "k"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    set_policy(s3, bucket, {**PUBLIC_READ, "Resource": f"arn:aws:s3:::{bucket}/open/*"})
    text = panel("open/k")
    assert "Anyone who has" in text
    assert "policy allows" in text
    assert "Users with permission" in panel("k")
    block = {"RestrictPublicBuckets": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    text = panel("open/k")
    assert "a public policy" in text
    assert "blocks public access" in text


def test_acl_makes_an_object_public_unless_it_is_blocked(panel, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="keys", Body=b"x", ACL="authenticated-read")
    public = panel("k")
    assert "Anyone who has" in public
    assert "ACL allows" in public
    authenticated = panel("keys")
    assert "Everyone with a key" in authenticated
    assert "ACL allows" in authenticated
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
    for key in ("k", "keys"):
        text = panel(key)
        assert "ACL would allow" in text
        assert "blocks public access" in text


# --- metadata and tags ----------------------------------------------------------------------------


@pytest.mark.full
def test_metadata_change_keeps_everything_else(change, s3, bucket):
    s3.put_object(
        Bucket=bucket,
        Key="k",
        Body=b"content",
        ContentType="text/plain",
        CacheControl="no-cache",
        Metadata={"old": "1"},
        Tagging="team=a%20b",
        ACL="public-read",
        StorageClass="STANDARD_IA",
    )
    grants = s3.get_object_acl(Bucket=bucket, Key="k")["Grants"]
    fields = {"content-type": "text/csv", "name": ["Colour", ""], "value": ["grün", ""]}
    status, text = change("metadata", "k", fields)
    assert status == 200
    assert "grün" in text
    found = s3.get_object(Bucket=bucket, Key="k")
    assert found["Body"].read() == b"content"
    assert found["ContentType"] == "text/csv"
    assert "CacheControl" not in found
    assert list(found["Metadata"]) == ["colour"]
    assert found["StorageClass"] == "STANDARD_IA"
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [{"Key": "team", "Value": "a b"}]
    assert s3.get_object_acl(Bucket=bucket, Key="k")["Grants"] == grants


@pytest.mark.parametrize("name", ["two words", "a:b", "ü", "a\r\nb"])
def test_metadata_name_that_no_header_can_have_is_refused(change, s3, bucket, name):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Metadata={"old": "1"})
    status, text = change("metadata", "k", {"name": name, "value": "one"})
    assert status == 400
    assert "can only have letters" in text
    assert 'value="one"' in text  # the form is not lost
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"] == {"old": "1"}


def test_lock_is_shown_and_kept_by_a_metadata_change(console, s3):
    bucket = "console-locks"
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    until = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    first = s3.put_object(Bucket=bucket, Key="k", Body=b"x", ObjectLockLegalHoldStatus="ON", **lock)
    fields = {"name": "a", "value": "1"}
    address = f"/buckets/{bucket}/object/metadata?object=k"
    text = console.post(address, data=fields, follow_redirects=True).text
    assert f"This version cannot be deleted until {format_time(until)}" in text
    assert "until the hold is removed" in text
    found = s3.head_object(Bucket=bucket, Key="k")
    assert found["VersionId"] != first["VersionId"]
    assert {name: found[name] for name in lock} == lock
    assert found["ObjectLockLegalHoldStatus"] == "ON"
    assert found["Metadata"] == {"a": "1"}


def test_tags_are_replaced(change, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="old=1")
    status, _ = change("tags", "k", {"name": ["a", " ", "Größe"], "value": ["1", "2", ""]})
    tags = s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"]
    assert status == 200
    assert tags == [{"Key": "a", "Value": "1"}, {"Key": "Größe", "Value": ""}]


def test_tags_that_the_server_refuses_change_nothing(change, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="old=1")
    status, text = change("tags", "k", {"name": "n" * 129, "value": "1"})
    assert status == 400
    assert "The TagKey you have provided is invalid" in text
    assert s3.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == [{"Key": "old", "Value": "1"}]


# --- another name ---------------------------------------------------------------------------------


def test_object_moves_with_its_properties(change, s3, bucket, strange_key):
    s3.put_object(Bucket=bucket, Key="a/plain", Body=b"content", Metadata={"a": "1"}, Tagging="b=2")
    for old, to, new in (("a/plain", strange_key, strange_key), (strange_key, "b/plain", "b/plain")):
        status, text = change("move", old, {"to": to})
        assert status == 200
        assert f"s3://{bucket}/{new}" in text
        assert [found["Key"] for found in s3.list_objects_v2(Bucket=bucket)["Contents"]] == [new]
        found = s3.get_object(Bucket=bucket, Key=new)
        assert found["Body"].read() == b"content"
        assert found["Metadata"] == {"a": "1"}
        assert found["TagCount"] == 1


def test_moved_multipart_object_keeps_its_etag(change, s3, bucket):
    old = {"Bucket": bucket, "Key": "old"}
    upload = s3.create_multipart_upload(**old)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**old, UploadId=upload, PartNumber=1, Body=b"x")["ETag"]}
    etag = s3.complete_multipart_upload(**old, UploadId=upload, MultipartUpload={"Parts": [part]})["ETag"]
    change("move", "old", {"to": "new"})
    assert s3.head_object(Bucket=bucket, Key="new")["ETag"] == etag


def test_object_moves_into_a_folder_with_its_name(change, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a/b.txt", Body=b"x")
    change("move", "a/b.txt", {"to": "c/"})
    assert [found["Key"] for found in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["c/b.txt"]


def test_object_does_not_replace_another_one(change, s3, bucket):
    for key in ("a", "b"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    status, text = change("move", "a", {"to": "b"})
    assert status == 400
    assert "already is an object" in text
    assert "name b." in text
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    assert s3.get_object(Bucket=bucket, Key="b")["Body"].read() == b"b"


def test_object_that_cannot_be_deleted_is_there_twice(change, allow, sign_in, s3, bucket):
    allow("s3:GetObject*", "s3:PutObject*", "s3:ListBucket", "s3:GetBucket*")
    s3.put_object(Bucket=bucket, Key="a", Body=b"content")
    status, text = change("move", "a", {"to": "b"}, sign_in(SECOND))
    assert status == 403
    assert "copied to b" in text
    assert "not be deleted" in text
    for key in ("a", "b"):
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == b"content"


def test_object_that_one_may_not_read_is_a_sentence_in_its_folder(allow, sign_in, s3, bucket):
    allow("s3:ListBucket")
    s3.put_object(Bucket=bucket, Key="a", Body=b"content")
    answer = sign_in(SECOND).get(f"/buckets/{bucket}", params={"object": "a"})
    assert answer.status_code == 200
    assert "You may not read a." in answer.text


def test_refused_metadata_change_says_why(change, allow, sign_in, s3, bucket):
    allow("s3:GetObject*", "s3:ListBucket", "s3:GetBucket*")
    s3.put_object(Bucket=bucket, Key="a", Body=b"content", Metadata={"old": "1"})
    status, text = change("metadata", "a", {"name": "new", "value": "2"}, sign_in(SECOND))
    assert status == 403
    assert "Access Denied" in text
    assert s3.head_object(Bucket=bucket, Key="a")["Metadata"] == {"old": "1"}


@pytest.mark.parametrize("action", ["metadata", "tags", "move"])
def test_change_without_object_does_not_reach_the_bucket(change, s3, bucket, action):
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "1"}]})
    status, _ = change(action, "", {"name": "b", "value": "2", "to": "new"})
    assert status == 400
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "a", "Value": "1"}]


def test_change_of_an_object_that_is_gone_is_a_sentence(change, s3, bucket):
    status, text = change("move", "missing", {"to": "b"})
    assert status == 404
    assert "missing is not there any more." in text
    with pytest.raises(ClientError):
        s3.head_object(Bucket=bucket, Key="b")
