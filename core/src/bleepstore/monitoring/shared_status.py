"""The last list of problems, in memory that all processes of a server share.

Times are those of ``time.monotonic``, which is the same in all processes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from time import monotonic
from typing import NamedTuple

from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.problems import MORE, NodeStatus, Problem

ASKED, FAILED = range(2)
"""When a process last asked for a new list, and when a request last failed because of the storage."""
JUDGED = "judged"
"""The state of a problem that another node has derived from the backups of all nodes, and repeats in its
status during a rolling upgrade. It is ignored, because each node derives these problems itself."""
MAX_OF_KIND = 20
"""Maximum number of problems of one kind and node in the list. One more problem counts the others."""
MAX_CHARACTERS = 2000
"""Maximum length of a text or remedy."""


class Round(NamedTuple):
    """The result of all checks."""

    begun: float
    nodes: Sequence[NodeStatus]
    """This node is the first."""


class SharedStatus:
    """The memory as one process uses it."""

    def __init__(self, memory: SharedMemory) -> None:
        self._list = memory.area("problems", 256 * 1024)
        self._times = memory.area("times of problems")

    def time(self, which: int) -> float:
        return float(self._times.read([0, 0])[which])

    def set_time(self, which: int) -> float:
        with self._times.locked():
            times = self._times.read([0, 0])
            times[which] = now = monotonic()
            self._times.write(times)
        return now

    def write(self, begun: float, nodes: Sequence[NodeStatus]) -> None:
        for maximum in (MAX_OF_KIND, 5, 1, 0):
            listed = [replace(node, problems=shortened(node.problems, maximum)).to_json() for node in nodes]
            if self._list.write([begun, listed]):
                return

    def read(self) -> Round | None:
        """The last round, or ``None`` before the first."""
        last = self._list.read(None)
        return None if last is None else Round(last[0], [NodeStatus.from_json(node) for node in last[1]])


def shortened(problems: Sequence[Problem], maximum: int = MAX_OF_KIND) -> Sequence[Problem]:
    """Keep at most ``maximum`` problems of each kind, and add one that stands for the others."""
    by_kind: dict[str, list[Problem]] = {}
    for problem in problems:
        by_kind.setdefault(problem.kind, []).append(problem)
    result = []
    for same in by_kind.values():
        same.sort(
            key=lambda problem: (problem.subject == MORE, problem.severity, problem.since, problem.subject)
        )
        result += same[:maximum]
        if len(others := same[maximum:]) > 1:
            count = f"At least {len(others)}" if others[-1].subject == MORE else len(others)
            text = f"{count} more problems of this kind are not listed."
            others = [replace(others[0], subject=MORE, text=text)]
        result += others
    return [
        replace(one, text=one.text[:MAX_CHARACTERS], remedy=one.remedy[:MAX_CHARACTERS], state="")
        for one in result
    ]
