"""PutBucketEncryption, policies that require encryption, and UpdateObjectEncryption."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.accounts import SECOND
from tests.support.encryption import ARN, KIB, MIB, MODES, content, mode_of, refused, to_read, upload_in_parts

SSE = "s3:x-amz-server-side-encryption"
S3 = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
KMS = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "alias/one"}}
BLOCKED = {"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}


def put_rules(s3, bucket, *rules):
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": list(rules)})


def deny(s3, bucket, condition, action="s3:PutObject"):
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Condition": condition}
    policy = {"Version": "2012-10-17", "Statement": [{**statement, "Resource": f"arn:aws:s3:::{bucket}/*"}]}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))


def update(s3, bucket, name="two", **more):
    encryption = {"SSEKMS": {"KMSKeyArn": ARN + name, "BucketKeyEnabled": True}}
    return s3.update_object_encryption(Bucket=bucket, Key="k", ObjectEncryption=encryption, **more)


@pytest.mark.parametrize("rule", [S3, KMS, {**KMS, "BucketKeyEnabled": True}, BLOCKED, {**S3, **BLOCKED}])
def test_configuration_is_returned_until_it_is_deleted(s3, bucket, rule):
    """Wire trap 157"""
    put_rules(s3, bucket, rule)
    rules = s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"]
    assert rules == [{"BucketKeyEnabled": False, **rule}]
    s3.delete_bucket_encryption(Bucket=bucket)
    with refused(404, "ServerSideEncryptionConfigurationNotFoundError"):
        s3.get_bucket_encryption(Bucket=bucket)
    assert mode_of(s3.put_object(Bucket=bucket, Key="k")) == "plain"


@pytest.mark.parametrize(
    ("rules", "status", "code"),
    [
        ([], 400, "MalformedXML"),
        ([S3, KMS], 400, "MalformedXML"),
        ([{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "rot13"}}], 400, "MalformedXML"),
        ([{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms:dsse"}}], 501, "NotImplemented"),
        (
            [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256", "KMSMasterKeyID": "one"}}],
            400,
            "InvalidArgument",
        ),
        ([{"BlockedEncryptionTypes": {"EncryptionType": ["SSE-S3"]}}], 400, "MalformedXML"),
        ([{"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C", "NONE"]}}], 400, "MalformedXML"),
    ],
)
def test_invalid_configuration_is_refused(s3, bucket, rules, status, code):
    with refused(status, code):
        put_rules(s3, bucket, *rules)


@pytest.mark.parametrize(("rule", "mode"), [(S3, "s3"), (KMS, "kms")])
def test_write_without_headers_gets_the_default_and_not_that_of_its_source(server, s3, bucket, rule, mode):
    """Wire trap 160"""
    data = content(KIB, bucket)
    s3.put_object(Bucket=bucket, Key="source", Body=data, **MODES["other-kms"])
    put_rules(s3, bucket, rule)
    replies = {
        "put": s3.put_object(Bucket=bucket, Key="put", Body=data),
        "copy": s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/source"),
        "parts": upload_in_parts(server, bucket, "parts", [data]),
    }
    for key, reply in replies.items():
        assert mode_of(reply) == mode_of(s3.head_object(Bucket=bucket, Key=key)) == mode
        assert server.read(bucket, key) == data
    assert server.files_with(data[:16]) == []
    assert mode_of(s3.put_object(Bucket=bucket, Key="own", **MODES["other-kms"])) == "other-kms"


def test_blocked_customer_keys_refuse_writes_and_keep_objects_readable(server, s3, bucket):
    """Wire trap 167"""
    s3.put_object(Bucket=bucket, Key="old", Body=b"data", **MODES["customer"])
    put_rules(s3, bucket, BLOCKED)
    source = {"CopySource": f"{bucket}/old", **to_read("customer", "CopySource")}
    for write, more in ((s3.put_object, {}), (s3.create_multipart_upload, {}), (s3.copy_object, source)):
        with refused(403, "AccessDenied", "SSE-C"):
            write(Bucket=bucket, Key="k", **more, **MODES["customer"])
    assert server.read(bucket, "old", **to_read("customer")) == b"data"
    put_rules(s3, bucket, {"BlockedEncryptionTypes": {"EncryptionType": ["NONE"]}})
    assert mode_of(s3.put_object(Bucket=bucket, Key="k", **MODES["customer"])) == "customer"


@pytest.mark.parametrize(
    ("condition", "allowed", "denied"),
    [
        ({"Null": {SSE: "true"}}, "s3", "plain"),
        ({"StringNotEquals": {SSE: "aws:kms"}}, "kms", "s3"),
        ({"Null": {f"{SSE}-customer-algorithm": "true"}}, "customer", "s3"),
        ({"Null": {SSE: "false"}}, "plain", "s3"),  # clients rely on the default
    ],
)
def test_policy_about_encryption_applies_to_multipart_uploads(server, s3, bucket, condition, allowed, denied):
    """Wire trap 161"""
    put_rules(s3, bucket, S3)
    deny(s3, bucket, condition)
    s3.put_object(Bucket=bucket, Key="k", **MODES[allowed])
    upload_in_parts(server, bucket, "k", [b"data"], allowed)
    assert server.read(bucket, "k", **to_read(allowed)) == b"data"
    for write in (s3.put_object, s3.create_multipart_upload):
        with refused(403, "AccessDenied"):
            write(Bucket=bucket, Key="k", **MODES[denied])


def test_other_account_can_neither_read_nor_change_encryption(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", **MODES["s3"])
    other = server.client(SECOND)
    for call in (
        lambda: other.get_bucket_encryption(Bucket=bucket),
        lambda: other.delete_bucket_encryption(Bucket=bucket),
        lambda: put_rules(other, bucket, S3),
        lambda: update(other, bucket),
    ):
        with refused(403, "AccessDenied"):
            call()


@pytest.mark.parametrize("parts", [[0], [KIB], [MIB], [5 * MIB, 3]])
@pytest.mark.parametrize("mode", ["s3", "kms"])
def test_update_changes_the_key_of_a_version_and_nothing_else(server, s3, bucket, mode, parts):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    pieces = [content(size) for size in parts]
    if len(pieces) > 1:
        version = upload_in_parts(server, bucket, "k", pieces, mode)["VersionId"]
    else:
        version = s3.put_object(Bucket=bucket, Key="k", Body=pieces[0], Metadata={"a": "b"}, **MODES[mode])[
            "VersionId"
        ]
    at = {"Bucket": bucket, "Key": "k", "VersionId": version}
    s3.copy_object(Bucket=bucket, Key="k", CopySource=at, **MODES[mode])
    before = s3.head_object(**at, ChecksumMode="ENABLED")
    update(s3, bucket, VersionId=version)
    after = s3.head_object(**at, ChecksumMode="ENABLED")
    assert mode_of(after) == "other-kms"
    assert after["BucketKeyEnabled"] is True
    for name in before.keys() - {"ResponseMetadata", "ServerSideEncryption", "SSEKMSKeyId"}:
        assert after[name] == before[name]
    assert server.read(bucket, "k", VersionId=version) == server.read(bucket, "k") == b"".join(pieces)
    assert server.read(bucket, "k", VersionId=version, PartNumber=len(pieces)) == pieces[-1]
    assert mode_of(s3.head_object(Bucket=bucket, Key="k")) == mode
    assert len(s3.list_object_versions(Bucket=bucket)["Versions"]) == 2


@pytest.mark.parametrize(("mode", "message"), [("plain", "unencrypted source"), ("customer", "or SSE-C")])
def test_update_of_plain_and_customer_objects_is_refused(s3, bucket, mode, message):
    s3.put_object(Bucket=bucket, Key="k", **MODES[mode])
    with refused(400, "InvalidRequest", message):
        update(s3, bucket)


def test_rename_keeps_customer_encryption_and_needs_no_key(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="old", Body=b"data", **MODES["customer"])
    s3.rename_object(Bucket=bucket, Key="new", RenameSource="old")
    assert server.read(bucket, "new", **to_read("customer")) == b"data"


def test_update_needs_the_arn_of_a_key(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", **MODES["s3"])
    encryption = {"SSEKMS": {"KMSKeyArn": "alias/a-name-and-not-an-arn"}}
    with refused(400, "InvalidRequest", "ARN"):
        s3.update_object_encryption(Bucket=bucket, Key="k", ObjectEncryption=encryption)


def test_update_obeys_a_policy_about_the_kms_key(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", **MODES["s3"])
    deny(s3, bucket, {"StringNotEquals": {f"{SSE}-aws-kms-key-id": f"{ARN}one"}}, "s3:UpdateObjectEncryption")
    with refused(403, "AccessDenied"):
        update(s3, bucket, "two")
    update(s3, bucket, "one")
    assert mode_of(s3.head_object(Bucket=bucket, Key="k")) == "kms"


@pytest.mark.parametrize(
    "lock",
    [
        {"ObjectLockLegalHoldStatus": "ON"},
        {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": datetime.now(UTC) + timedelta(days=1)},
    ],
    ids=["hold", "retention"],
)
def test_update_of_a_locked_version_is_refused(s3, bucket, lock):
    s3.create_bucket(Bucket=f"{bucket}-locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=f"{bucket}-locked", Key="k", **lock, **MODES["s3"])
    with refused(403, "AccessDenied", "Object Lock"):
        update(s3, f"{bucket}-locked")
