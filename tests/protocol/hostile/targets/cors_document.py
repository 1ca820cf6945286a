"""CORS: what is taken comes back as it was put, and decides about any preflight.

The input is a line with Origin, method and headers of a preflight, separated by tabs, and the document.
"""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any

from bleepstore import xml
from bleepstore.access import ANONYMOUS, Authentication
from bleepstore.errors import S3Error
from bleepstore.exchange import Load
from bleepstore.http.headers import is_header
from bleepstore.s3.bucket.cors import CORS
from bleepstore.s3.headers.cors_headers import preflight
from bleepstore.settings import Settings
from bleepstore.xml.shapes import CORSConfiguration

from tests.protocol.hostile.exchanges import NOW, exchange, run
from tests.protocol.hostile.harness import check_error

WORDS = (
    *(
        b"<CORSConfiguration>",
        b"<CORSRule>",
        b"</CORSRule>",
        b"<AllowedOrigin>",
        b"</AllowedOrigin>",
        b"<AllowedMethod>GET</AllowedMethod>",
    ),
    *(
        b"<AllowedHeader>*</AllowedHeader>",
        b"<ExposeHeader>ETag</ExposeHeader>",
        b"<MaxAgeSeconds>60</MaxAgeSeconds>",
        b"<ID>a</ID>",
    ),
    *(b"http://*.example.com", b"https://a", b"x-amz-meta-a, content-type"),
)
LOOP = asyncio.new_event_loop()


class Bucket:
    """A bucket, and the body of a request about it."""

    name = "b"
    id = 1
    owner = "o"
    iam_seq = 1
    may_miss_revocations = False

    def __init__(self, body: bytes) -> None:
        self.length = len(body)
        self.documents: set[str] = set()
        self.stored = b""
        self._body = body

    async def bucket(self, name: str) -> Bucket:
        return self

    async def bucket_document(self, bucket: int, name: str) -> bytes:
        return self.stored

    async def apply(self, command: Any) -> None:
        self.documents = {command.name}
        self.stored = command.body

    async def read(self, limit: int) -> bytes:
        return self._body


def check(data: bytes) -> None:
    """Check one document, and one preflight by its rules."""
    first, _, body = data.partition(b"\n")
    origin, method, names = (*first.decode("latin-1").split("\t"), "", "", "")[:3]
    bucket: Any = Bucket(body)
    fields = [
        ("origin", origin),
        ("access-control-request-method", method),
        ("access-control-request-headers", names),
    ]
    x = exchange("GET", "/b", [(n, v) for n, v in fields if is_header(n, v)])
    x.services = SimpleNamespace(  # type: ignore[assignment]
        metadata=bucket, settings=Settings(), new_id=lambda: "0" * 32, clock=lambda: NOW, dialect=None
    )
    # Who may put rules is not asked here.
    x.operation = SimpleNamespace(name="PutBucketCors", loads=Load.NOTHING, per_key=True)  # type: ignore[assignment]
    x.authentication = Authentication(identity=ANONYMOUS)
    x.body = bucket
    x.bucket = bucket
    x.bucket_name = "b"
    x.now = NOW
    LOOP.run_until_complete(CORS.put(x))  # it has a timeout
    stored = run(CORS.get(x)).body
    assert isinstance(stored, bytes)
    assert xml.read(CORSConfiguration, stored) == xml.read(CORSConfiguration, body)
    try:
        reply = run(preflight(x))
    except S3Error as error:
        check_error(error)
        return
    assert all(is_header(name, value) for name, value in reply.headers.items())
    "".join(reply.headers.values()).encode("latin-1")
    assert reply.headers["access-control-allow-origin"] in ("*", x.headers["origin"])
