"""A permissions boundary limits what policies give to a user.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html
"""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

READ_ONLY = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
FULL = "arn:aws:iam::aws:policy/AmazonS3FullAccess"


@pytest.fixture
def boundary(iam, name):
    """Creates a policy for use as a boundary, and returns its ARN."""

    def boundary(*statements):
        return iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements))["Policy"]["Arn"]

    return boundary


def test_request_must_be_allowed_by_policies_and_boundary(iam, connect, new_user, bucket):
    pair = new_user(allow(["s3:PutObject", "s3:GetObject"], f"{bucket}/*"))
    user = connect("s3", pair)
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=READ_ONLY)
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with refused("AccessDenied", 403) as reply:
        user.put_object(Bucket=bucket, Key="a", Body=b"")
    grant, _, limit = reply["Error"]["Message"].partition("permissions boundary")
    assert "statement 1 of policy rights" in grant
    assert f"user {pair.user} allows s3:PutObject" in grant
    assert f"AmazonS3ReadOnlyAccess of user {pair.user}" in limit
    assert "not allow s3:PutObject" in limit
    with refused("AccessDenied", 403):
        user.list_objects_v2(Bucket=bucket)
    iam.delete_user_permissions_boundary(UserName=pair.user)
    user.put_object(Bucket=bucket, Key="a", Body=b"")


def test_boundary_can_be_set_when_a_user_is_created(iam, name):
    made = iam.create_user(UserName=name, PermissionsBoundary=FULL)["User"]
    shown = {"PermissionsBoundaryType": "Policy", "PermissionsBoundaryArn": FULL}
    assert made["PermissionsBoundary"] == shown
    assert iam.get_user(UserName=name)["User"] == made
    iam.delete_user_permissions_boundary(UserName=name)
    assert "PermissionsBoundary" not in iam.get_user(UserName=name)["User"]
    with refused("NoSuchEntity", 404):
        iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=f"{FULL}2")


def test_boundary_does_not_limit_what_a_bucket_policy_gives(iam, s3, connect, new_user, bucket, boundary):
    pair = new_user()
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=READ_ONLY)
    arn = iam.get_user(UserName=pair.user)["User"]["Arn"]
    statement = {**allow("s3:PutObject", f"{bucket}/*"), "Principal": {"AWS": arn}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b"")
    # A deny in the boundary has an effect.
    denying = boundary(allow("s3:*"), deny("s3:PutObject", f"{bucket}/*"))
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=denying)
    with refused("AccessDenied", 403) as reply:
        connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b"")
    assert " of permissions boundary t-" in reply["Error"]["Message"]


def test_not_principal_excepts_no_user_with_a_boundary(iam, s3, connect, new_user, bucket):
    pair = new_user(allow("s3:*"))
    arn = iam.get_user(UserName=pair.user)["User"]["Arn"]
    account = arn.partition(":user/")[0] + ":root"
    denial = {**deny("s3:GetObject", f"{bucket}/*"), "NotPrincipal": {"AWS": [arn, account]}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(denial))
    connect("s3", pair).get_object(Bucket=bucket, Key="a")
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=FULL)
    with refused("AccessDenied", 403):
        connect("s3", pair).get_object(Bucket=bucket, Key="a")
    instead = {
        **deny("s3:GetObject", f"{bucket}/*"),
        "Principal": "*",
        "Condition": {"ArnNotEquals": {"aws:PrincipalArn": [arn, account]}},
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(instead))
    connect("s3", pair).get_object(Bucket=bucket, Key="a")


def test_new_version_of_a_boundary_is_in_effect_at_once(iam, connect, new_user, bucket, boundary):
    pair = new_user(allow("s3:*"))
    arn = boundary(allow("s3:*"))
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=arn)
    connect("s3", pair).get_object(Bucket=bucket, Key="a")
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("s3:ListBucket")), SetAsDefault=True)
    with refused("AccessDenied", 403):
        connect("s3", pair).get_object(Bucket=bucket, Key="a")


def test_user_does_not_remove_its_own_boundary_without_the_right(iam, connect, new_user, boundary):
    own = {**allow("iam:*"), "Resource": "arn:aws:iam::*:user/${aws:username}"}
    pair = new_user(own, allow("s3:*"))
    arn = boundary({**allow(["iam:Get*", "iam:*AccessKey*"]), "Resource": "*"}, allow("s3:Get*"))
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=arn)
    client = connect("iam", pair)
    client.list_access_keys()
    for call in (
        lambda: client.delete_user_permissions_boundary(UserName=pair.user),
        lambda: client.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=FULL),
        lambda: client.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("*"))),
        lambda: client.update_user(UserName=pair.user, NewPath="/free/"),
    ):
        with refused("AccessDenied", 403):
            call()
    assert iam.get_user(UserName=pair.user)["User"]["PermissionsBoundary"]["PermissionsBoundaryArn"] == arn


def test_delegate_can_only_create_users_with_the_boundary(iam, connect, new_user, boundary, name):
    """The case is from AWS's guide "Delegating responsibility to others using permissions boundaries"."""
    arn = boundary(allow("s3:*"))
    within = {
        **allow(["iam:CreateUser", "iam:*UserPolicy", "iam:PutUserPermissionsBoundary"]),
        "Condition": {"StringEquals": {"iam:PermissionsBoundary": arn}},
    }
    attach = {**allow("iam:AttachUserPolicy"), "Condition": {"ArnEquals": {"iam:PolicyARN": FULL}}}
    delegate = connect("iam", new_user(within))
    other = new_user()
    with refused("AccessDenied", 403):
        delegate.create_user(UserName=name)
    with refused("AccessDenied", 403):
        delegate.create_user(UserName=name, PermissionsBoundary=FULL)
    delegate.create_user(UserName=name, PermissionsBoundary=arn)
    delegate.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=policy(allow("*")))
    with refused("AccessDenied", 403):
        delegate.put_user_policy(UserName=other.user, PolicyName="p", PolicyDocument=policy(allow("*")))
    with refused("AccessDenied", 403):
        delegate.delete_user_permissions_boundary(UserName=name)
    attaching = connect("iam", new_user(attach))
    attaching.attach_user_policy(UserName=other.user, PolicyArn=FULL)
    with refused("AccessDenied", 403):
        attaching.attach_user_policy(UserName=other.user, PolicyArn=READ_ONLY)
