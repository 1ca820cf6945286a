"""Sends the content of objects: to show it in a page, or as a download. Nothing in it can run."""

from __future__ import annotations

from collections.abc import AsyncIterator
from urllib.parse import quote

from bleepstore.client import ClientError, Reply
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from bleepstore_console.objects.content_types import GZIP, PDF, TEXT, charset, essence, kind_of
from bleepstore_console.snapshot_calls import snapshot_header
from bleepstore_console.visitor import Visitor, screen

PASSED_ON = ("content-length", "content-range", "content-encoding", "accept-ranges", "etag", "last-modified")
ASKED = ("range", "if-range", "if-none-match", "if-modified-since")
NOTHING = "default-src 'none'; form-action 'none'; base-uri 'none'; frame-ancestors 'self'"
SANDBOX = f"sandbox; {NOTHING}; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'"


class ObjectResponse(StreamingResponse):
    """Passes on the content of an object, and ends the call of the server if the browser leaves."""

    def __init__(
        self, reply: Reply, pieces: AsyncIterator[bytes], headers: dict[str, str], media_type: str
    ) -> None:
        super().__init__(pieces, reply.status, headers, media_type)
        self._reply = reply

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async with self._reply:
            await super().__call__(scope, receive, send)


async def content(visitor: Visitor) -> Response:
    """The bytes of an object. A browser gets them only with a type that it shows without running anything.

    ``as``: one of these types, if the object's own is missing or wrong. ``snapshot``: read from this one.
    """
    bucket = visitor.bucket
    key = visitor.query.get("key", "")
    if not key:  # the server would answer with a list of the bucket
        raise ClientError(400, "InvalidArgument", "The address of this page has no object.")
    headers = {name: visitor.request.headers[name] for name in ASKED if name in visitor.request.headers}
    if "snapshot" in visitor.query:
        headers |= snapshot_header(visitor, visitor.query["snapshot"])
    version = {"versionId": visitor.query["version"]} if visitor.query.get("version") else {}
    reply = await visitor.client.request(visitor.request.method, f"/{bucket}/{key}", version, headers)
    # Starlette writes latin-1, and the content encoding is any text of a client.
    sent = {
        name: reply.headers[name].encode().decode("latin-1") for name in PASSED_ON if name in reply.headers
    }
    pieces = aiter(reply)
    if sent.get("content-encoding", "").lower() == "gzip" and reply.status == 200:
        try:
            start = await anext(pieces, b"")
        except BaseException:
            await reply.aclose()
            raise
        pieces = _joined(start, pieces)
        if not start.startswith(GZIP):  # browsers store nothing if the encoding is wrong
            del sent["content-encoding"]
    asked = visitor.query.get("as") or reply.headers.get("content-type", "")
    shown = None if "download" in visitor.query else shown_type(asked)
    if shown is None:
        sent["content-disposition"] = attachment(file_name(key) or bucket)
    # Chrome does not show a PDF in a sandbox.
    sent["content-security-policy"] = NOTHING if shown == PDF else SANDBOX
    return ObjectResponse(reply, pieces, sent, shown or "application/octet-stream")


async def _joined(start: bytes, pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    yield start
    async for piece in pieces:
        yield piece


def shown_type(content_type: str) -> str | None:
    """The type with which a browser may get content to show it; ``None`` if it may only store it."""
    if essence(content_type) == TEXT:
        return f"{TEXT}; charset={charset(content_type)}"
    return essence(content_type) if kind_of(content_type) else None


def attachment(name: str) -> str:
    """The Content-Disposition of a download."""
    return f"attachment; filename*=UTF-8''{quote(name, safe='')}"


def file_name(key: str) -> str:
    """The last part of a key."""
    return key.rstrip("/").rpartition("/")[2]


routes = [screen("/buckets/{bucket}/file", content)]
