"""Checks that blobs still exist before a new object adopts them without reading them.

Otherwise a completed upload or a copy could replace an intact object with one that cannot be read. The checks
find missing and truncated blobs. For damage within a blob, see ``upkeep/known_damage.py``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TypeVar

from bleepstore.metadata import MetadataEngine, Segment, UploadRecord
from bleepstore.storage import Blob, BlobMissing, Damaged, StorageBackend

T = TypeVar("T")

GROUP_SIZE = 8
"""Number of blobs that are checked concurrently."""


class PartLost(BlobMissing):
    """The bytes of a part are missing or damaged."""

    def __init__(self, number: int) -> None:
        super().__init__(f"the data of part {number} is missing or damaged")
        self.number = number


@contextmanager
def reading_part(number: int) -> Iterator[None]:
    """Turn the faults that prove a loss into PartLost. A silent node or a missing disk proves nothing."""
    try:
        yield
    except (BlobMissing, Damaged) as fault:
        raise PartLost(number) from fault


async def check_parts(
    metadata: MetadataEngine, storage: StorageBackend, upload: UploadRecord, numbers: Sequence[int]
) -> None:
    """Check that the blobs of parts exist.

    Raises PartLost, or another StorageFault if the storage cannot tell.
    """

    async def check_part(number: int) -> None:
        with reading_part(number):
            if number not in blobs:
                # The part is empty, or was copied from several blobs.
                segments = await _segments_of_part(metadata, upload, number)
                await check_segments(metadata, storage, segments)
            elif await metadata.inline_data(blobs[number].name) is None:
                await _check_blob(storage, blobs[number], whole=False)

    blobs: dict[int, Blob] = {}
    with suppress(NotImplementedError):  # an engine that supports no gateways
        blobs.update(await metadata.part_blobs(upload.segments))
    await _check_each(check_part, numbers)


async def check_segments(
    metadata: MetadataEngine, storage: StorageBackend, segments: Sequence[Segment], *, whole: bool = False
) -> None:
    """Check that the blobs of segments exist. Raises the StorageFault that a read would get.

    ``whole``: also read all their bytes. Inline blobs are always verified.
    """

    async def check_segment(segment: Segment) -> None:
        if not segment.inline:
            blob = Blob(name=segment.blob, size=segment.blob_size, token=segment.token)
            await _check_blob(storage, blob, whole=whole)
        elif await metadata.inline_data(segment.blob) is None:
            raise BlobMissing(segment.blob)

    await _check_each(check_segment, segments)


async def _segments_of_part(metadata: MetadataEngine, upload: UploadRecord, number: int) -> Sequence[Segment]:
    stored = await metadata.part_segments(upload.segments, number)
    if stored is None:
        return ()  # the upload has ended, which the command will notice
    return stored[1]


async def _check_blob(storage: StorageBackend, blob: Blob, *, whole: bool) -> None:
    """Read the last byte, or the whole blob."""
    if whole:
        reader = await storage.open(blob)
    else:
        reader = await storage.open(blob, max(blob.size - 1, 0), 1)
    try:
        async for _ in reader:
            pass
    finally:
        await reader.close()


async def _check_each(check: Callable[[T], Awaitable[None]], items: Sequence[T]) -> None:
    for start in range(0, len(items), GROUP_SIZE):
        checks = [check(item) for item in items[start : start + GROUP_SIZE]]
        # Wait for the whole group, so that no check outlives the request.
        for failure in await asyncio.gather(*checks, return_exceptions=True):
            if failure is not None:
                raise failure
