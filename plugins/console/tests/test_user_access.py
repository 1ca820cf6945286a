"""The pages of users and policies never show less access than there is."""

import uuid

import pytest

from tests.support.accounts import FIRST, Account
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import connect


@pytest.fixture(scope="module")
def iam(server):
    return connect(server.url, "iam", FIRST)


@pytest.fixture
def name(iam) -> str:
    return iam.create_user(UserName=f"n{uuid.uuid4().hex[:12]}")["User"]["UserName"]


def row_of(console, name):
    return console.get("/users").text.partition(f">{name}</a>")[2].partition("</tr>")[0]


def sign_in_as(sign_in, iam, name, *actions):
    document = policy(allow(list(actions)))
    iam.put_user_policy(UserName=name, PolicyName="actions", PolicyDocument=document)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]))


def test_edited_read_only_policy_is_shown_as_custom(console, iam, name, bucket):
    console.post("/users/rights", data={"user": name, "rights": "read-only", "bucket": bucket})
    assert f"read-only in {bucket}" in row_of(console, name)
    (policy_name,) = iam.list_user_policies(UserName=name)["PolicyNames"]
    iam.put_user_policy(UserName=name, PolicyName=policy_name, PolicyDocument=policy(allow("s3:*", "*")))
    assert f"custom policy read-only@{bucket}" in row_of(console, name)


def test_user_list_with_unreadable_keys_shows_unknown_use(sign_in, iam, name):
    console = sign_in_as(sign_in, iam, name, "iam:GetAccountAuthorizationDetails", "iam:*CredentialReport")
    iam.create_access_key(UserName=name)
    row = row_of(console, name)
    assert "2 or more" in row
    assert "unknown" in row


def test_editor_with_unreadable_users_does_not_call_the_policy_unused(sign_in, iam, name):
    console = sign_in_as(sign_in, iam, name, "iam:GetPolicy*")
    page = console.get("/users/policies/edit", params={"arn": "arn:aws:iam::aws:policy/read-only"}).text
    assert "not see which users" in page


@pytest.mark.parametrize("pattern", ["*", "open/"])
def test_check_of_many_objects_says_that_one_name_was_checked(console, s3, bucket, pattern):
    s3.put_object(Bucket=bucket, Key="open/a.txt", Body=b"x", ACL="public-read")
    question = {"who": "anonymous", "action": "s3:GetObject", "resource": f"{bucket}/{pattern}"}
    assert "on the exact name" in console.get("/users/policies", params=question).text
