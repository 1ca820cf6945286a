"""Session policies that narrow keys to one folder, in the forms that table catalogs send to STS.

The sources are the functions that build them: ``AwsCredentialsStorageIntegration`` of Apache Polaris,
``S3TokenGenerator`` of Apache Gravitino, and ``service/storage/s3.rs`` of Lakekeeper.
"""

import json
from typing import Any

READ = ["s3:GetObject", "s3:GetObjectVersion"]
WRITE = ["s3:PutObject", "s3:DeleteObject"]


def polaris(bucket: str, folder: str, *, writable: bool = True) -> str:
    """Allows no action of multipart uploads by name. Some versions add KMS even if no key is configured."""
    objects = f"arn:aws:s3:::{bucket}/{folder}/*"
    return _policy(
        *([_allow(WRITE, objects)] if writable else []),
        _list(bucket, f"{folder}/*"),
        _allow("s3:GetBucketLocation", f"arn:aws:s3:::{bucket}"),
        _allow(READ, objects),
        _allow(["kms:DescribeKey", "kms:Decrypt"], "arn:aws:kms:us-east-1:123456789012:key/*"),
    )


def gravitino(bucket: str, folder: str) -> str:
    objects = f"arn:aws:s3:::{bucket}/{folder}/*"
    return _policy(
        _allow(WRITE, objects),
        _list(bucket, [f"{folder}/", f"{folder}/*"]),
        _allow("s3:GetBucketLocation", f"arn:aws:s3:::{bucket}"),
        _allow(READ, objects),
    )


def lakekeeper(bucket: str, folder: str) -> str:
    """Older versions, as here, do not allow GetBucketLocation."""
    arn = f"arn:aws:s3:::{bucket}/{folder}/"
    return _policy(
        {"Sid": "TableAccess", **_allow(["s3:GetObject", *WRITE], [arn, f"{arn}*"])},
        {"Sid": "ListBucketForFolder", **_list(bucket, f"{folder}/*")},
    )


def _policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def _allow(action: str | list[str], resource: str | list[str]) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource}


def _list(bucket: str, prefix: str | list[str]) -> dict[str, Any]:
    condition = {"StringLike": {"s3:prefix": prefix}}
    return {**_allow("s3:ListBucket", f"arn:aws:s3:::{bucket}"), "Condition": condition}
