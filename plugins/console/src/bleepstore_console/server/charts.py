"""The geometry of the bar charts.

Positions are percentages, so a chart fits any width, and its text keeps its size.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta
from itertools import count
from typing import Any, NamedTuple

from bleepstore.terminal import format_bytes, format_time

from bleepstore_console.rendering import interval

MIN_HEIGHT = 1.5
"""Percent. A single error stays visible next to thousands."""
BAR_WIDTH = 0.76
"""The width of a bar, as a fraction of the width of a step."""


class Series(NamedTuple):
    field: str
    """The name of the series in GetRequestHistory, and its class in the style sheet."""
    name: str

    def name_after(self, amount: str) -> str:
        return self.name.replace("errors", "error") if amount == "1" else self.name

    def with_amount(self, amount: str) -> str:
        return f"{amount} {self.name_after(amount)}"


class Part(NamedTuple):
    """The rectangle of one series in a bar."""

    field: str
    y: float
    height: float


class Bar(NamedTuple):
    x: float
    parts: Sequence[Part]
    text: str


class Chart(NamedTuple):
    title: str
    totals: Sequence[tuple[Series, str]]
    bars: Sequence[Bar]
    bar_width: float
    labels: Sequence[tuple[int, str]]
    """The lines of the vertical axis, each with its position."""
    summary: str
    """The text alternative."""


class History:
    """A reply of GetRequestHistory."""

    def __init__(self, reply: Mapping[str, Any]) -> None:
        self.node: str | None = reply["node"]
        self.since = datetime.fromisoformat(reply["since"])
        self._steps = [{**step, "time": datetime.fromisoformat(step["time"])} for step in reply["steps"]]
        length = timedelta(seconds=reply["step_seconds"])
        self.unit = interval(reply["step_seconds"])
        self.known_steps = [step for step in self._steps if step["time"] + length > self.since]
        """The steps since the start of the server."""
        self.unknown_width = round(100 - 100 * len(self.known_steps) / len(self._steps), 2)

    def charts(self) -> Sequence[Chart]:
        # The first series of a chart is at the bottom of its bars.
        errors = (
            Series("server_errors", "server errors (5xx)"),
            Series("client_errors", "client errors (4xx)"),
        )
        traffic = Series("received_bytes", "received"), Series("sent_bytes", "sent")
        return (
            self._chart("Requests", [Series("requests", "in total")], "{:,}".format, _round_count),
            self._chart("Errors", errors, "{:,}".format, _round_count),
            self._chart("Traffic", traffic, format_bytes, _round_bytes),
        )

    def _chart(
        self,
        title: str,
        series: Sequence[Series],
        write: Callable[[int], str],
        round_up: Callable[[int], int],
    ) -> Chart:
        sums = [sum(step[each.field] for each in series) for step in self._steps]
        highest = max(sums)
        width = 100 / len(sums)
        top = round_up(highest)
        bars = [
            Bar(
                x=round((index + (1 - BAR_WIDTH) / 2) * width, 2),
                parts=_stack({each.field: 100 * step[each.field] / top for each in series}),
                text=f"{format_time(step['time'])}: "
                + ", ".join(each.with_amount(write(step[each.field])) for each in series),
            )
            for index, step in enumerate(self._steps)
            if sums[index]
        ]
        totals = [(each, write(sum(step[each.field] for step in self._steps))) for each in series]
        summary = f"{title}: {', '.join(each.with_amount(total) for each, total in totals)}."
        if highest:
            time = self._steps[sums.index(highest)]["time"]
            summary += f" The maximum per {self.unit} was {write(highest)}, at {format_time(time)}."
        labels = (0, _label(top, write)), (50, _label(top // 2, write)), (100, "0")
        return Chart(title, totals, bars, round(BAR_WIDTH * width, 2), labels, summary)


def _stack(heights: Mapping[str, float]) -> Sequence[Part]:
    parts = []
    y = 100.0
    for field, height in heights.items():
        if height:
            shown = max(height, MIN_HEIGHT)
            y -= shown
            parts.append(Part(field, round(y, 2), round(shown, 2)))
    return parts


def _round_count(highest: int) -> int:
    """The end of an axis: a round number whose half is whole."""
    ends = (factor * 10**power for power in count() for factor in (2, 4, 6, 10))
    return int(next(end for end in ends if end >= highest))


def _round_bytes(highest: int) -> int:
    factors = 2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600, 1024
    ends = (factor * 1024**power for power in count(1) for factor in factors)
    return int(next(end for end in ends if end >= highest))


def _label(value: int, write: Callable[[int], str]) -> str:
    """The label of a value. Counts in the millions are shortened to fit next to the axis."""
    return f"{value // 10**6:,} M" if value >= 10**6 and write is not format_bytes else write(value)
