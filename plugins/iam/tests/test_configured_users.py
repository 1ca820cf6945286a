"""IAM lists the accounts of the configuration together with users, but cannot change them."""

import pytest

from tests.support.accounts import FIRST, SECOND
from tests.support.expectations import refused
from tests.support.iam_policies import allow, policy

NAME = {"UserName": SECOND.access_key}


def test_configured_account_is_listed_with_its_own_path(iam, connect):
    listed = iam.list_users(PathPrefix="/configuration/")["Users"]
    assert SECOND.access_key in [user["UserName"] for user in listed]
    found = iam.get_user(**NAME)["User"]
    assert found["Arn"] == connect("sts", SECOND).get_caller_identity()["Arn"]
    assert [key["AccessKeyId"] for key in iam.list_access_keys(**NAME)["AccessKeyMetadata"]] == [
        SECOND.access_key
    ]


def test_get_user_returns_the_first_account_to_itself(iam, connect):
    """https://docs.aws.amazon.com/IAM/latest/APIReference/API_GetUser.html"""
    caller = connect("sts").get_caller_identity()
    user = iam.get_user()["User"]
    assert user["Arn"] == caller["Arn"]
    assert user["UserId"] == caller["UserId"]
    assert [key["AccessKeyId"] for key in iam.list_access_keys()["AccessKeyMetadata"]] == [FIRST.access_key]
    assert user["Arn"] not in [listed["Arn"] for listed in iam.list_users()["Users"]]


@pytest.mark.parametrize(
    ("action", "parameters"),
    [
        ("delete_user", {}),
        ("update_user", {"NewUserName": "other"}),
        ("create_access_key", {}),
        ("delete_access_key", {"AccessKeyId": "A" * 20}),
        ("put_user_policy", {"PolicyName": "p", "PolicyDocument": policy(allow("s3:GetObject"))}),
    ],
)
def test_change_of_a_configured_account_is_refused(iam, action, parameters):
    with refused("UnmodifiableEntity", 400) as reply:
        getattr(iam, action)(**NAME, **parameters)
    assert "auth.users" in reply["Error"]["Message"]


def test_bucket_policy_names_accounts_and_users_by_their_arns(iam, s3, connect, new_user, bucket):
    pair = new_user()
    for arn, client in (
        (iam.get_user(**NAME)["User"]["Arn"], connect("s3", SECOND)),
        (iam.get_user(UserName=pair.user)["User"]["Arn"], connect("s3", pair)),
    ):
        with refused("AccessDenied", 403):
            client.get_object(Bucket=bucket, Key="a")
        statement = {**allow("s3:GetObject", f"{bucket}/*"), "Principal": {"AWS": arn}}
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
        assert client.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
