"""Divides the slices into ranges, so that the names of one range fit in memory.

No index leads from a blob to its rows, so each question about the blobs of a range scans all rows. There are
at most 32 ranges, however large the store is. Work that scans a few times for each range is therefore linear.
"""

from __future__ import annotations

from collections.abc import AsyncIterator

from bleepstore.metadata import MetadataEngine
from bleepstore.storage import ENDINGS, BlobMissing, Damaged
from bleepstore.turns import in_turns

from bleepstore_metadata_raft.files.blob_names import NAME
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend

MIN_NAMES = 200_000
"""A range ends when the node has, or should have, this many files in it."""
MIN_SLICES = 8


async def stored_names(backend: SpreadBackend, metadata: MetadataEngine, endings: range) -> set[str]:
    """The files of this node in these slices. Raises StorageFault."""
    if backend.capabilities.scrub:
        return set(filter(NAME.fullmatch, await backend.backend.names(endings)))

    # This backend cannot list its files, so open each blob of the metadata. Unknown files are not found.
    blobs = {blob.name: blob async for blob in metadata.blobs(endings)}
    names = set[str]()
    async for blob in in_turns(blobs.values()):
        try:
            reader = await backend.backend.open(blob, 0, 0)
            await reader.close()
        except BlobMissing:
            continue
        except Damaged:
            pass  # a list would also have this file
        names.add(blob.name)
    return names


async def slice_ranges(
    backend: SpreadBackend, metadata: MetadataEngine
) -> AsyncIterator[tuple[range, set[str]]]:
    """The ranges, each with the files of this node in it."""
    own_slices = backend.copies.placement.slices(backend.membership.me.id)
    # The files do not show the size of the store if the node has a new disk. The rows of one slice do.
    sample = {blob.name async for blob in metadata.blobs(ENDINGS[:1])}
    first = 0
    names = set[str]()
    for start in ENDINGS[::MIN_SLICES]:
        end = start + MIN_SLICES
        names |= await stored_names(backend, metadata, range(start, end))
        expected = len(sample) * sum(first <= ending < end for ending in own_slices)
        if max(len(names), expected) >= MIN_NAMES or end == ENDINGS.stop:
            yield range(first, end), names
            first = end
            names = set()
