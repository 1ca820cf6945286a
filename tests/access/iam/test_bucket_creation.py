"""CreateBucket requires the permission for each setting in its headers and its body.

Authority: "Permissions" and ``Tags`` in https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html
"""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

PUBLIC = {"ACL": "public-read-write"}
SETTINGS = {
    "acl": (PUBLIC, ["s3:PutBucketAcl"]),
    "grant": ({"GrantRead": 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'}, ["s3:PutBucketAcl"]),
    "lock": (
        {"ObjectLockEnabledForBucket": True},
        ["s3:PutBucketObjectLockConfiguration", "s3:PutBucketVersioning"],
    ),
    "ownership": ({"ObjectOwnership": "BucketOwnerPreferred"}, ["s3:PutBucketOwnershipControls"]),
    "tags": ({"CreateBucketConfiguration": {"Tags": [{"Key": "a", "Value": "b"}]}}, ["s3:TagResource"]),
}


@pytest.fixture
def grants(s3):
    """``grants(BUCKET)``: the grants of its ACL."""

    def grants(bucket):
        return [grant["Permission"] for grant in s3.get_bucket_acl(Bucket=bucket)["Grants"]]

    return grants


@pytest.mark.parametrize(("settings", "actions"), SETTINGS.values(), ids=SETTINGS)
def test_new_bucket_needs_the_right_to_each_setting(connect, s3, new_user, name, settings, actions):
    for missing in actions:
        others = [action for action in actions if action != missing]
        pair = new_user(allow(["s3:CreateBucket", *others]))
        with refused("AccessDenied", 403) as reply:
            connect("s3", pair).create_bucket(Bucket=name, **settings)
        assert reply["Error"]["Message"].endswith(f"no policy of user {pair.user} allows {missing}")
    assert name not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    connect("s3", new_user(allow(["s3:CreateBucket", *actions], name))).create_bucket(Bucket=name, **settings)
    s3.head_bucket(Bucket=name)


def test_new_private_bucket_needs_no_right_to_acls(connect, new_user, name):
    client = connect("s3", new_user(allow("s3:CreateBucket")))
    client.create_bucket(Bucket=name, ACL="private")
    client.create_bucket(Bucket=f"{name}-2")


@pytest.mark.parametrize(("settings", "actions"), SETTINGS.values(), ids=SETTINGS)
def test_existing_bucket_needs_the_right_to_each_setting(connect, new_user, bucket, settings, actions):
    client = connect("s3", new_user(allow("s3:*"), deny(actions[-1], bucket)))
    with refused("AccessDenied", 403):
        client.create_bucket(Bucket=bucket, **settings)


def test_existing_bucket_is_not_opened_without_the_right_to_its_acl(connect, new_user, bucket, grants):
    client = connect("s3", new_user(allow("s3:CreateBucket")))
    with refused("AccessDenied", 403):
        client.create_bucket(Bucket=bucket, **PUBLIC)
    assert grants(bucket) == ["FULL_CONTROL"]
    client.create_bucket(Bucket=bucket)
    connect("s3", new_user(allow(["s3:CreateBucket", "s3:PutBucketAcl"]))).create_bucket(
        Bucket=bucket, **PUBLIC
    )
    assert grants(bucket) == ["FULL_CONTROL", "READ", "WRITE"]


def test_acl_of_an_existing_bucket_is_reset_with_the_right_to_set_it(connect, s3, new_user, bucket, grants):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    client = connect("s3", new_user(allow("s3:CreateBucket")))
    client.create_bucket(Bucket=bucket)
    with refused("AccessDenied", 403):
        client.create_bucket(Bucket=bucket, ACL="private")
    assert grants(bucket) == ["FULL_CONTROL", "READ"]
    s3.create_bucket(Bucket=bucket)
    assert grants(bucket) == ["FULL_CONTROL"]


def test_bucket_policy_decides_on_the_acl_of_an_existing_bucket(connect, s3, new_user, bucket, grants):
    pair = new_user(allow("s3:CreateBucket"))
    arn = connect("sts", pair).get_caller_identity()["Arn"]
    s3.put_bucket_policy(
        Bucket=bucket, Policy=policy({**allow("s3:PutBucketAcl", bucket), "Principal": {"AWS": arn}})
    )
    connect("s3", pair).create_bucket(Bucket=bucket, ACL="public-read")
    assert grants(bucket) == ["FULL_CONTROL", "READ"]
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**deny("s3:PutBucketAcl", bucket), "Principal": "*"}))
    for client in (s3, connect("s3", new_user(allow("s3:*")))):  # the owner too
        with refused("AccessDenied", 403):
            client.create_bucket(Bucket=bucket, **PUBLIC)
        client.create_bucket(Bucket=bucket)
    assert grants(bucket) == ["FULL_CONTROL", "READ"]
