"""ListOwnFolders returns the folders that the caller's policies name and allow, and nothing else."""

from __future__ import annotations

import json
from contextlib import closing

import httpx
import pytest
from bleepstore.client import ClientError
from bleepstore.client.blocking import BlockingClient
from bleepstore.client.rights import statements
from bleepstore.secret import Secret

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, outcome

LETTERS = {"s3:ListBucket": "l", "s3:GetObject": "r", "s3:PutObject": "w", "s3:DeleteObject": "d"}


@pytest.fixture
def own(server):
    def own(keys, *arguments):
        token = getattr(keys, "token", None)
        signer = (keys.access_key, Secret(keys.secret_key), server.region, None, token and Secret(token))
        with closing(BlockingClient(server.url, *signer)) as blocking:
            return blocking.run(blocking.client.own_folders(*arguments))

    return own


def summary(folders):
    return {one.path: "".join(LETTERS[name] for name in LETTERS if name in one.actions) for one in folders}


def listing(bucket, operator, *prefixes):
    return allow("s3:ListBucket", bucket) | {"Condition": {operator: {"s3:prefix": prefixes}}}


@pytest.mark.parametrize("folder", ["", "raw/", "a/b/", "ü *?$/", "//"])
@pytest.mark.parametrize(
    ("rights", "letters"), [("read-only", "lr"), ("read-write", "lrwd"), ("write-only", "w")]
)
def test_named_rights_give_exactly_their_folder(own, new_user, bucket, folder, rights, letters):
    user = new_user(*statements(rights, f"{bucket}/{folder}"))
    reply = own(user)
    assert summary(reply.folders) == {f"{bucket}/{folder}" if folder else bucket: letters}
    assert reply.user == user.user
    assert reply.actions == set()
    assert reply.patterns == ()
    assert reply.truncated is False


def test_user_without_rights_gets_the_name_and_still_cannot_list_buckets(own, new_user, connect):
    for user in (new_user(), new_user(deny("*"))):
        reply = own(user)
        assert reply.user == user.user
        assert reply.folders == ()
        assert reply.patterns == ()
        assert outcome(connect("s3", user).list_buckets) == "403 AccessDenied"


def test_accounts_have_no_folders_and_unsigned_calls_are_refused(own, server, bucket):
    for account in (FIRST, SECOND):
        reply = own(account)
        assert reply.user is None
        assert reply.folders == ()
        assert reply.actions == {"s3:ListAllMyBuckets", "s3:CreateBucket"}
    assert [own(one, bucket, "a/").parents for one in (FIRST, SECOND)] == [("", "a/"), ()]
    assert httpx.get(f"{server.url}/_bleepstore/v1/own-folders", trust_env=False).status_code == 403


def test_attached_and_group_policies_count_with_the_user_name(own, iam, new_user, bucket, name):
    user = new_user()
    home = "home/${aws:username}/*"
    iam.create_group(GroupName=name)
    document = policy(allow("s3:*Object", f"{bucket}/{home}"), listing(bucket, "StringLike", home))
    iam.put_group_policy(GroupName=name, PolicyName="home", PolicyDocument=document)
    iam.add_user_to_group(GroupName=name, UserName=user.user)
    managed = iam.create_policy(
        PolicyName=name, PolicyDocument=policy(*statements("write-only", f"{bucket}/in"))
    )
    iam.attach_user_policy(UserName=user.user, PolicyArn=managed["Policy"]["Arn"])
    assert summary(own(user).folders) == {f"{bucket}/home/{user.user}/": "lrwd", f"{bucket}/in/": "w"}


def test_keys_and_sessions_learn_only_the_folders_within_their_limits(
    own, server, new_user, new_session, bucket
):
    user = new_user(*statements("read-write", f"{bucket}/a/"), *statements("read-write", f"{bucket}/b/"))
    limit = (*statements("read-only", f"{bucket}/a/x/"), *statements("admin", f"{bucket}/c/"))
    key = add_access_key(server.url, FIRST, UserName=user.user, PolicyDocument=policy(*limit))
    assert summary(own(key).folders) == {f"{bucket}/a/x/": "lr"}
    session = own(new_session(user, allow("s3:PutObject", "*/b/in/*")))
    assert session.user is None
    assert summary(session.folders) == {f"{bucket}/b/in/": "w"}
    assert session.patterns == ()
    assert summary(own(new_session(FIRST, *limit[:4])).folders) == {f"{bucket}/a/x/": "lr"}


def test_denies_remove_actions_and_name_only_their_exceptions(own, new_user, s3, bucket):
    whole = allow("s3:*", bucket, f"{bucket}/*")
    user = new_user(whole, deny("s3:PutObject", f"{bucket}/*"), deny("s3:*", f"{bucket}/private/*"))
    assert summary(own(user).folders) == {bucket: "lrd"}
    outside = {"Effect": "Deny", "Action": "s3:*Object", "NotResource": f"arn:aws:s3:::{bucket}/open/*"}
    unlisted = listing(bucket, "StringNotLike", "open/*") | {"Effect": "Deny"}
    assert summary(own(new_user(whole, outside, unlisted)).folders) == {f"{bucket}/open/": "lrwd"}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(whole | {"Effect": "Deny", "Principal": "*"}))
    assert own(user).folders == ()


def test_missing_and_refused_buckets_give_the_same_reply(own, new_user, bucket, name):
    user = new_user(*statements("read-write", name))
    assert own(user).folders == ()
    assert own(user, bucket, "a/") == own(user, name, "a/") == own(user, "*", "a/")


def test_patterns_are_applied_only_to_a_name_that_the_caller_knows(own, new_user, bucket):
    user = new_user(allow("s3:PutObject", "iam-*/in/*"))
    reply = own(user)
    assert reply.folders == ()
    assert summary(reply.patterns) == {"iam-*/in/": "w"}
    assert summary(own(user, bucket).folders) == {f"{bucket}/in/": "w"}
    assert summary(own(new_user(allow("s3:*", f"{bucket}*"))).folders) == {bucket: "lrwd"}


def test_inner_folder_is_returned_if_it_adds_an_action_or_its_parent_is_refused(own, new_user, bucket):
    inner = (*statements("read-only", f"{bucket}/a/"), *statements("read-write", f"{bucket}/b/"))
    user = new_user(*statements("read-only", bucket), *inner)
    assert summary(own(user).folders) == {bucket: "lr", f"{bucket}/b/": "lrwd"}
    user = new_user(listing(bucket, "StringEquals", "a/", "a/b/c/"))
    assert summary(own(user).folders) == {f"{bucket}/a/": "l", f"{bucket}/a/b/c/": "l"}
    assert own(user, bucket, "a/b/c/d/").parents == ("a/", "a/b/c/")


def test_many_folders_are_truncated_and_long_prefixes_refused(own, iam, new_user, bucket):
    user = new_user()
    for part in "abc":
        statement = listing(bucket, "StringEquals", *(f"{part}{number}/" for number in range(200)))
        document = json.dumps({"Statement": statement}, separators=(",", ":"))
        managed = iam.create_policy(PolicyName=user.user + part, PolicyDocument=document)
        iam.attach_user_policy(UserName=user.user, PolicyArn=managed["Policy"]["Arn"])
    reply = own(user)
    assert reply.truncated is True
    assert 490 < len(reply.folders) <= 500
    for arguments in ((bucket, "/" * 1025), (None, "a/")):
        with pytest.raises(ClientError, match="prefix requires bucket"):
            own(user, *arguments)


def test_call_is_not_a_use_of_the_key(own, iam, new_user, bucket):
    user = new_user(*statements("read-write", bucket))
    own(user)
    assert (
        "LastUsedDate" not in iam.get_access_key_last_used(AccessKeyId=user.access_key)["AccessKeyLastUsed"]
    )


def test_boundary_narrows_the_folders_and_a_disabled_key_gets_none(own, iam, new_user, bucket, name):
    keys = new_user(*statements("read-write", bucket))
    document = policy(*statements("read-only", f"{bucket}/raw/"), *statements("read-write", "other"))
    boundary = iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    iam.put_user_permissions_boundary(UserName=keys.user, PermissionsBoundary=boundary)
    assert summary(own(keys).folders) == {f"{bucket}/raw/": "lr"}
    iam.update_access_key(UserName=keys.user, AccessKeyId=keys.access_key, Status="Inactive")
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        own(keys)


def test_bucket_of_another_account_is_returned_only_if_it_is_shared(own, connect, s3, new_session, bucket):
    session = new_session(SECOND, *statements("read-only", f"{bucket}/raw/"))
    assert summary(own(session).folders) == {}
    account = connect("sts", SECOND).get_caller_identity()["Arn"]
    shared = allow("s3:GetObject", f"{bucket}/*") | {"Principal": {"AWS": account}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(shared))
    assert summary(own(session).folders) == {f"{bucket}/raw/": "r"}
