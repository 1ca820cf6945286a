"""Notices that this process has stood still, as after SIGSTOP or the pause of a virtual machine.

When it continues, it finds requests in its sockets before it hears what the other nodes have written. A load
balancer may not have noticed the stall yet, so ``ready`` cannot protect these requests.
"""

from __future__ import annotations

import asyncio

from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.in_service import BEAT, LEASE, SILENCE

TICK = 0.5
"""Seconds between two signs of life of the event loop."""
STALL = LEASE - BEAT
"""Milliseconds without a sign of life after which the lease of the node may have expired."""


class StallWatch:
    """Watches the event loop of one process."""

    def __init__(self) -> None:
        self._timer: asyncio.TimerHandle | None = None
        self._ticked_at = 0
        self._recent_until = 0

    def start(self) -> None:
        self._ticked_at = clock()
        self._timer = asyncio.get_running_loop().call_later(TICK, self._tick)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _tick(self) -> None:
        now = clock()
        if now - self._ticked_at > STALL:
            # After this time the node has caught up, or its health checks have failed.
            self._recent_until = now + SILENCE
        self.start()

    @property
    def has_stalled(self) -> bool:
        """Whether the process stood still a short time ago."""
        if self._timer is None:
            return False
        now = clock()
        # After a stall, the loop may answer requests before it runs the timer.
        return now - self._ticked_at > STALL or now < self._recent_until
