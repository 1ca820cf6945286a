"""GetObjectRetention and PutObjectRetention.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectRetention.html
Whether a retention may be changed is decided in ``sqlite.apply.version_locks``.
"""

from __future__ import annotations

from bleepstore.auth.policies.conditions.condition_keys import remaining_days
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.commands import LockVersion
from bleepstore.metadata.default_retention import MODES
from bleepstore.s3.documents import document, read_document
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.headers.lock_headers import bypasses, is_locked, retention_end
from bleepstore.s3.object.object_changes import authorize_facts, change_object
from bleepstore.s3.other_servers.replica_headers import is_replicated_change
from bleepstore.xml.shapes import Retention


async def get_object_retention(x: Exchange) -> Reply:
    """Return the retention, even if it has ended."""
    check_bucket(x)
    lock = await x.services.metadata.lock(x.loaded_object)
    if lock is None or lock.mode is None or lock.until is None:
        raise S3Error("NoSuchObjectLockConfiguration", Key=x.loaded_object.key)
    return document(Retention(mode=lock.mode, retain_until_date=iso_time(lock.until)))


async def put_object_retention(x: Exchange) -> Reply:
    """Set the retention. An empty document removes it."""
    check_bucket(x)
    requested = await read_document(x, Retention, digest=True, skipped=())
    if requested.event_hold is not None or requested.event_hold_duration is not None:
        raise S3Error("NotImplemented", "Event holds are not implemented.")
    mode = requested.mode
    text = requested.retain_until_date
    if (mode is None) != (text is None) or (mode is not None and mode not in MODES):
        raise S3Error("MalformedXML")
    until = None if text is None else retention_end(x, text, "RetainUntilDate")

    facts = {
        "s3:object-lock-mode": mode,
        "s3:object-lock-retain-until-date": text,
        "s3:object-lock-remaining-retention-days": remaining_days(text, x.now),
    }

    async def command(version: ObjectRecord) -> LockVersion:
        await authorize_facts(x, facts)
        return LockVersion(
            id=x.services.change_id(),
            at=x.services.clock(),
            bucket=version.bucket,
            key=version.key,
            version=version.version,
            seq=version.seq,
            mode=mode,
            until=until,
            bypass=await bypasses(x, version.key, x.query.get("versionId")),
            origin=event_origin(x),
            replica=await is_replicated_change(x),
        )

    await change_object(x, command)
    return Reply()


def check_bucket(x: Exchange) -> None:
    """Check that the bucket has object lock. Raises S3Error InvalidRequest."""
    if not is_locked(x):
        raise S3Error("InvalidRequest", "Bucket is missing Object Lock Configuration")
