"""Authorizes calls that need permissions of S3 for a bucket, and not those of an administrator.

It also has the permissions for snapshots. Their actions are not of the service ``s3``, so ``s3:*`` does not
include them: a snapshot has objects that were deleted, and may be the only way back.
"""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.admin_calls import AdminError
from bleepstore.auth.policies.actions import SNAPSHOT_REMOVAL
from bleepstore.auth.policies.decision import is_allowed, refusal
from bleepstore.auth.refusal_reasons import refusal_message
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata import BucketRecord

LIST_BUCKET = Permission(action="s3:ListBucket", right=AclRight.READ, on=Scope.BUCKET)
"""The permission of ListObjects. ``prefix`` in the query is the condition key ``s3:prefix``."""
LIST_VERSIONS = Permission(action="s3:ListBucketVersions", right=AclRight.READ, on=Scope.BUCKET)
CREATE_SNAPSHOT = Permission(action="bleepstore:CreateSnapshot", right=AclRight.OWNER, on=Scope.BUCKET)
DELETE_SNAPSHOT = Permission(action=SNAPSHOT_REMOVAL, right=AclRight.OWNER, on=Scope.BUCKET)
READ_SNAPSHOT = Permission(action="bleepstore:ReadSnapshot", right=AclRight.OWNER, on=Scope.BUCKET)
SNAPSHOT_PERMISSIONS = (CREATE_SNAPSHOT, DELETE_SNAPSHOT, READ_SNAPSHOT)
UNSIGNED = "Sign the request using Signature Version 4 and the service s3."
_REQUESTER_PAYS = "requester-pays"


async def authorize(
    x: Exchange, name: str, prefix: str | None = None, *, alternative: Permission | None = None
) -> BucketRecord:
    """Check the permission of the operation for the bucket with this name, and return the bucket.

    If the prefix of a POST is in its body, the handler calls this function again with the ``prefix``.
    ``alternative``: a permission for the keys below the prefix in the query that suffices instead.

    Raises AdminError AccessDenied, even if the request is not signed, and NoSuchBucket.
    """
    account = x.identity.account
    user = x.identity.user
    if account is None:
        raise AdminError("AccessDenied", UNSIGNED)
    bucket = await x.services.metadata.bucket(name)
    if bucket is None:
        raise AdminError("NoSuchBucket")
    agreed = x.headers.get("x-amz-request-payer", "").lower() == "requester"
    if _REQUESTER_PAYS in bucket.documents and not (agreed or account.acts_as(bucket.owner)):
        raise AdminError("AccessDenied")
    if user is not None:
        assert x.services.users is not None
        x.services.users.note_use(x.identity.access_key, x.operation.service, x.now)
    is_pending = x.method == "POST" and prefix is None and "prefix" not in x.query
    facts = None if is_pending else {"s3:prefix": x.query.get("prefix") if prefix is None else prefix}
    access = Access(
        identity=x.identity, permission=x.operation.permission, bucket=bucket, exchange=x, facts=facts
    )
    if await is_allowed(access):
        return bucket
    if alternative is not None:
        key = x.query.get("prefix", "")
        for_keys = Access(identity=x.identity, permission=alternative, bucket=bucket, key=key, exchange=x)
        if await is_allowed(for_keys):
            return bucket
    x.refusal = refusal(access)
    error = AdminError("AccessDenied", refusal_message(x.identity, x.refusal))
    error.add_note(x.refusal)
    raise error


async def snapshot_refusal(x: Exchange, bucket: BucketRecord, permission: Permission | None) -> str | None:
    """Why the caller may not use the snapshots or forks of a bucket with a permission; ``None`` if it may.

    No authorizer can allow this to another account. Without a permission, only the account is checked.
    """
    account = x.identity.account
    if account is None or not account.acts_as(bucket.owner):
        return "only the account that owns a bucket can use its snapshots and forks"
    if permission is None:
        return None
    access = Access(identity=x.identity, permission=permission, bucket=bucket, exchange=x)
    return None if await is_allowed(access) else refusal(access)


async def authorize_snapshots(
    x: Exchange, bucket: BucketRecord, permission: Permission | None, cause: str = ""
) -> None:
    """Refuse with S3Error AccessDenied if :func:`snapshot_refusal` has a reason.

    ``cause`` says why the permission is needed.
    """
    if x.identity.user is not None:
        assert x.services.users is not None
        x.services.users.note_use(x.identity.access_key, x.operation.service, x.now)
    if (reason := await snapshot_refusal(x, bucket, permission)) is None:
        return
    x.refusal = reason
    message = refusal_message(x.identity, reason)
    if cause and permission is not None:
        message = f"{cause} That requires {permission.action}. {message or ''}".strip()
    error = S3Error("AccessDenied", message)
    error.add_note(reason)
    raise error
