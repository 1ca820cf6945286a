"""The bucket setting ``keep_deleted``: deleted and replaced objects are kept for some days.

It enables versioning and adds a lifecycle rule that removes older versions, and then their delete markers.
The rule is in a document of its own. So the S3 calls for lifecycle rules neither return nor delete it, and
provisioning tools do not see it.
"""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import asdict, dataclass
from functools import lru_cache

from bleepstore._values import HashableValue
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataFull, Refused
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.document_names import KEEP_DELETED as KEEP_DELETED
from bleepstore.metadata.replication import TRACKED
from bleepstore.metadata.version_ids import VERSIONING

RULE = "keep_deleted"
"""Id of the rule in reports."""
ENABLED = b"Enabled"
NO_VERSIONS = "The storage backend does not support versioning, so deleted objects cannot be kept."


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class KeepDeleted(HashableValue):
    """The stored setting of a bucket."""

    days: int
    suspends: bool
    """Whether versioning is suspended when the setting is turned off, because the setting enabled it."""
    off: bool = False
    """Newly deleted objects are not kept. The rule still applies to the versions that exist."""


@lru_cache(maxsize=32)
def read_setting(stored: bytes) -> KeepDeleted:
    return KeepDeleted(**json.loads(stored))


async def kept_days(services: Services, bucket: int) -> int | None:
    """The number of days for which a bucket keeps deleted objects. ``None``: the setting is off."""
    stored = await services.metadata.bucket_document(bucket, KEEP_DELETED)
    setting = None if stored is None else read_setting(stored)
    return None if setting is None or setting.off else setting.days


async def keep_deleted(
    services: Services, bucket: int, days: int | None, *, stays_versioned: bool = False
) -> None:
    """Change the setting of a bucket; ``None`` turns it off.

    Existing versions are then still removed after their days. If versioning was already enabled before the
    setting, it stays enabled instead, and all versions are kept. An interrupted call can be repeated.
    ``stays_versioned``: versioning is wanted even without the setting.

    Raises S3Error NotImplemented if the storage backend keeps no versions.
    """
    # In this order: if another node makes the same change now, its document says why versioning is enabled.
    is_versioned = await services.metadata.bucket_document(bucket, VERSIONING) == ENABLED
    stored = await services.metadata.bucket_document(bucket, KEEP_DELETED)
    before = None if stored is None else read_setting(stored)
    if days is not None:
        if not services.objects.keeps_versions:
            raise S3Error("NotImplemented", NO_VERSIONS)
        suspends = not is_versioned or (before is not None and before.suspends and not before.off)
        suspends = suspends and not stays_versioned
        await _put(services, bucket, KEEP_DELETED, _body(KeepDeleted(days=days, suspends=suspends)))
        if not is_versioned:
            await _put(services, bucket, VERSIONING, ENABLED)
    elif before is not None and not before.off:
        # Versioning cannot be suspended in a bucket with object lock, nor in one that replication uses.
        needs = [await services.metadata.bucket_document(bucket, name) for name in (OBJECT_LOCK, TRACKED)]
        if before.suspends and not stays_versioned and needs == [None, None]:
            await _put(services, bucket, VERSIONING, b"Suspended")
            off = KeepDeleted(days=before.days, suspends=True, off=True)
            await _put(services, bucket, KEEP_DELETED, _body(off))
        else:
            await _put(services, bucket, KEEP_DELETED, None)


async def forget_if_versioned(services: Services, bucket: int) -> None:
    """Remove a setting that is off if a client has enabled versioning since.

    The client's versions are kept without limit, also after it suspends versioning again.
    """
    is_versioned = await services.metadata.bucket_document(bucket, VERSIONING) == ENABLED
    stored = await services.metadata.bucket_document(bucket, KEEP_DELETED)
    if is_versioned and stored is not None and read_setting(stored).off:
        with suppress(Refused, MetadataFull):  # the bucket was deleted, or a later round has space for this
            await _put(services, bucket, KEEP_DELETED, None)


def _body(setting: KeepDeleted) -> bytes:
    return json.dumps(asdict(setting)).encode()


async def _put(services: Services, bucket: int, name: str, body: bytes | None) -> None:
    id = services.new_id()
    at = services.clock()
    await services.metadata.apply(PutBucketDocument(id=id, at=at, bucket=bucket, name=name, body=body))
