"""Sends the thumbnail of an object. The server stores none.

The browser keeps a thumbnail with the ETag of its object, and asks before each use. The question is a
conditional GetObject with the visitor's keys, so the next person at this browser needs permission too.
Authority: https://www.rfc-editor.org/rfc/rfc9111#section-5.2.2.4
"""

from __future__ import annotations

from bleepstore.client import ClientError
from starlette.responses import PlainTextResponse, Response

from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.converters.pool import ConverterPool
from bleepstore_console.visitor import Visitor, screen

EXTENSIONS = (".jpg", ".jpeg", ".jpe", ".jfif", ".png", ".apng", ".gif", ".webp")
MAX_SIZE = 64 * 1024 * 1024
"""Bytes of an object."""
REVALIDATED = {"cache-control": "private, no-cache", "vary": "Cookie"}
REMEMBERED = {"cache-control": "private, max-age=3600", "vary": "Cookie"}
"""Browsers cache a refusal, so that an unusable picture is not decoded again for each page of a session."""


def has_thumbnail(key: str, size: int) -> bool:
    """Whether a page should ask for a thumbnail. The content decides whether it gets one."""
    return 0 < size <= MAX_SIZE and key.lower().endswith(EXTENSIONS)


def thumbnail_pool() -> ConverterPool:
    return ConverterPool("bleepstore_console.thumbnails.pictures", "make thumbnails")


async def thumbnail(visitor: Visitor) -> Response:
    """Send a thumbnail. Errors are plain text, because a grid can cause hundreds and shows none of them."""
    try:
        return await _thumbnail(visitor)
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return PlainTextResponse(error.message, error.status)


async def _thumbnail(visitor: Visitor) -> Response:
    query = visitor.query
    cached = visitor.request.headers.get("if-none-match")
    condition = {"if-none-match": cached} if cached else {}
    pool: ConverterPool = visitor.request.app.state.thumbnails
    reply = await visitor.client.get_object(visitor.bucket, query.get("key", ""), None, condition)
    async with reply:
        etag = reply.headers.get("etag", "")
        length = reply.headers.get("content-length", "")
        headers = REVALIDATED | ({"etag": etag} if etag else {})
        if reply.status == 304:
            return Response(status_code=304, headers=headers)
        fits = length.isdecimal() and 0 < int(length) <= MAX_SIZE
        picture = await pool.convert(visitor.session.person, reply, int(length)) if fits else None
    if picture is None:
        names_content = query.get("etag", "").strip('"') == etag.strip('"') != ""
        message = "This object has no thumbnail: it is too large, damaged, or not JPEG, PNG, GIF or WebP."
        return PlainTextResponse(message, 422, REMEMBERED if names_content else None)
    return Response(picture, 200, headers, "image/png" if picture.startswith(b"\x89PNG") else "image/jpeg")


routes = [screen("/buckets/{bucket}/thumbnail", thumbnail)]
