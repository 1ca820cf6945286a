"""Annotations with boto3: their operations, copies, locks and encryption."""

import hashlib
import json
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from tests.support.encryption import ARN, MIB, MODES, encrypting_server, refused
from tests.support.waiting import wait_for


def put(s3, bucket, name="a", text=b"text", key="k", **more):
    return s3.put_object_annotation(
        Bucket=bucket, Key=key, AnnotationName=name, AnnotationPayload=text, **more
    )


def get(s3, bucket, name="a", key="k", **more):
    reply = s3.get_object_annotation(Bucket=bucket, Key=key, AnnotationName=name, **more)
    return reply | {"text": reply["AnnotationPayload"].read()}


def names(s3, bucket, key="k", **more):
    reply = s3.list_object_annotations(Bucket=bucket, Key=key, **more)
    return [entry["AnnotationName"] for entry in reply["Annotations"]]


def is_stored(server, text):
    return bool(server.rows(f"SELECT 1 FROM inline WHERE instr(data, x'{text.hex()}')"))


@pytest.fixture
def bucket(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"object")
    return bucket


def test_annotation_is_stored_with_its_checksum_and_leaves_the_object_unchanged(s3, bucket):
    before = s3.list_objects_v2(Bucket=bucket)["Contents"]
    written = put(s3, bucket, "größe.v1", ChecksumAlgorithm="SHA256")
    read = get(s3, bucket, "größe.v1", ChecksumMode="ENABLED")
    assert written["Key"] == "k"
    assert written["AnnotationName"] == "größe.v1"
    assert read["text"] == b"text"
    assert written["ETag"] == read["ETag"] == f'"{hashlib.md5(b"text").hexdigest()}"'
    assert written["ChecksumSHA256"] == read["ChecksumSHA256"]
    for _ in range(2):
        s3.delete_object_annotation(Bucket=bucket, Key="k", AnnotationName="größe.v1")
    assert names(s3, bucket) == []
    assert s3.list_objects_v2(Bucket=bucket)["Contents"] == before


def test_listing_has_pages_and_a_prefix(s3, bucket):
    for name in ("ml.c", "ml.a", "other", "ml.b"):
        put(s3, bucket, name)
    page = {"AnnotationPrefix": "ml.", "MaxAnnotationResults": 2}
    first = s3.list_object_annotations(Bucket=bucket, Key="k", **page)
    assert [(e["AnnotationName"], e["Size"]) for e in first["Annotations"]] == [("ml.a", 4), ("ml.b", 4)]
    assert names(s3, bucket, **page, ContinuationToken=first["NextContinuationToken"]) == ["ml.c"]


@pytest.mark.parametrize(
    ("status", "code", "arguments"),
    [
        (400, "InvalidAnnotationName", {"name": "AWS.x"}),
        (400, "InvalidAnnotationName", {"name": "a/b"}),
        (400, "AnnotationNameTooLong", {"name": "é" * 257}),
        (400, "InvalidRequest", {"text": b""}),
        (400, "EntityTooLarge", {"text": bytes(MIB + 1)}),
        (400, "BadDigest", {"ChecksumCRC32": "AAAAAA=="}),
        (404, "NoSuchKey", {"key": "missing"}),
        (412, "PreconditionFailed", {"ObjectIfMatch": '"other"'}),
    ],
)
def test_invalid_annotation_is_not_stored(s3, bucket, status, code, arguments):
    with refused(status, code):
        put(s3, bucket, **arguments)
    assert names(s3, bucket) == []


@pytest.mark.full
def test_largest_annotation_passes_through_workers_and_is_purged_after_an_overwrite(start):
    server = start(workers=2, upkeep={"interval": 1})
    s3 = server.s3
    text = b"large" + b"x" * (MIB - 5)
    etag = s3.put_object(Bucket="vault", Key="k", Body=b"object")["ETag"]
    put(s3, "vault", text=text, ObjectIfMatch=etag)
    assert get(s3, "vault")["text"] == text
    s3.put_object(Bucket="vault", Key="k", Body=b"object")
    assert names(s3, "vault") == []
    wait_for(lambda: not is_stored(server, b"large"))


@pytest.mark.full
def test_expiry_and_deletion_of_the_bucket_leave_no_annotation(start):
    server = start(upkeep={"interval": 1})
    s3 = server.s3
    for key in ("expired", "deleted"):
        s3.put_object(Bucket="vault", Key=key, Body=b"object")
        for size in (1, 10_000):  # large values are purged later, here after their bucket is deleted
            put(s3, "vault", f"size-{size}", b"note" * size, key)
    rule = {"Status": "Enabled", "Filter": {"Prefix": "expired"}, "Expiration": {"Date": "2020-01-01"}}
    s3.put_bucket_lifecycle_configuration(Bucket="vault", LifecycleConfiguration={"Rules": [rule]})
    wait_for(lambda: server.rows("SELECT DISTINCT key FROM annotations") == [(b"deleted",)])
    s3.delete_object(Bucket="vault", Key="deleted")
    s3.delete_bucket(Bucket="vault")
    tables = ("annotations", "annotation_garbage", "inline", "blobs")
    wait_for(lambda: not any(server.rows(f"SELECT 1 FROM {table}") for table in tables))


@pytest.mark.full
def test_annotations_are_restored_from_a_backup_and_scrub_finds_a_damaged_one(start, tmp_path):
    server = start()
    texts = {"plain": b"plain text", "kms": b"secret" * 10_000}
    for mode, text in texts.items():
        server.s3.put_object(Bucket="vault", Key=mode, Body=b"object", **MODES[mode])
        put(server.s3, "vault", text=text, key=mode)
    server.run("backup", then=[tmp_path / "backup"])
    restored = encrypting_server(tmp_path / "restored")
    restored.run("restore", then=[tmp_path / "backup"])
    restored.run("scrub")
    with closing(sqlite3.connect(restored.directory / "data" / "metadata.db")) as database, database:
        database.execute("UPDATE inline SET data = ? WHERE data = ?", (b"plain test", b"plain text"))
    assert "vault/plain" in restored.run("scrub", status=1)
    try:
        assert get(restored.start().s3, "vault", key="kms")["text"] == texts["kms"]
        with refused(500, "InternalError"):
            get(restored.s3, "vault", key="plain")
        put(restored.s3, "vault", key="plain")
        restored.run("scrub")
    finally:
        restored.kill()


@pytest.mark.parametrize(
    ("source", "target"), [("plain", "plain"), ("plain", "kms"), ("kms", "s3"), ("s3", "s3")]
)
def test_copy_has_the_annotations_with_its_own_encryption(server, s3, bucket, source, target):
    text = f"secret of {bucket}".encode()
    s3.put_object(Bucket=bucket, Key="k", Body=b"object", **MODES[source])
    put(s3, bucket, text=text)
    assert is_stored(server, text) is (source == "plain")
    copy = {"Bucket": bucket, "CopySource": f"{bucket}/k", **MODES[target]}
    s3.copy_object(**copy, Key="copy")
    s3.copy_object(**copy, Key="bare", AnnotationDirective="EXCLUDE")
    s3.delete_object(Bucket=bucket, Key="k")
    read = get(s3, bucket, key="copy")
    assert read["text"] == text
    assert read.get("ServerSideEncryption") == MODES[target].get("ServerSideEncryption")
    assert is_stored(server, text) is (target == "plain")
    assert names(s3, bucket, "bare") == []


def test_new_key_of_an_object_also_encrypts_its_annotations(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"object", **MODES["s3"])
    put(s3, bucket)
    s3.update_object_encryption(
        Bucket=bucket, Key="k", ObjectEncryption={"SSEKMS": {"KMSKeyArn": f"{ARN}two"}}
    )
    read = get(s3, bucket)
    assert read["text"] == b"text"
    assert read["ServerSideEncryption"] == "aws:kms"


@pytest.mark.full
def test_rekey_encrypts_the_annotations_of_a_plain_object(start):
    server = start()
    server.s3.put_object(Bucket="vault", Key="k", Body=b"object")
    put(server.s3, "vault", text=b"was plain")
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    server.s3.put_bucket_encryption(Bucket="vault", ServerSideEncryptionConfiguration={"Rules": [rule]})
    server.run("rekey")
    assert get(server.s3, "vault")["text"] == b"was plain"
    assert is_stored(server, b"was plain") is False


def test_object_with_customer_key_gets_no_annotations(s3, bucket):
    put(s3, bucket)
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/k", **MODES["customer"]}
    with refused(400, "InvalidRequest", "SSE-C"):
        s3.copy_object(**copy)
    s3.copy_object(**copy, AnnotationDirective="EXCLUDE")
    with refused(400, "InvalidRequest", "SSE-C"):
        put(s3, bucket, key="copy")


@pytest.mark.parametrize("action", ["s3:GetObjectAnnotation", "s3:PutObjectAnnotation"])
def test_copy_of_annotations_needs_the_rights_to_read_and_write_them(s3, bucket, action):
    put(s3, bucket)
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{bucket}/*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))
    copy = {"Bucket": bucket, "Key": "copy", "CopySource": f"{bucket}/k"}
    with refused(403, "AccessDenied"):
        s3.copy_object(**copy)
    with refused(403, "AccessDenied"):
        s3.rename_object(Bucket=bucket, Key="new", RenameSource="k")
    s3.copy_object(**copy, AnnotationDirective="EXCLUDE")


@pytest.mark.parametrize("versioning", ["Enabled", "Suspended"])
def test_renamed_object_keeps_its_annotations(s3, bucket, versioning):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": versioning})
    s3.put_object(Bucket=bucket, Key="new", Body=b"replaced")
    put(s3, bucket, "replaced", key="new")
    put(s3, bucket)
    s3.rename_object(Bucket=bucket, Key="new", RenameSource="k")
    assert names(s3, bucket, "new") == ["a"]
    assert get(s3, bucket, key="new")["text"] == b"text"


def test_annotation_of_a_locked_version_changes_only_with_bypass(server, s3):
    bucket = "locked-annotations"
    until = datetime.now(UTC) + timedelta(days=1)
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"object", **lock)["VersionId"]
    assert put(s3, bucket)["ObjectVersionId"] == version
    s3.put_object(Bucket=bucket, Key="k", Body=b"newer")
    assert names(s3, bucket) == []
    assert names(s3, bucket, VersionId=version) == ["a"]
    deletion = {"Bucket": bucket, "Key": "k", "VersionId": version, "AnnotationName": "a"}
    with refused(403, "AccessDenied"):
        put(s3, bucket, VersionId=version)
    with refused(403, "AccessDenied"):
        s3.delete_object_annotation(**deletion)

    def bypass(params, **_):  # boto3 has no argument for this header
        params["headers"]["x-amz-bypass-governance-retention"] = "true"

    s3.meta.events.register("before-call.s3.DeleteObjectAnnotation", bypass)
    try:
        s3.delete_object_annotation(**deletion)
    finally:
        s3.meta.events.unregister("before-call.s3.DeleteObjectAnnotation", bypass)
    assert names(s3, bucket, VersionId=version) == []
