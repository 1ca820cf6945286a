"""Makes ``health/ready?files=true`` wait until the log has all its copies.

Operators and the Helm chart stop the next node when this check passes. A node with a new disk may have its
files some seconds before it has its copy of the log, and the log would lose its majority.
"""

from __future__ import annotations

from time import monotonic

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.membership.members import Membership

MAX_WAIT = 120.0
"""Seconds after the start of the node at which the wait ends in any case. ``status`` then has the cause."""


class LogGate:
    """Once it is open, it stays open: under load a copy of the log is often behind for a moment."""

    def __init__(self, log: Log, membership: Membership) -> None:
        self._log = log
        self._membership = membership
        self._opens_at = monotonic() + MAX_WAIT

    async def is_open(self) -> bool:
        if monotonic() >= self._opens_at:
            return True
        try:
            status = await self._log.status()
        except LogUnavailable:
            return False
        membership = self._membership
        missing = min(status.copies, len(membership.members)) - len(status.members)
        if missing <= 0:
            self._opens_at = 0.0
            return True
        # A node that is down gets no copy, however long this one waits. But it may only be stalled, so the
        # missing copy may be this node's. The status does not say which nodes should have one.
        down = sum(not membership.in_service(other.id) for other in membership.others)
        return missing <= down and membership.me.id in status.members
