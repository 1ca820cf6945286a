"""GetObjectAttributes.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectAttributes.html
"""

from __future__ import annotations

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import http_date
from bleepstore.metadata import Checksum as ObjectChecksum
from bleepstore.metadata import ObjectRecord
from bleepstore.objects.checksums import COMPOSITE
from bleepstore.s3.arguments import MAX_INTEGER, integer
from bleepstore.s3.authorization import authorize_again
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.documents import document
from bleepstore.s3.headers.checksum_headers import checksum_fields
from bleepstore.s3.headers.encryption_headers import key_of_read
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.listing.paging import PAGE
from bleepstore.storage import BlobMissing
from bleepstore.xml.shapes import (
    Checksum,
    GetObjectAttributesParts,
    GetObjectAttributesResponse,
    ObjectPart,
)

NAMES = ("ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize")
HEADER = "x-amz-object-attributes"
MAX_ATTEMPTS = 4


async def get_object_attributes(x: Exchange) -> Reply:
    for _ in range(MAX_ATTEMPTS):
        try:
            return await _attributes(x)
        except BlobMissing:
            await authorize_again(x)
    raise S3Error("SlowDown")


async def _attributes(x: Exchange) -> Reply:
    record = x.loaded_object
    requested = _requested(x)
    key_of_read(x, record)
    attributes = record.properties.attributes
    checksum = attributes.checksum
    reply = document(
        GetObjectAttributesResponse(
            e_tag=record.etag if "ETag" in requested else None,
            checksum=_checksum(checksum) if "Checksum" in requested and checksum is not None else None,
            object_parts=await _parts(x, record) if "ObjectParts" in requested else None,
            storage_class=attributes.storage_class if "StorageClass" in requested else None,
            object_size=record.size if "ObjectSize" in requested else None,
        )
    )
    reply.headers["last-modified"] = http_date(record.modified)
    reply.headers |= read_version(x, record)
    return reply


def _requested(x: Exchange) -> set[str]:
    header = x.headers.get(HEADER)
    if not header:
        raise S3Error(
            "InvalidRequest",
            f"The {HEADER} header specifying the attributes to be retrieved is either missing or empty",
        )
    requested = {name.strip() for name in header.split(",")}
    for name in requested.difference(NAMES):
        raise invalid_argument("Invalid attribute name specified.", HEADER, name)
    return requested


def _checksum(checksum: ObjectChecksum) -> Checksum:
    # The number of parts after a COMPOSITE value is in the headers only.
    bare = ObjectChecksum(
        algorithm=checksum.algorithm, value=checksum.value.partition("-")[0], type=checksum.type
    )
    return Checksum(checksum_type=checksum.type, **checksum_fields(bare))


async def _parts(x: Exchange, record: ObjectRecord) -> GetObjectAttributesParts | None:
    if not record.parts and not follows_minio(x):
        return None
    limit = min(_number(x, "x-amz-max-parts", PAGE), PAGE)
    marker = _number(x, "x-amz-part-number-marker", 0)
    if not record.parts:
        return _single_part(record, marker, limit)
    assert record.segments is not None
    checksum = record.properties.attributes.checksum
    parts = await x.services.metadata.parts(record.segments, after=marker, limit=limit + 1)
    if not parts and not await x.services.metadata.parts(record.segments, limit=1):
        raise BlobMissing(record.key)  # the object was replaced or rekeyed, and has another list of parts
    page = parts[:limit]
    return GetObjectAttributesParts(
        total_parts_count=record.parts,
        part_number_marker=marker,
        next_part_number_marker=page[-1].number if page else 0,
        max_parts=limit,
        is_truncated=len(parts) > limit > 0,
        # As on AWS, parts are listed only if they have their own checksums. Otherwise only their number is
        # returned. MinIO always lists them.
        parts=tuple(
            ObjectPart(part_number=part.number, size=part.size, **checksum_fields(part.checksum))
            for part in page
            if follows_minio(x) or (checksum is not None and checksum.type == COMPOSITE)
        ),
    )


def _single_part(record: ObjectRecord, marker: int, limit: int) -> GetObjectAttributesParts:
    """MinIO describes an object that was uploaded in one request as one part."""
    parts = (ObjectPart(part_number=1, size=record.size),)
    page = parts[marker : marker + limit]
    return GetObjectAttributesParts(
        total_parts_count=1,
        part_number_marker=marker,
        next_part_number_marker=len(page),
        max_parts=limit,
        is_truncated=False,
        parts=page,
    )


def _number(x: Exchange, header: str, default: int) -> int:
    message = f"Provided {header} not an integer or within integer range"
    return integer(x.headers.get(header) or str(default), header, 0, MAX_INTEGER, message)
