"""GetObjectLegalHold and PutObjectLegalHold.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLegalHold.html
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.commands import LockVersion
from bleepstore.s3.documents import document, read_document
from bleepstore.s3.headers.lock_headers import HOLDS
from bleepstore.s3.object.object_changes import authorize_facts, change_object
from bleepstore.s3.object.retention import check_bucket
from bleepstore.s3.other_servers.replica_headers import is_replicated_change
from bleepstore.xml.shapes import LegalHold


async def get_object_legal_hold(x: Exchange) -> Reply:
    check_bucket(x)
    lock = await x.services.metadata.lock(x.loaded_object)
    if lock is None or lock.hold is None:
        raise S3Error("NoSuchObjectLockConfiguration", Key=x.loaded_object.key)
    return document(LegalHold(status="ON" if lock.hold else "OFF"))


async def put_object_legal_hold(x: Exchange) -> Reply:
    check_bucket(x)
    requested = await read_document(x, LegalHold, digest=True, skipped=())
    if requested.status not in HOLDS:
        raise S3Error("MalformedXML")
    hold = HOLDS[requested.status]

    async def command(version: ObjectRecord) -> LockVersion:
        await authorize_facts(x, {"s3:object-lock-legal-hold": requested.status})
        return LockVersion(
            id=x.services.change_id(),
            at=x.services.clock(),
            bucket=version.bucket,
            key=version.key,
            version=version.version,
            seq=version.seq,
            hold=hold,
            replica=await is_replicated_change(x),
        )

    await change_object(x, command)
    return Reply()
