"""ListIamRights and ListBucketRights leave out the changes that always fail, and only these."""

from __future__ import annotations

from contextlib import closing

import pytest
from bleepstore.client import ClientError
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key

IF_SECURE = {"Condition": {"Bool": {"aws:SecureTransport": "true"}}}


@pytest.fixture
def offered(server):
    def offered(keys, *path, **query):
        token = getattr(keys, "token", None)
        signer = (keys.access_key, Secret(keys.secret_key), server.region, None, token and Secret(token))
        with closing(BlockingClient(server.url, *signer)) as blocking:
            reply = blocking.run(blocking.client.admin("GET", *(path or ["iam-rights"]), **query))
        return {action.partition(":")[2] for action in reply["actions"]}

    return offered


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ([], ""),
        ([allow(["iam:Get*", "iam:List*"]), allow("*", "*")], ""),
        ([allow("iam:*Group"), deny("iam:*User*")], "CreateGroup DeleteGroup"),
        ([allow("iam:CreateUser") | IF_SECURE], "CreateUser"),
        ([allow("iam:CreateUser"), deny("iam:*") | IF_SECURE, deny("*", "*")], "CreateUser"),
    ],
)
def test_user_gets_the_iam_actions_that_a_request_can_pass(offered, new_user, statements, expected):
    assert offered(new_user(*statements)) == set(expected.split())


def test_resource_and_boundary_narrow_the_iam_actions(offered, iam, new_user, name):
    own = allow("iam:*AccessKey") | {"Resource": "arn:aws:iam::*:user/${aws:username}"}
    keys = new_user(own)
    arn = iam.get_user(UserName=keys.user)["User"]["Arn"]
    assert len(offered(keys)) == len(offered(keys, resource=arn)) == 3
    assert offered(keys, resource=f"{arn}-other") == set()
    boundary = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("iam:Create*")))["Policy"]
    iam.put_user_permissions_boundary(UserName=keys.user, PermissionsBoundary=boundary["Arn"])
    assert offered(keys) == {"CreateAccessKey"}
    with pytest.raises(ClientError, match="at most 2048"):
        offered(keys, resource="a" * 2049)


def test_sessions_restricted_keys_and_other_accounts_get_no_iam_action(
    offered, server, new_user, new_session
):
    keys = new_user(allow("*"))
    restricted = add_access_key(server.url, FIRST, UserName=keys.user, PolicyDocument=policy(allow("*")))
    assert "CreateUser" in offered(keys) == offered(FIRST)
    assert [offered(one) for one in (new_session(keys), restricted, SECOND)] == [set()] * 3


def test_changes_of_objects_count_with_a_condition_and_only_in_their_folder(offered, new_user, bucket):
    if_tagged = {"Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "open"}}}
    keys = new_user(
        allow("s3:ListBucket", bucket),
        allow("s3:*ObjectTagging", f"{bucket}/in/*") | if_tagged,
        deny("s3:DeleteObjectTagging"),
    )
    assert offered(keys, "buckets", bucket, "rights", prefix="in/") == {"PutObjectTagging"}
    assert offered(keys, "buckets", bucket, "rights") == set()
