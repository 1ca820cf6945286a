"""The results of a run, as a table or as JSON. Uses only the standard library."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, field
from typing import Any

PASSED = "passed"
FAILED = "failed"
SKIPPED = "skipped"
OUTCOMES = (PASSED, FAILED, SKIPPED)


@dataclass(frozen=True)
class Result:
    """The result of one test."""

    area: str
    test: str
    """The name of the test, with its parameters."""
    outcome: str
    """One of :data:`OUTCOMES`."""
    reason: str = ""
    """One line with the wrong answer, or the reason why the test was skipped."""
    seconds: float = 0.0

    @property
    def name(self) -> str:
        """Area and test. ``-k`` searches this name, and lists of expected results contain it."""
        return f"{self.area}::{self.test}"


@dataclass
class Report:
    """The results of one run."""

    endpoint: str
    results: list[Result] = field(default_factory=list)
    left_behind: dict[str, str] = field(default_factory=dict)
    """Buckets that the run created and could not delete, with the reasons."""
    stopped: str = ""
    """The reason if the run ended before all selected tests had run."""

    @property
    def failed(self) -> bool:
        """Whether a test failed or the run ended early."""
        return bool(self.stopped) or any(result.outcome == FAILED for result in self.results)

    def counts(self) -> dict[str, Counter[str]]:
        """The number of tests with each outcome, by area."""
        found: dict[str, Counter[str]] = {}
        for result in self.results:
            found.setdefault(result.area, Counter())[result.outcome] += 1
        return found

    def total(self) -> Counter[str]:
        """The number of tests with each outcome, in all areas."""
        return sum(self.counts().values(), Counter())

    def as_json(self) -> dict[str, Any]:
        """Return all results, for :func:`json.dumps`."""
        return {
            "endpoint": self.endpoint,
            "total": {outcome: self.total()[outcome] for outcome in OUTCOMES},
            "areas": {
                area: {outcome: counts[outcome] for outcome in OUTCOMES}
                for area, counts in self.counts().items()
            },
            "results": [asdict(result) for result in self.results],
            "left_behind": self.left_behind,
            "stopped": self.stopped,
        }

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> Report:
        """Create a report from the result of :meth:`as_json`."""
        results = [Result(**result) for result in data["results"]]
        return cls(data["endpoint"], results, data["left_behind"], data["stopped"])

    def lines(self) -> Iterator[str]:
        """Yield the table, the reasons of skipped tests, and a line for each failed test."""
        rows = [*self.counts().items(), ("total", self.total())]
        yield from table(
            ("area", *OUTCOMES), [(area, *(str(counts[o] or "") for o in OUTCOMES)) for area, counts in rows]
        )
        yield from self._skipped()
        failures = [result for result in self.results if result.outcome == FAILED]
        if failures:
            yield from ("", "failed:")
            yield from (f"  {result.name}: {result.reason}" for result in failures)
        if self.left_behind:
            yield from ("", "buckets that could not be deleted:")
            yield from (f"  {name}: {reason}" for name, reason in self.left_behind.items())
        if self.stopped:
            yield from ("", f"stopped: {self.stopped}")

    def _skipped(self) -> Iterator[str]:
        reasons: dict[str, list[str]] = {}
        for result in self.results:
            if result.outcome == SKIPPED:
                reasons.setdefault(result.reason, []).append(result.area)
        if reasons:
            yield from ("", "skipped:")
        for reason, areas in sorted(reasons.items(), key=lambda item: (-len(item[1]), item[0])):
            yield f"  {len(areas):4}  {reason} ({', '.join(dict.fromkeys(areas))})"


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> Iterator[str]:
    """Yield the rows in columns. All columns except the first are aligned to the right."""
    cells = [list(head), *(list(row) for row in rows)]
    widths = [max(len(row[column]) for row in cells) for column in range(len(cells[0]))]
    for row in cells:
        first, *others = (
            cell.ljust(width) if column == 0 else cell.rjust(width)
            for column, (cell, width) in enumerate(zip(row, widths, strict=True))
        )
        yield "  ".join((first, *others)).rstrip()
