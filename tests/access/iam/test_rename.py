"""RenameObject with boto3, its rights, and ``bleepstore mv``."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from functools import partial

import pytest
from bleepstore.cli.main import main
from bleepstore.client import transport
from bleepstore.client.s3 import S3Calls
from bleepstore.client.signed_client import Client
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy

PAST = datetime(2000, 1, 1, tzinfo=UTC)
FUTURE = datetime(2100, 1, 1, tzinfo=UTC)
DENIED = "AccessDenied"


def rename(s3, bucket, source, key="new", **more):
    """The error code, or ``None``."""
    try:
        s3.rename_object(Bucket=bucket, Key=key, RenameSource=source, **more)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def contents(s3, bucket):
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read().decode() for key in keys}


def fill(s3, bucket, *keys):
    """Objects whose content is their first key."""
    for key in keys:
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())


@pytest.fixture
def empty(s3, name):
    s3.create_bucket(Bucket=name)
    return name


def test_rename_keeps_parts_and_properties(s3, empty):
    old = {"Bucket": empty, "Key": "old"}
    properties = {
        "Metadata": {"a": "1"},
        "Tagging": "b=2",
        "ACL": "public-read",
        "ServerSideEncryption": "aws:kms",
    }
    upload = s3.create_multipart_upload(**old, **properties)["UploadId"]
    etag = s3.upload_part(**old, UploadId=upload, PartNumber=1, Body=b"secret")["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    s3.complete_multipart_upload(**old, UploadId=upload, MultipartUpload=parts)

    def state(name):
        reply = s3.get_object(Bucket=empty, Key=name, PartNumber=1)
        values = [reply[field] for field in ("ETag", "PartsCount", "Metadata", "TagCount", "SSEKMSKeyId")]
        return reply["Body"].read(), values, s3.get_object_acl(Bucket=empty, Key=name)["Grants"]

    before = state("old")
    assert rename(s3, empty, "old") is None
    assert state("new") == before
    assert rename(s3, empty, "old") == "NoSuchKey"


def test_source_is_read_literally_first(s3, empty):
    """Wire trap 185"""
    for source in ("a b+c", "/a b+c", "a%20b+c", f"{empty}/a b+c", f"/{empty}/a%20b%2Bc"):
        fill(s3, empty, "a b+c")
        assert rename(s3, empty, source) is None
        assert contents(s3, empty) == {"new": "a b+c"}
    fill(s3, empty, "a b", "a%20b", "100%")
    assert rename(s3, empty, "a%20b") is None
    assert rename(s3, empty, "100%", "all") is None
    assert contents(s3, empty) == {"a b": "a b", "new": "a%20b", "all": "100%"}


def test_invalid_rename_has_a_precise_error(s3, bucket, empty):
    assert rename(s3, empty, f"{bucket}/a") == "InvalidRequest"
    assert rename(s3, empty, f"{bucket}/missing") == "NoSuchKey"
    assert rename(s3, bucket, "a", "a") == "InvalidRequest"
    assert rename(s3, bucket, "a?versionId=null") == "InvalidArgument"
    assert rename(s3, bucket, "a", ClientToken="t" * 65) == "InvalidArgument"
    assert rename(s3, bucket, "k" * 1025) == "KeyTooLongError"
    assert contents(s3, bucket) == {"a": "a", "private/b": "private/b"}


def test_each_unmet_condition_is_412(s3, bucket):
    unmet = {"IfMatch": '"other"', "IfNoneMatch": "*", "IfModifiedSince": FUTURE, "IfUnmodifiedSince": PAST}
    for side in ("Source", "Destination"):
        for condition, value in unmet.items():
            assert rename(s3, bucket, "a", "private/b", **{side + condition: value}) == "PreconditionFailed"
    etag = s3.head_object(Bucket=bucket, Key="a")["ETag"]
    assert rename(s3, bucket, "a", SourceIfMatch=etag, DestinationIfNoneMatch="*") is None


def test_retry_with_the_same_token_succeeds_and_renames_nothing(s3, empty):
    """Wire trap 186"""
    retry = partial(rename, s3, empty, "old", ClientToken="token")
    fill(s3, empty, "old")
    assert retry() is None
    assert retry() is None
    s3.put_object(Bucket=empty, Key="old", Body=b"later")
    assert retry() is None
    assert retry("other") == "IdempotencyParameterMismatch"
    assert contents(s3, empty) == {"new": "old", "old": "later"}


def test_rename_needs_each_right_of_a_copy_and_a_delete(s3, connect, new_user, empty):
    s3.put_object(Bucket=empty, Key="old", Tagging="a=1", ACL="public-read")
    user = connect("s3", new_user(allow("s3:*")))
    of_source = ("GetObject", "DeleteObject", "GetObjectTagging", "GetObjectAcl")
    for action in (*of_source, "PutObject", "PutObjectTagging", "PutObjectAcl"):
        statement = deny(f"s3:{action}", f"{empty}/{'old' if action in of_source else 'new'}")
        s3.put_bucket_policy(Bucket=empty, Policy=policy({**statement, "Principal": "*"}))
        assert rename(user, empty, "old") == DENIED, action
    s3.delete_bucket_policy(Bucket=empty)
    s3.put_public_access_block(Bucket=empty, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    assert rename(user, empty, "old") == DENIED
    s3.delete_public_access_block(Bucket=empty)
    assert rename(user, empty, "old") is None


@pytest.mark.parametrize(
    ("key", "value", "argument"),
    [
        ("s3:x-amz-server-side-encryption", "aws:kms", {"ServerSideEncryption": "aws:kms"}),
        ("s3:x-amz-acl", "public-read", {"ACL": "public-read"}),
        ("s3:RequestObjectTag/a", "1", {"Tagging": "a=1"}),
    ],
)
def test_conditions_of_policies_see_the_properties_of_the_object(
    s3, connect, new_user, empty, key, value, argument
):
    s3.put_object(Bucket=empty, Key="plain")
    s3.put_object(Bucket=empty, Key="matching", **argument)
    required = {**deny("s3:PutObject"), "Condition": {"StringNotEquals": {key: value}}}
    user = connect("s3", new_user(allow("s3:*"), required))
    assert rename(user, empty, "plain") == DENIED
    assert rename(user, empty, "matching") is None


def test_other_account_renames_only_its_own_objects(s3, connect, bucket):
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**allow("s3:*", f"{bucket}/*"), "Principal": "*"}))
    other = connect("s3", SECOND)
    fill(other, bucket, "own")
    assert [rename(other, bucket, source) for source in ("a", "missing", "own")] == [DENIED, DENIED, None]


@pytest.fixture
def mv(server, empty, monkeypatch, capsys):
    """Runs ``bleepstore mv`` in the empty bucket. Returns the exit code and the output."""
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", FIRST.secret_key)

    def mv(old, new, *options):
        code = main(["mv", f"s3://{empty}/{old}", f"s3://{empty}/{new}", "--endpoint", server.url, *options])
        return code, "".join(capsys.readouterr())

    return mv


def test_mv_renames_a_prefix_and_overwrites_only_on_request(s3, empty, mv):
    fill(s3, empty, "old/a b", "old/a%20b", "old/é\n", "old/taken", "new/taken", "older")
    before = contents(s3, empty)
    code, output = mv("old/", "new", "--dry-run", "--json")
    failed = [entry["source"] for entry in json.loads(output)["objects"] if entry["error"]]
    assert code == 1
    assert contents(s3, empty) == before
    assert failed == ["old/taken"]
    code, output = mv("old/", "new/")
    assert code == 1
    assert "Renamed 3 objects." in output
    assert "old/taken: the destination" in output
    assert mv("old/", "new/", "--overwrite") == (0, "Renamed 1 object.\n")
    renamed = {f"new/{name}": f"old/{name}" for name in ("a b", "a%20b", "é\n", "taken")}
    assert contents(s3, empty) == {**renamed, "older": "older"}


def test_mv_renames_one_object(s3, empty, mv):
    fill(s3, empty, "a/k", "a/key")
    assert mv("a", "b")[0] == 1
    assert mv("a/k", "a/")[0] == 2
    assert mv("a/k", "b/")[0] == 0
    assert contents(s3, empty) == {"a/key": "a/key", "b/k": "a/k"}


def test_mv_needs_only_the_rights_for_the_bucket(s3, empty, mv, new_user, monkeypatch):
    fill(s3, empty, "a/k")
    user = new_user(allow("s3:*"))
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", user.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", user.secret_key)
    assert mv("a/", "b/") == (0, "Renamed 1 object.\n")


def test_mv_renames_nothing_if_another_server_refuses_the_admin_call(s3, empty, mv, monkeypatch):
    async def refuse(*_):
        raise transport.ClientError(403, DENIED, "Access Denied")

    fill(s3, empty, "a/k")
    monkeypatch.setattr(Client, "admin", refuse)
    assert mv("a/", "b/")[0] == 2
    assert contents(s3, empty) == {"a/k": "a/k"}


def test_mv_between_nested_prefixes_renames_nothing_twice(s3, empty, mv, monkeypatch):
    monkeypatch.setattr(S3Calls.list_objects, "__defaults__", ("", "", "", 1, None))  # pages with one object
    fill(s3, empty, "a/a", "a/z")
    assert mv("a/", "a/b/", "--overwrite")[0] == 2
    assert mv("a/", "a/b/")[0] == 0
    assert mv("a/", "a/b/")[0] == 1
    assert contents(s3, empty) == {"a/b/a": "a/a", "a/b/z": "a/z"}
    fill(s3, empty, "a/b/b/z")
    assert [mv("a/b/", "a/", "--overwrite")[0] for _ in range(2)] == [1, 1]
    assert contents(s3, empty) == {"a/a": "a/a", "a/z": "a/z", "a/b/b/z": "a/b/b/z"}
