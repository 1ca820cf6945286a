"""Finds the changes of the list of problems that an operator must hear of.

A problem is identified by its id alone, so one that several nodes report is one message.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple, TypeAlias

from bleepstore.problems import NodeStatus, Problem

Event: TypeAlias = Literal["began", "worsened", "ended", "adjusted"]
"""``worsened``: it became critical, or more nodes have it. ``adjusted``: any other change of the severity or
the nodes. It is stored and not sent."""


class Entry(NamedTuple):
    """What was announced about a problem."""

    severity: str
    nodes: tuple[str, ...]


class Change(NamedTuple):
    id: str
    event: Event
    entry: Entry
    problem: Problem | None
    """``None`` if it has ended."""


class ChangeFinder:
    """Holds changes back until they have lasted for ``delay`` seconds, except new critical problems."""

    def __init__(self, delay: float) -> None:
        self._delay = delay
        self._first_seen: dict[tuple[str, Event], float] = {}

    def due(self, nodes: Sequence[NodeStatus], announced: Mapping[str, Entry], now: float) -> list[Change]:
        """The changes to announce now. Call it after each round. ``now`` is in seconds."""
        changes = _changes(nodes, announced)
        self._first_seen = {key: self._first_seen.get(key, now) for key in (one[:2] for one in changes)}
        return [one for one in changes if _is_urgent(one) or now - self._first_seen[one[:2]] >= self._delay]


def _is_urgent(change: Change) -> bool:
    return change.event in ("began", "worsened") and change.entry.severity == "critical"


def _changes(nodes: Sequence[NodeStatus], announced: Mapping[str, Entry]) -> list[Change]:
    """The changes since the last announcement: critical problems first, and ended ones last."""
    reports: dict[str, dict[str, Problem]] = {}
    for node in nodes:
        for problem in node.problems:
            reports.setdefault(problem.id, {})[node.node] = problem
    silent = {node.node for node in nodes if not node.answers}
    changes = []
    for id, by_node in reports.items():
        problem = min(by_node.values(), key=lambda one: (one.severity, one.since))
        entry = Entry(problem.severity, tuple(sorted(by_node)))
        before = announced.get(id)
        if before is None:
            changes.append(Change(id, "began", entry, problem))
        elif entry.severity < before.severity or len(entry.nodes) > len(before.nodes):
            changes.append(Change(id, "worsened", entry, problem))
        elif entry != before and silent.isdisjoint(before.nodes):
            changes.append(Change(id, "adjusted", entry, problem))
    changes.sort(key=lambda change: change.entry.severity)
    # The problems of a node do not end because it stops answering.
    ended = (id for id, entry in announced.items() if id not in reports and silent.isdisjoint(entry.nodes))
    return [*changes, *(Change(id, "ended", announced[id], None) for id in ended)]
