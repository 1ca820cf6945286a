"""Policies of users with conditions on the tags of buckets and users, and on the region of a new bucket.

Authority: the actions with ``aws:RequestTag``, ``aws:TagKeys`` and ``s3:locationconstraint`` in
https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
"""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow

TEAM_A = {"StringEquals": {"aws:RequestTag/team": "a"}}
ONLY_TEAM = {"ForAllValues:StringEquals": {"aws:TagKeys": "team"}}
A = {"Key": "team", "Value": "a"}
B = {"Key": "team", "Value": "b"}


def create(client: Any, name: str, *tags: dict[str, str]) -> None:
    client.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": list(tags)} if tags else {})


def test_bucket_is_created_only_with_tags_in_the_policy(connect, new_user, name):
    rights = allow(["s3:CreateBucket", "s3:TagResource"])
    user = connect("s3", new_user({**rights, "Condition": {**TEAM_A, **ONLY_TEAM}}))
    for tags in ([], [B], [A, {"Key": "more", "Value": ""}]):
        with refused("AccessDenied", 403):
            create(user, name, *tags)
    create(user, name, A)


@pytest.mark.parametrize(("region", "created"), [("us-east-1", False), ("eu-west-1", True)])
def test_bucket_is_created_in_the_region_that_the_policy_names(connect, new_user, name, region, created):
    """The server is in us-east-1, where a bucket has no location constraint."""
    operator = "StringNotEquals" if created else "StringEquals"
    condition = {operator: {"s3:LocationConstraint": region}}
    user = connect("s3", new_user({**allow("s3:CreateBucket"), "Condition": condition}))
    if created:
        create(user, name)
        return
    with refused("AccessDenied", 403):
        create(user, name)


def test_user_is_tagged_as_the_policy_names(iam, connect, new_user):
    other = new_user().user
    user = connect("iam", new_user({**allow(["iam:TagUser", "iam:UntagUser"]), "Condition": ONLY_TEAM}))
    with refused("AccessDenied", 403):
        user.tag_user(UserName=other, Tags=[A, {"Key": "more", "Value": ""}])
    user.tag_user(UserName=other, Tags=[A])
    with refused("AccessDenied", 403):
        user.untag_user(UserName=other, TagKeys=["more"])
    assert iam.list_user_tags(UserName=other)["Tags"] == [A]


def test_access_by_the_tags_of_users(iam, connect, new_user, bucket):
    pair = new_user({**allow("s3:GetObject"), "Condition": {"StringEquals": {"aws:PrincipalTag/team": "a"}}})
    user = connect("s3", pair)
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="a")
    iam.tag_user(UserName=pair.user, Tags=[A])
    user.get_object(Bucket=bucket, Key="a")
