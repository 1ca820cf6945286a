"""GetObject, HeadObject and the listings of a snapshot.

The authorizers get the source as the bucket, so its present policy decides. They get the object of the
snapshot, so conditions see the tags that it had then.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from bleepstore.admin.bucket_permissions import (
    READ_SNAPSHOT,
    authorize_snapshots,
)
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Load, Reply
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.bucket_copies import BucketCopy
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.document_names import LIFECYCLE
from bleepstore.metadata.replication import TRACKED
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.store import CHANGED
from bleepstore.s3.authorization import authorize, load
from bleepstore.s3.object.get import MAX_ATTEMPTS, get_loaded
from bleepstore.storage import Unavailable

from bleepstore_features.snapshots import VERSION, copies

_OF_LIVE_OBJECTS = frozenset({VERSIONING, OBJECT_LOCK, LIFECYCLE, TRACKED})
"""With these documents, a reply would describe the version, lock, expiry or replica of the live object."""


async def read_object(x: Exchange) -> Handler:
    """Load and authorize a GetObject or a HeadObject. Raises S3Error."""
    snapshot = await _load_snapshot(x)
    await _load_object(x, snapshot)
    return partial(_get, snapshot)


async def list_objects(x: Exchange) -> Handler:
    """Load and authorize a ListObjects or a ListObjectsV2. Raises S3Error."""
    snapshot = await _load_snapshot(x)
    await authorize(x)
    return partial(_list, snapshot)


async def _load_snapshot(x: Exchange) -> BucketCopy:
    """Set ``x.bucket`` to the source, and return the snapshot if the client may read snapshots.

    A finished snapshot never changes, and its version is never reused. So a node of a cluster waits for the
    latest state only for a name, or if it does not find the version.
    """
    metadata = x.services.metadata
    if metadata.replicated and copies.is_version(x.headers[VERSION]):
        try:
            return await _find_snapshot(x)
        except S3Error as error:
            if error.status not in (404, 503):
                raise
    await metadata.current()
    return await _find_snapshot(x)


async def _find_snapshot(x: Exchange) -> BucketCopy:
    operation = x.operation
    x.operation = replace(operation, loads=Load.BUCKET)
    try:
        await load(x)
    finally:
        x.operation = operation
    source = x.loaded_bucket
    await authorize_snapshots(x, source, READ_SNAPSHOT)
    x.bucket = replace(source, documents=source.documents - _OF_LIVE_OBJECTS)
    return await copies.ready_snapshot(x.services, source, x.headers[VERSION])


async def _load_object(x: Exchange, snapshot: BucketCopy) -> None:
    """Set ``x.object``, and authorize the request for it. Raises S3Error NoSuchKey, NoSuchSnapshot."""
    has_data = x.operation.loads is Load.OBJECT_DATA
    bucket, record = await x.services.metadata.object(snapshot.bucket.name, x.key or "", data=has_data)
    if bucket is None or bucket.id != snapshot.bucket.id:
        raise copies.no_snapshot(x.loaded_bucket, x.headers[VERSION])
    x.object = record and _without_grants(record, bucket.owner)
    await authorize(x)


def _without_grants(record: ObjectRecord, owner: str) -> ObjectRecord:
    """The record without its ACL, unless another account owns the object.

    The bucket's owner cannot revoke an ACL in a snapshot.
    """
    properties = record.properties
    if properties.acl is None or properties.owner != owner:
        return record
    return replace(record, properties=replace(properties, acl=None))


async def _get(snapshot: BucketCopy, x: Exchange) -> Reply:
    """Read an object from a snapshot.

    The kernel's handler would read the live object if the bytes are gone, for example after a rekey.
    """
    for _ in range(MAX_ATTEMPTS):
        try:
            return await get_loaded(x)
        except CHANGED:
            await x.services.objects.renew(snapshot.bucket, x.loaded_object)
            await _load_object(x, snapshot)
    raise Unavailable(f"{x.key} is being rewritten faster than it can be read")


async def _list(snapshot: BucketCopy, x: Exchange) -> Reply:
    source = x.loaded_bucket
    assert x.operation.handler is not None
    x.bucket = replace(source, id=snapshot.bucket.id)
    try:
        reply = await x.operation.handler(x)
    finally:
        x.bucket = source
    # If the snapshot was removed during the listing, the page may lack objects.
    await copies.find_snapshot(x.services, source, snapshot.origin.version)
    return reply
