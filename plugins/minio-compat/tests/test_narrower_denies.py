"""The statements of MinIO's policies that protect less in a store without the dialect."""

import json

import pytest
from bleepstore_minio_compat.dialect.narrower_denies import narrower_denies
from bleepstore_minio_compat.imported_settings.bucket_policy import translate_policy

BUCKET = "arn:aws:s3:::site"


def policy(effect="Deny", **elements):
    statement = {
        "Effect": effect,
        "Principal": "*",
        "Action": "s3:*",
        "Resource": f"{BUCKET}/a/*",
        **elements,
    }
    return {
        "Version": "2012-10-17",
        "Statement": [{name: value for name, value in statement.items() if value}],
    }


def condition(effect, operator, key, value):
    return policy(effect, Condition={operator: {key: [value]}})


@pytest.mark.parametrize(
    ("document", "additions"),
    [
        (policy(Action="s3:GetObject"), {"Action": ["s3:GetObjectVersion"]}),
        (policy(Action=["s3:DeleteObject"]), {"Action": ["s3:DeleteObjectVersion"]}),
        (policy(Action="s3:ListBucket", Resource=BUCKET), {"Action": ["s3:ListBucketVersions"]}),
        (policy(Resource=f"{BUCKET}/*"), {"Resource": [BUCKET]}),
        (policy(Resource=f"{BUCKET}/a"), {"Resource": [f"{BUCKET}/a/"]}),
        (policy("Allow", Action=None, NotAction="s3:GetObject"), {"NotAction": ["s3:GetObjectVersion"]}),
        (policy("Allow", Resource=None, NotResource=f"{BUCKET}/*"), {"NotResource": [BUCKET]}),
        (condition("Deny", "StringLike", "aws:Referer", "*"), {}),
        (condition("Deny", "Null", "aws:UserAgent", False), {}),
        (condition("Deny", "StringEquals", "s3:ExistingObjectTag/a", "b"), {}),
        (condition("Allow", "IpAddress", "aws:SourceIp", "10.0.0.0/8"), {}),
    ],
)
def test_narrower_statement_is_found(document, additions):
    assert [(deny.number, deny.additions) for deny in narrower_denies(document)] == [(1, additions)]


@pytest.mark.parametrize(
    "document",
    [
        policy(),
        policy(Action="s3:PutObject", Resource=f"{BUCKET}/*"),
        policy(Action="s3:GetObject*"),
        policy(Resource=[BUCKET, f"{BUCKET}/*"]),
        policy("Allow", Action="s3:GetObject", Resource=f"{BUCKET}/*"),
        condition("Deny", "Bool", "aws:SecureTransport", "false"),
        condition("Deny", "StringNotLike", "aws:Referer", "https://shop.example/*"),
        condition("Allow", "StringEquals", "s3:prefix", ""),
        {"Statement": [1, {"Effect": "Deny", "Action": {}, "Resource": [2], "Condition": {"Bool": 3}}]},
        [],
    ],
)
def test_other_statements_are_not_reported(document):
    assert not list(narrower_denies(document))


def test_policy_with_other_conditions_is_imported_only_with_the_dialect():
    document = json.dumps(condition("Allow", "IpAddress", "aws:SourceIp", "10.0.0.0/8")).encode()
    translated, (difference,) = translate_policy(document, has_dialect=False)
    assert translated is None
    assert "aws:SourceIp" in difference
    assert "server.dialect" in difference
    translated, differences = translate_policy(document, has_dialect=True)
    assert b"10.0.0.0/8" in translated
    assert differences == []
