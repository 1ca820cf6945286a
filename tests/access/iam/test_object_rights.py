"""A write of an object requires the permission for everything that it sets.

Authority: "Object operations and permissions" in
https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
"""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny

TAGS = [{"Key": "a", "Value": "b"}]


@pytest.fixture
def tagged_copy(s3, bucket):
    """Tags the object ``a``, and returns the arguments that copy it to ``copy``."""
    s3.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": TAGS})
    return {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/a"}


def test_copy_needs_permission_to_read_and_set_the_tags_of_its_source(
    connect, s3, new_user, bucket, tagged_copy
):
    read_tags = "s3:GetObjectTagging"
    set_tags = "s3:PutObjectTagging"
    for granted, missing in ((read_tags, set_tags), (set_tags, read_tags)):
        client = connect("s3", new_user(allow(["s3:GetObject", "s3:PutObject", granted])))
        with refused("AccessDenied", 403) as reply:
            client.copy_object(**tagged_copy)
        assert reply["Error"]["Message"].endswith(f" allows {missing}")

        # The permission is not needed if the copy drops the tags, or if the source has none.
        client.copy_object(**tagged_copy, TaggingDirective="REPLACE")
        assert s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"] == []
        client.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/private/b")

    client = connect("s3", new_user(allow(["s3:GetObject", "s3:PutObject", read_tags, set_tags])))
    client.copy_object(**tagged_copy)
    assert s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"] == TAGS


def test_copy_with_new_tags_needs_permission_to_set_them(connect, new_user, tagged_copy):
    client = connect("s3", new_user(allow(["s3:Get*", "s3:PutObject"])))
    with refused("AccessDenied", 403):
        client.copy_object(**tagged_copy, TaggingDirective="REPLACE", Tagging="c=d")


def test_condition_on_request_tags_holds_for_copied_tags(connect, s3, new_user, bucket, tagged_copy):
    for key, value in (("s3:RequestObjectTag/a", "b"), ("s3:RequestObjectTagKeys", "a")):
        condition = {"Condition": {"ForAnyValue:StringEquals": {key: value}}}
        client = connect("s3", new_user(allow("s3:*"), {**deny("s3:PutObjectTagging"), **condition}))

        with refused("AccessDenied", 403):
            client.copy_object(**tagged_copy)
        # This source has no tags.
        client.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/private/b")


def test_multipart_upload_with_tags_needs_permission_to_set_them(connect, new_user, bucket):
    client = connect("s3", new_user(allow("s3:PutObject")))
    with refused("AccessDenied", 403):
        client.create_multipart_upload(Bucket=bucket, Key="a", Tagging="a=b")
    client.create_multipart_upload(Bucket=bucket, Key="a")


def test_number_of_the_account_is_accepted_as_expected_bucket_owner(connect, new_user, bucket):
    """Wire trap 122: https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-owner-condition.html"""
    pair = new_user(allow("s3:*"))
    user = connect("s3", pair)
    owner = connect("sts", pair).get_caller_identity()["Account"]

    reply = user.get_object(Bucket=bucket, Key="a", ExpectedBucketOwner=owner)
    assert reply["Body"].read() == b"a"

    source = {"CopySource": f"{bucket}/a", "ExpectedSourceBucketOwner": owner}
    user.copy_object(Bucket=bucket, Key="copy", ExpectedBucketOwner=owner, **source)
    reply = user.get_object(Bucket=bucket, Key="copy")
    assert reply["Body"].read() == b"a"


def test_deny_holds_for_the_null_version_of_a_bucket_without_versions(s3, connect, new_user, bucket):
    """The version ``null`` is the object that a request without a version gets."""
    user = connect("s3", new_user(allow("s3:*"), deny(["s3:GetObject", "s3:PutObjectTagging"])))
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="a", VersionId="null")

    with refused("AccessDenied", 403):
        user.put_object_tagging(Bucket=bucket, Key="a", VersionId="null", Tagging={"TagSet": TAGS})

    assert s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == []


def test_permissions_for_older_versions_do_not_apply_to_a_new_version(connect, s3, new_user, bucket):
    """PutObject with ``versionId`` is authorized as an upload, and then refused."""
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    pair = new_user(allow(["s3:PutObject", "s3:PutObjectVersionAcl", "s3:PutObjectVersionTagging"]))
    client = connect("s3", pair)

    def add_version_id(params, **_):
        params["url"] += "?versionId=null"
        params["query_string"]["versionId"] = "null"

    client.meta.events.register("before-call.s3.PutObject", add_version_id)

    with refused("NotImplemented", 501):
        client.put_object(Bucket=bucket, Key="a", Body=b"")
    for acl_or_tags in ({"ACL": "public-read"}, {"Tagging": "a=b"}):
        with refused("AccessDenied", 403):
            client.put_object(Bucket=bucket, Key="a", Body=b"", **acl_or_tags)
