"""The requests of each minute of the last day, in memory that all processes of a server share.

Once a minute, a task adds the growth of the request counters to a ring of rows. So a request costs nothing
more, and the process that takes over the task continues the same history.

::

    area      the counts at the last sample, then MINUTES rows
    row       minutes since 1970, then the counts of that minute
    counts    one number of 8 bytes for each of COUNTS
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Sequence

from bleepstore._time_units import MINUTE
from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import PAGE, SharedMemory

from bleepstore_admin.metrics.counters import DURATIONS, RECEIVED, SENT, RequestCounters

COUNTS = ("requests", "client_errors", "server_errors", "received_bytes", "sent_bytes")
MINUTES = 24 * 60

_COUNTS = struct.Struct(f"{len(COUNTS)}Q")
_ROW = struct.Struct(f"{1 + len(COUNTS)}Q")


class RequestHistory:
    def __init__(self, memory: SharedMemory, counters: RequestCounters) -> None:
        self._area = memory.area("request history", 2 * PAGE)
        self._counters = counters

    def sample(self, minute: int) -> None:
        """Add the requests since the last sample to a minute. Only one process may call this."""
        at = _COUNTS.size + minute % MINUTES * _ROW.size
        row_minute, *counts = _ROW.unpack(self._area.read_bytes(at, _ROW.size))
        totals = self._totals()
        growth = _growth(_COUNTS.unpack(self._area.read_bytes(0, _COUNTS.size)), totals)
        self._area.write_bytes(0, _COUNTS.pack(*totals))
        if any(growth):
            self._area.write_bytes(
                at, _ROW.pack(minute, *(_sum(counts, growth) if row_minute == minute else growth))
            )

    def steps(self, now: int, step: int, count: int) -> dict[int, Sequence[int]]:
        """The counts of the last ``count`` steps of ``step`` minutes, by their first minute.

        ``now`` is the present minute. It includes the requests since the last sample.
        """
        last = now - now % step
        steps: dict[int, Sequence[int]] = {
            minute: [0] * len(COUNTS) for minute in range(last - (count - 1) * step, last + 1, step)
        }
        data = self._area.read_bytes(0, _COUNTS.size + MINUTES * _ROW.size)
        unsampled = (now, *_growth(_COUNTS.unpack_from(data), self._totals()))
        for minute, *counts in (*_ROW.iter_unpack(data[_COUNTS.size :]), unsampled):
            if (first := minute - minute % step) in steps:
                steps[first] = _sum(steps[first], counts)
        return steps

    def _totals(self) -> Sequence[int]:
        rows, probes = self._counters.totals_and_probes()
        totals: Sequence[int] = [-probes if name == "client_errors" else 0 for name in COUNTS]
        for (_, status), row in rows.items():
            requests = sum(row[DURATIONS:])
            errors = requests * (status == 4), requests * (status == 5)
            totals = _sum(totals, (requests, *errors, row[RECEIVED], row[SENT]))
        return [max(total, 0) for total in totals]  # another process may be writing its counts


def _sum(first: Sequence[int], second: Sequence[int]) -> Sequence[int]:
    return [one + other for one, other in zip(first, second, strict=True)]


def _growth(before: Sequence[int], after: Sequence[int]) -> Sequence[int]:
    return [max(new - old, 0) for old, new in zip(before, after, strict=True)]


async def keep_history(services: Services) -> None:
    """Take a sample at the end of each minute."""
    history = RequestHistory(SharedMemory.of(services), services.shared[RequestCounters])
    while True:
        minute, elapsed = divmod(services.clock(), MINUTE)
        await asyncio.sleep((MINUTE - elapsed) / 1000)
        history.sample(minute)
