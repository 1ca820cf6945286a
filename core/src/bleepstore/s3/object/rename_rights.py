"""The rights that a rename needs: those of a copy with the same result, and of deleting the source."""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.auth.exact_copies import FOREIGN, copy_refusal
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.rename_commands import SOURCE_HEADER
from bleepstore.s3.annotation_rules import has_annotations
from bleepstore.s3.authorization import denied, may

DELETE_SOURCE = Permission(action="s3:DeleteObject", right=AclRight.WRITE, on=Scope.BUCKET)


async def authorize_rename(x: Exchange, source: ObjectRecord) -> bool:
    """Returns whether annotations were authorized. Raises S3Error AccessDenied."""
    assert x.key is not None
    annotated = await has_annotations(x, x.loaded_bucket, source)
    reason = await copy_refusal(x, x.loaded_bucket, source, None, x.key, annotated=annotated)
    if reason == FOREIGN:
        raise S3Error(
            "AccessDenied", "The object belongs to another account. Copy the object and delete the source."
        )
    if reason is not None:
        x.refusal = reason
        raise denied(x)
    deletion = {"s3:if-match": x.headers.get(f"{SOURCE_HEADER}-if-match")}
    if not await may(x, DELETE_SOURCE, source.key, facts=deletion):
        raise denied(x)
    return annotated
