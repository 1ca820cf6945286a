"""Decides which points have expired. It reads no clock, and counts only days that have a point."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import pairwise

from bleepstore._time_units import DAY

from bleepstore_backend_local.backup.targets.losses import is_loss
from bleepstore_backend_local.backup.targets.points import Point


def history_of(point: Point) -> tuple[str, int]:
    return point.store, point.history


def day_of(point: Point) -> int:
    """Days are in UTC."""
    return point.time // DAY


def expired(points: Sequence[Point], incomplete: Collection[int] = ()) -> list[Point]:
    """``points``: all of a target, by their numbers. ``incomplete``: the numbers of those that lack files."""
    if len(points) < 2 or not points[-1].keep:
        return []
    *earlier, newest = points
    now = earlier[-1].time  # the clock may have jumped since
    later_days = _later_days(earlier)
    last_of_history = {history_of(point): point for point in points}

    def is_older(point: Point, span: int) -> bool:
        return min(later_days[point.number] * DAY, abs(now - point.time)) >= span

    def has_expired(point: Point, *, ends_period: bool) -> bool:
        if history_of(point) == history_of(newest):
            return is_older(point, newest.keep if ends_period else DAY)
        last = last_of_history[history_of(point)]
        return last.keep <= newest.keep and is_older(last, newest.keep)

    def last_ones(group: Sequence[Point]) -> set[int]:
        """The last point, and the last one that has all objects."""
        intact = [one for one in group if not (one.damaged or one.metadata_only or one.number in incomplete)]
        return {one.number for one in (group[-1], *intact[-1:])}

    lasting = set[int]()
    for history in last_of_history:
        lasting |= last_ones([point for point in points if history_of(point) == history])
    ends = {number for period in _periods(points) for number in last_ones(period)}
    return [
        point
        for point in earlier
        if point.number not in lasting and has_expired(point, ends_period=point.number in ends)
    ]


def _periods(points: Sequence[Point]) -> list[list[Point]]:
    """A period ends at the end of a day, at a restore of the store, and before a loss."""
    periods = [[points[0]]]
    for point, later in pairwise(points):
        if (history_of(point), day_of(point)) != (history_of(later), day_of(later)) or is_loss(point, later):
            periods.append([])
        periods[-1].append(later)
    return periods


def _later_days(points: Sequence[Point]) -> dict[int, int]:
    """Map the number of each point to the number of other days on which later points were made."""
    days = set[int]()
    counts = {}
    for point in reversed(points):
        days.add(day_of(point))
        counts[point.number] = len(days) - 1
    return counts
