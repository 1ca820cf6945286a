"""Object Ownership and Block Public Access: the settings of a bucket, and their effect on ACLs.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html
"""

from __future__ import annotations

from functools import cache, lru_cache

from bleepstore import xml
from bleepstore.auth.policies import acl
from bleepstore.auth.refusal_reasons import access_denied
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Services
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord
from bleepstore.xml import shapes

OWNERSHIP = "ownership"
PUBLIC_ACCESS = "public-access"
CONTROLS = frozenset({OWNERSHIP, PUBLIC_ACCESS})
"""Names of the two documents of a bucket."""

WRITER = "ObjectWriter"
"""An object belongs to the account that uploads it. This is the default."""
PREFERRED = "BucketOwnerPreferred"
"""An object belongs to the bucket's owner if it is uploaded with the ACL ``bucket-owner-full-control``, and
otherwise to the account that uploads it."""
ENFORCED = "BucketOwnerEnforced"
"""All objects belong to the owner of the bucket, and ACLs grant nothing. ``auth.acls: disabled`` sets this
for all buckets, and so does a dialect without ACLs."""
OWNERSHIPS = (PREFERRED, WRITER, ENFORCED)


def are_acls_disabled(services: Services) -> bool:
    """Whether all buckets have :data:`ENFORCED`."""
    return services.settings.auth.acls == "disabled" or acl.dialect_ignores_acls(services)


async def ownership(services: Services, bucket: BucketRecord) -> str:
    """The Object Ownership of a bucket: one of :data:`OWNERSHIPS`."""
    if are_acls_disabled(services):
        return ENFORCED
    if OWNERSHIP not in bucket.documents:
        return WRITER
    stored = await services.metadata.bucket_document(bucket.id, OWNERSHIP)
    return WRITER if stored is None else stored.decode()


async def public_access(services: Services, bucket: BucketRecord) -> shapes.PublicAccessBlockConfiguration:
    """The Block Public Access settings of a bucket. By default nothing is blocked."""
    if PUBLIC_ACCESS not in bucket.documents:
        return _nothing_blocked()
    stored = await services.metadata.bucket_document(bucket.id, PUBLIC_ACCESS)
    return _nothing_blocked() if stored is None else _read(stored)


@cache
def _nothing_blocked() -> shapes.PublicAccessBlockConfiguration:
    return shapes.PublicAccessBlockConfiguration()


@lru_cache(maxsize=16)  # there are sixteen combinations
def _read(stored: bytes) -> shapes.PublicAccessBlockConfiguration:
    return xml.read(shapes.PublicAccessBlockConfiguration, stored)


# --- ACLs -----------------------------------------------------------------------------------------


async def reject_disabled_acls(x: Exchange) -> None:
    """Refuse with S3Error AccessControlListNotSupported if a setting disables ACLs in the bucket."""
    if await ownership(x.services, x.loaded_bucket) == ENFORCED and not acl.dialect_ignores_acls(x.services):
        raise S3Error("AccessControlListNotSupported")


async def reject_public_acl(x: Exchange, stored: bytes | None) -> None:
    """Refuse a public ACL with S3Error AccessDenied, if the bucket blocks public ACLs."""
    if acl.is_public(stored) and (await public_access(x.services, x.loaded_bucket)).block_public_acls:
        raise access_denied("the bucket's public access block refuses public ACLs (BlockPublicAcls)")


async def acl_document(x: Exchange, stored: bytes | None, owner: str) -> shapes.AccessControlPolicy:
    """The ACL of the bucket or of an object, as it is in effect now."""
    disabled = await ownership(x.services, x.loaded_bucket) == ENFORCED
    shown = acl.private(x.loaded_bucket.owner) if disabled else acl.effective(stored, owner)
    return acl.to_document(shown, x.services.accounts)


async def requested_acl(x: Exchange, body: bytes) -> bytes | None:
    """The ACL that PutObjectAcl or PutBucketAcl sets, from its headers or its body; ``None``: the default.

    Raises S3Error AccessControlListNotSupported, AccessDenied (a public ACL that is blocked),
    UnexpectedContent (headers and a body), MissingSecurityHeader (neither), and the errors of
    :mod:`bleepstore.auth.policies.acl` for an invalid ACL. In a dialect without ACLs, it raises
    NotImplemented for each ACL but the default.
    """
    if acl.dialect_ignores_acls(x.services):
        _require_private(x, body)
        return None
    await reject_disabled_acls(x)
    owner = x.loaded_bucket.owner if x.object is None else x.object.properties.owner
    if not acl.has_acl_headers(x):
        stored = _acl_of_body(x, body, owner)
    elif body:
        message = "This request does not support content together with an ACL in its headers."
        raise S3Error("UnexpectedContent", message)
    elif x.object is None:
        stored = acl.bucket_acl_from_headers(x, owner)
    else:
        stored = acl.object_acl_from_headers(x, owner, x.loaded_bucket)
    await reject_public_acl(x, stored)
    return stored


def _require_private(x: Exchange, body: bytes) -> None:
    """Refuse with S3Error NotImplemented if the request grants anything to anyone but the owner."""
    is_private = acl.ACL_HEADERS.isdisjoint(x.headers) or acl.asks_for_private(x)
    if is_private and (body or not acl.asks_for_private(x)):
        document = _read_document(body)
        owners = (None, "", x.loaded_bucket.owner, document.owner and document.owner.id)
        is_private = bool(document.grants) and all(
            grant.permission == "FULL_CONTROL"
            and grant.grantee is not None
            and grant.grantee.type == "CanonicalUser"
            and grant.grantee.id in owners
            for grant in document.grants or ()
        )
    if not is_private:
        message = "This store's dialect supports only the private ACL. Use a bucket policy to grant access."
        raise S3Error("NotImplemented", message)


def _read_document(body: bytes) -> shapes.AccessControlPolicy:
    if not body:
        message = "Your request was missing a required header"
        raise S3Error("MissingSecurityHeader", message, MissingHeaderName="x-amz-acl")
    try:
        return xml.read(shapes.AccessControlPolicy, body)
    except S3Error as error:
        raise S3Error("MalformedACLError") from error


def _acl_of_body(x: Exchange, body: bytes, owner: str) -> bytes | None:
    any_name = is_lenient(x.services)
    requested = acl.from_document(_read_document(body), x.services.accounts, owner, any_name=any_name)
    return None if requested == acl.private(owner) else acl.encode(requested)


async def owner_and_acl(x: Exchange) -> tuple[str, bytes | None]:
    """The owner of the object that this request creates, and its ACL (``None``: the default ACL).

    The owner is the account that signed the request. If the request is anonymous, or Object Ownership
    requires it, it is the owner of the bucket. Raises S3Error AccessControlListNotSupported, AccessDenied (a
    public ACL that is blocked), and the errors of ``acl.object_acl_from_headers``.
    """
    account = x.identity.account
    bucket_owner = x.loaded_bucket.owner
    # Objects that the administrator uploads to a bucket of another account must be visible to that account.
    owner = bucket_owner if account is None or account.is_administrator else account.id
    if owner == bucket_owner and not acl.has_acl_headers(x):
        return owner, None
    rule = await ownership(x.services, x.loaded_bucket)
    if rule == ENFORCED:
        acl.check_acl_while_disabled(x, x.loaded_bucket)
        return bucket_owner, None
    if rule == PREFERRED and x.headers.get("x-amz-acl") == "bucket-owner-full-control":
        owner = bucket_owner
    stored = acl.object_acl_from_headers(x, owner, x.loaded_bucket)
    await reject_public_acl(x, stored)
    return owner, stored
