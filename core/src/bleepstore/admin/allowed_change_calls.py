"""Which changes the caller may make in a bucket, so that a user interface offers no others."""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.admin.bucket_rights import LIST_BUCKET
from bleepstore.admin_calls import Call, CallSpec, Json

PUT_OBJECT = Permission(action="s3:PutObject", right=AclRight.WRITE, on=Scope.BUCKET)
CHANGES = (
    Permission(action="s3:CreateBucket", right=AclRight.SIGNED, on=Scope.SERVICE),
    PUT_OBJECT,
    *(
        Permission(action=f"s3:{action}", right=right, on=Scope.BUCKET)
        for right, actions in (
            (AclRight.WRITE, ("DeleteObject", "DeleteObjectVersion")),
            (AclRight.WRITE_ACP, ("PutBucketAcl",)),
            (
                AclRight.OWNER,
                (
                    "DeleteBucket",
                    "DeleteBucketWebsite",
                    "PutBucketCORS",
                    "PutBucketLogging",
                    "PutBucketNotification",
                    "PutBucketObjectLockConfiguration",
                    "PutBucketPolicy",
                    "PutBucketTagging",
                    "PutBucketVersioning",
                    "PutBucketWebsite",
                    "PutEncryptionConfiguration",
                    "PutInventoryConfiguration",
                    "PutLifecycleConfiguration",
                    "PutReplicationConfiguration",
                ),
            ),
        )
        for action in actions
    ),
)
"""CreateBucket: for a bucket with this name, if it did not exist."""


async def list_bucket_rights(call: Call) -> Json:
    """ListBucketRights: ``prefix`` is the folder for the rights to change objects."""
    bucket, prefix = await call.bucket(), call.query.get("prefix", "")
    allowed = [
        change.action
        for change in CHANGES
        if await call.may(change, bucket, prefix if change.right is AclRight.WRITE else None)
    ]
    return {"actions": allowed}


CALLS = (
    CallSpec(
        name="ListBucketRights",
        method="GET",
        path="/buckets/{bucket}/rights",
        handler=list_bucket_rights,
        query=("prefix",),
        permission=LIST_BUCKET,
        alternative=PUT_OBJECT,
    ),
)
