"""Finds the objects that the last deletion in a folder has removed, among all its deleted objects.

S3 deletes each object separately, and does not record which belong together. A deletion in the console has an
id, with which the version ids of its markers end on BleepStore. So it is found exactly, however long it took.

Deletions by other programs, and on other servers, are recognized by the times of their markers. A *burst* is
a row of markers without a pause. A deletion is one burst, or several that continue each other.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bleepstore.client import Client, Object

from bleepstore_console.folders.deletion_ids import deletion_id_of
from bleepstore_console.history.deleted_objects import Deleted, deleted_among

MAX_MARKERS = 20_000
"""The newest markers that are compared. If all are of one deletion, it includes all older ones."""
MIN_PAUSE = 0.25
"""Seconds without a marker that end a burst. A command such as ``aws`` needs longer to start."""
PAUSE_PER_OBJECT = 0.05
"""Seconds that a program may need after a burst, for each object in it: it lists the next page, or waits."""
SLOW_PAUSE = 5.0
"""Further seconds, if a program deletes in rounds of the same size, in the order of the keys."""
MAX_PAUSE = 60.0


class Marker(NamedTuple):
    """The marker that has hidden an object. Times are seconds since 1970."""

    time: float
    key: str
    deletion_id: str
    """Empty unless the console has deleted the object."""
    written: float
    """The time of the hidden version."""

    @classmethod
    def of(cls, deleted: Deleted) -> Marker:
        marker = deleted.markers[-1]  # the others have hidden nothing
        return cls(_seconds(marker), marker.key, deletion_id_of(marker), _seconds(deleted.versions[0]))


class LastDeletion(NamedTuple):
    deletion_id: str = ""
    start: float = 0.0
    """The time of its first marker, if it has no id."""

    def includes(self, deleted: Deleted) -> bool:
        marker = Marker.of(deleted)
        return marker.deletion_id == self.deletion_id and marker.time >= self.start


async def last_deletion(client: Client, bucket: str, folder: str) -> LastDeletion:
    """Find the last deletion in a folder, by reading all its versions. Raises ClientError."""
    newest: list[Marker] = []
    async for batch in deleted_among(client, bucket, [folder], []):
        for each in batch:
            (heapq.heappush if len(newest) < MAX_MARKERS else heapq.heappushpop)(newest, Marker.of(each))
    newest.sort(reverse=True)
    if not newest or newest[0].deletion_id:
        return LastDeletion(newest[0].deletion_id if newest else "")
    start = start_of_deletion([marker for marker in newest if not marker.deletion_id])
    return LastDeletion(start=0.0 if len(newest) == MAX_MARKERS and start == newest[-1].time else start)


def start_of_deletion(markers: Sequence[Marker]) -> float:
    """The time of the first marker of the last deletion. ``markers``: at least one, the newest first."""
    is_exact = any(marker.time % 1 for marker in markers)  # most servers list whole seconds
    start = markers[0].time
    written = 0.0
    later: list[Marker] = []
    for burst in _bursts(markers, MIN_PAUSE if is_exact else 1.0):
        if later and not _continues(burst, later):
            break
        for marker in burst:
            # All objects of a deletion exist before it begins. A rename has one time for both keys.
            if marker.time < written or (is_exact and marker.time == written):
                return start
            start, written = marker.time, max(written, marker.written)
        later = burst
    return start


def _bursts(markers: Sequence[Marker], min_pause: float) -> Iterator[list[Marker]]:
    burst = [markers[0]]
    for marker in markers[1:]:
        if burst[-1].time - marker.time > min_pause:
            yield burst
            burst = []
        burst.append(marker)
    yield burst


def _continues(earlier: Sequence[Marker], later: Sequence[Marker]) -> bool:
    """Whether two bursts are of one deletion. Only the last round of a program is smaller than the others."""
    is_in_order = min(marker.key for marker in earlier) < min(marker.key for marker in later)
    allowed = PAUSE_PER_OBJECT * len(earlier)
    if is_in_order and len(earlier) >= len(later):
        allowed += SLOW_PAUSE
    return later[-1].time - earlier[0].time <= min(allowed, MAX_PAUSE)


def _seconds(version: Object) -> float:
    return version.modified.timestamp() if version.modified else 0.0
