"""Authorizes each change of an undo as the CopyObject or DeleteObject with the same result."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.admin.bucket_permissions import READ_SNAPSHOT, snapshot_refusal
from bleepstore.auth.policies.acl_controls import ENFORCED, ownership
from bleepstore.auth.policies.decision import implied_request, is_allowed
from bleepstore.auth.policies.exact_copies import copy_refusal
from bleepstore.auth.signatures.signers import renewed_identity
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata import BucketRecord, ChangedKey, ObjectRecord
from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.metadata.version_ids import NULL_VERSION

READ = Permission(action="s3:GetObject", right=AclRight.READ, on=Scope.OBJECT)
DELETE = Permission(action="s3:DeleteObject", right=AclRight.WRITE, on=Scope.BUCKET)


class UndoPermissions:
    """Decides which changes of an undo the caller may make.

    ``snapshot`` is the hidden bucket from which objects are restored, instead of older versions.

    Without ``has_versions``, only another undo brings a replaced object back, so the caller must own it.
    """

    def __init__(
        self,
        x: Exchange,
        bucket: BucketRecord,
        snapshot: BucketRecord | None = None,
        *,
        has_versions: bool = True,
    ) -> None:
        self._copy = implied_request(x, "CopyObject")
        self._deletion = implied_request(x, "DeleteObject")
        self._bucket = bucket
        self._snapshot = snapshot
        self._has_versions = has_versions

    async def may(self, change: ChangedKey) -> bool:
        """Whether the caller may make a change now. Raises S3Error if its access key is no longer valid."""
        x = self._copy if change.seq else self._deletion
        identity, metadata = await renewed_identity(x), x.services.metadata
        if identity is not x.identity:
            x.authentication = replace(x.authentication, identity=identity)
        bucket = await metadata.bucket(self._bucket.name)
        if bucket is None or bucket.id != self._bucket.id:
            return False
        if self._snapshot is not None and await snapshot_refusal(x, bucket, READ_SNAPSHOT):
            return False
        if change.exists and not self._has_versions:
            _, present = await metadata.object(bucket.name, change.key, None)
            if present is not None and not await _would_own(x, bucket, present):
                return False
        if not change.seq:
            return await is_allowed(
                Access(identity=identity, permission=DELETE, bucket=bucket, key=change.key, exchange=x)
            )
        holder = self._snapshot or bucket
        version = None if self._snapshot else change.version or NULL_VERSION
        _, source = await metadata.object(holder.name, change.key, version)
        if source is None:
            return True  # it has just been deleted permanently, and nothing will be restored
        if not await _would_own(x, bucket, source):
            return False
        if self._snapshot is not None and not await _may_read_without_acl(x, bucket, source):
            return False
        reads = metadata.annotation_reads if ANNOTATED in holder.documents else None
        annotated = reads is not None and bool(await reads.page(source, limit=1))
        return await copy_refusal(x, bucket, source, version, change.key, annotated=annotated) is None


async def _would_own(x: Exchange, bucket: BucketRecord, record: ObjectRecord) -> bool:
    """Whether a copy by the caller could belong to the owner of the object.

    With BucketOwnerEnforced, both belong to the owner of the bucket.
    """
    account = x.identity.account
    if account is None:
        return False
    return account.acts_as(record.properties.owner) or await ownership(x.services, bucket) == ENFORCED


async def _may_read_without_acl(x: Exchange, bucket: BucketRecord, source: ObjectRecord) -> bool:
    """Whether the caller's permission to read an object does not depend on its ACL.

    The owner cannot revoke an ACL in a snapshot, so it grants no read there.
    """
    if source.properties.acl is None:
        return True
    private = replace(source, properties=replace(source.properties, acl=None))
    return await is_allowed(
        Access(
            identity=x.identity, permission=READ, bucket=bucket, key=source.key, object=private, exchange=x
        )
    )
