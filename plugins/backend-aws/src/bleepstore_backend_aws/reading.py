"""Reads a span of an object, one piece ahead of the client.

One GetObject with If-Match streams the span. No thread waits for the client: each call reads one piece. If
the connection breaks, for example because the client is slow, another GetObject with the same token fetches
the rest. If a whole object is read, and its ETag is an MD5, the bytes are checked before the last piece is
sent.
"""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import AsyncIterator
from typing import Any

from bleepstore.storage import (
    BackendFailed,
    Blob,
    BlobReader,
    Damaged,
    TokenMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.storage.native import is_rewritten
from bleepstore.turns import shielded

from bleepstore_backend_aws.bucket import AwsBucket
from bleepstore_backend_aws.client import MIB, expecting, token_of
from bleepstore_backend_aws.decompression import as_stored
from bleepstore_backend_aws.encryption import customer_key_out
from bleepstore_backend_aws.faults import ERRORS, kind
from bleepstore_backend_aws.objects import written

PIECE = MIB
"""Bytes of one piece."""
RESUMES = 3
"""Maximum number of connections for one piece."""
_MD5 = re.compile(r"[0-9a-f]{32}")


class AwsReader(BlobReader):
    """A span of one object. :meth:`begin` opens it."""

    def __init__(
        self, backend: AwsBucket, blob: Blob, start: int, length: int | None, key: bytes | None = None
    ) -> None:
        """Prepare a read. ``key`` is the customer's key of SSE-C."""
        self._calls = backend.calls
        self._client = backend.upstream.client
        self._blob = blob
        self._arguments = backend.upstream.at(blob.name) | customer_key_out(key)
        self._arguments |= expecting(blob.token or None)
        self._at = start
        self._end = blob.size if length is None else min(start + length, blob.size)
        self._body: Any = None
        self._first = b""
        is_md5 = backend.honoured.etags and key is None and _MD5.fullmatch(blob.token or "")
        is_whole = (start, self._end) == (0, blob.size)
        self._whole = hashlib.md5(usedforsecurity=False) if is_md5 and is_whole else None
        self._running: asyncio.Future[bytes] | None = None

    async def begin(self) -> AwsReader:
        """Check the token and read the first piece. If the caller is cancelled, the reader closes itself."""
        opening = self._calls.run(self._blob.name, self._open)
        try:
            await shielded(opening)
        except asyncio.CancelledError:
            opening.add_done_callback(self._release_unwanted)
            raise
        return self

    def _release_unwanted(self, opening: asyncio.Future[None]) -> None:
        if not opening.cancelled() and opening.exception() is None:
            self._release()

    def _open(self) -> None:
        try:
            if self._at < self._end:
                self._check_date(self._ask())
                self._first = self._read()
            else:
                answer = as_stored(self._client.head_object, self._arguments)
                self._check(answer, 0, self._blob.size)
                self._check_date(answer)
        except BaseException:
            self._release()
            raise

    def _ask(self) -> dict[str, Any]:
        arguments = dict(self._arguments)
        if (self._at, self._end) != (0, self._blob.size):
            arguments["Range"] = f"bytes={self._at}-{self._end - 1}"
        answer = as_stored(self._client.get_object, arguments)
        self._body = answer["Body"]
        self._check(answer, self._at, self._end)
        if str(answer.get("ServerSideEncryption", "")).startswith("aws:kms"):
            self._whole = None  # the ETag looks like an MD5, but is not one
        return answer

    def _check(self, answer: dict[str, Any], start: int, end: int) -> None:
        """Check that a reply announces the stored bytes ``[start, end)`` of the recorded state."""
        length = answer.get("ContentLength")
        # Some services decompress an object while they send it. This is checked first, because such a reply
        # can also have another ETag.
        if length is None:
            raise Unsupported(
                f"{self._blob.name}: the service sent no Content-Length, so it may have decompressed the "
                "object; add no-transform to the object's Cache-Control in the cloud"
            )
        token = token_of(answer.get("ETag"))
        if self._blob.token and token != self._blob.token:
            raise TokenMismatch(
                f"{self._blob.name}: upstream has changed; expected {self._blob.token}, found {token}"
            )
        # A service or a proxy may ignore Range and send the whole object (RFC 9110, section 14.2).
        size = self._blob.size
        requested = f"bytes {start}-{end - 1}/{size}"
        sent = answer.get("ContentRange", f"bytes 0-{size - 1}/{size}")
        if sent.replace("*", str(size)) != requested:
            raise BackendFailed(f"{self._blob.name}: the service sent {sent} instead of {requested}")
        expected = end - start
        if length != expected:
            raise Damaged(f"{self._blob.name}: the service sent {length} bytes instead of {expected}")

    def _check_date(self, answer: dict[str, Any]) -> None:
        """Raise TokenMismatch if another program wrote the same bytes again, maybe with other metadata."""
        modified = answer.get("LastModified")
        if modified is not None and is_rewritten(self._blob, written(modified, answer)):
            raise TokenMismatch(f"{self._blob.name}: another program has rewritten it with the same bytes")

    def _read(self) -> bytes:
        """Read the next piece. If the connection breaks, open another."""
        want = min(PIECE, self._end - self._at)
        for left in reversed(range(RESUMES)):
            try:
                if self._body is None:
                    self._ask()
                piece = bytes(self._body.read(want))
            except (*ERRORS, OSError) as error:
                self._drop()
                broken = isinstance(error, OSError) or kind(error) is Unavailable
                if not left or not broken:
                    raise
                continue
            if len(piece) == want:
                break
            self._drop()
            if not left:
                raise Unavailable(
                    f"{self._blob.name}: the service closed the connection too early, {RESUMES} times"
                )
        self._at += len(piece)
        if self._whole is not None:
            self._whole.update(piece)
            if self._at == self._end and self._whole.hexdigest() != self._blob.token:
                raise Damaged(f"{self._blob.name}: the bytes do not match the ETag")
        return piece

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces, and read the next one at the same time."""
        piece = self._first
        self._first = b""
        while piece:
            running = None
            if self._at < self._end:
                running = self._calls.run(self._blob.name, self._read)
                self._running = running
            yield piece
            if running is None:
                return
            # If the reader is cancelled, the running read continues, and ``close`` waits for it.
            piece = await shielded(running)

    async def close(self) -> None:
        """Wait for a running read, then close the connection. Idempotent."""
        running = self._running
        if running is not None:
            await asyncio.wait((running,))
            if not running.cancelled():
                running.exception()  # otherwise asyncio would log it
        self._release()

    def _release(self) -> None:
        """Close the connection. No read may be running."""
        self._first = b""
        self._drop()

    def _drop(self) -> None:
        body = self._body
        self._body = None
        if body is not None:
            body.close()
