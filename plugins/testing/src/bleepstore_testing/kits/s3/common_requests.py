"""Requests that the tests of several areas send."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from bleepstore_testing.kits.s3.buckets import Client
from bleepstore_testing.kits.s3.expectations import refused


def one_part_upload(s3: Client, bucket: str, key: str = "k", body: bytes = b"x", **parameters: Any) -> Any:
    """Begin an upload and send one part. Return the arguments that complete it."""
    names = {"Bucket": bucket, "Key": key}
    names["UploadId"] = s3.create_multipart_upload(**names, **parameters)["UploadId"]
    etag = s3.upload_part(**names, PartNumber=1, Body=body)["ETag"]
    return {**names, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}


def allow_on_objects(s3: Client, bucket: str, action: str | list[str], principal: Any = "*") -> None:
    """Set a bucket policy that allows these actions on all objects."""
    resource = f"arn:aws:s3:::{bucket}/*"
    allowed = {"Effect": "Allow", "Principal": principal, "Action": action, "Resource": resource}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [allowed]}))


def pages_of(s3: Client, operation: str, size: int, **parameters: Any) -> Any:
    """All pages of a listing."""
    return s3.get_paginator(operation).paginate(PaginationConfig={"PageSize": size}, **parameters)


def expect_no_object(s3: Client, bucket: str, key: str = "k") -> None:
    """Fail unless HeadObject answers 404."""
    with refused("404", 404):
        s3.head_object(Bucket=bucket, Key=key)


def expect_denied(operation: Callable[..., Any], **parameters: Any) -> None:
    """Fail unless this method of a client is refused with AccessDenied."""
    with refused("AccessDenied", 403):
        operation(**parameters)
