"""Condition keys: their values, the actions that have them, and policies with keys that have no value."""

from __future__ import annotations

import json
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qsl

import pytest
from bleepstore.access import ANONYMOUS, AclRight, Authentication, Identity, Permission, Scope, User
from bleepstore.auth.policies.actions import ACTIONS
from bleepstore.auth.policies.bucket_policy import check, compile_policy
from bleepstore.auth.policies.conditions.condition_keys import KEYS
from bleepstore.auth.policies.conditions.policy_conditions import InvalidCondition, read_conditions
from bleepstore.auth.policies.user_policy import check_user_policy, read_user_policy
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.metadata import ObjectProperties

HOUR = 3_600_000


@pytest.fixture
def holds(accounts, make_request):
    """Decides one condition about a request of the root account, or of ``user``."""

    def holds(
        condition: dict[str, Any],
        *,
        action: str = "s3:GetObject",
        operation: str = "GetObject",
        target: str = "/b/k",
        headers: dict[str, str] | None = None,
        user: User | None = None,
        anonymous: bool = False,
        tags: bytes | None = None,
        facts: dict[str, str | None] | None = None,
        tls: tuple[str, str] | None = None,
        proxies: tuple[str, ...] = (),
    ) -> bool:
        x = make_request("GET", target, headers, operation=operation)
        x.sender = SimpleNamespace(tls=tls)
        x.services.settings = SimpleNamespace(server=SimpleNamespace(trusted_proxies=proxies))
        identity = ANONYMOUS if anonymous else Identity(account=accounts.first, user=user, access_key="k")
        x.authentication = Authentication(identity=identity)
        access = Access(
            identity=identity,
            permission=Permission(action=action, right=AclRight.READ, on=Scope.OBJECT),
            bucket=SimpleNamespace(name="b", owner="the third"),
            object=SimpleNamespace(properties=ObjectProperties(owner="owner", tags=tags)),
            key="k",
            exchange=x,
            facts=facts,
        )
        (parsed,) = read_conditions(condition, allow=True, about="bucket")
        return parsed.holds(access)

    return holds


def alice(**tags: str) -> User:
    return User(name="alice", id="AIDA", arn="arn:aws:iam::1:user/alice", tags=tags)


def test_account_condition_keys_have_account_numbers(accounts, holds):
    first = accounts.first.number
    third = accounts.by_id("the third").number
    assert holds({"StringEquals": {"aws:PrincipalAccount": first}})
    assert holds({"StringEquals": {"aws:PrincipalAccount": first}}, user=alice())
    assert holds({"StringEquals": {"aws:PrincipalAccount": "anonymous"}}, anonymous=True)
    for key in ("aws:ResourceAccount", "s3:ResourceAccount"):
        assert holds({"StringEquals": {key: third}})
        assert holds({"StringNotEquals": {key: first}})


def test_principal_tag_names_are_case_insensitive(holds):
    condition = {"StringEquals": {"aws:PrincipalTag/Team": "a"}}
    assert holds(condition, user=alice(team="a"))
    assert not holds(condition, user=alice(team="A"))
    assert not holds(condition)


def test_only_presigned_urls_and_forms_have_a_signature_age(holds):
    """The requests are of 2013-05-24 00:00."""
    date = "20130523T230000Z"
    absent = {"Null": {"s3:signatureAge": "true"}}
    url = f"/b/k?X-Amz-Date={date}"
    assert holds({"NumericEquals": {"s3:signatureAge": HOUR}}, target=url)
    assert holds({"NumericGreaterThan": {"s3:signatureAge": "600000"}}, target=url)
    assert holds(
        {"NumericEquals": {"s3:signatureAge": HOUR}}, operation="PostObject", headers={"X-Amz-Date": date}
    )
    assert holds(absent, target=url, headers={"Authorization": "AWS4..."})
    assert holds(absent, target=url, anonymous=True)
    assert holds(absent)


def test_tls_version_is_unknown_behind_a_proxy(holds):
    """``tls`` is the version of the connection and the address of its peer."""
    below_1_3 = {"NumericLessThan": {"s3:TlsVersion": "1.3"}}
    assert holds(below_1_3, tls=("1.2", "10.0.0.1"))
    assert not holds(below_1_3, tls=("1.3", "10.0.0.1"))
    assert not holds(below_1_3)
    assert not holds(below_1_3, tls=("1.2", "10.0.0.1"), proxies=("10.0.0.0/8",))
    assert holds(below_1_3, tls=("1.2", "192.0.2.1"), proxies=("10.0.0.0/8",))


@pytest.mark.parametrize(
    ("operator", "values", "tags", "expected"),
    [
        ("ForAllValues:StringEquals", ["a", "b"], "a=1&b=2", True),
        ("ForAllValues:StringEquals", ["a", "b"], "a=1&c=2", False),
        ("ForAllValues:StringEquals", ["a", "b"], "", True),
        ("ForAllValues:StringNotEquals", ["a", "b"], "c=1", True),
        ("ForAllValues:StringNotEquals", ["a", "b"], "a=1&c=2", False),
        ("ForAnyValue:StringEquals", ["a", "b"], "a=1&c=2", True),
        ("ForAnyValue:StringEquals", ["a", "b"], "c=2", False),
        ("ForAnyValue:StringEquals", ["a", "b"], "", False),
        ("ForAnyValue:StringNotEquals", ["a", "b"], "a=1&c=2", True),
        ("ForAnyValue:StringNotEquals", ["a", "b"], "a=1", False),
        ("ForAnyValue:StringNotEquals", ["a", "b"], "", False),
        ("ForAnyValue:StringLikeIfExists", "a*", "", True),
        ("Null", "true", "", True),
        ("Null", "false", "a=1", True),
    ],
)
def test_set_operators_compare_each_tag_of_the_request(holds, operator, values, tags, expected):
    """The results of https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-single-vs-multi-valued-context-keys.html"""
    condition = {operator: {"s3:RequestObjectTagKeys": values}}

    put = {"action": "s3:PutObject", "operation": "PutObject"}
    assert holds(condition, **put, headers={"x-amz-tagging": tags} if tags else {}) is expected

    # PutObjectTagging takes the tags from its body and ignores the header.
    body = {f"s3:requestobjecttag/{name}": value for name, value in parse_qsl(tags)}
    tagging = {"action": "s3:PutObjectTagging", "operation": "PutObjectTagging"}
    assert holds(condition, **tagging, headers={"x-amz-tagging": "z=1"}, facts=body) is expected


def test_key_with_several_values_needs_a_set_operator():
    with pytest.raises(InvalidCondition, match=r"ForAnyValue:StringEquals.*ForAllValues:StringEquals"):
        read_conditions({"StringEquals": {"s3:RequestObjectTagKeys": "a"}}, allow=True, about="bucket")


@pytest.mark.parametrize("action", ["s3:PutObject", "s3:DeleteObject"])
def test_existing_tags_are_unknown_to_actions_that_replace_or_delete(holds, action):
    secret = {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}
    assert holds(secret, tags=b"class=secret")
    assert not holds(secret, tags=b"class=secret", action=action)


# --- policies that are put ----------------------------------------------------------------------------


def statement(effect: str, action: Any, condition: Any, *, resource: Any = None) -> dict[str, Any]:
    resource = resource or ["arn:aws:s3:::b", "arn:aws:s3:::b/*"]
    return {"Effect": effect, "Action": action, "Resource": resource, "Condition": condition}


def bucket_policy(statement: dict[str, Any]) -> bytes:
    return json.dumps({"Statement": {**statement, "Principal": "*"}}).encode()


def user_policy(statement: dict[str, Any]) -> str:
    return json.dumps({"Statement": statement})


TAGGED = {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}
IN_HOME = {"StringLike": {"s3:prefix": "home/*"}}
KEY_OF_ANOTHER_ACTION = "Conditions do not apply to combination of actions and resources"
"""AWS's wording."""


@pytest.mark.parametrize(
    ("action", "condition"),
    [
        ("s3:DeleteObject", TAGGED),
        ("s3:PutObject", TAGGED),
        (["s3:GetObject", "s3:DeleteObject"], TAGGED),
        (["s3:ListBucket", "s3:GetObject"], IN_HOME),
        ("s3:Get*", IN_HOME),
        ("s3:GetObject", {"StringEquals": {"s3:VersionId": "v"}}),
        ("s3:GetObject", {"Null": {"s3:x-amz-server-side-encryption": "true"}}),
    ],
)
def test_bucket_policy_with_condition_key_of_another_action_is_refused(accounts, action, condition):
    policy = bucket_policy(statement("Deny", action, condition))

    with pytest.raises(S3Error, match=KEY_OF_ANOTHER_ACTION) as raised:
        check(policy, "b", accounts)

    assert raised.value.code == "MalformedPolicy"
    # Older releases accepted the policy, so it must still compile if it is stored.
    assert compile_policy(policy, "b", accounts).statements


@pytest.mark.parametrize(
    ("effect", "action", "condition", "accepted"),
    [
        pytest.param("Deny", "s3:DeleteObject", TAGGED, False, id="deny never applies"),
        pytest.param(
            "Deny", ["s3:DeleteObject", "s3:Put*"], IN_HOME, False, id="deny of several actions never applies"
        ),
        pytest.param(
            "Allow",
            "s3:DeleteObject",
            {"StringNotEquals": {"s3:ExistingObjectTag/a": "b"}},
            False,
            id="allow always applies",
        ),
        pytest.param("Allow", "s3:DeleteObject", TAGGED, True, id="allow never applies"),
        pytest.param(
            "Deny",
            "s3:DeleteObject",
            {"StringNotEquals": {"s3:ExistingObjectTag/a": "b"}},
            True,
            id="deny always applies",
        ),
        pytest.param("Deny", ["s3:GetObject", "s3:DeleteObject"], TAGGED, True, id="one action has the key"),
        pytest.param("Deny", "s3:*", TAGGED, True, id="all actions"),
        pytest.param(
            "Deny",
            "s3:CreateBucket",
            {"StringEquals": {"s3:LocationConstraint": "eu-west-1"}},
            True,
            id="key of CreateBucket",
        ),
        pytest.param(
            "Deny",
            "iam:AttachRolePolicy",
            {"StringEquals": {"iam:PolicyARN": "arn:aws:iam::aws:a"}},
            True,
            id="key of IAM",
        ),
    ],
)
def test_user_policy_is_refused_if_a_condition_key_of_another_action_weakens_it(
    effect, action, condition, accepted
):
    policy = user_policy(statement(effect, action, condition, resource="*"))

    # Older releases accepted all of these policies, so they must still be readable if they are stored.
    read_user_policy(policy, "alice")

    if accepted:
        check_user_policy(policy)
    else:
        with pytest.raises(S3Error, match=KEY_OF_ANOTHER_ACTION):
            check_user_policy(policy)


@pytest.mark.parametrize(
    ("action", "condition"),
    [
        ("s3:*", TAGGED),
        ("s3:*", IN_HOME),
        (["s3:GetObject", "s3:GetObjectVersion"], TAGGED),
        (["s3:ListBucket", "s3:ListBucketVersions"], IN_HOME),
        ("s3:PutObject*", {"Null": {"s3:x-amz-server-side-encryption": "true"}}),
        (["s3:PutObject", "s3:PutObjectAcl"], {"StringEquals": {"s3:x-amz-acl": "private"}}),
        (["s3:DeleteObject", "s3:ListBucket"], {"Bool": {"aws:SecureTransport": "false"}}),
    ],
)
def test_condition_key_of_the_actions_is_accepted(accounts, action, condition):
    check(bucket_policy(statement("Deny", action, condition)), "b", accounts)


@pytest.mark.parametrize(
    ("effect", "operator", "key", "value", "accepted"),
    [
        ("Allow", "StringEquals", "aws:ResourceOrgID", "o", True),
        ("Deny", "StringEquals", "aws:ResourceOrgID", "o", False),
        ("Allow", "StringNotEquals", "aws:ResourceOrgID", "o", False),
        ("Deny", "StringNotEquals", "aws:ResourceOrgID", "o", True),
        ("Allow", "StringEqualsIfExists", "aws:ResourceOrgID", "o", False),
        ("Deny", "StringEqualsIfExists", "aws:ResourceOrgID", "o", True),
        ("Allow", "Null", "aws:ResourceOrgID", "true", False),
        ("Allow", "Null", "aws:ResourceOrgID", "false", True),
        ("Deny", "Null", "aws:ResourceOrgID", "true", True),
        ("Allow", "ForAllValues:StringEquals", "aws:ResourceOrgPaths", "a", False),
        ("Deny", "ForAllValues:StringEquals", "aws:ResourceOrgPaths", "a", True),
        ("Allow", "ForAnyValue:StringNotEquals", "aws:ResourceOrgPaths", "a", True),
        ("Deny", "ForAnyValue:StringNotEquals", "aws:ResourceOrgPaths", "a", False),
        ("Deny", "StringEquals", "aws:ResourceTag/env", "prod", False),
    ],
)
def test_missing_condition_key_is_accepted_if_it_makes_the_statement_stricter(
    accounts, effect, operator, key, value, accepted
):
    conditional = statement(effect, "s3:*", {operator: {key: value}})

    if accepted:
        check(bucket_policy(conditional), "b", accounts)
        read_user_policy(user_policy(conditional), "alice")
    else:
        with pytest.raises(S3Error, match=key) as in_bucket_policy:
            check(bucket_policy(conditional), "b", accounts)
        with pytest.raises(S3Error, match=key) as in_user_policy:
            read_user_policy(user_policy(conditional), "alice")
        assert in_bucket_policy.value.code == "MalformedPolicy"
        assert in_user_policy.value.code == "MalformedPolicy"


def test_policy_can_name_the_actions_of_every_condition_key():
    actions = {action.lower() for key in KEYS.values() for action in key.actions}
    s3_actions = {action for action in actions if action.startswith("s3:")}
    assert s3_actions <= ACTIONS | {"s3:createbucket"}


def test_user_policy_may_have_conditions_of_other_services():
    """Policies often name other services than S3. This server never gets requests for them."""
    via_service = {"StringEquals": {"kms:ViaService": "s3.us-east-1.amazonaws.com"}}

    def read(effect: str, action: str, condition: Any) -> None:
        read_user_policy(user_policy(statement(effect, action, condition, resource="*")), "alice")

    read("Deny", "kms:Decrypt", via_service)
    read("Deny", "ec2:CreateTags", {"StringEquals": {"aws:TagKeys": "a", "ec2:ResourceTag/env": "prod"}})
    read("Allow", "*", via_service)

    with pytest.raises(S3Error, match="kms:ViaService"):
        read("Deny", "*", via_service)
    with pytest.raises(S3Error, match="s3:MadeUp"):
        read("Allow", "s3:GetObject", {"StringEquals": {"s3:MadeUp": "a"}})
