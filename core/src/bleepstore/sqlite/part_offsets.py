"""Where a part of an object begins, if no segment records that, as in a gateway or a served folder.

The offset is the sum of the sizes of all earlier parts, whose rows must match their checksums. Checking them
for each part would make a download quadratic. The parts of an object never change, and the id of their list
is never reused. So the checked sums of whole blocks of parts are cached.
"""

from __future__ import annotations

import sqlite3
from array import array
from functools import lru_cache

from bleepstore.sqlite.checksums.row_checksums import checked_rows

BLOCK = 32
"""The number of parts between two cached offsets."""
MAX_LISTS = 512
"""The number of cached lists. One with 10,000 parts takes 2.5 KB."""
_IS_UNFINISHED = "SELECT start IS NULL FROM segments WHERE list = ? LIMIT 1"


class PartOffsets:
    """The cache of one connection. Only the thread of that connection may use it."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._database = database
        self._block_starts = lru_cache(MAX_LISTS)(lambda _segments: array("q", [0]))

    def end_of(self, segments: int, number: int) -> int | None:
        """The offset after the last byte of a part. ``None``: the list is deleted. Raises DamagedRow."""
        skipped, offset = self._skip_blocks(segments, (number - 1) // BLOCK)
        count, size = self._total(segments, after=skipped, last=number)
        return offset + size if count else None

    def _skip_blocks(self, segments: int, blocks: int) -> tuple[int, int]:
        """The number and the total size of the parts in the first blocks, as far as they can be cached."""
        if blocks == 0 or self._database.execute(_IS_UNFINISHED, (segments,)).fetchone() == (1,):
            return 0, 0
        starts = self._block_starts(segments)
        for block in range(len(starts) - 1, blocks):
            count, size = self._total(segments, after=block * BLOCK, last=(block + 1) * BLOCK)
            # The list may have just been deleted. Empty parts have no segments, so it may also be unfinished.
            if count < BLOCK or size == 0:
                return block * BLOCK, starts[block]
            starts.append(starts[block] + size)
        return blocks * BLOCK, starts[blocks]

    def _total(self, segments: int, *, after: int, last: int) -> tuple[int, int]:
        columns = "count(*), coalesce(sum(size), 0)"
        where = "list = ?1 AND number > ?2 AND number <= ?3"
        ((count, size),) = checked_rows(self._database, columns, "parts", where, (segments, after, last))
        return count, size
