"""UploadPartCopy: creates a part from a range of an object.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html
"""

from __future__ import annotations

from bleepstore.exchange import CopySource, Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.http.object_headers import reject_unsupported_headers
from bleepstore.http.ranges import Span, parse_copy_range
from bleepstore.metadata.commands import CopyPart
from bleepstore.objects.derived_commands import commit_of_part_copy
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewPart
from bleepstore.s3.authorization import authorize_received, load_source, may_have_changed
from bleepstore.s3.copy_operations import check_size, copy_reply, read_source, source_state
from bleepstore.s3.documents import document
from bleepstore.s3.headers.checksum_headers import checksum_fields
from bleepstore.s3.headers.encryption_headers import encryption_headers, key_of_upload
from bleepstore.s3.upload.part import part_number, pending_upload
from bleepstore.xml.shapes import CopyPartResult


async def upload_part_copy(x: Exchange) -> Reply:
    reject_unsupported_headers(x.headers, x.services.settings)
    headers = encryption_headers(x, pending_upload(x).properties.attributes.encryption)
    reply = await copy_reply(x, _copy_part)
    reply.headers |= headers
    return reply


async def _copy_part(x: Exchange, source: CopySource) -> Reply:
    bucket = x.loaded_bucket
    upload = pending_upload(x)
    record = source.object
    target = NewPart(bucket, upload, part_number(x), key_of_upload(x, upload))
    header = x.headers.get("x-amz-copy-source-range")
    span = Span(0, record.size) if header is None else parse_copy_range(header, record.size)
    check_size(span.length)
    etag, checksum, received = await read_source(
        x, record, span, target, upload.algorithm or DEFAULT_ALGORITHM
    )
    if may_have_changed(x):  # reading a large source takes minutes
        await authorize_received(x, received, lambda: load_source(x))
    command = CopyPart(
        **x.services.stamp(),
        bucket=bucket.id,
        key=upload.key,
        upload=upload.id,
        number=target.number,
        source=source_state(source),
        start=span.start,
        length=span.length,
        etag=etag,
        checksum=checksum,
    )
    if received is None:
        committed = await x.services.objects.copy_part(record, bucket, upload, command)
    else:
        committed = await received.commit(commit_of_part_copy(command, received.content))
    shown = checksum if upload.algorithm is not None else None
    return document(
        CopyPartResult(
            e_tag=f'"{committed.etag}"', last_modified=iso_time(committed.modified), **checksum_fields(shown)
        )
    )
