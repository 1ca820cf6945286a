"""The built-in authorizer for owners and ACLs.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-policy-alternatives-guidelines.html
The owner of a bucket may do everything with the bucket, and remove every object in it. The owner of an
object decides what its ACL grants. Only the account that began a multipart upload may upload its parts and
complete it; the owner of the bucket may also list and abort them. The first account, which administers the
server, may do all that the owner of a bucket or an object may. Where ACLs are disabled
(``acl_controls``), the owner of the bucket owns all objects, and others have no rights.
"""

from __future__ import annotations

from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.auth.policies.acl import ALL_USERS, AUTHENTICATED_USERS, decode, is_public
from bleepstore.auth.policies.acl_controls import CONTROLS, ENFORCED, ownership, public_access
from bleepstore.exchange import Access, Authorizer
from bleepstore.metadata import UploadRecord

_ALLOW = Decision.ALLOW
_ABSTAIN = Decision.ABSTAIN
_SIGNED = AclRight.SIGNED
_OWNER = AclRight.OWNER
_WRITE = AclRight.WRITE
_BUCKET = Scope.BUCKET
_OF_BUCKET_OWNERS = frozenset(
    {"s3:AbortMultipartUpload", "s3:GetIncompleteUpload", "s3:ListMultipartUploadParts"}
)
"""https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions"""


class AclAuthorizer(Authorizer):
    """Votes allow or abstains: an ACL cannot deny."""

    def __init__(self, *, acls: bool) -> None:
        self._acls = acls

    async def authorize(self, access: Access) -> Decision:
        acls = self._acls
        public = True
        bucket = access.bucket
        services = access.exchange.services
        if bucket is not None and (services.dialect is not None or not CONTROLS.isdisjoint(bucket.documents)):
            acls = await ownership(services, bucket) != ENFORCED
            public = not (await public_access(services, bucket)).ignore_public_acls
        return _ALLOW if _allows(access, acls=acls, public=public) else _ABSTAIN

    async def could_allow(self, access: Access) -> bool:
        """An ACL applies to all keys: an account that may write to the bucket may delete any object."""
        return await self.authorize(access) is _ALLOW


def _allows(access: Access, *, acls: bool, public: bool) -> bool:
    """``acls``: ACLs are enabled. ``public``: public ACLs have an effect (Block Public Access)."""
    account = access.identity.account
    me = account.id if account is not None else None
    permission = access.permission
    bucket = access.bucket
    if permission.right is _SIGNED:
        return me is not None
    if bucket is None:
        return False
    owns_bucket = account is not None and account.acts_as(bucket.owner)
    if access.upload is not None and not _takes_part(permission, access.upload, me, owns=owns_bucket):
        return False
    if permission.on is _BUCKET or not acls:
        if owns_bucket:
            return True
        if access.version is not None and permission.right is _WRITE:
            return False  # writers can hide an object, but only the owner can remove a version permanently
        stored = bucket.acl
    else:
        found = access.object
        if found is None:
            return owns_bucket
        if account is not None and account.acts_as(found.properties.owner):
            return True
        if permission.right is _OWNER:
            return owns_bucket
        stored = found.properties.acl
    if not acls or stored is None or permission.right is _OWNER or (not public and is_public(stored)):
        return False
    return _granted(stored, permission.right.value, me)


def _takes_part(permission: Permission, upload: UploadRecord, me: str | None, *, owns: bool) -> bool:
    return (me is not None and me == upload.initiator) or (owns and permission.action in _OF_BUCKET_OWNERS)


def _granted(stored: bytes, right: str, me: str | None) -> bool:
    return any(
        grant.permission in (right, "FULL_CONTROL")
        and (
            grant.grantee == ALL_USERS
            or (me is not None and (grant.grantee == AUTHENTICATED_USERS or grant.grantee == me))
        )
        for grant in decode(stored).grants
    )
