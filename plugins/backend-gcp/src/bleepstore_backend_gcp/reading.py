"""Reads a span of an object in ranges.

The first request has the token as its precondition. Later requests ask for the generation of the token. A
bucket with versioning still has it after the object was replaced. If a whole object is read, its CRC-32C is
checked before the last range is sent.

This module sends the requests itself, because the SDK accepts any reply as the requested range, and does not
show its headers.

Authority: "Objects: get" and "Transcoding of gzip-compressed files" of Cloud Storage's documentation.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from bleepstore.storage import BackendFailed, Blob, BlobMissing, Damaged, TokenMismatch, Unsupported
from bleepstore.storage.reading import RangeReader
from bleepstore.storage.threads import Block
from google.api_core.exceptions import from_http_response

from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.client import Attempts, numbers_of
from bleepstore_backend_gcp.faults import ERRORS, kind
from bleepstore_backend_gcp.objects import crc_of, decoded

_CHUNK = 64 * 1024
_CRC = re.compile(r"crc32c=([^,\s]+)")


class GcpReader(RangeReader):
    """An open span of one object."""

    def __init__(self, backend: GcpBucket, blob: Blob, start: int, length: int | None) -> None:
        super().__init__(backend.calls, blob, start, length)
        self._backend = backend
        self._whole = (start, self.end) == (0, blob.size)
        self._crc = 0
        self._stored_crc: int | None = None
        self._begun = False

    def fetch_blocking(self, start: int, want: int) -> Block:
        if not want:
            size = self._backend.at_token(self.blob.name, self.blob.token, missing=False).size
            if size != self.blob.size:
                raise Damaged(f"{self.blob.name}: has {size} bytes upstream instead of {self.blob.size}")
            return self._backend.buffers.take(0)
        try:
            return self._range(start, want)
        except ERRORS as error:
            fault = kind(error)
            if fault is BlobMissing and self._begun:
                raise TokenMismatch(
                    f"{self.blob.name}: another program replaced the object during the read"
                ) from error
            if fault is Damaged:  # the range does not exist: maybe the object was replaced by a shorter one
                self._backend.at_token(self.blob.name, self.blob.token, missing=False)
            if fault is TokenMismatch and self._backend.look(self.blob.name) is None:
                raise BlobMissing(self.blob.name) from error  # a missing object also fails the precondition
            raise

    def _range(self, start: int, want: int) -> Block:
        attempts = Attempts(self._backend.section)
        block = self._backend.buffers.take(want)
        attempts.policy(self._fill)(block, start, attempts)
        if block.room:
            raise Damaged(f"{self.blob.name}: the service sent fewer bytes than it stores")
        self._begun = True
        if self._whole:
            self._crc = crc_of(block, self._crc)
            if start + want == self.end and self._stored_crc not in (None, self._crc):
                raise Damaged(f"{self.blob.name}: the bytes do not match the CRC-32C")
        return block

    def _fill(self, block: Block, start: int, attempts: Attempts) -> None:
        """Request the bytes that ``block`` still lacks, so that a retry continues a broken download."""
        if not block.room:
            return
        first = start + block.filled
        item = self._backend.item(self.blob.name)
        with self._backend.session.get(
            f"{self._backend.endpoint()}/download/storage/v1{item.path}",
            params={"alt": "media", **self._conditions()},
            # Without Accept-Encoding, the service would decompress every gzip-encoded object.
            headers={"range": f"bytes={first}-{first + block.room - 1}", "accept-encoding": "gzip"},
            stream=True,
            timeout=attempts.timeout,
        ) as reply:
            if reply.status_code not in (200, 206):
                raise from_http_response(reply)  # type: ignore[no-untyped-call]
            self._check_generation(reply.headers)
            if reply.status_code == 200:
                self._check_encoding(reply.headers)
            self._check_reply_range(reply.headers, first, block.room)
            if crc := _CRC.search(reply.headers.get("x-goog-hash", "")):
                self._stored_crc = decoded(crc[1])
            for chunk in reply.raw.stream(_CHUNK, decode_content=False):
                if len(chunk) > block.room:
                    raise BackendFailed(f"{self.blob.name}: the service sent more bytes than requested")
                block.append(memoryview(chunk))

    def _conditions(self) -> dict[str, int]:
        if self.blob.token is None:
            return {}
        generation, metageneration = numbers_of(self.blob.token)
        if self._begun:
            return {"generation": generation}
        return {"ifGenerationMatch": generation, "ifMetagenerationMatch": metageneration}

    def _check_generation(self, headers: Mapping[str, str]) -> None:
        """Compare the generation with the token, because some emulators ignore preconditions."""
        token = self.blob.token
        generation = headers.get("x-goog-generation")
        if token is not None and generation not in (None, str(numbers_of(token)[0])):
            raise TokenMismatch(
                f"{self.blob.name}: upstream has changed; expected {token}, found generation {generation}"
            )

    def _check_encoding(self, headers: Mapping[str, str]) -> None:
        """Raise Unsupported if the service has decompressed the object, which drops its Content-Encoding."""
        if "content-encoding" in headers:
            return
        stored = headers.get("x-goog-stored-content-encoding")
        if stored is None:
            stored = self._backend.at_token(self.blob.name, self.blob.token, missing=False).content_encoding
        if "gzip" in (stored or "").lower():
            raise Unsupported(
                f"{self.blob.name}: Google Cloud Storage decompresses this object because it has "
                "Content-Encoding: gzip; to read it, add no-transform to its Cache-Control in the cloud"
            )
