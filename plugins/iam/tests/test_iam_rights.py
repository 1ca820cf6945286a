"""Users who may manage some users or groups, such as themselves, cannot change any others."""

from contextlib import closing, suppress

import pytest
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret
from bleepstore.terminal import CommandFailed
from bleepstore_iam.query_service import ACTIONS

from tests.support.accounts import FIRST
from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

OF_ITSELF = {**allow("iam:*"), "Resource": "arn:aws:iam::*:user/${aws:username}"}


@pytest.fixture
def adding(connect):
    """``adding(PAIR, NAME=VALUE...)``: a client that adds these parameters to its calls."""

    def adding(pair, **parameters):
        client = connect("iam", pair)
        client.meta.events.register(
            "before-call.iam", lambda params, **_: params["body"].update(parameters), unique_id="adding"
        )
        return client

    return adding


def test_user_with_right_to_its_own_keys_cannot_create_keys_for_others(connect, adding, new_user):
    pair = new_user(OF_ITSELF)
    other = new_user()
    own = connect("iam", pair).create_access_key()["AccessKey"]
    assert own["UserName"] == pair.user
    arn = connect("sts", pair).get_caller_identity()["Arn"]
    for more in ({}, {"GroupName": pair.user, "Path": ":user/"}, {"PolicyArn": arn}):
        with refused("AccessDenied", 403):
            adding(pair, **more).create_access_key(UserName=other.user)
    with refused("AccessDenied", 403):
        adding(pair, UserName=pair.user, PolicyArn=arn).list_users()


def test_right_to_a_group_gives_no_right_to_a_user_in_another_parameter(iam, adding, new_user, name):
    iam.create_group(GroupName=name)
    pair = new_user({**allow("iam:*"), "Resource": f"arn:aws:iam::*:group/{name}"})
    client = adding(pair, GroupName=name)
    assert client.get_group(GroupName=name)["Users"] == []
    with refused("AccessDenied", 403):
        client.attach_user_policy(UserName=pair.user, PolicyArn="arn:aws:iam::aws:policy/admin")


def test_deny_for_a_user_ignores_the_case_of_its_name(connect, new_user):
    other = new_user()
    pair = new_user(
        allow("iam:*"), {**deny("iam:*AccessKey*"), "Resource": f"arn:aws:iam::*:user/{other.user}"}
    )
    for spelled in (other.user, other.user.upper()):
        with refused("AccessDenied", 403):
            connect("iam", pair).create_access_key(UserName=spelled)


def test_rename_of_a_user_requires_the_right_to_both_names(connect, new_user):
    client = connect("iam", pair := new_user(OF_ITSELF))
    name = pair.user
    for changed in ({"NewUserName": f"{name}-2"}, {"NewPath": "/bosses/"}):
        with refused("AccessDenied", 403):
            client.update_user(UserName=name, **changed)
    client.update_user(UserName=name, NewUserName=name)


def test_number_of_thousands_of_digits_is_refused(adding):
    with refused("ValidationError", 400):
        adding(FIRST, MaxItems="1" * 5000).list_users()


def test_right_to_own_user_allows_no_action_on_other_entities(iam, server, new_user, name):
    """Each action gets all parameters with names, and only ``UserName`` names the permitted user."""
    pair = new_user(OF_ITSELF)
    other = new_user()
    iam.create_group(GroupName=name)
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:GetObject")))["Policy"]["Arn"]
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("s3:ListBucket")))

    def others():
        found = iam.get_paginator("get_account_authorization_details").paginate().build_full_result()
        users = [user for user in found["UserDetailList"] if user["UserName"] != pair.user]
        keys = [iam.list_access_keys(UserName=user["UserName"])["AccessKeyMetadata"] for user in users]
        policies = [{**policy, "AttachmentCount": None} for policy in found["Policies"]]
        return users, keys, found["GroupDetailList"], policies

    parameters = {
        "UserName": pair.user,
        "GroupName": name,
        "PolicyArn": arn,
        "PolicyName": f"{name}-p",
        "PolicyDocument": policy(allow("*")),
        "VersionId": "v2",
        "AccessKeyId": other.access_key,
        "Status": "Inactive",
        "TagKeys.member.1": "a",
        "Tags.member.1.Key": "a",
        "Tags.member.1.Value": "",
        "NewGroupName": f"{name}-g",
        "NewPath": "/",
        "SetAsDefault": "true",
    }
    before = others()
    done = set()
    connection = BlockingClient(server.url, pair.access_key, Secret(pair.secret_key), "us-east-1")
    first = BlockingClient(server.url, FIRST.access_key, Secret(FIRST.secret_key), "us-east-1")
    with closing(connection) as client, closing(first):
        for action in sorted(ACTIONS["iam"], key="PurgeUser".__eq__):  # no call can follow it
            with suppress(CommandFailed):
                client.iam(action, **parameters)
                done.add(action)
            if action == "DisableUser":
                first.iam("EnableUser", UserName=pair.user)
    assert others() == before
    assert {"GetUser", "TagUser", "PutUserPolicy", "AttachUserPolicy", "DisableUser", "PurgeUser"} <= done


def test_right_to_one_policy_gives_no_right_to_another(iam, connect, adding, new_user, name):
    document = policy(allow("s3:GetObject"))
    own, other = (
        iam.create_policy(PolicyName=f"{name}-{suffix}", PolicyDocument=document)["Policy"]["Arn"]
        for suffix in ("own", "other")
    )
    pair = new_user({**allow("iam:*"), "Resource": own})
    client = adding(pair, UserName=pair.user, GroupName=pair.user, Path="/")
    client.create_policy_version(PolicyArn=own, PolicyDocument=document)
    calls = {
        "create_policy_version": {"PolicyDocument": document},
        "set_default_policy_version": {"VersionId": "v1"},
        "delete_policy_version": {"VersionId": "v1"},
        "tag_policy": {"Tags": [{"Key": "a", "Value": ""}]},
        "delete_policy": {},
    }
    for arn in (other, own.replace(name, name.upper()), own.replace("policy/", "policy/a/")):
        for call, parameters in calls.items():
            with refused("AccessDenied", 403):
                getattr(client, call)(PolicyArn=arn, **parameters)
    with refused("AccessDenied", 403):
        client.create_policy(PolicyName=f"{name}-new", PolicyDocument=document)
    with refused("AccessDenied", 403):
        client.attach_user_policy(UserName=pair.user, PolicyArn=own)


def test_deny_for_a_policy_cannot_be_avoided_by_the_case_of_its_name(iam, connect, new_user, name):
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:GetObject")))["Policy"]["Arn"]
    pair = new_user(allow("iam:*"), {**deny("iam:*PolicyVersion"), "Resource": arn})
    for spelled, code in ((arn, "AccessDenied"), (arn.replace(name, name.upper()), "NoSuchEntity")):
        with refused(code, 403 if code == "AccessDenied" else 404):
            connect("iam", pair).create_policy_version(
                PolicyArn=spelled, PolicyDocument=policy(allow("s3:*"))
            )
