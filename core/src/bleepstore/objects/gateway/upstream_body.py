"""Reads objects from the cloud, and compares the bytes with the checksum in the metadata if all are read.

This detects damage even if the ETag in the cloud is not a digest of the bytes. If only the parts of a
multipart object have checksums, their CRCs are combined.
"""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator

from bleepstore.metadata import Checksum, MetadataEngine, ObjectRecord
from bleepstore.objects.checksums import FULL_OBJECT, checksummer, combine_in_turns
from bleepstore.objects.server_body import MD5, MIN_THREAD_BYTES
from bleepstore.storage import BlobReader, Damaged

COMBINED = ("CRC32", "CRC32C", "CRC64NVME")
"""Algorithms whose checksum of an object can be computed from the checksums of its parts."""


async def known_checksum(metadata: MetadataEngine, record: ObjectRecord) -> Checksum | None:
    """A checksum of all bytes of an object, from its row or combined from its parts. ``None`` if unknown."""
    if record.etag == record.token and MD5.fullmatch(record.etag):
        return None  # the token is the MD5, which the storage backend compares with the bytes
    checksum = record.properties.attributes.checksum
    if checksum is None:
        if not MD5.fullmatch(record.etag):
            return None
        return Checksum(algorithm="MD5", value=base64.b64encode(bytes.fromhex(record.etag)).decode())
    if checksum.type == FULL_OBJECT:
        return checksum
    if checksum.algorithm not in COMBINED or record.segments is None:
        return None
    parts = await metadata.parts(record.segments)
    spans = [(part.checksum.value, part.size) for part in parts if part.checksum is not None]
    if len(spans) != len(parts) or sum(size for _, size in spans) != record.size:
        return None  # the object was replaced, which the read will detect
    return Checksum(algorithm=checksum.algorithm, value=await combine_in_turns(checksum.algorithm, spans))


class UpstreamBody:
    """A :class:`~bleepstore.objects.body.BodyStream` over one blob."""

    def __init__(self, name: str, reader: BlobReader, checksum: Checksum | None = None) -> None:
        """Wrap a reader. ``checksum`` covers all bytes that ``reader`` yields."""
        self._name = name
        self._reader = reader
        self._checksum = checksum

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces, and verify their checksum.

        Raises Damaged after the last piece. The server sends that piece only if no error follows it.
        """
        checksum = self._checksum
        if checksum is None:
            async for piece in self._reader:
                yield piece
            return
        digest = checksummer(checksum.algorithm)
        async for piece in self._reader:
            if len(piece) < MIN_THREAD_BYTES:
                digest.update(piece)
            else:
                await asyncio.to_thread(digest.update, piece)
            yield piece
        value = digest.base64()
        if value != checksum.value:
            raise Damaged(
                f"{self._name}: the data has the {checksum.algorithm} {value} instead of {checksum.value}"
            )

    async def read(self) -> bytes:
        """Return all bytes, and close the stream."""
        try:
            return b"".join([piece async for piece in self])
        finally:
            await self.aclose()

    async def aclose(self) -> None:
        """Close the reader. Idempotent."""
        await self._reader.close()
