"""Everything that clients can read from a server, as one JSON document: the facts of a recorded store."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from typing import Any

from botocore.exceptions import ClientError

from tests.support.releases.store_clients import ACCOUNTS, admin, client

Facts = dict[str, Any]

VOLATILE = {
    *("date", "x-amz-request-id", "x-amz-id-2", "server", "connection", "keep-alive"),
    *("content-length", "transfer-encoding"),
}
"""Headers that are not compared. The length of a body is a part of its hash."""
BUCKET_READS = (
    *("head_bucket", "get_bucket_location", "get_bucket_acl", "get_bucket_policy"),
    *("get_bucket_policy_status", "get_bucket_cors", "get_bucket_tagging", "get_bucket_ownership_controls"),
    *("get_public_access_block", "get_bucket_versioning", "get_bucket_lifecycle_configuration"),
    *("get_object_lock_configuration", "get_bucket_request_payment", "get_bucket_encryption"),
    *("get_bucket_website", "get_bucket_logging", "get_bucket_notification_configuration"),
    *("get_bucket_replication", "get_bucket_accelerate_configuration"),
)
ATTRIBUTES = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
USER_READS = (
    *("get_user", "list_access_keys", "list_user_policies", "list_attached_user_policies"),
    "list_groups_for_user",
)
MOST_IN_DETAIL = 500
"""If a bucket has more objects, only the objects are read, without their details."""


def read_facts(endpoint: str, manifest: Mapping[str, Any]) -> Facts:
    """What the accounts and users of a manifest read from a server."""
    users: Mapping[str, Sequence[str]] | None = manifest.get("iam")
    clients = {name: client(endpoint, keys) for name, keys in ACCOUNTS.items()}
    facts = {f"buckets of {name}": ask(s3, "list_buckets", headers=False) for name, s3 in clients.items()}
    for bucket, owner in manifest["owners"].items():
        found = facts[f"bucket {bucket}"] = _bucket(clients[owner], bucket, versions=users is not None)
        keys = [entry["Key"] for entry in found["v2"].get("Contents", [])][:3]
        for name, s3 in clients.items():
            rights = {"list": ask(s3, "list_objects_v2", headers=False, Bucket=bucket, MaxKeys=1)["status"]}
            for key in keys:
                rights[key] = ask(s3, "head_object", headers=False, Bucket=bucket, Key=key)["status"]
            facts[f"rights of {name} in {bucket}"] = rights
    return facts if users is None else facts | _iam(endpoint, users)


def ask(s3: Any, operation: str, *, headers: bool = True, **parameters: Any) -> Facts:
    """The answer of an operation, without the parts that differ between two requests."""
    try:
        reply = getattr(s3, operation)(**parameters)
    except ClientError as error:
        status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        return {"status": status, "code": error.response["Error"]["Code"]}
    metadata = reply.pop("ResponseMetadata")
    if "Body" in reply:
        reply["Body"] = hashlib.sha256(reply["Body"].read()).hexdigest()
    facts: Facts = plain(reply)
    facts["status"] = metadata["HTTPStatusCode"]
    if headers:
        facts["headers"] = {k: v for k, v in metadata["HTTPHeaders"].items() if k not in VOLATILE}
    return facts


def plain(value: Any) -> Any:
    """A value of a reply as JSON has it."""
    if isinstance(value, dict):
        return {str(name): plain(below) for name, below in value.items()}
    if isinstance(value, list | tuple):
        return [plain(below) for below in value]
    return value if isinstance(value, str | int | float | bool | None) else str(value)


def pages(s3: Any, operation: str, *lists: str, **parameters: Any) -> Facts:
    """All entries of a listing."""
    facts: Facts = {name: [] for name in lists}
    try:
        for page in s3.get_paginator(operation).paginate(**parameters):
            for name in lists:
                facts[name] += plain(page.get(name, []))
    except ClientError as error:
        return {"code": error.response["Error"]["Code"]}
    return facts


def _bucket(s3: Any, bucket: str, *, versions: bool) -> Facts:
    facts = {read: ask(s3, read, headers=read == "head_bucket", Bucket=bucket) for read in BUCKET_READS}
    facts["v2"] = pages(s3, "list_objects_v2", "Contents", Bucket=bucket, FetchOwner=True)
    facts["v1"] = pages(s3, "list_objects", "Contents", Bucket=bucket)
    facts["folders"] = pages(
        s3, "list_objects_v2", "Contents", "CommonPrefixes", Bucket=bucket, Delimiter="/"
    )
    facts["versions"] = pages(s3, "list_object_versions", "Versions", "DeleteMarkers", Bucket=bucket)
    facts["uploads"] = pages(s3, "list_multipart_uploads", "Uploads", Bucket=bucket)
    for upload in facts["uploads"].get("Uploads", []):
        which = {"Bucket": bucket, "Key": upload["Key"], "UploadId": upload["UploadId"]}
        facts[f"parts {upload['Key']}"] = pages(s3, "list_parts", "Parts", **which)
    contents = facts["v2"].get("Contents", [])
    wanted = [(entry["Key"], None) for entry in contents]
    if versions:
        wanted += [(entry["Key"], entry["VersionId"]) for entry in facts["versions"].get("Versions", [])]
    for key, version in wanted:
        name = f"object {key!r}" + (f" version {version}" if version else "")
        facts[name] = _object(s3, bucket, key, version, detailed=len(contents) < MOST_IN_DETAIL)
    return facts


def _object(s3: Any, bucket: str, key: str, version: str | None, *, detailed: bool) -> Facts:
    which = {"Bucket": bucket, "Key": key} | ({"VersionId": version} if version else {})
    facts = {"get": ask(s3, "get_object", **which, ChecksumMode="ENABLED")}
    if detailed:
        facts["head"] = ask(s3, "head_object", **which, ChecksumMode="ENABLED")
        facts["part"] = ask(s3, "head_object", **which, PartNumber=1)
        facts["range"] = ask(s3, "get_object", **which, Range="bytes=1-7")
        facts["attributes"] = ask(s3, "get_object_attributes", **which, ObjectAttributes=ATTRIBUTES)
        for read in ("acl", "tagging", "retention", "legal_hold"):
            facts[read] = ask(s3, f"get_object_{read}", headers=False, **which)
    return facts


def _iam(endpoint: str, users: Mapping[str, Sequence[str]]) -> Facts:
    """What IAM and the admin API say, and what each user may."""
    iam = client(endpoint, service="iam")
    calls = ("list_users", "list_groups", "list_policies", "get_account_authorization_details")
    facts = {f"iam {call}": ask(iam, call, headers=False) for call in calls}
    for user, keys in users.items():
        for call in USER_READS:
            facts[f"iam {call} {user}"] = ask(iam, call, headers=False, UserName=user)
        s3 = client(endpoint, (keys[0], keys[1]))
        facts[f"rights of {user}"] = {
            "get": ask(s3, "get_object", headers=False, Bucket="versioned", Key="four")["status"],
            "list": ask(s3, "list_objects_v2", headers=False, Bucket="versioned")["status"],
            "elsewhere": ask(s3, "list_objects_v2", headers=False, Bucket="rules")["status"],
        }
    facts["buckets"] = admin(endpoint, "GET", "/buckets")
    facts["accounts"] = admin(endpoint, "GET", "/accounts")
    return facts
