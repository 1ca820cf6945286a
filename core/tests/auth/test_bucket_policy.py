"""Bucket policies: supported elements, rejected policies, and decisions."""

import json
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qsl

import pytest
from bleepstore.access import ANONYMOUS, AclRight, Authentication, Decision, Identity, Permission, Scope
from bleepstore.auth.policies.actions import ACTIONS
from bleepstore.auth.policies.bucket_policy import check, compile_policy
from bleepstore.auth.policies.policy_users import Binding
from bleepstore.errors import S3Error
from bleepstore.exchange import Access
from bleepstore.metadata import ObjectProperties
from built_in_operations import ROWS

BUCKET = "b"
PUBLIC_READ: dict[str, Any] = {
    "Effect": "Allow",
    "Principal": "*",
    "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::b/*",
}


def document(*statements: dict[str, Any], **more: Any) -> bytes:
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements), **more}).encode()


@pytest.fixture
def decide(accounts, make_request):
    """Returns a policy's decision about a request, by default an anonymous GetObject of ``b/k``."""

    def decide(
        *statements: dict[str, Any],
        action: str = "s3:GetObject",
        key: str | None = "k",
        access_key: str | None = None,
        target: str = "/b/k",
        headers: dict[str, str] | None = None,
        client: str = "127.0.0.1",
        scheme: str = "http",
        tags: bytes | None = None,
        operation: str = "GetObject",
        payload: str = "",
        signature: str = "AWS4-HMAC-SHA256",
        version: str | None = None,
        related: tuple[str, ...] = (),
    ) -> Decision:
        x = make_request("GET", target, headers, operation=operation)
        x.client = client
        x.scheme = scheme
        identity = ANONYMOUS
        if access_key is not None:
            identity = Identity(
                account=accounts.credentials(access_key)[0], access_key=access_key, signature=signature
            )
        x.authentication = Authentication(identity=identity, payload=payload)
        access = Access(
            identity=identity,
            permission=Permission(action=action, right=AclRight.READ, on=Scope.OBJECT),
            bucket=SimpleNamespace(name=BUCKET, owner="owner", region="us-east-1"),
            object=SimpleNamespace(properties=ObjectProperties(owner="owner", tags=tags)),
            key=key,
            version=version,
            exchange=x,
        )
        return compile_policy(document(*statements), BUCKET, accounts).decide(access, [action], related)

    return decide


def statement(**changes: Any) -> dict[str, Any]:
    """PUBLIC_READ with these changes. None removes an element."""
    return {name: value for name, value in {**PUBLIC_READ, **changes}.items() if value is not None}


LIST: dict[str, Any] = {"action": "s3:ListBucket", "operation": "ListObjectsV2", "key": None}
PUT: dict[str, Any] = {"action": "s3:PutObject", "operation": "PutObject"}
EVERYTHING: dict[str, Any] = {"Action": "s3:*", "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/*"]}


def test_policy_abstains_if_no_statement_matches(decide):
    assert decide(PUBLIC_READ, action="s3:PutObject") is Decision.ABSTAIN
    assert decide(PUBLIC_READ, key=None) is Decision.ABSTAIN
    assert decide(statement(Resource="arn:aws:s3:::b/public/*")) is Decision.ABSTAIN


def test_allow_for_everyone_includes_anonymous_requests(decide):
    assert decide(PUBLIC_READ) is Decision.ALLOW
    assert decide(statement(Principal={"AWS": ["*"]})) is Decision.ALLOW
    assert decide(statement(Action=["s3:Get*"])) is Decision.ALLOW
    assert decide(statement(Action="S3:GETOBJECT")) is Decision.ALLOW


def test_deny_has_priority_in_any_order_of_statements(decide):
    deny = statement(Effect="Deny", Resource="arn:aws:s3:::b/k")
    assert decide(PUBLIC_READ, deny) is Decision.DENY
    assert decide(deny, PUBLIC_READ) is Decision.DENY


@pytest.mark.parametrize(
    "principal",
    [
        {"CanonicalUser": "the third"},
        {"AWS": "the third"},
        {"AWS": "third"},
        {"AWS": "arn:aws:iam::the third:root"},
        {"AWS": "arn:aws:iam::anything:user/third"},
    ],
)
def test_principal_is_an_account_id_or_an_arn(decide, principal):
    assert decide(statement(Principal=principal), access_key="third") is Decision.ALLOW
    assert decide(statement(Principal=principal), access_key="second") is Decision.ABSTAIN
    assert decide(statement(Principal=principal)) is Decision.ABSTAIN


def test_deny_with_not_principal_excepts_the_named_accounts(decide):
    deny = statement(Effect="Deny", Principal=None, NotPrincipal={"AWS": "the third"})
    assert decide(deny, access_key="second") is Decision.DENY
    assert decide(deny) is Decision.DENY
    assert decide(deny, PUBLIC_READ, access_key="third") is Decision.ALLOW


def test_not_action_and_not_resource_match_everything_else(decide):
    assert decide(statement(Action=None, NotAction="s3:Put*")) is Decision.ALLOW
    assert decide(statement(Action=None, NotAction="s3:Get*")) is Decision.ABSTAIN
    assert decide(statement(Resource=None, NotResource="arn:aws:s3:::b/secret/*")) is Decision.ALLOW


@pytest.mark.parametrize(
    ("condition", "request_fields", "expected"),
    [
        pytest.param(
            {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
            {"client": "10.1.2.3"},
            Decision.ALLOW,
            id="address in network",
        ),
        pytest.param(
            {"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "fd00::/8"]}},
            {"client": "fd00::1"},
            Decision.ALLOW,
            id="IPv6 address in second network",
        ),
        pytest.param(
            {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
            {"client": "192.168.0.1"},
            Decision.ABSTAIN,
            id="address outside network",
        ),
        pytest.param(
            {"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
            {"client": "10.1.2.3"},
            Decision.ABSTAIN,
            id="NotIpAddress in network",
        ),
        pytest.param(
            {"Bool": {"aws:SecureTransport": "true"}}, {"scheme": "https"}, Decision.ALLOW, id="HTTPS"
        ),
        pytest.param(
            {"Bool": {"aws:SecureTransport": True}}, {"scheme": "http"}, Decision.ABSTAIN, id="HTTP"
        ),
        pytest.param(
            {"StringEquals": {"s3:prefix": ["", "home/"]}},
            {**LIST, "target": "/b?prefix=home/"},
            Decision.ALLOW,
            id="prefix in list",
        ),
        pytest.param(
            {"StringEquals": {"s3:prefix": "home/"}},
            {**LIST, "target": "/b?prefix=home"},
            Decision.ABSTAIN,
            id="other prefix",
        ),
        pytest.param(
            {"StringEquals": {"s3:prefix": "home/"}},
            {**LIST, "target": "/b"},
            Decision.ABSTAIN,
            id="missing prefix",
        ),
        pytest.param(
            {"StringEqualsIfExists": {"s3:prefix": "home/"}},
            {**LIST, "target": "/b"},
            Decision.ALLOW,
            id="IfExists with missing prefix",
        ),
        pytest.param(
            {"StringNotEquals": {"s3:x-amz-acl": "private"}},
            {},
            Decision.ALLOW,
            id="NotEquals with missing header",
        ),
        pytest.param(
            {"StringNotEquals": {"s3:x-amz-acl": "private"}},
            {**PUT, "headers": {"x-amz-acl": "private"}},
            Decision.ABSTAIN,
            id="NotEquals with equal header",
        ),
        pytest.param(
            {"StringLike": {"aws:Referer": "http://a.example/*"}},
            {"headers": {"referer": "http://a.example/x"}},
            Decision.ALLOW,
            id="matching referer",
        ),
        pytest.param(
            {"StringLike": {"aws:Referer": "http://a.example/*"}},
            {"headers": {"referer": "http://b.example/"}},
            Decision.ABSTAIN,
            id="other referer",
        ),
        pytest.param(
            {"StringNotLike": {"aws:UserAgent": "curl*"}},
            {"headers": {"user-agent": "curl/8"}},
            Decision.ABSTAIN,
            id="NotLike with matching agent",
        ),
        pytest.param(
            {"StringEqualsIgnoreCase": {"aws:UserAgent": "BOT"}},
            {"headers": {"user-agent": "bot"}},
            Decision.ALLOW,
            id="agent in other case",
        ),
        pytest.param(
            {"Null": {"s3:if-none-match": "true"}}, {}, Decision.ALLOW, id="Null with missing header"
        ),
        pytest.param(
            {"Null": {"s3:if-none-match": "true"}},
            {**PUT, "headers": {"if-none-match": "*"}},
            Decision.ABSTAIN,
            id="Null with header",
        ),
        pytest.param(
            {"NumericLessThanEquals": {"s3:max-keys": 10}},
            {**LIST, "target": "/b?max-keys=10"},
            Decision.ALLOW,
            id="LessThanEquals at limit",
        ),
        pytest.param(
            {"NumericLessThan": {"s3:max-keys": "10"}},
            {**LIST, "target": "/b?max-keys=10"},
            Decision.ABSTAIN,
            id="LessThan at limit",
        ),
        pytest.param(
            {"NumericNotEquals": {"s3:max-keys": "10"}},
            {**LIST, "target": "/b?max-keys=10"},
            Decision.ABSTAIN,
            id="NotEquals with equal number",
        ),
        pytest.param(
            {"NumericEquals": {"s3:max-keys": "10"}},
            {**LIST, "target": "/b?max-keys=x"},
            Decision.ABSTAIN,
            id="not a number",
        ),
        pytest.param(
            {"DateGreaterThan": {"aws:CurrentTime": "2013-05-23T00:00:00Z"}},
            {},
            Decision.ALLOW,
            id="after date",
        ),
        pytest.param(
            {"DateLessThan": {"aws:EpochTime": "1369353600"}},
            {},
            Decision.ABSTAIN,
            id="LessThan at epoch time",
        ),
        pytest.param(
            {"StringEquals": {"s3:ExistingObjectTag/kind": "public"}},
            {"tags": b"kind=public"},
            Decision.ALLOW,
            id="equal tag",
        ),
        pytest.param(
            {"StringEquals": {"s3:ExistingObjectTag/kind": "public"}},
            {"tags": b"kind=secret"},
            Decision.ABSTAIN,
            id="other tag",
        ),
        pytest.param(
            {"StringEquals": {"aws:username": "third"}},
            {"access_key": "third"},
            Decision.ALLOW,
            id="user name",
        ),
        pytest.param(
            {"StringEquals": {"aws:userid": "the third"}},
            {"access_key": "third"},
            Decision.ALLOW,
            id="user id",
        ),
        pytest.param(
            {"StringNotEquals": {"aws:userid": "the third"}},
            {"access_key": "third"},
            Decision.ABSTAIN,
            id="NotEquals with equal user id",
        ),
        pytest.param(
            {"StringEquals": {"aws:userid": "owner"}},
            {"access_key": "third"},
            Decision.ABSTAIN,
            id="user id of bucket owner",
        ),
        pytest.param(
            {"StringEquals": {"s3:authType": "REST-HEADER"}},
            {},
            Decision.ABSTAIN,
            id="anonymous has no authType",
        ),
    ],
)
def test_each_condition_operator_compares_as_documented(decide, condition, request_fields, expected):
    decision = decide(statement(Condition=condition, **EVERYTHING), **request_fields)
    assert decision is expected


@pytest.mark.parametrize(
    ("condition", "request_fields", "expected"),
    [
        pytest.param(
            {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}},
            {"client": "::ffff:10.1.2.3"},
            Decision.ALLOW,
            id="IPv4 client of a dual-stack socket",
        ),
        pytest.param(
            {"NumericLessThanEquals": {"s3:max-keys": 10}},
            {**LIST, "target": "/b?max-keys=nan"},
            Decision.ABSTAIN,
            id="NaN",
        ),
        pytest.param(
            {"StringEquals": {"s3:signatureversion": "AWS"}},
            {"access_key": "third"},
            Decision.ABSTAIN,
            id="signature version 4",
        ),
        pytest.param(
            {"StringEquals": {"s3:signatureversion": "AWS"}},
            {"access_key": "third", "signature": "AWS"},
            Decision.ALLOW,
            id="signature version 2",
        ),
        pytest.param({"Null": {"s3:signatureversion": "true"}}, {}, Decision.ALLOW, id="no signature"),
        pytest.param(
            {"StringEquals": {"s3:x-amz-content-sha256": "UNSIGNED-PAYLOAD"}},
            {**PUT, "payload": "UNSIGNED-PAYLOAD"},
            Decision.ALLOW,
            id="unsigned payload",
        ),
        pytest.param(
            {"StringEquals": {"s3:VersionId": "null"}}, {"version": "null"}, Decision.ALLOW, id="null version"
        ),
        pytest.param(
            {"Bool": {"s3:ObjectCreationOperation": "true"}}, PUT, Decision.ALLOW, id="PutObject creates"
        ),
        pytest.param(
            {"Bool": {"s3:ObjectCreationOperation": "true"}},
            {**PUT, "operation": "UploadPart"},
            Decision.ABSTAIN,
            id="UploadPart does not create",
        ),
        pytest.param(
            {"Bool": {"s3:ObjectCreationOperation": "false"}},
            {},
            Decision.ABSTAIN,
            id="not false for GetObject",
        ),
    ],
)
def test_condition_values_do_not_depend_on_the_spelling_of_the_request(
    decide, condition, request_fields, expected
):
    decision = decide(statement(Condition=condition, **EVERYTHING), **request_fields)
    assert decision is expected


@pytest.mark.parametrize(
    ("condition", "request_fields"),
    [
        pytest.param(
            {"StringEquals": {"s3:prefix": "home/"}},
            {"target": "/b/k?prefix=home/"},
            id="prefix of GetObject",
        ),
        pytest.param(
            {"StringEquals": {"s3:prefix": "home/"}},
            {"action": "s3:ListBucket", "target": "/b/k?prefix=home/"},
            id="prefix of GetObject that asks for ListBucket",
        ),
        pytest.param(
            {"StringEquals": {"s3:x-amz-acl": "private"}},
            {"headers": {"x-amz-acl": "private"}},
            id="ACL of GetObject",
        ),
        pytest.param(
            {"StringEquals": {"s3:if-none-match": "*"}},
            {"headers": {"if-none-match": "*"}},
            id="If-None-Match of GetObject",
        ),
        pytest.param(
            {"StringLike": {"s3:x-amz-copy-source": "*"}},
            {"headers": {"x-amz-copy-source": "s/k"}},
            id="copy source of GetObject",
        ),
    ],
)
def test_condition_key_of_another_action_is_not_read_from_the_request(decide, condition, request_fields):
    """Only some actions have a condition key. Any client could add the parameter or header to other
    requests."""
    assert decide(statement(Condition=condition, **EVERYTHING), **request_fields) is Decision.ABSTAIN


@pytest.mark.parametrize(
    "header", ["src/secret/a", "/src/secret/a", "src%2Fsecret%2Fa", "src/secre%74/a?versionId=null"]
)
@pytest.mark.parametrize("pattern", ["src/secret/*", "/src/secret/*"])
def test_copy_source_condition_ignores_encoding_and_leading_slash(decide, header, pattern):
    deny = statement(
        Effect="Deny", Action="s3:PutObject", Condition={"StringLike": {"s3:x-amz-copy-source": pattern}}
    )
    request_fields = {**PUT, "operation": "CopyObject", "headers": {"x-amz-copy-source": header}}
    assert decide(deny, **request_fields) is Decision.DENY


def test_tags_of_a_request_are_read_once_for_all_conditions(decide, monkeypatch):
    parsed_texts = []

    def recording_parse_qsl(text: str, **options: Any) -> Any:
        parsed_texts.append(text)
        return parse_qsl(text, **options)

    monkeypatch.setattr("bleepstore.auth.policies.conditions.condition_keys.parse_qsl", recording_parse_qsl)
    conditions = {f"s3:RequestObjectTag/{number}": "1" for number in range(100)}
    allow = statement(Action="s3:PutObject", Condition={"StringNotEquals": conditions})

    decision = decide(allow, **PUT, headers={"x-amz-tagging": "&&z=2" * 5000})

    assert decision is Decision.ALLOW
    assert parsed_texts == ["&".join(["z=2"] * 11)]  # one more than an object may have


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        pytest.param({"x-amz-tagging": "a=%C3%BC"}, Decision.ALLOW, id="percent-encoded"),
        pytest.param({"x-amz-tagging": "a=\xc3\xbc"}, Decision.ALLOW, id="raw UTF-8"),
        pytest.param({"x-amz-tagging": "a=u"}, Decision.ABSTAIN, id="other value"),
        pytest.param({}, Decision.ABSTAIN, id="no tags"),
        pytest.param(
            {"x-amz-tagging": "a=%C3%BC", "x-amz-copy-source": "s/k"},
            Decision.ABSTAIN,
            id="copy ignores the header",
        ),
        pytest.param(
            {
                "x-amz-tagging": "a=%C3%BC",
                "x-amz-copy-source": "s/k",
                "x-amz-tagging-directive": "REPLACE",
            },
            Decision.ALLOW,
            id="copy replaces the tags",
        ),
    ],
)
def test_condition_on_request_tags_uses_the_tags_that_the_object_gets(decide, headers, expected):
    allow = statement(Action="s3:PutObject", Condition={"StringEquals": {"s3:RequestObjectTag/a": "ü"}})
    assert decide(allow, **PUT, headers=headers) is expected


def test_related_action_can_deny_but_not_allow(decide):
    request_fields = {"action": "s3:GetObjectVersion", "related": ("s3:GetObject",), "version": "null"}
    assert decide(statement(Action="s3:GetObject"), **request_fields) is Decision.ABSTAIN
    assert decide(statement(Action="s3:GetObjectVersion"), **request_fields) is Decision.ALLOW
    deny = statement(Action="s3:GetObject", Effect="Deny")
    assert decide(statement(Action="s3:GetObjectVersion"), deny, **request_fields) is Decision.DENY


def test_all_conditions_must_hold_and_any_of_their_values(decide):
    condition = {
        "Bool": {"aws:SecureTransport": "true"},
        "IpAddress": {"aws:SourceIp": ["10.0.0.1", "10.0.0.2"]},
    }
    both = statement(Condition=condition)
    assert decide(both, scheme="https", client="10.0.0.2") is Decision.ALLOW
    assert decide(both, scheme="http", client="10.0.0.2") is Decision.ABSTAIN
    assert decide(both, scheme="https", client="10.0.0.3") is Decision.ABSTAIN


@pytest.mark.parametrize(
    "changes",
    [
        {"Effect": "allow"},
        {"Principal": None},
        {"Principal": "somebody"},
        {"Principal": {"AWS": "arn:aws:iam::nobody:root"}},
        {"Principal": {"Service": "somebody"}},
        {"NotPrincipal": "*"},
        {"Principal": None, "NotPrincipal": {"AWS": "the third"}},
        {"Action": None},
        {"Action": []},
        {"Action": "s3:GetObjct"},
        {"Action": "ec2:RunInstances"},
        {"Resource": None},
        {"Resource": "arn:aws:s3:::other/*"},
        {"Resource": "b/*"},
        {"Resource": "arn:aws:s3:::b/${aws:username}/*"},
        {"Condition": []},
        {"Condition": {"StringEquals": {"aws:MadeUp": "x"}}},
        {"Condition": {"StringResembles": {"s3:prefix": "x"}}},
        {"Condition": {"ForSomeValue:StringEquals": {"s3:prefix": "x"}}},
        {"Condition": {"StringEquals": {"s3:prefix": {"a": 1}}}},
        {"Condition": {"StringEquals": {"s3:prefix": "${aws:username}"}}},
        {"Condition": {"IpAddress": {"aws:SourceIp": "not an address"}}},
        {"Condition": {"Bool": {"aws:SecureTransport": "maybe"}}},
        {"Condition": {"DateLessThan": {"aws:CurrentTime": "tomorrow"}}},
        {"Condition": {"StringEquals": {"s3:ExistingObjectTag": "x"}}},
        {"Surprise": 1},
        {"Sid": 1},
        {"Resource": "arn:aws:s3:::b"},
        {"Action": "s3:ListBucket"},
        {"Condition": {"NumericLessThan": {"s3:max-keys": "nan"}}},
    ],
    ids=str,
)
def test_unsupported_policy_element_is_refused(accounts, changes):
    with pytest.raises(S3Error) as raised:
        check(document(statement(**changes)), BUCKET, accounts)
    assert raised.value.code == "MalformedPolicy"
    assert raised.value.status == 400


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"[]", id="array"),
        pytest.param(b"{", id="truncated"),
        pytest.param(b"{}", id="empty object"),
        pytest.param(b'{"Statement": []}', id="no statements"),
        pytest.param(b'{"Statement": [1]}', id="statement is a number"),
        pytest.param(b'{"Version": "2020-01-01", "Statement": [{}]}', id="unknown version"),
        pytest.param(b'{"Statement": [{}], "Extra": 1}', id="unknown element"),
        pytest.param(b"[" * 100_000, id="deep nesting"),
        pytest.param(b"\xff\xfe", id="not UTF-8"),
        pytest.param(b'{"Statement": "' + b"x" * 30_000 + b'"}', id="too long"),
        pytest.param(
            document(PUBLIC_READ).replace(b'"Effect": "Allow"', b'"Effect": "Deny", "Effect": "Allow"'),
            id="repeated element",
        ),
        pytest.param(document(PUBLIC_READ).decode().encode("utf-16"), id="UTF-16"),
        pytest.param(b" " + document(PUBLIC_READ), id="leading space"),
    ],
)
def test_invalid_policy_text_is_malformed(accounts, text):
    with pytest.raises(S3Error) as raised:
        check(text, BUCKET, accounts)
    assert raised.value.code == "MalformedPolicy"


def test_empty_statement_ids_may_repeat(accounts):
    check(document(statement(Sid=""), statement(Sid=""), statement(Sid="a")), BUCKET, accounts)


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"Action": ["s3:GetObject", "s3:ListBucket"]},
        {"Resource": "arn:aws:s3:::b*"},
        {"Resource": "arn:aws:s3:::*"},
        {"Action": "s3:AbortMultipartUpload"},
        {"Action": "s3:ListBucket", "Resource": "arn:aws:s3:::b"},
        {"Action": "s3:GetBucketObjectLockConfiguration", "Resource": "arn:aws:s3:::?"},
        {"Action": None, "NotAction": "s3:ListBucket", "Resource": "arn:aws:s3:::b"},
        {"Sid": "one"},
    ],
    ids=str,
)
def test_statement_for_a_supported_resource_is_accepted(accounts, changes):
    check(document(statement(**changes)), BUCKET, accounts)


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ({"StringEquals": {"aws:PrincipalOrgID": "o-1"}}, Decision.ABSTAIN),
        ({"StringNotEquals": {"aws:PrincipalOrgID": "o-1"}}, Decision.ALLOW),
        ({"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}, Decision.ALLOW),
        ({"ArnLike": {"aws:SourceArn": "arn:aws:s3:::*"}}, Decision.ABSTAIN),
        ({"ArnNotLike": {"aws:SourceArn": "arn:aws:s3:::*"}}, Decision.ALLOW),
        ({"Null": {"aws:MultiFactorAuthAge": "true"}}, Decision.ALLOW),
        ({"ForAnyValue:StringLike": {"aws:PrincipalOrgPaths": "o-1/*"}}, Decision.ABSTAIN),
        ({"ForAnyValue:StringNotLike": {"aws:PrincipalOrgPaths": "o-1/*"}}, Decision.ABSTAIN),
        ({"ForAllValues:StringLike": {"aws:PrincipalOrgPaths": "o-1/*"}}, Decision.ALLOW),
        ({"ForAnyValue:StringEquals": {"aws:PrincipalType": ["Anonymous", "User"]}}, Decision.ALLOW),
        ({"Bool": {"aws:PrincipalIsAWSService": "true"}}, Decision.ABSTAIN),
        ({"Bool": {"aws:ViaAWSService": "false"}}, Decision.ALLOW),
        ({"StringEquals": {"aws:RequestedRegion": "us-east-1"}}, Decision.ALLOW),
    ],
)
def test_condition_keys_of_unsupported_features_are_absent(decide, condition, expected):
    assert decide(statement(Condition=condition)) is expected


def test_service_principals_match_no_account(decide):
    service = {"Service": ["logging.s3.amazonaws.com", "cloudfront.amazonaws.com"]}
    assert decide(statement(Principal=service), access_key="third") is Decision.ABSTAIN
    deny_others = statement(Effect="Deny", Principal=None, NotPrincipal=service)
    assert decide(deny_others, access_key="third") is Decision.DENY


def test_principal_of_a_removed_account_matches_no_account(accounts, decide):
    text = document(statement(Principal={"AWS": "gone"}))
    assert compile_policy(text, BUCKET, accounts).statements[0].principals == frozenset()


def test_user_arn_refers_to_its_user_at_the_time_of_the_put(accounts):
    """Access keys that were added to the configuration or removed later do not matter."""
    bob_arn = f"arn:aws:iam::{accounts.first.number}:user/bob"
    third_arn = f"arn:aws:iam::{accounts.first.number}:user/third"  # "third" is a configured access key
    text = document(statement(Principal={"AWS": [bob_arn, third_arn]}))

    unbound = compile_policy(text, BUCKET, accounts)
    without_users = compile_policy(text, BUCKET, accounts, Binding())
    with_users = compile_policy(text, BUCKET, accounts, Binding(users={bob_arn: "AIDA1", third_arn: "AIDA2"}))

    assert unbound.statements[0].principals == {bob_arn, "the third"}
    assert without_users.statements[0].principals == {"the third"}
    assert with_users.statements[0].principals == {"AIDA1", "AIDA2"}


@pytest.mark.parametrize(
    ("statements", "is_public"),
    [
        pytest.param([PUBLIC_READ], True, id="everyone"),
        pytest.param([statement(Effect="Deny")], False, id="deny"),
        pytest.param([statement(Principal={"AWS": "the third"})], False, id="one account"),
        pytest.param(
            [statement(Condition={"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}})], False, id="one network"
        ),
        pytest.param(
            [statement(Condition={"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}})],
            True,
            id="all but one network",
        ),
        pytest.param([statement(Condition={"StringLike": {"aws:Referer": "x*"}})], True, id="referer"),
        pytest.param(
            [statement(Condition={"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "0.0.0.0/0"]}})],
            True,
            id="list with all addresses",
        ),
        pytest.param(
            [statement(Condition={"IpAddress": {"aws:SourceIp": "fc00::/7"}})],
            False,
            id="private IPv6 network",
        ),
        pytest.param(
            [statement(Condition={"IpAddress": {"aws:SourceIp": "2000::/3"}})], True, id="global IPv6 network"
        ),
        pytest.param([statement(Condition={"Null": {"aws:SourceIp": "false"}})], True, id="any address"),
        pytest.param([statement(Condition={"StringLike": {"aws:userid": "*"}})], True, id="any user id"),
        pytest.param(
            [statement(Condition={"StringEquals": {"aws:userid": "the third"}})], False, id="one user id"
        ),
        pytest.param(
            [statement(Condition={"ArnEquals": {"aws:userid": "*"}})], True, id="ArnEquals with wildcard"
        ),
        pytest.param(
            [statement(Condition={"ArnEquals": {"aws:SourceArn": ["arn:aws:a", "arn:aws:?"]}})],
            True,
            id="one of two ARNs has a wildcard",
        ),
        pytest.param(
            [statement(Condition={"ArnEquals": {"aws:SourceArn": "arn:aws:a"}})], False, id="fixed ARN"
        ),
        pytest.param(
            [
                statement(
                    Condition={"IpAddress": {"aws:SourceIp": [f"{octet}.0.0.0/8" for octet in range(256)]}}
                )
            ],
            True,
            id="all networks in one list",
        ),
        pytest.param(
            [
                statement(Condition={"IpAddress": {"aws:SourceIp": f"{octet}.0.0.0/8"}})
                for octet in range(1, 99, 2)
            ],
            True,
            id="many networks in many statements",
        ),
        pytest.param(
            [statement(Condition={"IpAddress": {"aws:SourceIp": ["10.0.0.0/8", "11.0.0.0/8"]}})],
            False,
            id="two networks",
        ),
        pytest.param(
            [statement(Condition={"StringEquals": {"aws:PrincipalOrgID": "o-1"}})],
            False,
            id="one organization",
        ),
        pytest.param(
            [statement(Condition={"StringNotEquals": {"aws:PrincipalOrgID": "o-1"}})],
            True,
            id="all but one organization",
        ),
        pytest.param(
            [statement(Condition={"StringEqualsIfExists": {"aws:userid": "the third"}})], True, id="IfExists"
        ),
    ],
)
def test_policy_that_allows_something_to_everyone_is_public(accounts, statements, is_public):
    assert compile_policy(document(*statements), BUCKET, accounts).public is is_public


def test_policy_can_name_the_action_of_every_operation():
    actions_of_operations = {row.permission.action.lower() for row in ROWS if row.handler}
    assert actions_of_operations <= ACTIONS | {"s3:createbucket", "s3:listallmybuckets"}
