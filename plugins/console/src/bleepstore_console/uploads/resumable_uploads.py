"""Uploads of large files in parts. They continue after a lost connection, and after the page was left.

All state is in the multipart upload: its key, its parts, and the date and size of the file in the metadata of
the future object. If the same file is uploaded again to the same place, only the missing parts are sent.

Another file can have the same name, size and date. So the script compares each stored part with its file, by
the checksum CRC64NVME, and names the ETags of all parts at the end. Unlike an ETag, the checksum does not
depend on encryption: https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity.html
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from bleepstore.client import Client, ClientError, Object, Part, Upload
from starlette.responses import HTMLResponse, JSONResponse, RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.file_dates import DATE
from bleepstore_console.rendering import address, render
from bleepstore_console.request_body import receive
from bleepstore_console.uploads.sent_files import (
    EXISTS,
    choose_target,
    date_of,
    exact_target,
    existing,
    may_be_same,
    object_headers,
)
from bleepstore_console.visitor import Visitor, screen

MIB = 1024 * 1024
MIN_PART_SIZE = 8 * MIB
MAX_PARTS = 10_000
SIZE = "file-size"
"""Metadata with the size of the whole file."""
META = "x-amz-meta-"
CHECKSUM = "x-amz-checksum-"
MAX_SHOWN = 20
MAX_ETAGS = MIB
"""Bytes of the ETags of all parts, as JSON."""
_NUMBER = re.compile(r"[0-9]{1,18}")
_DATE = re.compile(r"-?[0-9]{1,18}(\.[0-9]{1,18})?")


@dataclass(frozen=True)
class Unfinished:
    """An upload of a file that is not complete."""

    key: str
    id: str
    begun: datetime | None
    size: int
    date: str
    """The date in the format of the object's metadata."""
    parts: Mapping[int, Part]
    """The complete parts by number."""

    @property
    def sent(self) -> int:
        """The number of stored bytes."""
        return sum(part.size for part in self.parts.values())

    @property
    def modified(self) -> int:
        """The date of the file in milliseconds since 1970, as browsers have it."""
        return round(float(self.date) * 1000)


def part_size(size: int) -> int:
    """The size of all parts except the last, for a file of this size."""
    return max(MIN_PART_SIZE, -(-size // MAX_PARTS // MIB) * MIB)


def expected_parts(size: int) -> dict[int, int]:
    """The size of each part, by number."""
    each = part_size(size)
    return {at // each + 1: min(each, size - at) for at in range(0, size, each)}


async def unfinished(client: Client, bucket: str, prefix: str, key: str | None = None) -> list[Unfinished]:
    """Uploads below a prefix, or of one key, that can be continued. The latest is the first.

    Only BleepStore returns the metadata of uploads. On other servers, no upload can be continued.
    """
    uploads: list[Upload] = []
    with suppress_error(403):
        uploads = await client.list_uploads(bucket, prefix)
    found: list[Unfinished] = []
    for upload in sorted(uploads, key=lambda upload: str(upload.begun), reverse=True):
        if key in (None, upload.key) and len(found) < MAX_SHOWN:
            with contextlib.suppress(ClientError):  # it has just ended, or belongs to another user
                found += await _continuable(client, bucket, upload)
    return found


async def _continuable(client: Client, bucket: str, upload: Upload) -> Sequence[Unfinished]:
    """The state of an upload, if the console has begun it."""
    query = {"uploadId": upload.id, "max-parts": "1"}
    async with await client.request("GET", f"/{bucket}/{upload.key}", query) as reply:
        date = reply.headers.get(META + DATE, "")
        size = reply.headers.get(META + SIZE, "")
    if not _DATE.fullmatch(date) or not _NUMBER.fullmatch(size):  # any client can write metadata
        return ()
    parts = await _stored_parts(client, bucket, upload.key, upload.id, int(size))
    return (Unfinished(upload.key, upload.id, upload.begun, int(size), date, parts),)


async def _stored_parts(client: Client, bucket: str, key: str, upload: str, size: int) -> dict[int, Part]:
    """The complete parts of a file, by number."""
    expected = expected_parts(size)
    parts = await client.list_parts(bucket, key, upload)
    return {part.number: part for part in parts if part.size == expected.get(part.number)}


async def show(visitor: Visitor) -> Response:
    """The unfinished uploads of a folder, as a page or as the part of a page."""
    bucket = visitor.bucket
    prefix = visitor.query.get("prefix", "")
    values = {
        "bucket": bucket,
        "prefix": prefix,
        "uploads": await unfinished(visitor.client, bucket, prefix),
    }
    if "part" in visitor.query:
        return HTMLResponse(render("uploads/unfinished_uploads.html", **values))
    return await visitor.page("uploads/uploads.html", **values)


def _file(visitor: Visitor) -> tuple[int, str]:
    """The size and the date of the file in the query."""
    size = visitor.query.get("size", "")
    date = date_of(visitor)
    if not _NUMBER.fullmatch(size) or date is None:
        raise ClientError(400, "InvalidArgument", "The query needs the size and the date of the file.")
    return int(size), date


async def begin(visitor: Visitor) -> Response:
    """Begin the upload of a file, or continue it. Returns its id and the stored parts.

    The reply has ``key`` if the file gets another key.
    If the object may be this file, the reply has only ``existing``, the checksum of the object.
    """
    bucket = visitor.bucket
    key = visitor.query.get("key", "")
    size, date = _file(visitor)
    target = await choose_target(visitor, bucket, key, {f"{CHECKSUM}mode": "ENABLED"})
    if found := target.found:
        checksum = found.headers.get(f"{CHECKSUM}crc64nvme")
        if checksum and may_be_same(found, size, date):
            return JSONResponse({"existing": checksum})
        raise target.name_is_taken()
    key, changes = target.key, {} if target.key == key else {"key": target.key}
    for upload in await unfinished(visitor.client, bucket, key, key):
        if (upload.size, upload.date) == (size, date):
            return _plan(upload.id, size, upload.parts, changes)
    headers = object_headers(visitor, key) | {META + SIZE: str(size)}
    if visitor.server.is_bleepstore:  # it computes this checksum anyway, and lists it only on request
        headers[f"{CHECKSUM}algorithm"] = "CRC64NVME"
    return _plan(await visitor.client.create_upload(bucket, key, headers), size, {}, changes)


def _plan(upload: str, size: int, parts: Mapping[int, Part], changes: Mapping[str, str]) -> Response:
    """The reply that tells a script the part size and the stored parts.

    Parts without a checksum cannot be compared, so they are sent again.
    """
    stored = {
        number: {"etag": part.etag, "checksum": part.crc64nvme}
        for number, part in parts.items()
        if part.crc64nvme
    }
    return JSONResponse({"upload": upload, "part_size": part_size(size), "stored_parts": stored, **changes})


async def put_part(visitor: Visitor) -> Response:
    """Store a part. Returns its ETag."""
    bucket = visitor.bucket
    query = visitor.query
    number = query.get("number", "")
    if not _NUMBER.fullmatch(number):
        raise ClientError(400, "InvalidArgument", "The query needs the number of the part.")

    async def store(body: AsyncIterator[bytes], length: int) -> Response:
        part = await visitor.client.put_part(
            bucket, query.get("key", ""), query.get("upload", ""), int(number), body, length=length
        )
        return JSONResponse({"etag": part.etag})

    return await receive(visitor.request, store)


async def complete(visitor: Visitor) -> Response:
    """Create the object from the parts that the script has sent or compared."""
    bucket = visitor.bucket
    query = visitor.query
    key = query.get("key", "")
    upload = query.get("upload", "")
    size, _ = _file(visitor)
    parts = await _sent_parts(visitor, size)
    if len(parts) != len(expected_parts(size)):
        raise ClientError(409, "IncompleteUpload", "Some parts of the file are missing. Upload it again.")
    target = await exact_target(visitor, bucket, key)
    try:
        await visitor.client.complete_upload(bucket, key, upload, parts.values(), headers=target.condition)
    except ClientError as error:
        if error.code == "InvalidPart":
            message = "Another upload of a file with this name has replaced a part. Upload it again."
            raise ClientError(error.status, error.code, message) from error
        # The reply to the first request may have been lost, and not all servers repeat it.
        if error.status != 404 or not _consists_of(await existing(visitor, bucket, key), parts):
            raise target.name_is_taken() if error.status == EXISTS else error from None
    return Response(status_code=204)


def _consists_of(found: Object | None, parts: Mapping[int, Part]) -> bool:
    """Whether the ETag of an object is the MD5 of the ETags of these parts."""
    try:
        etags = b"".join(bytes.fromhex(part.etag) for part in parts.values())
    except ValueError:
        return False
    expected = f"{hashlib.md5(etags, usedforsecurity=False).hexdigest()}-{len(parts)}"
    return found is not None and found.etag == expected


async def _sent_parts(visitor: Visitor, size: int) -> dict[int, Part]:
    """The parts in the body, in their order. It has the ETags by number, as JSON."""
    length = visitor.request.headers.get("content-length", "")
    etags = None
    if length.isdecimal() and len(length) < 15 and int(length) <= MAX_ETAGS:
        with contextlib.suppress(ValueError, RecursionError):
            etags = json.loads(await visitor.request.body())
    if not isinstance(etags, dict) or not all(
        isinstance(tag, str) and tag.isascii() for tag in etags.values()
    ):
        raise ClientError(400, "InvalidArgument", "The body needs the ETags of the parts.")
    return {
        number: Part(number=number, etag=etags[str(number)])
        for number in expected_parts(size)
        if str(number) in etags
    }


async def discard(visitor: Visitor) -> Response:
    """Remove an upload and its parts."""
    bucket = visitor.bucket
    query = visitor.query
    with suppress_error(404):
        await visitor.client.abort_upload(bucket, query.get("key", ""), query.get("upload", ""))
    if visitor.wants_data():
        return Response(status_code=204)
    return RedirectResponse(address(f"/buckets/{bucket}", prefix=query.get("prefix")), 303)


async def ready(_: Visitor) -> Response:
    """Confirm that the console is reachable.

    Scripts ask this after a lost connection, before they send a part again.
    """
    return Response(status_code=204)


routes = [
    screen("/uploads/ready", ready),
    screen("/buckets/{bucket}/uploads", show),
    screen("/buckets/{bucket}/uploads", begin, methods=["POST"]),
    screen("/buckets/{bucket}/uploads/part", put_part, methods=["PUT"]),
    screen("/buckets/{bucket}/uploads/complete", complete, methods=["POST"]),
    screen("/buckets/{bucket}/uploads/discard", discard, methods=["POST"]),
]
