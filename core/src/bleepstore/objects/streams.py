"""Reads the bytes of an object from its segments, which are blobs or rows of the metadata database.

While a stream is open, no blob is removed. A body that fits in one piece is read before the server sends the
status line, so that the client gets an error for damaged data and not a broken connection.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import ExitStack
from dataclasses import replace

from bleepstore.metadata import MetadataEngine, ObjectRecord, Segment
from bleepstore.metadata.encryption import stored_size
from bleepstore.objects.body import BodyStream
from bleepstore.objects.encryption.ciphers import ObjectKey
from bleepstore.objects.encryption.encrypted_blobs import DecryptingReader
from bleepstore.storage import Blob, BlobMissing, BlobReader, StorageBackend

AT_ONCE = 256 * 1024
"""Up to this size, one blob is read before the server sends the status line."""


async def open_object(
    metadata: MetadataEngine,
    storage: StorageBackend,
    found: ObjectRecord,
    start: int,
    length: int,
    key: ObjectKey | None = None,
) -> bytes | BodyStream:
    """See :meth:`~bleepstore.objects.store.ObjectStore.open`. ``key`` decrypts an encrypted object."""
    if length == 0:
        return b""
    if found.inline and found.data is not None:
        data = found.data if key is None else key.cipher(found.blob or "").decrypt_all(found.data)
        return data if length == found.size else data[start : start + length]
    segments = await segments_of(metadata, found, start, length)
    return await open_segments(metadata, storage, segments, key)


async def open_segments(
    metadata: MetadataEngine, storage: StorageBackend, segments: Sequence[Segment], key: ObjectKey | None
) -> bytes | BodyStream:
    if len(segments) == 1 and segments[0].inline:
        return await _inline(metadata, segments[0], key)
    stream = SegmentStream(metadata, storage, segments, key)
    try:
        await stream.open()
        if len(segments) == 1 and segments[0].length <= AT_ONCE:
            data = b"".join([piece async for piece in stream])
            await stream.aclose()
            return data
    except BaseException:
        await stream.aclose()
        raise
    return stream


def clipped(segments: Sequence[Segment], start: int, length: int) -> list[Segment]:
    """The segments that cover exactly ``length`` bytes from ``start``."""
    covering = []
    end = start + length
    for segment in segments:
        first = max(start, 0)
        last = min(end, segment.length)
        if first < last:
            covering.append(replace(segment, offset=segment.offset + first, length=last - first))
        start, end = start - segment.length, end - segment.length
    return covering


async def segments_of(
    metadata: MetadataEngine, found: ObjectRecord, start: int, length: int
) -> Sequence[Segment]:
    if found.segments is not None and found.blob is None:
        segments = await metadata.segments(found.segments, start=start, length=length)
        if sum(segment.length for segment in segments) != length:
            raise BlobMissing(found.key)  # the object was replaced, and its segments were deleted
        return segments
    if found.blob is None or length == 0:
        return ()
    return (
        Segment(
            blob=found.blob,
            blob_size=stored_size(found.size, found.properties.attributes.encryption),
            offset=start,
            length=length,
            inline=found.inline,
            token=found.token,
        ),
    )


class SegmentStream:
    """A :class:`~bleepstore.objects.body.BodyStream` that opens one segment at a time."""

    def __init__(
        self,
        metadata: MetadataEngine,
        storage: StorageBackend,
        segments: Sequence[Segment],
        key: ObjectKey | None = None,
    ) -> None:
        self._metadata = metadata
        self._storage = storage
        self._segments = segments
        self._key = key
        self._reader: BlobReader | None = None
        self._held = ExitStack()
        self._held.enter_context(metadata.reading())

    async def open(self) -> None:
        """Open the first segment, to find out before the status line whether it exists."""
        if self._segments and not self._segments[0].inline:
            self._reader = await self._open(self._segments[0])

    async def _open(self, segment: Segment) -> BlobReader:
        blob = Blob(name=segment.blob, size=segment.blob_size, token=segment.token)
        if self._key is None:
            return await self._storage.open(blob, segment.offset, segment.length)
        cipher = self._key.cipher(blob.name)
        return await DecryptingReader.open(self._storage, cipher, blob, segment.offset, segment.length)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        for segment in self._segments:
            if segment.inline:
                yield await _inline(self._metadata, segment, self._key)
                continue
            reader = self._reader or await self._open(segment)
            self._reader = reader
            async for piece in reader:
                yield piece
            self._reader = None
            await reader.close()

    async def aclose(self) -> None:
        """Idempotent."""
        reader, self._reader = self._reader, None
        self._held.close()
        if reader is not None:
            await reader.close()


async def _inline(metadata: MetadataEngine, segment: Segment, key: ObjectKey | None) -> bytes:
    data = await metadata.inline_data(segment.blob)
    if data is None:
        raise BlobMissing(segment.blob)
    if key is not None:
        data = key.cipher(segment.blob).decrypt_all(data)
    return data[segment.offset : segment.offset + segment.length]
