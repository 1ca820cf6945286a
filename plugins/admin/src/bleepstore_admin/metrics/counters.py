"""Request counters in memory that all processes of a server share.

The process that answers a request for metrics adds up all slots
(:mod:`~bleepstore.interprocess.shared_memory`).

::

    slot      number of rows + 1 (8 bytes; 0: never used), then the rows
    row       name of the operation (48 bytes), first digit of the status, then FIELDS numbers of 8 bytes
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence

from bleepstore.interprocess.shared_memory import SharedMemory

from bleepstore_admin.request_log.reply_batches import Entry

FAILING_SOURCES = "failing metrics"
"""The area of shared memory with the reason for each plugin whose metrics were omitted from the last page."""
SLOTS = 1024
SLOT_BYTES = 128 * 1024
"""A slot has space for 500 rows. A server without plugins has about 100 operations."""
BOUNDS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0)
"""Upper bounds of the histogram of durations, in seconds. One more bucket counts longer requests."""
RECEIVED, SENT, MICROSECONDS, DURATIONS = range(4)
"""Positions in a row: bytes received and sent, sum of durations, first bucket of the histogram."""
FIELDS = DURATIONS + len(BOUNDS) + 1

_PROBES = "probes of the console", 0
"""A row that is not an operation. Its first number is a count."""
_HEAD = struct.Struct("48sQ")
_ROW = _HEAD.size // 8 + FIELDS
"""Length of a row in numbers of 8 bytes."""

Totals = Mapping[tuple[str, int], Sequence[int]]
"""The numbers of a row by operation and first digit of the status."""


class RequestCounters:
    def __init__(self, memory: SharedMemory) -> None:
        self._area = memory.area("requests", SLOT_BYTES, SLOTS)
        self._memory = self._area.view(self._area.take_slot())
        self._numbers = self._memory.cast("Q")
        self._rows: dict[tuple[str, int], int] = {}
        """Position of the first number of each row."""
        self._read_rows()

    def __call__(self, entries: Iterable[Entry]) -> None:
        sums: dict[tuple[str, int], list[float]] = {}  # by operation and status
        shortest = BOUNDS[0]
        for _, _, status, _, operation, _, _, _, _, _, received, sent, seconds, _, _ in entries:
            try:
                row_sums = sums[operation, status]
            except KeyError:
                row_sums = sums[operation, status] = [0] * FIELDS
            if received:
                row_sums[RECEIVED] += received
            if sent:
                row_sums[SENT] += sent
            row_sums[MICROSECONDS] += seconds
            # Most requests are in the first bucket of the histogram, and a comparison is faster than bisect.
            row_sums[DURATIONS if seconds <= shortest else DURATIONS + bisect_left(BOUNDS, seconds)] += 1
        for (operation, status), row_sums in sums.items():
            key = operation, status // 100
            row = self._rows.get(key) or self._add_row(key)
            row_sums[MICROSECONDS] *= 1_000_000
            for field, number in enumerate(row_sums, row):
                self._numbers[field] += int(number)

    def count_probes(self, count: int) -> None:
        """Note that this number of the counted replies with status 404 went to the console."""
        self._numbers[self._rows.get(_PROBES) or self._add_row(_PROBES)] += count

    def _read_rows(self) -> None:
        """Read the rows of the last process that used this slot."""
        self._numbers[0] = self._numbers[0] or 1
        for number in range(self._numbers[0] - 1):
            at = 1 + number * _ROW
            name, hundreds = _HEAD.unpack_from(self._memory, 8 * at)
            self._rows[name.rstrip(b"\0").decode(), hundreds] = at + _HEAD.size // 8

    def _add_row(self, key: tuple[str, int]) -> int:
        """Add a row. Returns the last row if the slot is full."""
        at = 1 + (self._numbers[0] - 1) * _ROW
        if 8 * (at + _ROW) > SLOT_BYTES:
            return next(reversed(self._rows.values()))
        _HEAD.pack_into(self._memory, 8 * at, key[0].encode()[:48], key[1])
        self._numbers[0] += 1  # now ``totals`` includes it
        self._rows[key] = row = at + _HEAD.size // 8
        return row

    def totals(self) -> Totals:
        """The sums of all processes, including those that have exited."""
        return self.totals_and_probes()[0]

    def totals_and_probes(self) -> tuple[Totals, int]:
        """The totals, and the sum of :meth:`count_probes`."""
        totals: dict[tuple[str, int], list[int]] = {}
        for slot in range(SLOTS):
            data = self._area.read_bytes(0, SLOT_BYTES, slot)
            numbers = memoryview(data).cast("Q")
            if not numbers[0]:
                break
            for number in range(numbers[0] - 1):
                at = 1 + number * _ROW
                name, hundreds = _HEAD.unpack_from(data, 8 * at)
                total = totals.setdefault((name.rstrip(b"\0").decode(), hundreds), [0] * FIELDS)
                at += _HEAD.size // 8
                for field in range(FIELDS):
                    total[field] += numbers[at + field]
        probes = totals.pop(_PROBES, [0])[0]
        return totals, probes

    def close(self) -> None:
        self._numbers.release()
        self._memory.release()
