"""Veeam Backup & Replication: the calls that it makes for a repository with immutability, by boto3.

The program itself needs Windows. Its requirements are in
https://helpcenter.veeam.com/docs/vbr/userguide/object_storage_repository_immutability.html: versioning and
object lock, no default retention, and that a locked object can be overwritten and deleted.
"""

import base64
import hashlib
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

ROOT = "Veeam/Backup/repository/"
BLOCKS = [f"{ROOT}Clients/{{1}}/{{2}}/CloudStg/Data/{{3}}/{{4}}/{n}_.blk" for n in range(3)]


def test_repository_with_immutability(
    s3: Any, bucket: str, covered: Callable[[str, Iterable[str]], None]
) -> None:
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == "Enabled"
    lock = s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]
    assert lock == {"ObjectLockEnabled": "Enabled"}
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(days=10)

    def put(key: str, body: bytes) -> str:
        digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
        retention = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
        made = s3.put_object(Bucket=bucket, Key=key, Body=body, ContentMD5=digest, **retention)
        return str(made["VersionId"])

    # Folders are empty objects. A listing of one has neither those above it nor one beside it.
    for folder in ("Veeam/", "Veeam/Backup/", ROOT):
        s3.put_object(Bucket=bucket, Key=folder, Body=b"")
    blocks = {key: put(key, key.encode()) for key in BLOCKS}
    listed = s3.list_object_versions(Bucket=bucket, Prefix=ROOT)["Versions"]
    assert [entry["Key"] for entry in listed] == [ROOT, *BLOCKS]

    # A new backup writes a block again, and keeps the others for longer.
    newer = put(BLOCKS[0], b"changed")
    until += timedelta(days=10)
    for key in BLOCKS[1:]:
        named = {"Bucket": bucket, "Key": key, "VersionId": blocks[key]}
        s3.put_object_retention(Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until}, **named)
        assert s3.get_object_retention(**named)["Retention"]["RetainUntilDate"] == until

    # An expired backup goes by delete markers, which are removed with their versions when these can be.
    marker = s3.delete_object(Bucket=bucket, Key=BLOCKS[0])["VersionId"]
    versions = [newer, blocks[BLOCKS[0]], marker]
    objects = [{"Key": BLOCKS[0], "VersionId": version} for version in versions]
    reply = s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})
    assert [(entry["VersionId"], entry["DeleteMarker"]) for entry in reply["Deleted"]] == [(marker, True)]
    assert {(entry["VersionId"], entry["Code"]) for entry in reply["Errors"]} == {
        (version, "AccessDenied") for version in versions[:2]
    }
    assert s3.get_object(Bucket=bucket, Key=BLOCKS[0])["Body"].read() == b"changed"
    covered("Veeam's calls", ["put locked", "put again", "list a folder", "keep longer", "expire"])
