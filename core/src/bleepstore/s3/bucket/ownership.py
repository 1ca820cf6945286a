"""Object Ownership of a bucket. :mod:`bleepstore.auth.policies.acl_controls` applies it to ACLs.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketOwnershipControls.html
"""

from __future__ import annotations

from bleepstore.auth.policies.acl import dialect_ignores_acls
from bleepstore.auth.policies.acl_controls import ENFORCED, OWNERSHIP, OWNERSHIPS, are_acls_disabled
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import OwnershipControls, OwnershipControlsRule


async def _check(x: Exchange, controls: OwnershipControls) -> bytes:
    if len(controls.rules) != 1 or controls.rules[0].object_ownership not in OWNERSHIPS:
        raise S3Error("MalformedXML")
    chosen = controls.rules[0].object_ownership
    check_available(x, chosen)
    if chosen == ENFORCED and x.loaded_bucket.acl is not None and not dialect_ignores_acls(x.services):
        raise S3Error("InvalidBucketAclWithObjectOwnership")
    return chosen.encode()


def check_available(x: Exchange, ownership: str) -> None:
    """Refuse an ownership that needs ACLs if they are disabled. Raises S3Error NotImplemented."""
    if are_acls_disabled(x.services) and ownership != ENFORCED:
        raise S3Error("NotImplemented", f"ACLs are disabled on this server: {ownership} is not available.")


def _show(x: Exchange, stored: bytes | None) -> OwnershipControls | None:
    if are_acls_disabled(x.services):
        stored = ENFORCED.encode()
    if stored is None:
        return None
    return OwnershipControls(rules=(OwnershipControlsRule(object_ownership=stored.decode()),))


OWNERSHIP_CONTROLS = Configuration(
    name=OWNERSHIP,
    shape=OwnershipControls,
    absent="OwnershipControlsNotFoundError",
    check=_check,
    show=_show,
    skipped=(),
)
