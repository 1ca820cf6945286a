"""RestoreObject.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_RestoreObject.html
"""

from __future__ import annotations

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.object_headers import ARCHIVE_CLASSES
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.s3.documents import read_document
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.object.object_changes import change_object
from bleepstore.s3.router import OBJECT, row
from bleepstore.xml.restore_shapes import RestoreRequest

MINUTES = {
    "GLACIER": {"Expedited": 5, "Standard": 5 * 60, "Bulk": 12 * 60},
    "DEEP_ARCHIVE": {"Standard": 12 * 60, "Bulk": 48 * 60},
}
"""The upper bounds of the typical times, by storage class and tier:
https://docs.aws.amazon.com/AmazonS3/latest/userguide/restoring-objects-retrieval-options.html"""
MAX_DAYS = 30_000


async def restore_object(x: Exchange) -> Reply:
    # No element is skipped: with a misspelled tier, the test would wait for another time than it expects.
    request = await read_document(x, RestoreRequest, skipped=("SelectParameters", "OutputLocation"))
    if request.type is not None:
        raise S3Error("NotImplemented", "RestoreObject with a Type is not implemented. Restore with Days.")
    days = _days(request)
    tier = _tier(request)
    is_instant = is_lenient(x.services)

    async def command(version: ObjectRecord) -> StartRestore:
        duration = _duration(version.properties.attributes.storage_class, tier)
        return StartRestore(
            id=x.services.change_id(),
            at=x.services.clock(),
            bucket=version.bucket,
            key=version.key,
            seq=version.seq,
            duration=0 if is_instant else duration,
            days=days,
            origin=event_origin(x),
        )

    is_new = await change_object(x, command)
    if is_instant:  # so that the event Completed exists with the reply
        await x.services.metadata.apply(SettleRestores(**x.services.stamp(), bucket=x.loaded_bucket.id))
    return Reply(202 if is_new else 200, read_version(x, x.loaded_object))


def _days(request: RestoreRequest) -> int:
    if request.days is None:
        raise S3Error("MalformedXML", "RestoreRequest must contain a Days element.")
    if not 1 <= request.days <= MAX_DAYS:
        raise invalid_argument(f"Days must be between 1 and {MAX_DAYS}.", "Days", str(request.days))
    return request.days


def _tier(request: RestoreRequest) -> str:
    parameters = request.glacier_job_parameters
    tiers = {request.tier} - {None} | ({parameters.tier} if parameters else set())
    tier = tiers.pop() if tiers else "Standard"
    if tiers or tier is None or tier not in MINUTES["GLACIER"]:
        raise S3Error("MalformedXML", "The Tier must be one of Expedited, Standard and Bulk.")
    return tier


def _duration(storage_class: str, tier: str) -> int:
    """The time that a restore takes, in milliseconds."""
    if storage_class not in ARCHIVE_CLASSES:
        message = "Restore is not allowed for the object's current storage class"
        raise S3Error("InvalidObjectState", message, StorageClass=storage_class)
    if tier not in MINUTES[storage_class]:
        raise invalid_argument(f"{storage_class} has no tier {tier}. Use Standard or Bulk.", "Tier", tier)
    return MINUTES[storage_class][tier] * 60_000


ROW = row("RestoreObject", "POST", OBJECT, "restore", handler=restore_object)
