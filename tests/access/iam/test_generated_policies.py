"""Bucket policies as infrastructure tools write them: each is accepted, and does what its name says.

Wire trap 120.

Authority: the options ``attach_*`` of
https://registry.terraform.io/modules/terraform-aws-modules/s3-bucket/aws/latest and ``enforceSSL``,
``minimumTLSVersion`` and ``serverAccessLogsBucket`` of
https://docs.aws.amazon.com/cdk/api/v2/docs/aws-cdk-lib.aws_s3.Bucket.html
"""

from __future__ import annotations

import json
import ssl
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
import urllib3
from botocore.client import Config

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.certificates import Authority
from tests.support.expectations import refused
from tests.support.server import ServerProcess

NUMBER = "123456789012"
KMS_KEY = f"arn:aws:kms:us-east-1:{NUMBER}:key/1234abcd-12ab-34cd-56ef-1234567890ab"
BUCKET = "arn:aws:s3:::BUCKET"
KEYS = "arn:aws:s3:::BUCKET/*"
ENCRYPTION = "s3:x-amz-server-side-encryption"
BY_OWNER = {"StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}}
FROM_SOURCE = {"ArnLike": {"aws:SourceArn": BUCKET}, "StringEquals": {"aws:SourceAccount": NUMBER}}


def deny(action: str, condition: dict[str, Any], principal: Any = "*") -> dict[str, Any]:
    resources = [BUCKET, KEYS] if action == "s3:*" else KEYS
    return {
        "Sid": "denied",
        "Effect": "Deny",
        "Principal": principal,
        "Action": action,
        "Resource": resources,
        "Condition": condition,
    }


def deliver(service: str, action: Any = "s3:PutObject", **condition: Any) -> dict[str, Any]:
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": f"{service}.amazonaws.com"},
        "Action": action,
        "Resource": KEYS if action == "s3:PutObject" else BUCKET,
    }
    return {**statement, "Condition": condition} if condition else statement


INSECURE = {"Bool": {"aws:SecureTransport": "false"}}
OUTDATED = {"NumericLessThan": {"s3:TlsVersion": "1.2"}}
EVERYBODY = {"AWS": "*"}
OF_ORGANIZATION = {"aws:ResourceOrgID": ["o-a1b2c3d4e5"]}
POLICIES: dict[str, list[dict[str, Any]]] = {
    "deny_insecure_transport": [deny("s3:*", INSECURE)],
    "require_latest_tls": [deny("s3:*", OUTDATED)],
    "deny_unencrypted_object_uploads": [deny("s3:PutObject", {"Null": {ENCRYPTION: "true"}})],
    "deny_incorrect_encryption_headers": [deny("s3:PutObject", {"StringNotEquals": {ENCRYPTION: "AES256"}})],
    "deny_incorrect_kms_key_sse": [
        deny("s3:PutObject", {"StringNotEquals": {f"{ENCRYPTION}-aws-kms-key-id": KMS_KEY}})
    ],
    "deny_ssec_encrypted_object_uploads": [
        deny("s3:PutObject", {"Null": {f"{ENCRYPTION}-customer-algorithm": "false"}})
    ],
    "elb_log_delivery": [
        {
            "Sid": "ELBRegionUs-East-1",
            "Effect": "Allow",
            "Principal": {"AWS": "arn:aws:iam::127311923021:root"},
            "Action": "s3:PutObject",
            "Resource": KEYS,
        },
        deliver("logdelivery.elasticloadbalancing"),
    ],
    "lb_log_delivery": [
        deliver("delivery.logs", StringEquals={**BY_OWNER["StringEquals"], **OF_ORGANIZATION}),
        deliver("delivery.logs", ["s3:GetBucketAcl", "s3:ListBucket"], StringEquals=OF_ORGANIZATION),
    ],
    "access_log_delivery": [
        deliver(
            "logging.s3",
            **{
                "ForAnyValue:ArnLike": {"aws:SourceArn": BUCKET},
                "ForAnyValue:StringEquals": {"aws:SourceAccount": NUMBER},
            },
        ),
        deliver("logging.s3", "s3:GetBucketAcl"),
    ],
    "waf_log_delivery": [
        deliver(
            "delivery.logs",
            StringEquals={**BY_OWNER["StringEquals"], "aws:SourceAccount": NUMBER},
            ArnLike={"aws:SourceArn": f"arn:aws:logs:*:{NUMBER}:*"},
        )
    ],
    "cloudtrail_log_delivery": [
        deliver("cloudtrail", "s3:GetBucketAcl"),
        deliver("cloudtrail", **BY_OWNER),
    ],
    "inventory_destination": [
        deliver(
            "s3",
            ArnLike=FROM_SOURCE["ArnLike"],
            StringEquals={"aws:SourceAccount": NUMBER, **BY_OWNER["StringEquals"]},
        )
    ],
    "cdk_enforceSSL": [deny("s3:*", INSECURE, EVERYBODY)],
    "cdk_minimumTLSVersion": [deny("s3:*", {"NumericLessThan": {"s3:TlsVersion": 1.2}}, EVERYBODY)],
    "cloudfront_delivery_by_identity": [
        {
            "Effect": "Allow",
            "Principal": {
                "AWS": "arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity E1A2B3C4D5E6F7"
            },
            "Action": "s3:GetObject",
            "Resource": KEYS,
        }
    ],
    "cdk_serverAccessLogs": [deliver("logging.s3", **FROM_SOURCE)],
}
DELIVERIES = [
    name
    for name in POLICIES
    if "deliver" in name or name in ("inventory_destination", "cdk_serverAccessLogs")
]


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority.issue(tmp_path_factory.mktemp("certificate"))


def serve(directory: Path, **server: Any) -> Iterator[ServerProcess]:
    settings = {"server": server, "storage": {"encrypted_at_rest": True}, "auth": {"acls": "enabled"}}
    process = ServerProcess(directory, settings=settings)
    try:
        yield process.start()
        assert process.stop() == 0
    finally:
        process.kill()


@pytest.fixture(scope="module")
def https(tmp_path_factory: pytest.TempPathFactory, authority: Authority) -> Iterator[ServerProcess]:
    tls = {"certificate": str(authority.certificate), "key": str(authority.key)}
    yield from serve(tmp_path_factory.mktemp("https"), tls=tls)


@pytest.fixture(scope="module")
def http(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    yield from serve(tmp_path_factory.mktemp("http"))


@pytest.fixture(scope="module")
def connect(authority: Authority) -> Callable[..., Any]:
    session = boto3.session.Session()

    def connect(server: ServerProcess, account: Account = FIRST) -> Any:
        return session.client(
            "s3",
            endpoint_url=server.url,
            verify=str(authority.ca),
            region_name=server.region,
            aws_access_key_id=account.access_key,
            aws_secret_access_key=account.secret_key,
            config=Config(retries={"total_max_attempts": 1}, s3={"addressing_style": "path"}),
        )

    return connect


def put_policy(s3: Any, *statements: dict[str, Any]) -> str:
    """Make a bucket with the object ``k`` and this policy, and return its name."""
    bucket = f"policy-{uuid.uuid4().hex[:12]}"
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="k", Body=b"content")
    text = json.dumps({"Version": "2012-10-17", "Statement": list(statements)}).replace("BUCKET", bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"]) == json.loads(text)
    return bucket


@pytest.mark.parametrize("name", ["deny_insecure_transport", "cdk_enforceSSL"])
def test_http_is_denied_and_https_is_not(http, https, connect, name):
    s3 = connect(http)
    bucket = put_policy(s3, *POLICIES[name])
    for call in (s3.get_object, s3.put_object):
        with refused("AccessDenied", 403):
            call(Bucket=bucket, Key="k")
    s3 = connect(https)
    bucket = put_policy(s3, *POLICIES[name])
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"content"


@pytest.mark.parametrize("name", ["require_latest_tls", "cdk_minimumTLSVersion"])
@pytest.mark.parametrize(("least", "status"), [(1.2, 200), (1.3, 403)])
def test_older_tls_than_the_policy_wants_is_denied(https, authority, connect, name, least, status):
    s3 = connect(https)
    (statement,) = POLICIES[name]
    bucket = put_policy(s3, {**statement, "Condition": {"NumericLessThan": {"s3:TlsVersion": least}}})
    url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    older = ssl.create_default_context(cafile=str(authority.ca))
    older.maximum_version = ssl.TLSVersion.TLSv1_2
    for context, expected in ((older, status), (ssl.create_default_context(cafile=str(authority.ca)), 200)):
        with urllib3.PoolManager(ssl_context=context) as pool:
            assert pool.request("GET", url).status == expected


@pytest.mark.parametrize(
    ("name", "allowed", "denied"),
    [
        ("deny_unencrypted_object_uploads", {"ServerSideEncryption": "AES256"}, {}),
        ("deny_incorrect_encryption_headers", {"ServerSideEncryption": "AES256"}, {}),
        (
            "deny_incorrect_encryption_headers",
            {"ServerSideEncryption": "AES256"},
            {"ServerSideEncryption": "aws:kms"},
        ),
        ("deny_incorrect_kms_key_sse", None, {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "other"}),
        (
            "deny_ssec_encrypted_object_uploads",
            {},
            {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32},
        ),
    ],
)
def test_uploads_need_the_encryption_that_the_policy_wants(https, connect, name, allowed, denied):
    s3 = connect(https)
    bucket = put_policy(s3, *POLICIES[name])
    with refused("AccessDenied", 403):
        s3.put_object(Bucket=bucket, Key="new", **denied)
    if allowed is not None:
        s3.put_object(Bucket=bucket, Key="new", **allowed)


@pytest.mark.parametrize("name", DELIVERIES)
def test_delivery_to_a_service_opens_the_bucket_to_no_account(http, connect, name):
    s3 = connect(http)
    other = connect(http, SECOND)
    bucket = put_policy(s3, *POLICIES[name])
    for acl in ({}, {"ACL": "bucket-owner-full-control"}):
        with refused("AccessDenied", 403):
            other.put_object(Bucket=bucket, Key="AWSLogs/new", **acl)
    with refused("AccessDenied", 403):
        other.get_bucket_acl(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="new")
    assert s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"] is False
