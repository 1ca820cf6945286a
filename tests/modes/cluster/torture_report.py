"""The result of a run of ``torture.py``. It prints the figures for ``docs/benchmarks/faults.md``."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf

from tests.modes.cluster.linearizability import Operation, Violation
from tests.modes.cluster.porcupine import Verdict

SHOWN = 20
"""Maximum number of other failures that are printed."""


@dataclass
class Report:
    """What a run has shown."""

    history: Sequence[Operation] = ()
    answers: Mapping[str, int] = field(default_factory=dict)
    """The number of replies by method and status."""
    pauses: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    """The times in which no node acknowledged a write, by fault."""
    remedies: Mapping[str, int] = field(default_factory=dict)
    """The steps that an operator had to take."""
    recoveries: Sequence[float] = ()
    """Seconds after which all nodes accepted writes, once they had caught up after a stall."""
    violations: list[Violation] = field(default_factory=list)
    verdicts: Mapping[str, Verdict] = field(default_factory=dict)
    """Porcupine's verdicts by key."""
    faults: list[str] = field(default_factory=list)
    """All other failures."""
    is_safe: bool = False
    """``bleepstore status`` was asked at the end, and was green."""

    @property
    def is_good(self) -> bool:
        """Whether no broken promise was found."""
        return not self.violations and not self.faults and not self._keys("failed")

    @property
    def is_proven(self) -> bool:
        """Whether, in addition, Porcupine has passed every key."""
        return self.is_good and not self._keys("unknown")

    def __str__(self) -> str:
        lines = ["| fault | times | longest wait for a write |", "|---|---|---|"]
        for name, pauses in sorted(self.pauses.items()):
            lines.append(f"| `{name}` | {len(pauses)} | {max(pauses):.1f} s |")
        lines += ["", "| result | count |", "|---|---|"]
        lines += [f"| {name} | {count} |" for name, count in self._counts()]
        return "\n".join([*lines, "", *self._conclusion()])

    def _keys(self, verdict: Verdict) -> list[str]:
        return [key for key, its_verdict in self.verdicts.items() if its_verdict == verdict]

    def _counts(self) -> Iterator[tuple[str, str]]:
        writes = [one for one in self.history if one.kind == "write"]
        unknown = sum(one.end == inf for one in writes)
        refused = sum(one.refused for one in writes)
        reads = sum(one.kind == "read" and one.promise != "none" for one in self.history)
        yield "acknowledged writes", f"{len(writes) - unknown - refused:,}"
        yield "writes refused by their condition", f"{refused:,}"
        yield "writes with a 5xx or without an answer", f"{unknown:,}"
        yield "reads of a key, also in listings", f"{reads:,}"
        yield "lost writes, stale reads, wrong bytes, broken conditions", f"{len(self.violations):,}"
        keys = " / ".join(f"{len(self._keys(verdict)):,}" for verdict in ("passed", "failed", "unknown"))
        yield "keys by Porcupine: passed / failed / unknown", keys
        yield "other failures", f"{len(self.faults):,}"
        if self.recoveries:
            yield "longest wait for writes after stalled nodes had caught up", f"{max(self.recoveries):.1f} s"
        for step, count in sorted(self.remedies.items()):
            yield f"operator: {step}", f"{count:,}"
        if self.is_safe:
            yield "exit code of `bleepstore status` at the end", "0"

    def _conclusion(self) -> Iterator[str]:
        if self.is_proven:
            yield "Every promise was kept."
            return
        for kind, count in Counter(violation.kind for violation in self.violations).items():
            yield f"FAILED: {count} times: {kind}"
        if keys := self._keys("failed"):
            yield f"FAILED: Porcupine rejects {', '.join(keys[:SHOWN])}"
        if keys := self._keys("unknown"):
            yield f"UNKNOWN: Porcupine timed out for {', '.join(keys[:SHOWN])}"
        yield from (f"FAILED: {fault}" for fault in self.faults[:SHOWN])
        if len(self.faults) > SHOWN:
            yield f"FAILED: the last of {len(self.faults)}: {self.faults[-1]}"
        yield "Answers: " + ", ".join(f"{count} {answer}" for answer, count in self.answers.items())
