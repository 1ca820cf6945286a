"""Tracks the entries of the log that nodes out of service still need.

A node that copies a database or catches up has a *hold*: the entries after some index are kept for it, even
beyond ``cluster.log_bytes``. All nodes learn of it from the node's messages, and report no higher ``durable``
index in their heartbeats. So it does not matter which node truncates the log.

A hold ends when the node enters service, sends no messages, or makes no progress. ``log_hold_limit`` also
ends it if the log lacks space.
"""

from __future__ import annotations

from dataclasses import dataclass
from time import monotonic

SILENCE = 30.0
"""Seconds without a message after which a node counts as dead."""
STALL = 60.0
"""Seconds in which a node must apply an entry, or receive a piece of a copy."""


class CopyProgress:
    """The copy of a database that this node is fetching."""

    def __init__(self) -> None:
        self._index: int | None = None
        self._deadline = 0.0

    def begin_step(self, index: int, seconds: float) -> None:
        """Note a step that may take these seconds. The copy contains at least the entries up to ``index``."""
        self._index = index
        self._deadline = monotonic() + seconds

    def end(self) -> None:
        """Note that the copy is in use, or has failed."""
        self._index = None

    @property
    def index(self) -> int | None:
        """The index after which this node will need the log. ``None``: no copy makes progress."""
        if monotonic() > self._deadline:
            return None
        return self._index


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeReport:
    """The values in a node's message that matter for holds."""

    applied: int
    serving: bool
    copy_index: int | None = None
    """See :attr:`CopyProgress.index`."""
    is_nearly_full: bool = False
    """Whether the disk of its log is nearly full."""
    is_log_full: bool = False
    """Its log server, or PostgreSQL, has refused entries for lack of space."""


@dataclass(slots=True)
class _Sender:
    report: NodeReport
    heard_at: float
    advanced_at: float
    """The time at which its applied index last changed."""


class Holds:
    """The holds of the other nodes, and the values for the messages of this node."""

    def __init__(self) -> None:
        self.own_copy = CopyProgress()
        self.is_nearly_full = False
        self._senders: dict[str, _Sender] = {}

    def process_message(self, node: str, report: NodeReport) -> None:
        """Note a message of any node. It need not be a member."""
        now = monotonic()
        advanced_at = now
        last = self._senders.get(node)
        if last is not None and last.report.applied == report.applied:
            advanced_at = last.advanced_at
        self._senders[node] = _Sender(report, now, advanced_at)

    def reports(self) -> dict[str, NodeReport]:
        """The last reports of the living nodes, including this one."""
        oldest = monotonic() - SILENCE
        self._senders = {node: sender for node, sender in self._senders.items() if sender.heard_at > oldest}
        return {node: sender.report for node, sender in self._senders.items()}

    def wanted(self) -> dict[str, int]:
        """The index after which each node needs the log, if it makes progress towards service."""
        indexes = {}
        for node, report in self.reports().items():
            if report.copy_index is not None:
                indexes[node] = report.copy_index
            elif not report.serving and monotonic() < self._senders[node].advanced_at + STALL:
                indexes[node] = report.applied
        return indexes
