"""The body of an object that the server writes itself, such as a report or an imported file."""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import AsyncIterable, AsyncIterator

from bleepstore.metadata import Checksum
from bleepstore.objects.body import IncomingBody
from bleepstore.objects.checksums import checksummer

MD5 = re.compile(r"[0-9a-f]{32}")
"""An ETag that is the MD5 of the bytes. The ETag of a multipart object is not."""
MIN_THREAD_BYTES = 128 * 1024
"""Pieces of at least this size are hashed in a thread."""


class RunningDigests:
    """Size, MD5 and S3 checksum of bytes that are read piece by piece."""

    def __init__(self, algorithm: str | None = None) -> None:
        self.size = 0
        self._md5 = hashlib.md5(usedforsecurity=False)
        self._algorithm = algorithm
        self._checksum = None if algorithm is None else checksummer(algorithm)
        self._value: str | None = None

    async def update(self, piece: bytes) -> None:
        self.size += len(piece)
        if len(piece) < MIN_THREAD_BYTES:
            self._update(piece)
        else:
            await asyncio.to_thread(self._update, piece)

    def _update(self, piece: bytes) -> None:
        self._md5.update(piece)
        if self._checksum is not None:
            self._checksum.update(piece)

    @property
    def md5(self) -> str:
        """The digest in hex."""
        return self._md5.hexdigest()

    @property
    def checksum(self) -> Checksum | None:
        """The checksum, or ``None`` without an algorithm. Valid only after the last piece."""
        if self._algorithm is None or self._checksum is None:
            return None
        if self._value is None:
            self._value = self._checksum.base64()
        return Checksum(algorithm=self._algorithm, value=self._value)

    def mismatch(self, size: int, etag: str, checksum: Checksum | None = None) -> str | None:
        """How the bytes differ from what was expected; ``None`` if they do not."""
        if self.size != size:
            return f"the data has {self.size} bytes instead of {size}"
        if MD5.fullmatch(etag) and self.md5 != etag:
            return f"the data has the MD5 {self.md5} instead of the ETag {etag}"
        if checksum is not None and self._algorithm == checksum.algorithm and self.checksum != checksum:
            return f"the data does not match the {checksum.algorithm} {checksum.value}"
        return None


class ServerBody(IncomingBody):
    """Computes digests, but has none to compare them with: no client declared any."""

    def __init__(
        self, content: bytes | AsyncIterable[bytes], *, algorithm: str, length: int | None = None
    ) -> None:
        self.length = len(content) if isinstance(content, bytes) else length
        self._content = content
        self.digests = RunningDigests(algorithm)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        async for piece in self._split(self._content) if isinstance(self._content, bytes) else self._content:
            await self.digests.update(piece)
            yield piece

    async def _split(self, content: bytes) -> AsyncIterator[bytes]:
        for start in range(0, len(content), self.piece):
            yield content[start : start + self.piece]

    @property
    def md5(self) -> str:
        return self.digests.md5

    @property
    def checksum(self) -> Checksum | None:
        return self.digests.checksum

    def require_checksum(self, algorithm: str) -> None:
        """Do nothing: a checksum is always computed."""
