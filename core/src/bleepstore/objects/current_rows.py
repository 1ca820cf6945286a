"""Finds single objects for code that runs outside the S3 pipeline, such as jobs and exports.

A served cloud bucket has rows only for the objects that a client has used, and these rows can be stale.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from bleepstore.metadata import BucketRecord, ObjectEntry, ObjectRecord, VersionEntry
from bleepstore.objects.store import ObjectStore
from bleepstore.storage import Unsupported

if TYPE_CHECKING:
    from bleepstore.objects.gateway.bucket_objects import BucketObjects


async def current_row(objects: ObjectStore, bucket: BucketRecord, key: str) -> ObjectRecord | None:
    """The row of an object. A served bucket first creates, updates or deletes it, as for HeadObject.

    Raises MetadataDamaged. A served bucket also raises StorageFault, Refused, and S3Error for a refused key.
    """
    _, row = await objects.metadata.object(bucket.name, key)
    if objects._lists_cloud and await cast("BucketObjects", objects).refresh(bucket, key, row):
        _, row = await objects.metadata.object(bucket.name, key)
    return row


async def row_of_listed(objects: ObjectStore, bucket: BucketRecord, key: str) -> ObjectRecord | None:
    """The :func:`current_row` of a key from a listing. ``None`` means that the object was deleted since.

    Raises Unsupported if the cloud still lists an object that cannot be read.
    """
    row = await current_row(objects, bucket, key)
    if row is None and objects._lists_cloud and await is_listed(objects, bucket, key):
        raise Unsupported("the cloud lists this object, but it cannot be read under this key")
    return row


async def is_listed(objects: ObjectStore, bucket: BucketRecord, key: str) -> bool:
    """Whether an object exists. This creates no row. Raises StorageFault."""
    page = await objects.list_objects(bucket, prefix=key, delimiter="", after="", limit=1)
    return any(not isinstance(entry, str) and entry.key == key for entry in page.entries)


def describes(row: ObjectRecord, entry: ObjectEntry | VersionEntry) -> bool:
    """Whether a row belongs to the bytes that a listing of the cloud shows."""
    return row.etag == entry.etag and row.size == entry.size
