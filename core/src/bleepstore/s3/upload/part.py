"""UploadPart.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPart.html
If an upload was created without a checksum algorithm, its object gets a CRC64NVME. So its parts are stored
with a CRC64NVME, whatever checksums the client sends for them.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.object_headers import declared_algorithm, reject_unsupported_headers
from bleepstore.metadata import Checksum, UploadRecord
from bleepstore.metadata.commands import CommitPart
from bleepstore.objects.checksums import ALGORITHMS, COMPOSITE
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewPart
from bleepstore.s3.arguments import integer
from bleepstore.s3.authorization import authorize_received, may_have_changed
from bleepstore.s3.content_range import (
    CONTENT_RANGE,
    check_content_range,
    check_received_range,
    check_start_of_part,
)
from bleepstore.s3.headers.encryption_headers import encryption_headers, key_of_upload
from bleepstore.storage import BlobMissing

MAX_PARTS = 10_000


def part_number(x: Exchange) -> int:
    """The ``partNumber`` of a request. Raises S3Error InvalidArgument."""
    message = f"Part number must be an integer between 1 and {MAX_PARTS}, inclusive"
    return integer(x.query.get("partNumber", ""), "partNumber", 1, MAX_PARTS, message)


def pending_upload(x: Exchange) -> UploadRecord:
    """The upload of a request, if it is not completed. Raises S3Error NoSuchUpload."""
    if x.upload is None or x.upload.completed is not None:
        raise S3Error("NoSuchUpload", UploadId=x.query.get("uploadId", ""))
    return x.upload


async def upload_part(x: Exchange) -> Reply:
    bucket = x.loaded_bucket
    upload = pending_upload(x)
    number = part_number(x)
    reject_unsupported_headers(x.headers, x.services.settings)
    content_range = x.headers.get(CONTENT_RANGE)
    if content_range:
        check_content_range(content_range, x.body.length, part=number)
        await check_start_of_part(content_range, x.services.metadata, upload, number)
    algorithm = _check_algorithm(x, upload)
    try:
        received = await x.services.objects.receive(
            x.body,
            NewPart(bucket, upload, number, key_of_upload(x, upload)),
            algorithm=algorithm,
            default=upload.algorithm is None,
        )
        if content_range:
            await check_received_range(content_range, received, part=number)
        if may_have_changed(x):
            await authorize_received(x, received, lambda: _check_pending(x))
        checksum = received.checksum
        if received.default is not None:
            checksum = Checksum(algorithm=DEFAULT_ALGORITHM, value=received.default)
        command = CommitPart(
            id=x.services.new_id(),
            at=x.services.clock(),
            bucket=bucket.id,
            key=upload.key,
            upload=upload.id,
            number=number,
            content=received.content,
            etag=received.md5,
            checksum=checksum,
        )
        committed = await received.commit(command, x.sender)
    except BlobMissing as fault:  # the upload no longer exists upstream
        raise S3Error("NoSuchUpload", UploadId=upload.id) from fault
    headers = encryption_headers(x, upload.properties.attributes.encryption)
    headers["etag"] = f'"{committed.etag}"'
    if received.checksum is not None:
        headers[ALGORITHMS[received.checksum.algorithm].header] = received.checksum.value
    return Reply(headers=headers)


async def _check_pending(x: Exchange) -> None:
    pending_upload(x)


def _check_algorithm(x: Exchange, upload: UploadRecord) -> str:
    """The checksum algorithm for a part that declares none. Raises S3Error InvalidRequest."""
    declared = declared_algorithm(x.headers)
    expected = upload.algorithm
    if expected is None:
        return DEFAULT_ALGORITHM
    if declared != expected and (declared is not None or upload.checksum_type == COMPOSITE):
        raise S3Error(
            "InvalidRequest",
            f"Checksum Type mismatch occurred, expected checksum Type: {expected.lower()}, "
            f"actual checksum Type: {declared.lower() if declared else 'null'}",
        )
    return expected
