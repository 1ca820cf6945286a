"""ListParts.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListParts.html
"""

from __future__ import annotations

from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.http.object_headers import metadata_headers
from bleepstore.s3.arguments import MAX_INTEGER, integer
from bleepstore.s3.documents import document
from bleepstore.s3.headers.checksum_headers import checksum_fields
from bleepstore.s3.headers.encryption_headers import key_of_upload
from bleepstore.s3.headers.lifecycle_headers import abort_headers
from bleepstore.s3.listing.paging import SHORT_PAGE, initiator_element, owner_element, page_size
from bleepstore.s3.upload.part import pending_upload
from bleepstore.turns import next_turn
from bleepstore.xml.shapes import ListPartsResult, Part


async def list_parts(x: Exchange) -> Reply:
    """List the parts of an upload. Pages are continued with ``part-number-marker``."""
    upload = pending_upload(x)
    key_of_upload(x, upload, required=False)
    limit = page_size(x.query, "max-parts")
    marker = integer(x.query.get("part-number-marker") or "0", "part-number-marker", 0, MAX_INTEGER)
    parts = await x.services.metadata.parts(upload.segments, after=marker, limit=limit + 1)
    if len(parts) > SHORT_PAGE:
        await next_turn()
    page = parts[:limit]
    truncated = len(parts) > limit > 0
    reply = document(
        ListPartsResult(
            bucket=x.bucket_name,
            key=upload.key,
            upload_id=upload.id,
            part_number_marker=marker,
            next_part_number_marker=page[-1].number if page else 0,
            max_parts=limit,
            is_truncated=truncated,
            parts=tuple(
                Part(
                    part_number=part.number,
                    last_modified=iso_time(part.modified),
                    e_tag=f'"{part.etag}"',
                    size=part.size,
                    **(checksum_fields(part.checksum) if upload.algorithm else {}),
                )
                for part in page
            ),
            initiator=initiator_element(x, upload.initiator),
            owner=owner_element(x, upload.properties.owner),
            storage_class=upload.properties.attributes.storage_class,
            checksum_algorithm=upload.algorithm,
            checksum_type=upload.checksum_type,
        )
    )
    # On S3, nobody can read the metadata of an upload. The console recognizes by it which file was begun.
    reply.headers |= metadata_headers(upload.properties.attributes.metadata)
    reply.headers |= await abort_headers(x, upload.created)
    return reply
