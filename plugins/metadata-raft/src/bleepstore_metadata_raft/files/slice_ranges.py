"""Divides the slices into ranges, so that the names of one range fit in memory.

No index leads from a blob to its rows, so each question about the blobs of a range scans all rows. There are
at most 32 ranges, however large the store is. Work that scans a few times for each range is therefore linear.
"""

from __future__ import annotations

from collections.abc import AsyncIterator

from bleepstore.metadata import MetadataEngine
from bleepstore.storage import ENDINGS

from bleepstore_metadata_raft.files.blob_names import NAME
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend

MIN_NAMES = 200_000
"""A range ends when the node has, or should have, this many files in it."""
MIN_SLICES = 8


async def stored_names(backend: SpreadBackend, endings: range) -> set[str]:
    """The files of this node in these slices."""
    return set(filter(NAME.fullmatch, await backend.backend.names(endings)))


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
        names |= await stored_names(backend, range(start, end))
        expected = len(sample) * sum(first <= ending < end for ending in own_slices)
        if max(len(names), expected) >= MIN_NAMES or end == ENDINGS.stop:
            yield range(first, end), names
            first = end
            names = set()
