"""The buckets and objects that `record_volumes.py` writes to MinIO."""

import json
import time
from contextlib import suppress
from datetime import UTC, datetime

import urllib3
from botocore.exceptions import ClientError

MIB = 1 << 20
UNTIL = datetime(2099, 1, 2, 3, 4, 5, tzinfo=UTC)
UUID_KEY = "parent/0b7e5a3c-9d41-4c55-8f0e-6a1d2c3b4e5f/part.1"
ODD_KEYS = ("ü ñ/日本語 😀", "a+b%20c&d=e?f#g", "back\\slash", "line\nbreak", " space ", ".hidden", "xl.json")


def content(size, seed=0):
    """Compresses well, and yet each block differs from the others."""
    return b"".join(bytes([(seed + index) % 251]) * 65_000 for index in range(size // 65_000 + 1))[:size]


def set_versioning(s3, bucket, status):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def put(s3, bucket, key, body=b"data", **options):
    time.sleep(0.002)  # listings show milliseconds
    return s3.put_object(Bucket=bucket, Key=key, Body=body, **options).get("VersionId")


def delete(s3, bucket, key):
    time.sleep(0.002)
    return s3.delete_object(Bucket=bucket, Key=key).get("VersionId")


def put_parts(s3, bucket, key, sizes, algorithm=None, **options):
    address = {"Bucket": bucket, "Key": key}
    checksum = {"ChecksumAlgorithm": algorithm} if algorithm else {}
    address["UploadId"] = s3.create_multipart_upload(**address, **checksum, **options)["UploadId"]
    parts = []
    for number, size in sizes.items():
        reply = s3.upload_part(**address, **checksum, PartNumber=number, Body=content(size, number))
        names = reply.keys() & {"ETag", f"Checksum{algorithm}"}
        parts.append({"PartNumber": number} | {name: reply[name] for name in names})
    s3.complete_multipart_upload(**address, MultipartUpload={"Parts": parts})


def replace_metadata(s3, bucket, key):
    source = f"{bucket}/{key}"
    s3.copy_object(
        Bucket=bucket, Key=key, CopySource=source, MetadataDirective="REPLACE", Metadata={"new": "1"}
    )


def set_tags(s3, bucket, key):
    s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "a b", "Value": "c+d/e"}]})


def write(s3):
    for bucket in ("plain", "versioned", "unreadable"):
        s3.create_bucket(Bucket=bucket)
    for bucket in ("locked", "settings"):
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    for step in (write_plain, write_multipart, write_keys, write_versions, write_locks, write_settings):
        step(s3)
    put(s3, "from-mkdir", "small")
    put(s3, "unreadable", "sse-s3", ServerSideEncryption="AES256")
    put(s3, "unreadable", "sse-kms", ServerSideEncryption="aws:kms", SSEKMSKeyId="key")
    put(s3, "unreadable", "text.squeezed", content(9000))


def write_plain(s3):
    for key, size in {"empty": 0, "small": 5, "one-block": MIB, "large": 2 * MIB + 7}.items():
        put(s3, "plain", key, content(size))
    headers = {"ContentType": "text/plain", "ContentEncoding": "identity", "ContentLanguage": "de"}
    headers |= {"ContentDisposition": "inline", "CacheControl": "no-cache", "Expires": UNTIL}
    metadata = {"Color": "Blue", "empty": ""}
    options = {"Metadata": metadata, "Tagging": "a=b%20c&d=", "StorageClass": "REDUCED_REDUNDANCY"}
    put(s3, "plain", "described", **headers, **options)
    for algorithm in ("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"):
        put(s3, "plain", f"checksums/{algorithm}", ChecksumAlgorithm=algorithm)
    put(s3, "plain", "metadata-replaced")
    replace_metadata(s3, "plain", "metadata-replaced")
    put(s3, "plain", "overwritten", content(MIB))
    put(s3, "plain", "overwritten", content(MIB, 1))
    url = s3.generate_presigned_url("put_object", {"Bucket": "plain", "Key": "presigned"})
    headers = {"X-Minio-Meta-A": "b", "Expires": "1798330152"}
    assert urllib3.request("PUT", url, body=b"presigned", headers=headers).status == 200
    fields = {"Content-Type": "text/plain", "x-amz-meta-from": "form"}
    form = s3.generate_presigned_post("plain", "posted", fields, [{name: fields[name]} for name in fields])
    reply = urllib3.request("POST", form["url"], fields=form["fields"] | {"file": ("a", b"form")})
    assert reply.status == 204, reply.data


def write_multipart(s3):
    put_parts(s3, "plain", "parts/gaps", {2: 5 * MIB + 1, 7: 10})
    put_parts(s3, "plain", "parts/empty", {1: 0})
    put(s3, "plain", "parts/over-inline", b"old")
    put_parts(s3, "plain", "parts/over-inline", {1: 3})
    put_parts(s3, "plain", "parts/composite", {1: 3}, "SHA256")
    s3.copy_object(Bucket="plain", Key="parts/copy", CopySource="plain/parts/composite")
    put_parts(s3, "plain", "parts/metadata-replaced", {4: 3})
    replace_metadata(s3, "plain", "parts/metadata-replaced")
    put_parts(s3, "plain", "parts/full-crc32", {1: 3}, "CRC32", ChecksumType="FULL_OBJECT")
    with suppress(ClientError):  # only in the latest release
        put_parts(s3, "plain", "parts/full-crc64", {1: 3}, "CRC64NVME")
    for _ in range(2):
        s3.create_multipart_upload(Bucket="plain", Key="unfinished")


def write_keys(s3):
    for key in (
        "parent",
        "parent/child",
        UUID_KEY,
        "named/xl.meta",
        "named/xl.meta.bkp",
        "folder/file",
        *ODD_KEYS,
    ):
        put(s3, "plain", key, key.encode())
    put(s3, "plain", "folder/", b"")
    put(s3, "plain", "folder-with-data/")


def write_versions(s3):
    put(s3, "versioned", "null-first", b"null")
    put(s3, "versioned", "null-marker", b"replaced")
    set_versioning(s3, "versioned", "Enabled")
    for key in ("null-first", "null-marker", "null-between", "history", "copied"):
        put(s3, "versioned", key, b"first")
    put(s3, "versioned", "folder/", b"")
    replace_metadata(s3, "versioned", "copied")
    delete(s3, "versioned", "history")
    put(s3, "versioned", "history", content(200_000))
    set_tags(s3, "versioned", "history")
    s3.delete_object(Bucket="versioned", Key="history", VersionId=put(s3, "versioned", "history", b"removed"))
    set_versioning(s3, "versioned", "Suspended")
    delete(s3, "versioned", "null-marker")
    put(s3, "versioned", "null-between", b"null")
    set_versioning(s3, "versioned", "Enabled")
    put(s3, "versioned", "null-between", b"last")
    set_versioning(s3, "versioned", "Suspended")


def write_locks(s3):
    lock = {"ObjectLockRetainUntilDate": UNTIL}
    put(s3, "locked", "compliance", ObjectLockMode="COMPLIANCE", ObjectLockLegalHoldStatus="ON", **lock)
    put(s3, "locked", "released", ObjectLockMode="GOVERNANCE", ObjectLockLegalHoldStatus="ON", **lock)
    s3.put_object_retention(Bucket="locked", Key="released", Retention={}, BypassGovernanceRetention=True)
    s3.put_object_legal_hold(Bucket="locked", Key="released", LegalHold={"Status": "OFF"})
    put(s3, "locked", "later")
    s3.put_object_retention(
        Bucket="locked", Key="later", Retention={"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL}
    )
    put_parts(s3, "locked", "parts", {1: 3}, ObjectLockMode="GOVERNANCE", **lock)
    s3.copy_object(
        Bucket="locked", Key="copy", CopySource="locked/compliance", ObjectLockMode="GOVERNANCE", **lock
    )


def write_settings(s3):
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::settings/*",
    }
    s3.put_bucket_policy(
        Bucket="settings", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    )
    s3.put_bucket_tagging(Bucket="settings", Tagging={"TagSet": [{"Key": "team", "Value": "storage"}]})
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}}
    s3.put_object_lock_configuration(Bucket="settings", ObjectLockConfiguration=lock)
    rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 7}}
    s3.put_bucket_lifecycle_configuration(Bucket="settings", LifecycleConfiguration={"Rules": [rule]})
    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket="settings", ServerSideEncryptionConfiguration=encryption)
    s3.put_bucket_notification_configuration(Bucket="settings", NotificationConfiguration={})


def write_with_tls(s3):
    put(s3, "unreadable", "sse-c", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    put(s3, "plain", "checksums/trailer", ChecksumAlgorithm="CRC32")  # boto3 uses a trailer with TLS


def write_for_remote(s3, wait_for_server):
    """Returns the versions to delete while the other server is stopped."""

    def wait_for_header(bucket, key, name, value):
        wait_for_server(lambda: value in s3.head_object(Bucket=bucket, Key=key).get(name, ""))

    put_parts(s3, "replicated", "parts", {1: 3})
    versions = {
        key: put(s3, "replicated", key) for key in ("small", "purged", "purged-marker", "pending-marker")
    }
    for key in ("parts", *versions):
        wait_for_header("replicated", key, "ReplicationStatus", "COMPLETED")
    set_tags(s3, "replicated", "small")
    marker = delete(s3, "replicated", "purged-marker")
    tiered = {key: put(s3, "tiered", key) for key in ("moved", "restored", "deleted")}
    for key in tiered:
        wait_for_header("tiered", key, "StorageClass", "COLD")
    s3.restore_object(Bucket="tiered", Key="restored", RestoreRequest={"Days": 1})
    wait_for_header("tiered", "restored", "Restore", "false")
    return [
        ("replicated", "purged", versions["purged"]),
        ("replicated", "purged-marker", marker),
        ("tiered", "deleted", tiered["deleted"]),
    ]


def change(s3):
    """Makes a later release rewrite files of an earlier one."""
    set_versioning(s3, "versioned", "Enabled")
    put(s3, "versioned", "null-first", b"upgraded")
    set_tags(s3, "versioned", "null-between")
    delete(s3, "versioned", "history")
    set_tags(s3, "plain", "metadata-replaced")
    set_versioning(s3, "versioned", "Suspended")
