"""Makes background work give way to clients. See ``specs/access/shares.md``."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import SharedMemory, server_file
from bleepstore.shares import Slots
from bleepstore.turns import MAX_TURN

REQUEST_COST = 0.001
"""Seconds that are added to each request's duration, because that omits the wait for the event loop."""
LIGHT_USE, HEAVY_USE = 0.1, 0.3
"""The load is 0 and 1 at these seconds of request time per second. A polling client stays below both."""
MEASURE_INTERVAL = 0.25
"""Seconds."""
SHARE = 0.25
"""The part of the time that background work gets at full load. Its pieces shrink to the same part."""
MIN_DELAY, MAX_DELAY = 0.002, 0.05
"""Seconds between two pieces at full load. The maximum is short, because idle time looks like work."""


class Pacer:
    """Paces all background work of a process, so that more tasks or accounts do not get more time."""

    def __init__(
        self,
        request_time: memoryview[float],
        clock: Callable[[], float] = monotonic,
        sleep: Callable[[float], Awaitable[None]] = asyncio.sleep,
    ) -> None:
        self.request_time = request_time
        """All processes add the seconds of each request to item 0. They use no lock, so a few are lost."""
        self._clock = clock
        self._sleep = sleep
        self._turn = Slots(1)
        self._resumed_at = self._measured_at = clock()
        self._measured = request_time[0]
        self._load = 0.0

    @classmethod
    def of(cls, services: Services) -> Pacer:
        """The pacer of this process."""
        if cls not in services.shared:
            is_shared = server_file() is not None
            memory = SharedMemory.of(services).area("pacer").view() if is_shared else memoryview(bytearray(8))
            services.shared[cls] = cls(memory.cast("d"))
        return services.shared[cls]

    @property
    def load(self) -> float:
        """How much clients have used the server recently, from 0 to 1."""
        now = self._clock()
        total = self.request_time[0]
        if now - self._measured_at >= MEASURE_INTERVAL:
            use = (total - self._measured) / (now - self._measured_at)
            self._load = min(max((use - LIGHT_USE) / (HEAVY_USE - LIGHT_USE), 0), 1)
            self._measured = total
            self._measured_at = now
        return self._load

    @property
    def scale(self) -> float:
        """The factor for the size of a piece of work: 1 without clients, :data:`SHARE` at full load."""
        return 1 - self.load * (1 - SHARE)

    @property
    def is_due(self) -> bool:
        """Whether a loop over very small items should call :meth:`pace`."""
        return self._clock() - self._resumed_at >= MAX_TURN * self.scale

    async def pace(self) -> None:
        """Pause between two pieces of work. Tasks continue one at a time, and accounts take turns."""
        async with self._turn:
            worked = self._clock() - self._resumed_at
            await self._sleep(self.load * min(max(worked * (1 / SHARE - 1), MIN_DELAY), MAX_DELAY))
            self._resumed_at = self._clock()
