"""What a visitor may change, so that pages offer nothing else."""

from __future__ import annotations

from typing import Any

from bleepstore.client import Client, ClientError

ALL = frozenset(
    (
        "bleepstore:CreateSnapshot",
        "bleepstore:DeleteSnapshot",
        "bleepstore:ReadSnapshot",
        "s3:CreateBucket",
        "s3:DeleteBucket",
        "s3:DeleteBucketWebsite",
        "s3:DeleteObject",
        "s3:DeleteObjectTagging",
        "s3:DeleteObjectVersion",
        "s3:PutBucketCORS",
        "s3:PutBucketLogging",
        "s3:PutBucketNotification",
        "s3:PutBucketObjectLockConfiguration",
        "s3:PutBucketPolicy",
        "s3:PutBucketTagging",
        "s3:PutBucketVersioning",
        "s3:PutBucketWebsite",
        "s3:PutEncryptionConfiguration",
        "s3:PutInventoryConfiguration",
        "s3:PutLifecycleConfiguration",
        "s3:PutObject",
        "s3:PutObjectAcl",
        "s3:PutObjectLegalHold",
        "s3:PutObjectRetention",
        "s3:PutObjectTagging",
        "s3:PutReplicationConfiguration",
        "s3:UpdateObjectEncryption",
    )
)


async def allowed_actions(
    client: Client, bucket: str, prefix: str = "", *, default: frozenset[str] = ALL
) -> frozenset[str]:
    """The changes that the visitor may make in a bucket, or ``default`` if the server does not tell.

    ``prefix``: the folder for the permissions to change objects.
    """
    try:
        return await _ask(client, bucket, prefix)
    except ClientError:
        return default


async def may_upload(client: Client, bucket: str, prefix: str) -> bool:
    """Whether the server confirms that the visitor may write to a folder."""
    try:
        return "s3:PutObject" in await _ask(client, bucket, prefix)
    except ClientError:
        return False


async def permissions_reply(client: Client, bucket: str, prefix: str) -> Any:
    """The reply of ListBucketRights. Raises ClientError."""
    query = {"prefix": prefix} if prefix else {}
    return await client.admin("GET", "buckets", bucket, "rights", **query)


async def _ask(client: Client, bucket: str, prefix: str) -> frozenset[str]:
    reply = await permissions_reply(client, bucket, prefix)
    return frozenset(reply["actions"])
