"""Moves connections from busy processes of a server to idle ones.

A connection stays with the process that accepted it, and clients keep connections open. So a worker that
starts under load would get no work. The busier of two processes therefore closes some connections after their
next response, as RFC 9112 section 9.6 allows. The clients connect again, and the less busy process accepts
them first. The load of a process is the time that the thread of its event loop ran or waited for a processor,
from ``/proc``.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
from collections.abc import Callable, Iterable
from pathlib import Path
from time import monotonic
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bleepstore.server.http_server import HttpServer

POLL_INTERVAL = 0.25
"""Seconds between measurements."""
BUSY = 0.8
"""Share of a processor that a busy event loop uses."""
MIN_DIFFERENCE = 0.2
"""Difference in load, as a share of a processor, from which connections move."""
CONFIRMATIONS = 2
"""Measurements in a row that must have the same result before connections move."""


def loop_time(pid: int) -> float | None:
    """The seconds in which the first thread of a process had work, or ``None`` if unknown."""
    thread = Path(f"/proc/{pid}/task/{pid}")
    with contextlib.suppress(OSError, ValueError):
        running, waiting, _ = (thread / "schedstat").read_text().split()
        return (int(running) + int(waiting)) / 1e9
    try:  # a kernel without these statistics
        fields = (thread / "stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Rebalancer:
    """Compares the load of this process with that of the others on the same sockets."""

    def __init__(
        self, others: Callable[[], Iterable[int]], used: Callable[[int], float | None] = loop_time
    ) -> None:
        """Compare this process with the pids that ``others`` returns. ``used`` is like :func:`loop_time`."""
        self._others = others
        self._used = used
        self._before: dict[int, float] = {}
        self._at = monotonic()
        self._confirmed = 0

    async def run(self, server: HttpServer) -> None:
        """Rebalance until cancelled. A companion of ``server``."""
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            self.rebalance(server)

    def rebalance(self, server: HttpServer) -> None:
        """Measure, and let the server close connections that a less busy process should have."""
        server.shed(self.surplus(server.connections))

    def surplus(self, connections: int) -> int:
        """The number of connections to move, from the load since the last call."""
        me = os.getpid()
        now = monotonic()
        used = {pid: time for pid in (me, *self._others()) if (time := self._used(pid)) is not None}
        before, self._before = self._before, used
        passed, self._at = now - self._at, now
        shares = {pid: (time - before[pid]) / passed for pid, time in used.items() if pid in before}
        mine = shares.pop(me, 0.0)
        difference = mine - min(shares.values(), default=mine)
        if mine < BUSY or not shares or difference < MIN_DIFFERENCE:
            self._confirmed = 0
            return 0
        self._confirmed = (self._confirmed + 1) % CONFIRMATIONS
        return 0 if self._confirmed else math.ceil(connections * difference / (2 * mine))
