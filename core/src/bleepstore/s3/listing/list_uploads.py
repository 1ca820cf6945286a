"""ListMultipartUploads.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListMultipartUploads.html
"""

from __future__ import annotations

from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.s3.documents import document
from bleepstore.s3.listing.list_objects import common_prefixes
from bleepstore.s3.listing.paging import at_its_turn, initiator_element, name_writer, owner_element, page_size
from bleepstore.xml.shapes import ListMultipartUploadsResult, MultipartUpload


async def list_multipart_uploads(x: Exchange) -> Reply:
    """List the pending uploads. Pages are continued with ``key-marker`` and ``upload-id-marker``."""
    query = x.query
    write = name_writer(query, str)  # the document stays well-formed
    limit = page_size(query, "max-uploads")
    prefix = query.get("prefix", "")
    delimiter = query.get("delimiter", "")
    key_marker = query.get("key-marker", "")
    # Without a key marker the upload marker is ignored, as on AWS.
    upload_marker = query.get("upload-id-marker", "") if key_marker else ""
    page = await x.services.metadata.list_uploads(
        x.loaded_bucket.id, prefix=prefix, delimiter=delimiter, after=(key_marker, upload_marker), limit=limit
    )
    await at_its_turn(page)
    truncated = page.truncated and limit > 0
    last = page.entries[-1] if truncated else None
    return document(
        ListMultipartUploadsResult(
            bucket=x.loaded_bucket.name,
            key_marker=write(key_marker),
            upload_id_marker=query.get("upload-id-marker", ""),
            next_key_marker=None if last is None else write(last if isinstance(last, str) else last.key),
            prefix=write(prefix),
            delimiter=write(delimiter) if delimiter else None,
            next_upload_id_marker=None if last is None or isinstance(last, str) else last.id,
            max_uploads=limit,
            is_truncated=truncated,
            uploads=tuple(
                MultipartUpload(
                    upload_id=entry.id,
                    key=write(entry.key),
                    initiated=iso_time(entry.created),
                    storage_class=entry.properties.attributes.storage_class,
                    owner=owner_element(x, entry.properties.owner),
                    initiator=initiator_element(x, entry.initiator),
                    checksum_algorithm=entry.algorithm,
                    checksum_type=entry.checksum_type,
                )
                for entry in page.entries
                if not isinstance(entry, str)
            ),
            common_prefixes=common_prefixes(page, write),
            encoding_type=query.get("encoding-type") or None,
        )
    )
