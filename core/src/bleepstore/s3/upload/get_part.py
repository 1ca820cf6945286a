"""GetPart: reads a part of an upload that is in progress or completed.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetPart.html
The part of a completed upload is a span of ``x.object``, the version that the upload has created. If the
upload or that version changes before the bytes are opened, the request is authorized and read again.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TypeAlias

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.object_headers import ARCHIVE_CLASSES
from bleepstore.http.ranges import Span, Unsatisfiable, invalid_range, parse_range
from bleepstore.metadata import Attributes, ObjectRecord, PartRecord, UploadRecord
from bleepstore.metadata._renumbered_uploads import is_renumbered
from bleepstore.metadata.encryption import SSE_C
from bleepstore.objects.body import BodyStream
from bleepstore.objects.checksums import ALGORITHMS
from bleepstore.objects.store import CHANGED
from bleepstore.s3.authorization import authorize_again
from bleepstore.s3.headers.encryption_headers import ALGORITHM, encryption_headers
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.upload.part import part_number
from bleepstore.storage import BlobMissing, Unavailable

MAX_ATTEMPTS = 5

_Open: TypeAlias = Callable[[int, int], Awaitable[bytes | BodyStream]]
"""Opens the bytes of a part. The arguments are the start and the length."""

_RENUMBERED = (
    "GetPart is not supported for an upload that was completed with part numbers other than 1, 2, 3 and so "
    "on. Use GetObject instead."
)


async def get_part(x: Exchange) -> Reply:
    number = part_number(x)
    _check_request(x)
    for _ in range(MAX_ATTEMPTS):
        upload = x.upload
        record = x.object
        assert upload is not None
        try:
            with x.services.metadata.reading():
                return await _reply(x, upload, number)
        except CHANGED:
            if record is None:
                await x.services.metadata.current()
            else:
                await x.services.objects.renew(x.loaded_bucket, record)
            await authorize_again(x)
            if record is None and x.upload == upload:
                raise  # no part was replaced, so the bytes are lost
    raise Unavailable(f"part {number} of {x.key} is being replaced faster than it can be read")


def _check_request(x: Exchange) -> None:
    """Refuse a version id and encryption headers. Raises S3Error InvalidArgument."""
    if "versionId" in x.query:
        message = "GetPart does not accept a version id: the upload id selects the version."
        raise invalid_argument(message, "versionId", x.query["versionId"])
    if name := next((name for name in x.headers if name.startswith(ALGORITHM)), None):
        # The error must not repeat the value, which can be a key.
        message = f"{name[:256]} header is not supported for this operation."
        raise S3Error("InvalidArgument", message, ArgumentName=name[:256])


async def _reply(x: Exchange, upload: UploadRecord, number: int) -> Reply:
    """The reply with the part. Raises S3Error, and one of CHANGED if the loaded records are outdated."""
    record = x.object
    attributes = (record or upload).properties.attributes
    if attributes.encryption is not None and attributes.encryption.algorithm == SSE_C:
        message = "GetPart is not supported for an upload with a customer-provided key (SSE-C)."
        raise S3Error("InvalidRequest", message)
    if record is None:
        part, open_span = await _unfinished_part(x, upload, number)
    else:
        part, open_span = await _completed_part(x, upload, record, number)
    status = 200
    headers = _headers(x, part, attributes)
    try:
        span = parse_range(x.headers.get("range"), part.size)
    except Unsatisfiable:
        raise invalid_range(x.headers["range"], part.size) from None
    if span is not None:
        status = 206
        headers["content-range"] = span.content_range(part.size)
    elif part.checksum is not None and x.headers.get("x-amz-checksum-mode", "").upper() == "ENABLED":
        headers[ALGORITHMS[part.checksum.algorithm].header] = part.checksum.value
    span = span or Span(0, part.size)
    try:
        return Reply(status, headers, await open_span(*span), span.length)
    except NotImplementedError:
        message = "The storage backend of this server cannot read a part before its upload is completed."
        raise S3Error("NotImplemented", message) from None


async def _unfinished_part(x: Exchange, upload: UploadRecord, number: int) -> tuple[PartRecord, _Open]:
    metadata = x.services.metadata
    stored = await metadata.part_segments(upload.segments, number)
    # A completion changes the numbers of the parts, and the permissions that a reader needs.
    _, current = await metadata.upload(x.loaded_bucket.name, upload.key, upload.id)
    if current is None or current.completed is not None:
        raise BlobMissing(upload.key)
    if stored is None:
        raise _no_such_part(upload, number)
    return stored[0], partial(x.services.objects.open_part, upload, *stored)


async def _completed_part(
    x: Exchange, upload: UploadRecord, record: ObjectRecord, number: int
) -> tuple[PartRecord, _Open]:
    metadata = x.services.metadata
    storage_class = record.properties.attributes.storage_class
    if storage_class in ARCHIVE_CLASSES and x.services.settings.storage.cold_classes == "archive":
        raise S3Error("InvalidObjectState", StorageClass=storage_class)  # even if it is restored
    if metadata.iam_seq is None or record.segments is None:
        message = "The server's metadata engine does not keep the part numbers of a completed upload."
        raise S3Error("NotImplemented", f"{message} Use GetObject instead.")
    if await is_renumbered(metadata, upload):
        raise S3Error("InvalidRequest", _RENUMBERED)
    if number > record.parts:
        raise _no_such_part(upload, number)
    located = await metadata.part(record.segments, number)
    if located is None:
        raise BlobMissing(record.key)  # the object was replaced, and its list of parts deleted
    offset, part = located
    return part, lambda start, length: x.services.objects.open(record, offset + start, length)


def _headers(x: Exchange, part: PartRecord, attributes: Attributes) -> dict[str, str]:
    headers = {
        "etag": f'"{part.etag}"',
        "accept-ranges": "bytes",
        "content-type": "application/octet-stream",
        "x-amz-multipart-upload-status": "IN_PROGRESS" if x.object is None else "COMPLETED",
        "x-amz-storage-class": attributes.storage_class,
        **encryption_headers(x, attributes.encryption),
    }
    return headers if x.object is None else headers | read_version(x, x.object)


def _no_such_part(upload: UploadRecord, number: int) -> S3Error:
    return S3Error("NoSuchPart", UploadId=upload.id, PartNumber=str(number))
