"""Incomplete multipart uploads. They use space, but listings of objects do not show them."""

from __future__ import annotations

import logging

from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.metadata import BucketRecord, UploadRecord
from bleepstore.metadata.commands import AbortUpload
from bleepstore.objects.name_rules import stored_key

log = logging.getLogger("bleepstore.admin")

PAGE = 100
"""Uploads per reply. It is a small number, because the parts of each upload are counted."""


async def list_uploads(call: Call) -> Json:
    """ListUploads: the uploads of a bucket, ordered by key."""
    bucket, limit = await call.bucket(), call.number("limit", PAGE, maximum=PAGE)
    after = call.query.get("after_key", ""), call.query.get("after_upload", "")
    page = await call.services.metadata.list_uploads(
        bucket.id, prefix="", delimiter="", after=after, limit=limit
    )
    uploads = [upload for upload in page.entries if isinstance(upload, UploadRecord)]
    return {
        "uploads": [await _upload(call, bucket, upload) for upload in uploads],
        "after": {"after_key": uploads[-1].key, "after_upload": uploads[-1].id} if page.truncated else None,
    }


async def abort_upload(call: Call) -> Json:
    """AbortUpload: remove the upload and its parts. Returns its description."""
    services = call.services
    key = stored_key(call.services.dialect, call.query.get("key", ""))
    bucket, upload = await services.metadata.upload(call.path["bucket"], key, call.path["upload"])
    if bucket is None:
        raise AdminError("NoSuchBucket")
    if upload is None or upload.completed is not None:
        raise AdminError("NoSuchUpload")
    description = await _upload(call, bucket, upload)
    command = AbortUpload(**services.stamp(), bucket=bucket.id, key=upload.key, upload=upload.id)
    await services.objects.abort_upload(bucket, upload, command)
    log.info("%s aborted the upload %s of %r in %s", call.caller, upload.id, upload.key, bucket.name)
    return description


async def _upload(call: Call, bucket: BucketRecord, upload: UploadRecord) -> Json:
    parts, size, last = await call.services.metadata.parts_total(upload.segments)
    return {
        "bucket": bucket.name,
        "key": upload.key,
        "id": upload.id,
        "begun": iso(upload.created),
        "last_part": iso(last) if parts else None,
        "parts": parts,
        "bytes": size,
    }


CALLS = (
    CallSpec(
        name="ListUploads",
        method="GET",
        path="/buckets/{bucket}/uploads",
        handler=list_uploads,
        query=("after_key", "after_upload", "limit"),
    ),
    CallSpec(
        name="AbortUpload",
        method="DELETE",
        path="/buckets/{bucket}/uploads/{upload}",
        handler=abort_upload,
        query=("key",),
    ),
)
