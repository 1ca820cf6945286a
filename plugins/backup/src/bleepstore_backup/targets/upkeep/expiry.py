"""Decides which *points* (backups at a URL) have expired. It is a pure rule: ``pruning.py`` deletes them.

Terms:

- ``keep`` is the retention time. Each point records it, and that of the newest point applies.
- A *history* is the life of one copy of the store. Restoring the store begins a new one.
- A *period* is a series of points. It ends with the day (UTC), with the history, and before a *loss*: more
  than a tenth of the objects or bytes were deleted or replaced, or the target was taken over.
- The *final points* of a history or period are its last point, and its last point that has all objects.

The first of these rules that fits a point applies:

1. The final points of each history never expire. The newest point is one of them.
2. The points of another history than the newest point's expire together, when its last point is as old as
   ``keep``. They never expire if that history had a longer ``keep``.
3. The final points of a period expire after ``keep``.
4. All other points expire after a day.

No clock is read. Ages are measured from the point before the newest, and only days that have a point count.
So the first point after a jump of the clock expires nothing early, and the jump later counts as one day.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import pairwise

from bleepstore._time_units import DAY

from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.saving.losses import is_loss


def history_of(point: Point) -> tuple[str, int]:
    return point.store, point.history


def day_of(point: Point) -> int:
    """The day (UTC) of a point, counted from 1970."""
    return point.time // DAY


def expired(points: Sequence[Point], incomplete: Collection[int] = ()) -> list[Point]:
    """Return the points that may be deleted. There are none if the newest point records no ``keep``.

    ``points`` are all points of a target, in the order of their numbers. ``incomplete`` has the numbers of
    those with object data that is missing or damaged at the target.
    """
    if len(points) < 2 or not points[-1].keep:
        return []

    *earlier, newest = points
    now = earlier[-1].time  # not the time of the newest point, because the clock may just have jumped
    later_days = _later_days(earlier)
    last_of_history = {history_of(point): point for point in points}

    final_of_histories = set[int]()
    for history in last_of_history:
        points_of_history = [point for point in points if history_of(point) == history]
        final_of_histories |= _final_numbers(points_of_history, incomplete)

    final_of_periods = set[int]()
    for period in _periods(points):
        final_of_periods |= _final_numbers(period, incomplete)

    def age_of(point: Point) -> int:
        age_by_days = later_days[point.number] * DAY
        age_by_clock = abs(now - point.time)  # a wrong clock may have dated the point in the future
        return min(age_by_days, age_by_clock)

    def has_expired(point: Point) -> bool:
        if point.number in final_of_histories:
            return False
        if history_of(point) != history_of(newest):
            last = last_of_history[history_of(point)]
            return last.keep <= newest.keep and age_of(last) >= newest.keep
        if point.number in final_of_periods:
            return age_of(point) >= newest.keep
        return age_of(point) >= DAY

    return [point for point in earlier if has_expired(point)]


def _final_numbers(points: Sequence[Point], incomplete: Collection[int]) -> set[int]:
    """The numbers of the last point, and of the last point that has all objects. They are often the same."""
    last = points[-1]
    for point in reversed(points):
        has_all_objects = not (point.damaged or point.metadata_only or point.number in incomplete)
        if has_all_objects:
            return {last.number, point.number}
    return {last.number}


def _periods(points: Sequence[Point]) -> list[list[Point]]:
    """Split the points into periods."""
    periods = [[points[0]]]
    for previous, point in pairwise(points):
        is_new_history = history_of(point) != history_of(previous)
        is_new_day = day_of(point) != day_of(previous)
        if is_new_history or is_new_day or is_loss(previous, point):
            periods.append([])
        periods[-1].append(point)
    return periods


def _later_days(points: Sequence[Point]) -> dict[int, int]:
    """Map the number of each point to the number of other days on which later points were made."""
    days = set[int]()
    counts = {}
    for point in reversed(points):
        days.add(day_of(point))
        counts[point.number] = len(days) - 1
    return counts
