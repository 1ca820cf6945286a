"""Refuses to read archived objects, and shows their restores in headers and listings.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/archived-objects.html
"""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.http.dates import http_date, iso_time
from bleepstore.http.object_headers import ARCHIVE_CLASSES
from bleepstore.http.rehearsal_hooks import OPTIONAL_ATTRIBUTES
from bleepstore.metadata import ObjectEntry, ObjectRecord, VersionEntry
from bleepstore.metadata.restore_records import Restore

_OF_OBJECT = frozenset({"GetObject", "HeadObject", "SelectObjectContent"})
_COLD_SOURCE = "Operation is not valid for the source object's storage class"


async def guard_archive(x: Exchange, handler: Handler) -> Reply:
    """An exchange wrapper: it runs after the authorization, so only readers learn the storage class."""
    name = x.operation.name
    if x.operation.source is not None and x.source is not None:
        await _require_copy(x, x.source.object, _COLD_SOURCE)
    if name not in _OF_OBJECT:
        return await handler(x)
    record = x.loaded_object
    restore = await (_restore_of(x, record) if name == "HeadObject" else _require_copy(x, record))
    reply = await handler(x)
    if x.loaded_object is not record:
        restore = await _restore_of(x, x.loaded_object)
    if restore is not None and x.services.clock() < restore.ready:
        reply.headers["x-amz-restore"] = 'ongoing-request="true"'
    elif restore is not None:
        reply.headers["x-amz-restore"] = f'ongoing-request="false", expiry-date="{http_date(restore.expiry)}"'
    return reply


async def guard_replaced(x: Exchange) -> None:
    """Refuse an archived object that has replaced the one that was being read.

    Raises S3Error InvalidObjectState.
    """
    if x.source is not None:
        await _require_copy(x, x.source.object, _COLD_SOURCE)
    elif x.method != "HEAD":
        await _require_copy(x, x.loaded_object)


async def restore_statuses(x: Exchange, entries: Sequence[ObjectEntry | VersionEntry]) -> list[str]:
    """The element RestoreStatus of each entry, or ``""``. Raises S3Error InvalidArgument."""
    requested = x.headers[OPTIONAL_ATTRIBUTES]
    if {name.strip() for name in requested.split(",")} != {"RestoreStatus"}:
        raise invalid_argument("Invalid attribute name specified.", OPTIONAL_ATTRIBUTES, requested)
    return [await _status(x, entry) for entry in entries]


async def _status(x: Exchange, entry: ObjectEntry | VersionEntry) -> str:
    seq = entry.seq if isinstance(entry, VersionEntry) else None
    restore = await _restore(x, x.loaded_bucket.id, entry.key, seq, entry.storage_class)
    if restore is None:
        return ""
    content = "<IsRestoreInProgress>true</IsRestoreInProgress>"
    if restore.ready <= x.services.clock():
        content = (
            "<IsRestoreInProgress>false</IsRestoreInProgress>"
            f"<RestoreExpiryDate>{iso_time(restore.expiry)}</RestoreExpiryDate>"
        )
    return f"<RestoreStatus>{content}</RestoreStatus>"


async def _require_copy(x: Exchange, record: ObjectRecord, message: str | None = None) -> Restore | None:
    """The finished restore; ``None`` if the object is not archived. Raises S3Error InvalidObjectState."""
    storage_class, restore = record.properties.attributes.storage_class, await _restore_of(x, record)
    if storage_class in ARCHIVE_CLASSES and (restore is None or x.services.clock() < restore.ready):
        raise S3Error("InvalidObjectState", message, StorageClass=storage_class)
    return restore


async def _restore_of(x: Exchange, record: ObjectRecord) -> Restore | None:
    storage_class = record.properties.attributes.storage_class
    return await _restore(x, record.bucket, record.key, record.seq, storage_class)


async def _restore(x: Exchange, bucket: int, key: str, seq: int | None, storage_class: str) -> Restore | None:
    """The restore of a version, unless it has expired."""
    reads = x.services.metadata.rehearsal_reads
    if reads is None or storage_class not in ARCHIVE_CLASSES:
        return None
    restore = await reads.restore(bucket, key, seq)
    return restore if restore is not None and x.services.clock() < restore.expiry else None
