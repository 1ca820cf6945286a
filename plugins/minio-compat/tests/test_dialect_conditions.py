"""Conditions with the dialect. The differential test compares them with MinIO."""

import json
from types import SimpleNamespace

import pytest
from bleepstore.access import ANONYMOUS, Account, AclRight, Identity, Permission, Scope, User
from bleepstore.auth.policies.conditions.policy_conditions import read_conditions
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore_minio_compat.dialect.rules import MinioDialect

ACCOUNT = Account(id="first", display_name="root")
ANN = User(name="ann", id="AIDA1", arn="")
OPERATIONS = {"GetObject": "s3:GetObject", "DeleteObjects": "s3:DeleteObject", "ListObjects": "s3:ListBucket"}
TAG = "s3:ExistingObjectTag/kind"
TAG_KEYS = "s3:RequestObjectTagKeys"
SOURCE = "s3:x-amz-copy-source"
HOLDS = (True, True)
FAILS = (False, False)
ONLY_DENY = (False, True)
"""The results in an allow and in a deny."""


def results(operator, key, values, operation="GetObject", headers=None, tags=None, **more):
    x = SimpleNamespace(
        operation=SimpleNamespace(name=operation),
        headers=headers or {},
        query=more.pop("query", {}),
        now=0,
        client="10.0.0.1",
        services=SimpleNamespace(dialect=MinioDialect()),
    )
    action = OPERATIONS.get(operation, "s3:PutObject")
    access = Access(
        identity=more.pop("identity", Identity(account=ACCOUNT, user=ANN, access_key="ann")),
        permission=Permission(action=action, right=AclRight.READ, on=Scope.OBJECT),
        object=None if tags is None else SimpleNamespace(properties=SimpleNamespace(tags=tags)),
        exchange=x,
        **more,
    )
    block = {operator: {key: values}}
    return tuple(
        read_conditions(block, allow=allow, about="here")[0].holds(access) for allow in (True, False)
    )


def test_missing_referer_and_anonymous_name_are_empty():
    assert results("StringEquals", "aws:Referer", "") == HOLDS
    assert results("Null", "aws:Referer", "true") == FAILS
    assert results("StringLike", "aws:username", "*", identity=ANONYMOUS) == HOLDS


def test_operator_that_only_aws_has_keeps_its_meaning():
    assert results("StringEqualsIfExists", "aws:Referer", "https://site.test/") == HOLDS


def test_id_of_user_is_its_name_and_service_account_is_a_role():
    key = Identity(account=ACCOUNT, user=ANN, access_key="job")
    assert results("StringEquals", "aws:userid", "ann", identity=key) == HOLDS
    assert results("StringEquals", "aws:principaltype", "User", identity=key) == FAILS
    assert results("StringEquals", "aws:principaltype", "User") == HOLDS


def test_negated_number_fails_without_a_value():
    assert results("NumericNotEquals", "s3:max-keys", 5, "ListObjects") == FAILS
    assert results("NumericGreaterThanIfExists", "s3:max-keys", 5, "ListObjects") == HOLDS


def test_negation_applies_to_the_whole_set():
    upload = "PutObject", {"x-amz-tagging": "kind=a&team=b"}
    assert results("ForAnyValue:StringNotEquals", TAG_KEYS, "kind", *upload) == FAILS
    assert results("ForAllValues:StringNotEquals", TAG_KEYS, "kind", *upload) == HOLDS


@pytest.mark.parametrize(
    "headers",
    [
        {"x-forwarded-for": "192.0.2.1:80, 10.0.0.2"},
        {"x-real-ip": "192.0.2.1"},
        {"forwarded": "for=192.0.2.1"},
    ],
)
@pytest.mark.parametrize("network", ["10.0.0.0/8", "192.0.2.0/24"])
def test_neither_proxy_nor_forwarded_address_alone_meets_an_allow(headers, network):
    assert results("IpAddress", "aws:SourceIp", network, headers=headers) == ONLY_DENY


def test_header_does_not_give_an_object_a_tag():
    assert results("StringEquals", TAG, "public", tags=b"kind=public") == HOLDS
    assert (
        results("StringEquals", TAG, "public", headers={"x-amz-tagging": "kind=public"}, tags=b"")
        == ONLY_DENY
    )


def test_upload_has_no_signature_age_for_an_allow():
    age = ("NumericLessThan", "s3:signatureAge", 1000)
    query = {"X-Amz-Date": "19700101T000000Z"}
    assert results(*age, "GetObject", query=query) == HOLDS
    assert results(*age, "PutObject", query=query) == ONLY_DENY


def test_batch_does_not_hide_the_version_that_it_deletes():
    assert results("StringEquals", "s3:versionid", "", "DeleteObjects") == HOLDS
    assert results("StringNotEquals", "s3:versionid", "", "DeleteObjects", version="v") == ONLY_DENY


@pytest.mark.parametrize(
    ("header", "expected"), [("/b/a", HOLDS), ("b/a", ONLY_DENY), ("/b//%61", ONLY_DENY), ("/b/c", FAILS)]
)
def test_copy_source_is_compared_as_sent_and_as_meant(header, expected):
    assert results("StringEquals", SOURCE, "/b/a", "CopyObject", {"x-amz-copy-source": header}) == expected


def compiled(**statement):
    document = json.dumps(
        {"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*", **statement}]}
    )
    return read_user_policy(document, "ann", dialect=MinioDialect()).statements[0]


def test_question_mark_matches_one_byte():
    resources = compiled(Resource="arn:aws:s3:::b/ä??${?}").resources
    assert [resources.has(f"arn:aws:s3:::b/ä{end}") for end in ("ö?", "ab?", "öb?", "öx")] == [1, 1, 0, 0]
    (condition,) = compiled(Condition={"StringLike": {"s3:prefix": "?"}}).conditions
    assert condition.matches("a") is True
    assert condition.matches("ä") is False


def test_tag_keys_need_no_set_operator_and_no_condition_is_lost():
    block = {"StringEquals": {TAG_KEYS: "kind"}, "ForAllValues:Null": {TAG_KEYS: "false"}}
    assert [one.operator for one in compiled(Condition=block).conditions] == ["StringEquals", "Null"]
    with pytest.raises(S3Error, match="several values"):
        compiled(Condition=block | {"ForAnyValue:StringEquals": {TAG_KEYS: "team"}})
