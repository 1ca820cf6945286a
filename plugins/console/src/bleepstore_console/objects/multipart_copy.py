"""Copies an object that is too large for CopyObject, by ranges on the server.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from urllib.parse import quote, urlencode

from bleepstore.client import Client, ClientError, Object, Part

from bleepstore_console.objects.object_properties import Properties, get_tags

PART_SIZE = 1024**3
"""Bytes of a part. The largest object of S3, 5 TB, has fewer than the maximum of 10,000 parts."""
DIRECTIVE = "x-amz-metadata-directive"
SOURCE_CONDITION = "x-amz-copy-source-if-match"
TARGET_CONDITION = "if-none-match"


async def copy_in_parts(
    client: Client, bucket: str, source: Object, key: str, headers: Mapping[str, str]
) -> None:
    """Copy an object with its metadata and tags. ``headers``: as for CopyObject.

    Raises ClientError, also if the person may not read the tags. The parts of a failed copy are removed.
    """
    properties = {
        name: text
        for name, text in headers.items()
        if name not in (DIRECTIVE, SOURCE_CONDITION, TARGET_CONDITION)
    }
    if headers.get(DIRECTIVE) != "REPLACE":
        properties |= Properties(source).metadata_headers()
    if tags := await get_tags(client, bucket, source.key):
        properties["x-amz-tagging"] = urlencode(tags, quote_via=quote)
    condition = {name: text for name, text in headers.items() if name == TARGET_CONDITION}
    upload = await client.create_upload(bucket, key, properties)
    try:
        parts = [
            await _copy_part(client, bucket, source, key, upload, start)
            for start in range(0, source.size, PART_SIZE)
        ]
        await client.complete_upload(bucket, key, upload, parts, condition)
    except BaseException:
        with contextlib.suppress(ClientError):
            await client.abort_upload(bucket, key, upload)
        raise


async def _copy_part(client: Client, bucket: str, source: Object, key: str, upload: str, start: int) -> Part:
    number, end = start // PART_SIZE + 1, min(start + PART_SIZE, source.size)
    headers = {
        "x-amz-copy-source": quote(f"/{bucket}/{source.key}", safe="/-._~"),
        "x-amz-copy-source-range": f"bytes={start}-{end - 1}",
        SOURCE_CONDITION: f'"{source.etag}"',
    }
    query = {"partNumber": str(number), "uploadId": upload}
    root = await client.document("PUT", f"/{bucket}/{key}", query, headers=headers)
    return Part(number=number, etag=(root.findtext("{*}ETag") or "").strip('"'), size=end - start)
