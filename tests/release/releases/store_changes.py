"""Work that continues on a recorded store: uploads, locks, quotas, users, and changes of all objects."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.support.releases.store_clients import ACCOUNTS, admin, body, client

Manifest = Mapping[str, Any]
ABORTED = {"abort", "none"}
"""Uploads that are aborted; the others are completed."""


def continue_uploads(endpoint: str, manifest: Manifest) -> None:
    """Complete or abort the uploads that the release began."""
    first = client(endpoint)
    for name, upload in manifest["unfinished"].items():
        which = {field: upload[field] for field in ("Bucket", "Key", "UploadId")}
        if name in ABORTED:
            first.abort_multipart_upload(**which)
            continue
        sizes = [part["Size"] for part in first.list_parts(**which)["Parts"]]
        data = [body(f"{upload['Key']} {number}", size) for number, size in enumerate(sizes, 1)]
        parts = list(upload["parts"])
        if name == "complete":
            data.append(b"new part")
            tag = first.upload_part(**which, PartNumber=len(data), Body=data[-1])["ETag"]
            parts.append({"PartNumber": len(data), "ETag": tag})
        first.complete_multipart_upload(**which, MultipartUpload={"Parts": parts})
        made = first.get_object(Bucket=which["Bucket"], Key=which["Key"])
        assert made["Metadata"] == {"m": "p"}
        assert made["Body"].read() == b"".join(data), f"the upload {name} has other bytes"


def continue_rights(endpoint: str, manifest: Manifest) -> None:
    """Locks hold, quotas refuse, versions are restored, and a user writes."""
    first = client(endpoint)
    alice = client(endpoint, ACCOUNTS["alice"])
    locked = first.list_object_versions(Bucket="locked")["Versions"]
    assert len(locked) == 3
    for entry in locked:
        which = {"Bucket": "locked", "Key": entry["Key"], "VersionId": entry["VersionId"]}
        _refused("AccessDenied", first.delete_object, **which)
    _refused("QuotaExceeded", first.put_object, Bucket="limited", Key="too much", Body=bytes(600))
    _refused("QuotaExceeded", alice.put_object, Bucket="hers", Key="too much", Body=bytes(3000))

    below = first.list_object_versions(Bucket="versioned", Prefix="deleted")["Versions"][0]
    source = {"Bucket": "versioned", "Key": "deleted", "VersionId": below["VersionId"]}
    first.copy_object(Bucket="versioned", Key="deleted", CopySource=source)
    assert first.get_object(Bucket="versioned", Key="deleted")["Body"].read() == b"below a marker"
    marker = first.list_object_versions(Bucket="versioned", Prefix="never there")["DeleteMarkers"][0]
    first.delete_object(Bucket="versioned", Key="never there", VersionId=marker["VersionId"])

    managed = manifest["iam"]["managed"]
    client(endpoint, (managed[0], managed[1])).put_object(Bucket="versioned", Key="by a user", Body=b"u")
    unlimited = {"max_bytes": None, "max_objects": None}
    admin(endpoint, "PUT", "/buckets/limited/quota", unlimited)
    admin(endpoint, "PUT", f"/accounts/{ACCOUNTS['alice'][0]}/quota", unlimited)


def _refused(code: str, call: Any, **parameters: Any) -> None:
    with pytest.raises(ClientError) as caught:
        call(**parameters)
    assert caught.value.response["Error"]["Code"] == code


def change_all(endpoint: str, manifest: Manifest) -> None:
    """Overwrite, copy, tag and delete the objects of each bucket but the locked one."""
    for bucket, owner in manifest["owners"].items():
        if bucket == "locked":
            continue
        s3 = client(endpoint, ACCOUNTS[owner])
        if bucket == "policies":
            s3.delete_bucket_policy(Bucket=bucket)
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        keys = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
        if keys:
            s3.put_object(Bucket=bucket, Key=keys[0], Body=b"new")
            assert s3.get_object(Bucket=bucket, Key=keys[0])["Body"].read() == b"new"
            s3.copy_object(Bucket=bucket, Key="copied", CopySource={"Bucket": bucket, "Key": keys[-1]})
            tags = {"TagSet": [{"Key": "n", "Value": "n"}]}
            s3.put_object_tagging(Bucket=bucket, Key=keys[-1], Tagging=tags)
            keys.append("copied")
        spelt = [{"Key": key} for key in keys if "\x01" not in key]  # which XML 1.0 has no way to write
        if spelt:
            assert "Errors" not in s3.delete_objects(Bucket=bucket, Delete={"Objects": spelt})
        for key in keys:
            if "\x01" in key:
                s3.delete_object(Bucket=bucket, Key=key)
        assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0, bucket
