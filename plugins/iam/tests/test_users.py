"""Users of the IAM API sign S3 requests, and may do what their policies allow."""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy


def test_user_has_only_the_rights_of_its_inline_policy(s3, connect, new_user, bucket):
    user = connect("s3", new_user(allow("s3:GetObject", f"{bucket}/*"), deny("s3:*", f"{bucket}/private/*")))
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="private/b")
    with refused("AccessDenied", 403):
        user.put_object(Bucket=bucket, Key="a", Body=b"changed")
    with refused("AccessDenied", 403):
        user.list_objects_v2(Bucket=bucket)
    with refused("AccessDenied", 403):
        user.list_buckets()
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"


def test_user_without_a_policy_may_do_nothing(connect, new_user, bucket, name):
    user = connect("s3", new_user())
    for call in (
        lambda: user.get_object(Bucket=bucket, Key="a"),
        lambda: user.put_object(Bucket=bucket, Key="a", Body=b""),
        lambda: user.delete_object(Bucket=bucket, Key="a"),
        lambda: user.list_buckets(),
        lambda: user.create_bucket(Bucket=name),
        lambda: user.delete_bucket(Bucket=bucket),
        lambda: user.put_bucket_policy(Bucket=bucket, Policy=policy(allow("s3:*", bucket))),
    ):
        with refused("AccessDenied", 403):
            call()


def test_objects_of_a_user_are_owned_by_the_account(s3, connect, new_user, bucket):
    user = connect("s3", new_user(allow("s3:PutObject", f"{bucket}/*")))
    user.put_object(Bucket=bucket, Key="new", Body=b"new")
    owner = s3.get_object_acl(Bucket=bucket, Key="new")["Owner"]["ID"]
    assert owner == s3.list_buckets()["Owner"]["ID"]


def test_changed_policy_is_in_effect_at_the_next_request(iam, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    # Each client has its own connection, so that both processes get requests.
    users = [connect("s3", pair) for _ in range(6)]
    for user in users:
        user.get_object(Bucket=bucket, Key="a")
    iam.delete_user_policy(UserName=pair.user, PolicyName="rights")
    for user in users:
        with refused("AccessDenied", 403):
            user.get_object(Bucket=bucket, Key="a")


def test_new_user_is_returned_with_its_parameters(iam, name):
    made = iam.create_user(UserName=name, Path="/team/")["User"]
    assert made["Arn"].endswith(f":user/team/{name}")
    assert iam.get_user(UserName=name)["User"] == made
    assert made in iam.list_users()["Users"]
    iam.delete_user(UserName=name)
    with refused("NoSuchEntity", 404):
        iam.get_user(UserName=name)


def test_user_name_that_differs_only_in_case_is_refused(iam, name):
    iam.create_user(UserName=name)
    with refused("EntityAlreadyExists", 409):
        iam.create_user(UserName=name.upper())


def test_user_with_keys_or_policies_is_not_deleted(iam, new_user):
    pair = new_user(allow("s3:GetObject"))
    with refused("DeleteConflict", 409):
        iam.delete_user(UserName=pair.user)
    iam.delete_user_policy(UserName=pair.user, PolicyName="rights")
    with refused("DeleteConflict", 409):
        iam.delete_user(UserName=pair.user)
    iam.delete_access_key(UserName=pair.user, AccessKeyId=pair.access_key)
    iam.delete_user(UserName=pair.user)


@pytest.mark.parametrize(
    "document",
    [
        "",
        "no policy",
        policy({"Effect": "Allow", "Action": "GetObject", "Resource": "*"}),
        policy({"Effect": "Allow", "Action": "s3:GetObject", "Resource": "lake"}),
        policy({"Effect": "Allow", "Action": "s3:GetObject"}),
        policy({**allow("s3:GetObject"), "Principal": "*"}),
        policy({**allow("s3:GetObject"), "Condition": {"StringEquals": {"aws:unknown": "x"}}}),
        policy({**deny("s3:DeleteObject"), "Condition": {"StringEquals": {"s3:ExistingObjectTag/a": "b"}}}),
    ],
)
def test_policy_that_is_not_understood_is_refused(iam, new_user, document):
    pair = new_user()
    with refused("MalformedPolicyDocument", 400):
        iam.put_user_policy(UserName=pair.user, PolicyName="p", PolicyDocument=document or " ")
    assert iam.list_user_policies(UserName=pair.user)["PolicyNames"] == []


def test_get_caller_identity_returns_the_caller(connect, new_user):
    root = connect("sts").get_caller_identity()
    pair = new_user()
    assert root["Arn"] == f"arn:aws:iam::{root['Account']}:root"
    user = connect("sts", pair).get_caller_identity()
    assert user["Account"] == root["Account"]
    assert user["Arn"] == f"arn:aws:iam::{root['Account']}:user/{pair.user}"


def test_users_are_listed_in_pages(iam, name):
    names = [f"{name}-{letter}" for letter in "dbeac"]
    for user in names:
        iam.create_user(UserName=user, Path=f"/{name}/")
    pages = iam.get_paginator("list_users").paginate(PathPrefix=f"/{name}/", PaginationConfig={"PageSize": 2})
    assert [[user["UserName"][-1] for user in page["Users"]] for page in pages] == [
        ["a", "b"],
        ["c", "d"],
        ["e"],
    ]


def test_renamed_user_keeps_keys_and_policies(iam, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    iam.update_user(UserName=pair.user, NewUserName=f"{pair.user}-2")
    assert connect("s3", pair).get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with refused("NoSuchEntity", 404):
        iam.get_user(UserName=pair.user)
