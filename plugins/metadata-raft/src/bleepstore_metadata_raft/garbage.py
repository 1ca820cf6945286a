"""Garbage in a cluster: every node deletes its own copies of unused blobs.

The records of these blobs are deleted after all nodes have done so.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from bleepstore.metadata import Garbage
from bleepstore.sqlite.reader import Reader

BATCH = 1000
ALL = 1 << 62


class GarbageProgress:
    """The progress of this node. It is lost at each restart, as deleting a copy twice is harmless."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader
        self._done = (0, "")
        """Seq and blob of a record. This node has deleted the copies for all records up to it."""
        self._removed: set[str] = set()
        """Blobs with later records whose copies this node has also deleted."""
        self.seq = 0
        """This node has deleted all copies that became garbage up to this state."""

    async def page(self, oldest: int, limit: int, after: tuple[int, str]) -> Sequence[Garbage]:
        """Records up to the state ``oldest`` whose copies this node has not deleted yet."""
        records: list[Garbage] = []
        after = max(after, self._done)
        while len(records) < limit:
            page = await self._reader.garbage(oldest, BATCH, after)
            records += [garbage for garbage in page if garbage.blob not in self._removed]
            if len(page) < BATCH:
                break
            after = page[-1].seq, page[-1].blob
        return records[:limit]

    async def removed(self, blobs: Iterable[str], seq: int) -> None:
        """Note that this node has deleted its copies. ``seq`` numbers the last command that it applied."""
        self._removed.update(blobs)
        while True:
            page = await self._reader.garbage(ALL, BATCH, self._done)
            for garbage in page:
                if garbage.blob not in self._removed:
                    self.seq = garbage.seq - 1
                    return
                self._removed.discard(garbage.blob)
                self._done = garbage.seq, garbage.blob
            if len(page) < BATCH:
                self.seq = seq
                return
