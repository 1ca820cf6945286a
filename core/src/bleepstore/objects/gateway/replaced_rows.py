"""Records the adoption of an object whose key has a row. New bytes never get the access of the old ones.

They belong to the bucket's owner, and have no ACL. ``objects.restricting_tags`` chooses the tags that stay.
"""

from __future__ import annotations

from dataclasses import fields, replace
from typing import Any

from bleepstore.metadata import BucketRecord, ObjectRecord, Reason, Refused
from bleepstore.metadata._adoption_commands import ADOPTION_LEVEL, AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata.commands import AdoptObject, PutObjectDocument
from bleepstore.objects.gateway.engines import Engines


def has_own_access(bucket: BucketRecord, row: ObjectRecord) -> bool:
    """Whether a row has something that new bytes would not get."""
    properties = row.properties
    return properties.acl is not None or properties.tags is not None or properties.owner != bucket.owner


async def replace_row(engines: Engines, bucket_name: str, adoption: AdoptObject, *, is_same: bool) -> bool:
    """Apply an adoption with the decision whether the bytes are those of the row. Returns its result."""
    metadata = engines.metadata
    is_builtin = hasattr(metadata, "applies_at_once")  # engines of third parties know only AdoptObject
    has_level = is_builtin and metadata.applies_at_once(ADOPTION_LEVEL)  # type: ignore[attr-defined]
    if is_same:
        return await metadata.apply(AdoptSameBytes(**_values(adoption)) if has_level else adoption)

    # Read the row again: a client may have changed its ACL or tags while the object was read.
    bucket, row = await metadata.object(bucket_name, adoption.key)
    if bucket is None or row is None or row.seq != adoption.seq:
        return False
    old_tags = row.properties.tags
    tags = await engines.restricting_tags.among(old_tags, bucket, row.key)
    adoption = replace(adoption, owner=bucket.owner)

    # No older command changes an owner. So a cluster must agree on the level, or the request fails.
    has_other_owner = row.properties.owner != bucket.owner
    if has_level or (is_builtin and has_other_owner):
        return await metadata.apply(AdoptNewBytes(**_values(adoption), tags=tags, old_tags=old_tags))
    if has_other_owner:
        return await _create_again(engines, adoption, tags)

    # A node of the cluster may be down, or have an older release. The ACL and the tags are removed first, so
    # that the new bytes never have them.
    if row.properties.acl is not None and not await _set_document(engines, row, "acl", None):
        return False
    if tags != old_tags and not await _set_document(engines, row, "tags", tags):
        return False
    return await metadata.apply(adoption)


async def _create_again(engines: Engines, adoption: AdoptObject, tags: bytes | None) -> bool:
    """Delete the row and create another one, which changes the owner with any engine."""
    if not await engines.metadata.apply(replace(adoption, id=engines.new_id(), content=None)):
        return False
    if not await engines.metadata.apply(replace(adoption, seq=0, reservation=None)):
        return False
    if tags is not None:
        place = {"bucket": adoption.bucket, "key": adoption.key, "version": None}
        await engines.apply(PutObjectDocument, **place, name="tags", body=tags)
    return True


async def _set_document(engines: Engines, row: ObjectRecord, name: str, body: bytes | None) -> bool:
    """Set the ACL or the tags of a row. Returns ``False`` if the row was replaced or deleted."""
    try:
        await engines.apply(
            PutObjectDocument, bucket=row.bucket, key=row.key, version=None, seq=row.seq, name=name, body=body
        )
    except Refused as refused:
        if refused.reason not in (Reason.OBJECT_CHANGED, Reason.NO_SUCH_KEY):
            raise
        return False
    return True


def _values(adoption: AdoptObject) -> dict[str, Any]:
    return {field.name: getattr(adoption, field.name) for field in fields(AdoptObject)}
