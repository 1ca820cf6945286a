"""Fills a server with versions, locks, lifecycle rules, quotas, and users with their policies."""

from __future__ import annotations

import json
from typing import Any

from tests.support.releases.store_clients import ACCOUNTS, admin, body, client

OWNERS = {
    **dict.fromkeys(("configured", "versioned", "suspended", "locked", "rules", "limited"), "first"),
    "hers": "alice",
}
READ_POLICY = json.dumps(
    {
        "Version": "2012-10-17",
        "Statement": [
            {
                "Effect": "Allow",
                "Action": ["s3:GetObject", "s3:ListBucket"],
                "Resource": ["arn:aws:s3:::versioned", "arn:aws:s3:::versioned/*"],
            }
        ],
    }
)


def fill_rights(endpoint: str) -> dict[str, tuple[str, str]]:
    """Make the buckets and the users. Returns the key pairs of the users by name."""
    first = client(endpoint)
    for bucket in ("versioned", "suspended", "rules", "limited"):
        first.create_bucket(Bucket=bucket)
    first.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for bucket in ("versioned", "suspended"):
        _versions(first, bucket)
    first.put_bucket_versioning(Bucket="suspended", VersioningConfiguration={"Status": "Suspended"})
    first.put_object(Bucket="suspended", Key="four", Body=b"null over versions")
    first.delete_object(Bucket="suspended", Key="from before")
    _locks(first)
    _lifecycle(first)
    _quotas(endpoint, first)
    return _users(endpoint)


def _versions(first: Any, bucket: str) -> None:
    first.put_object(Bucket=bucket, Key="from before", Body=b"null version")
    first.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for n, size in enumerate((10, 0, 70000, 300000)):
        tagged = {"Metadata": {"n": str(n)}, "Tagging": f"n={n}"}
        first.put_object(Bucket=bucket, Key="four", Body=body(f"v{n}", size), **tagged)
    first.put_object(Bucket=bucket, Key="deleted", Body=b"below a marker")
    first.delete_object(Bucket=bucket, Key="deleted")
    first.delete_object(Bucket=bucket, Key="never there")
    first.put_object(Bucket=bucket, Key="from before", Body=b"over the null version")


def _locks(first: Any) -> None:
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 36500}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    first.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=configuration)
    first.put_object(Bucket="locked", Key="default", Body=b"by default")
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": "2099-01-02T03:04:05Z"}
    first.put_object(Bucket="locked", Key="compliance", Body=b"c", **lock)
    first.put_object(Bucket="locked", Key="hold", Body=b"h", ObjectLockLegalHoldStatus="ON")
    first.delete_object(Bucket="locked", Key="hold")


def _lifecycle(first: Any) -> None:
    selected = {"Prefix": "a", "Tags": [{"Key": "t", "Value": "1"}], "ObjectSizeGreaterThan": 5}
    rules = [
        {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 36500}},
        {
            "ID": "versions",
            "Status": "Enabled",
            "Filter": {"And": selected},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 30000, "NewerNoncurrentVersions": 3},
        },
        {
            "ID": "uploads",
            "Status": "Disabled",
            "Filter": {},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2},
        },
    ]
    first.put_bucket_lifecycle_configuration(Bucket="rules", LifecycleConfiguration={"Rules": rules})
    first.put_object(Bucket="rules", Key="logs/x", Body=b"expires in a hundred years")
    first.put_bucket_request_payment(Bucket="rules", RequestPaymentConfiguration={"Payer": "BucketOwner"})


def _quotas(endpoint: str, first: Any) -> None:
    alice = client(endpoint, ACCOUNTS["alice"])
    alice.create_bucket(Bucket="hers")
    admin(endpoint, "PUT", "/buckets/limited/quota", {"max_bytes": 2500, "max_objects": 3})
    quota = {"max_bytes": 8000, "max_objects": None}
    admin(endpoint, "PUT", f"/accounts/{ACCOUNTS['alice'][0]}/quota", quota)
    first.put_object(Bucket="limited", Key="fits", Body=bytes(600))
    alice.put_object(Bucket="hers", Key="fits", Body=bytes(3000))


def _users(endpoint: str) -> dict[str, tuple[str, str]]:
    iam = client(endpoint, service="iam")
    keys = {}
    iam.create_group(GroupName="readers")
    iam.put_group_policy(GroupName="readers", PolicyName="reads-versioned", PolicyDocument=READ_POLICY)
    for user in ("in-group", "inline", "managed", "disabled", "nothing"):
        iam.create_user(UserName=user, Tags=[{"Key": "team", "Value": user}])
        pair = iam.create_access_key(UserName=user)["AccessKey"]
        keys[user] = (pair["AccessKeyId"], pair["SecretAccessKey"])
    iam.add_user_to_group(GroupName="readers", UserName="in-group")
    iam.put_user_policy(UserName="inline", PolicyName="own", PolicyDocument=READ_POLICY)
    for user in ("managed", "disabled"):
        iam.attach_user_policy(UserName=user, PolicyArn="arn:aws:iam::aws:policy/read-write")
    iam.update_access_key(UserName="disabled", AccessKeyId=keys["disabled"][0], Status="Inactive")
    return keys
