"""The built-in authorizer for owners and access control lists (ACLs)."""

# An *authorizer* votes on an access. This one allows or abstains, and never denies. If it abstains, the
# request is refused unless another authorizer, such as that of bucket policies, allows it.
#
# `permission.on` says whether the ACL of the bucket or of the object decides, and `permission.right` which
# grant it must have. Two values are not grants: every signed request has SIGNED, and only owners have OWNER.
#
# - The owner of a bucket may do everything with the bucket, and remove every object in it. To read an object
#   of another account, it needs a grant in the ACL of that object.
# - The root account may do all that the owner of a bucket or an object may (`Account.acts_as`).
# - Only the account that began a multipart upload may upload its parts and complete it. The owner of the
#   bucket may also list its parts and abort it.
# - If ACLs are disabled, the owner of the bucket owns all objects, and grants have no effect.
#
# Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-policy-alternatives-guidelines.html

from __future__ import annotations

from bleepstore.access import AclRight, Decision, Scope
from bleepstore.auth.policies.acl import ALL_USERS, AUTHENTICATED_USERS, decode, is_public
from bleepstore.auth.policies.acl_controls import CONTROLS, ENFORCED, ownership, public_access
from bleepstore.exchange import Access, Authorizer

_ALLOW = Decision.ALLOW
_ABSTAIN = Decision.ABSTAIN
_SIGNED = AclRight.SIGNED
_OWNER = AclRight.OWNER
_WRITE = AclRight.WRITE
_BUCKET = Scope.BUCKET
_UPLOAD_ACTIONS_OF_OWNERS = frozenset(
    {"s3:AbortMultipartUpload", "s3:GetIncompleteUpload", "s3:ListMultipartUploadParts"}
)
"""The actions that the owner of a bucket has for the uploads of other accounts:
https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions"""


class AclAuthorizer(Authorizer):
    """Votes allow or abstains: an ACL cannot deny."""

    def __init__(self, *, acls: bool) -> None:
        self._acls = acls

    async def authorize(self, access: Access) -> Decision:
        acls_enabled = self._acls
        ignore_public_acls = False

        # The bucket's Object Ownership and Block Public Access (the CONTROLS), or a dialect such as MinIO's,
        # can change these defaults. Most buckets have none of them, and skip the two reads.
        bucket = access.bucket
        services = access.exchange.services
        if bucket is not None and (services.dialect is not None or not CONTROLS.isdisjoint(bucket.documents)):
            acls_enabled = await ownership(services, bucket) != ENFORCED
            block = await public_access(services, bucket)
            ignore_public_acls = bool(block.ignore_public_acls)

        if _allows(access, acls_enabled=acls_enabled, ignore_public_acls=ignore_public_acls):
            return _ALLOW
        return _ABSTAIN

    async def could_allow(self, access: Access) -> bool:
        # The bucket's ACL applies to all keys: an account that may write to the bucket may delete any object.
        return await self.authorize(access) is _ALLOW


def _allows(access: Access, *, acls_enabled: bool, ignore_public_acls: bool) -> bool:
    """Whether the caller has the permission as an owner, or by a grant."""
    account = access.identity.account  # None for an anonymous caller
    caller_id = account.id if account is not None else None
    permission = access.permission
    if permission.right is _SIGNED:
        return caller_id is not None

    bucket = access.bucket
    if bucket is None:
        return False
    owns_bucket = account is not None and account.acts_as(bucket.owner)

    # This comes before the rules for owners, because not even they may write to another account's upload.
    if access.upload is not None:
        is_initiator = caller_id is not None and caller_id == access.upload.initiator
        owner_manages_upload = owns_bucket and permission.action in _UPLOAD_ACTIONS_OF_OWNERS
        if not (is_initiator or owner_manages_upload):
            return False

    # Owners need no grant. For other callers, find the ACL that decides.
    if permission.on is _BUCKET or not acls_enabled:
        if owns_bucket:
            return True
        if access.version is not None and permission.right is _WRITE:
            return False  # writers can hide an object, but only the owner can remove a version permanently
        acl = bucket.acl
    else:
        record = access.object
        if record is None:
            return owns_bucket
        if account is not None and account.acts_as(record.properties.owner):
            return True
        if permission.right is _OWNER:
            return owns_bucket
        acl = record.properties.acl

    if not acls_enabled or permission.right is _OWNER:
        return False
    if acl is None:
        return False  # the default ACL is private, and is not stored
    if ignore_public_acls and is_public(acl):
        return False  # the whole ACL is ignored, including its grants to single accounts
    return _is_granted(acl, permission.right.value, caller_id)


def _is_granted(acl: bytes, needed: str, caller_id: str | None) -> bool:
    for grant in decode(acl).grants:
        if grant.permission not in (needed, "FULL_CONTROL"):
            continue
        if grant.grantee == ALL_USERS:
            return True
        if caller_id is not None and grant.grantee in (AUTHENTICATED_USERS, caller_id):
            return True
    return False
