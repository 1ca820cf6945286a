"""Copies an object that is too large for CopyObject, by ranges on the server.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from typing import NamedTuple
from urllib.parse import quote, urlencode

from bleepstore.client import Client, ClientError, Object, Part

from bleepstore_console.objects.object_properties import Properties, get_tags

MAX_COPY = 5 * 1024**3
"""Maximum size of an object that S3 copies with one request."""
PART_SIZE = 1024**3
"""Bytes of a part. The largest object of S3, 5 TB, has fewer than the maximum of 10,000 parts."""
DIRECTIVE = "x-amz-metadata-directive"
SOURCE_CONDITION = "x-amz-copy-source-if-match"
TARGET_CONDITIONS = ("if-match", "if-none-match")


class Location(NamedTuple):
    """The name of an object or a folder."""

    bucket: str
    key: str

    @property
    def path(self) -> str:
        return f"/{self.bucket}/{self.key}"


class Source(NamedTuple):
    """An object that is copied."""

    bucket: str
    object: Object
    version: str | None = None
    """The id is set only if the version is not the latest, because it needs further permissions."""

    @property
    def location(self) -> Location:
        return Location(self.bucket, self.object.key)

    def headers(self) -> dict[str, str]:
        """The request headers that name the object, unless it has changed."""
        version = f"?versionId={quote(self.version, safe='')}" if self.version else ""
        name = quote(self.location.path, safe="/-._~") + version
        return {"x-amz-copy-source": name, SOURCE_CONDITION: f'"{self.object.etag}"'}


def needs_parts(source: Source) -> bool:
    return source.object.size > MAX_COPY


async def copy_in_parts(
    client: Client,
    source: Source,
    target: Location,
    headers: Mapping[str, str],
    before_part: Callable[[], None],
) -> None:
    """Copy an object with its metadata and tags. ``headers``: as for CopyObject, without the source.

    The parts of a failed copy are removed. Raises ClientError, for example if the person may not read the
    tags.
    ``before_part`` can raise an error to stop the copy.
    """
    condition = {name: text for name, text in headers.items() if name in TARGET_CONDITIONS}
    properties = {name: text for name, text in headers.items() if name not in (DIRECTIVE, *condition)}
    if headers.get(DIRECTIVE) != "REPLACE":
        properties |= Properties(source.object).metadata_headers()
    if tags := await get_tags(client, *source.location, source.version):
        properties["x-amz-tagging"] = urlencode(tags, quote_via=quote)
    upload = await client.create_upload(*target, properties)
    try:
        parts = []
        for start in range(0, source.object.size, PART_SIZE):
            before_part()
            parts.append(await _copy_part(client, source, target, upload, start))
        await client.complete_upload(*target, upload, parts, condition)
    except BaseException:
        with contextlib.suppress(ClientError):
            await client.abort_upload(*target, upload)
        raise


async def _copy_part(client: Client, source: Source, target: Location, upload: str, start: int) -> Part:
    number = start // PART_SIZE + 1
    end = min(start + PART_SIZE, source.object.size)
    headers = {**source.headers(), "x-amz-copy-source-range": f"bytes={start}-{end - 1}"}
    query = {"partNumber": str(number), "uploadId": upload}
    root = await client.document("PUT", target.path, query, headers=headers)
    return Part(number=number, etag=(root.findtext("{*}ETag") or "").strip('"'), size=end - start)
