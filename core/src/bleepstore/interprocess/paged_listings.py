"""The listings of a watched backend whose next page a client may still request, in any process.

Such a listing may have passed the new name of a moved file before the name got its row. So scans keep the old
row until the listing has ended.
"""

from __future__ import annotations

import zlib
from time import monotonic

from bleepstore.interprocess.shared_memory import SharedMemory

MAX_IDLE = 15.0
"""Seconds without a request after which a listing counts as given up."""
MAX_DURATION = 3600.0
MAX_LISTINGS = 128


class PagedListings:
    """Each entry has the position of a listing, and the times of its first and its latest page."""

    def __init__(self, memory: SharedMemory) -> None:
        self._area = memory.area("paged listings")

    def note_page(self, bucket: int, after: str, last: str | None) -> None:
        """Record that a page was listed. The next page begins after ``last``; ``None`` ends the listing."""
        start, end = (zlib.crc32(f"{bucket}/{name}".encode(errors="replace")) for name in (after, last))
        with self._area.locked():
            began = now = monotonic()
            entries = self._running(now)
            # Of several listings at one position, the oldest stays, because it may be the slowest.
            if same := [entry for entry in entries if entry[0] == start]:
                entries.remove(newest := max(same))
                began = newest[1]
            if last is not None:
                entries.append([end, began, now])
            self._area.write(sorted(entries, key=lambda entry: entry[1])[:MAX_LISTINGS])

    def oldest(self) -> float:
        """When the oldest listing began, by the monotonic clock. Without one, it is the present time."""
        now = monotonic()
        return min((entry[1] for entry in self._running(now)), default=now)

    def _running(self, now: float) -> list[list[float]]:
        entries = self._area.read([])
        return [entry for entry in entries if now - entry[2] < MAX_IDLE and now - entry[1] < MAX_DURATION]
