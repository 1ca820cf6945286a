"""How ``policy()`` reads files, production policies and ``context``."""

import json
from datetime import UTC, datetime
from urllib.parse import quote

import pytest
from bleepstore.auth.policies.conditions.condition_keys import KEYS
from bleepstore.testing import Server

from plugins.testing.tests.rehearsal import role_server
from plugins.testing.tests.rehearsal.role_server import (
    READ_ONLY,
    allow,
    client,
    deny,
    policy,
    status,
)

running_server = role_server.running_server
server = role_server.server
s3 = role_server.s3

LISTER = policy(allow("s3:ListAllMyBuckets"))
TEXT = json.dumps(LISTER, indent=2)


def error_of(server, document, **options):
    with pytest.raises(ValueError) as caught, server.policy(document, **options):
        pass
    return str(caught.value)


def conditional(operator, key, value):
    return policy(allow("s3:*", Condition={operator: {key: value}}))


@pytest.mark.parametrize(
    "document",
    [
        LISTER,
        TEXT,
        f"\ufeff\n  {TEXT}",
        json.dumps(TEXT),
        {"RoleName": "job", "PolicyName": "s3", "PolicyDocument": LISTER},
        {"PolicyDocument": quote(TEXT)},
        {"PolicyVersion": {"Document": LISTER, "CreateDate": datetime(2026, 1, 1, tzinfo=UTC)}},
        [READ_ONLY, TEXT],
    ],
)
def test_each_form_of_a_policy_applies(server, s3, document):
    with server.policy(document):
        assert status(s3.list_buckets) == 200
        assert status(s3.head_bucket, Bucket="data") == 403


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("as_path", [str, lambda path: path])
def test_file_from_windows_is_read(server, s3, tmp_path, encoding, as_path):
    file = tmp_path / "policy.json"
    file.write_text(f"\n{TEXT}\n", encoding=encoding, newline="\r\n")
    with server.policy(as_path(file)):
        assert status(s3.list_buckets) == 200


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ('{"Statement": [],}', "line 1, column 17: remove the trailing comma"),
        ("", "not valid JSON"),
        ('{"Policy": {"PolicyName": "job"}}', "has no Statement"),
        (json.dumps(policy()), "Missing required field Statement"),
        (json.dumps(policy(allow("sts:AssumeRole", Principal="*"))), "trust policy"),
        (json.dumps({"Policy": json.dumps(policy(allow("s3:*", Principal="*")))}), "bucket policy"),
        (json.dumps(policy(allow("s3:*"), allow("s3:*", "${bucket_arn}/*"))), "statement 2: ${bucket_arn}"),
        (json.dumps(policy(allow("s3:*", "arn:${AWS::Partition}:s3:::a"))), "placeholder"),
        (json.dumps(policy(allow("s3:*", "arn:aws:s3:::${self:custom.bucket}"))), "self:custom.bucket"),
        (json.dumps(policy(allow("s3:*", {"Fn::Sub": "a"}))), "from a template"),
        (json.dumps(policy(allow("s3:*", "arn:aws:s3:::a/${s3:prefix}"))), "depends on the request"),
        (json.dumps({"Statement": allow("s3:*", "arn:aws:s3:::${aws:userid}")}), "2012-10-17"),
        (json.dumps(policy(allow("s3:*", Condition=[]))), "Condition must"),
        (json.dumps(conditional("IpAddress", "aws:SourceIp", "office")), "aws:SourceIp for IpAddress"),
        (json.dumps(policy({"Effect": "Allow", "Action": "s3:*"})), "Resource"),
    ],
)
def test_bad_file_is_refused_with_name_and_cause(server, tmp_path, text, cause):
    file = tmp_path / "policy.json"
    file.write_text(text)
    message = error_of(server, file)
    assert str(file) in message
    assert cause in message


def test_missing_file_is_named(server, tmp_path):
    with (
        pytest.raises(FileNotFoundError, match=r"absent\.json"),
        server.policy(str(tmp_path / "absent.json")),
    ):
        pass


@pytest.mark.parametrize("document", [None, [], 5, {"Statement": {1, 2}}, policy(*[allow("s3:*")] * 2000)])
def test_bad_argument_raises_value_error(server, document):
    assert "polic" in error_of(server, document)


def test_statements_of_other_services_need_no_context(server, s3):
    document = policy(
        allow("kms:Decrypt", "${aws_kms_key.main.arn}", Condition={"StringLike": {"kms:ViaService": "s3.*"}}),
        allow("sqs:*", Condition={"StringEquals": {"aws:ResourceTag/team": "${aws:PrincipalTag/team}"}}),
        allow("iam:PassRole", Condition={"StringEquals": {"iam:PassedToService": "glue.amazonaws.com"}}),
        allow("sts:AssumeRole", Condition={"StringEquals": {"aws:PrincipalOrgID": "o-1"}}),
        allow("*", "arn:aws:logs:*:*:*", Condition={"StringEquals": {"aws:SourceVpc": "vpc-1"}}),
        allow(["s3:ListBucket", "kms:Encrypt"], Condition={"StringLikeIfExists": {"kms:ViaService": "s3.*"}}),
    )
    with server.policy(document):
        assert status(s3.head_bucket, Bucket="data") == 200
        assert status(s3.list_buckets) == 403


def test_resource_of_another_partition_matches(server, s3):
    with server.policy(policy(allow("s3:ListBucket", "arn:aws-us-gov:s3:::data"))):
        assert status(s3.head_bucket, Bucket="data") == 200


def test_only_keys_with_a_true_value_need_no_context(server):
    accepted = set()
    for name, key in KEYS.items():
        if key.actions:
            continue
        spelled = f"{name}/team" if key.tagged else name
        try:
            with server.policy(conditional("Null", spelled, "true")):
                accepted.add(name)
        except ValueError as error:
            assert f'context={{"{spelled}": ...}}' in str(error)  # noqa: PT017
    assert accepted == {
        *("aws:currenttime", "aws:epochtime", "aws:principalisawsservice", "aws:referer"),
        *("aws:securetransport", "aws:useragent", "aws:viaawsservice"),
        *("s3:authtype", "s3:signatureage", "s3:signatureversion"),
    }


def test_error_names_all_missing_keys(server):
    document = policy(
        allow("s3:*", "arn:aws:s3:::data/${aws:username}/*"),
        deny("*", Condition={"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}),
    )
    assert 'context={"aws:username": ..., "aws:SourceVpce": ...}' in error_of(server, document)


@pytest.mark.parametrize(
    ("operator", "key", "wanted", "given", "expected"),
    [
        ("StringEquals", "aws:SourceVpce", "vpce-1", "vpce-1", 200),
        ("StringEquals", "aws:SourceVpce", "vpce-1", "vpce-2", 403),
        ("StringEquals", "aws:SourceVpce", "vpce-1", None, 403),
        ("StringEqualsIfExists", "aws:SourceVpce", "vpce-1", None, 200),
        ("IpAddress", "aws:SourceIp", "10.0.0.0/8", "10.1.2.3", 200),
        ("IpAddress", "aws:SourceIp", "127.0.0.0/8", "10.1.2.3", 403),
        ("NumericGreaterThanEquals", "s3:TlsVersion", 1.2, 1.3, 200),
        ("Bool", "aws:SecureTransport", "true", False, 403),
        ("ForAnyValue:StringEquals", "aws:CalledVia", "athena", ["glue", "athena"], 200),
        ("DateLessThan", "aws:CurrentTime", "2020-01-01T00:00:00Z", "2019-01-01T00:00:00Z", 200),
        ("StringEquals", "aws:PrincipalTag/Team", "data", "data", 200),
        ("StringEquals", "cognito-identity.amazonaws.com:aud", "pool", "pool", 200),
    ],
)
def test_condition_uses_the_context(server, s3, operator, key, wanted, given, expected):
    with server.policy(conditional(operator, key, wanted), context={key.upper(): given}):
        assert status(s3.list_buckets) == expected


@pytest.mark.parametrize(
    ("variable", "value", "key", "expected"),
    [
        ("${aws:username}", "anna", "anna/a", 200),
        ("${aws:username}", "anna", "test/a", 403),
        ("${aws:username}", "*", "anna/a", 403),
        ("${aws:username}", None, "/a", 403),
        ("${aws:username, 'shared'}", None, "shared/a", 200),
    ],
)
def test_variable_uses_the_context(server, s3, variable, value, key, expected):
    document = policy(allow("s3:PutObject", f"arn:aws:s3:::data/home/{variable}/*"))
    with server.policy(document, context={"aws:username": value}):
        assert status(s3.put_object, Bucket="data", Key=f"home/{key}") == expected


def test_condition_on_the_request_applies(server, s3):
    with server.policy(conditional("StringLike", "s3:prefix", "raw/*")):
        assert status(s3.list_objects_v2, Bucket="data", Prefix="raw/") == 200
        assert status(s3.list_objects_v2, Bucket="data", Prefix="other/") == 403


def test_requests_count_as_https_on_a_strict_server():
    with Server() as strict, strict.policy(conditional("Bool", "aws:SecureTransport", "true")):
        assert status(client(strict, key="test", secret="test").list_buckets) == 200


@pytest.mark.parametrize(
    ("context", "cause"),
    [
        ({"aws:SourceVpc": "vpc-1"}, "Remove aws:SourceVpc from context: no statement"),
        ({"s3:prefix": "raw/"}, "from each request"),
        ({"aws:SourceVpc": {"id": 1}}, "aws:SourceVpc in context must be"),
        ({"aws:SourceVpc": object()}, "aws:SourceVpc cannot be"),
        ({"aws:SourceVpc": "a", "aws:sourcevpc": "b"}, "twice"),
        (["aws:SourceVpc"], "context must map"),
    ],
)
def test_bad_context_is_refused(server, context, cause):
    assert cause in error_of(server, LISTER, context=context)


@pytest.mark.parametrize(
    "resource",
    [
        "arn:aws:s3:::{{ bucket }}/*",
        "arn:aws:s3:::<bucket>/*",
        "arn:aws:s3:::app-$STAGE/*",
        "arn:aws:s3:::{bucket}/*",
        {"Fn::Sub": "arn:aws:s3:::${Bucket}/*"},
    ],
)
def test_placeholder_for_a_bucket_is_refused(server, resource):
    with pytest.raises(ValueError, match="placeholder"), server.policy(policy(allow("s3:*", resource))):
        pytest.fail("the block ran")
