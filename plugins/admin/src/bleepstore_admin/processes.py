"""State that the workers of a server share in memory.

With it each worker can answer admin requests for the whole server, and apply settings to all workers::

    slot 0        the numbers STARTED, LEVEL and WATCHED of the server
    other slots   one process each: the numbers PID, SINCE and REPORTED, and one for each ring
                  at REPORTS: the reports of its background tasks, REPORTED bytes of JSON
                  at REQUESTS and FAILURES: its last requests, ring buffers with lines of the JSON access log.
                  at CAUSES, REFUSAL_DETAILS and DETAILS: ring buffers with a request id and JSON in each line
                  at HOSTS: a ring buffer with an access key and a host that it signed in each line.
                  The number of a ring counts all bytes that were ever written there
"""

from __future__ import annotations

import asyncio
import json
import logging
import os
import struct
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from bleepstore._values import HashableValue
from bleepstore.exchange import TaskReport
from bleepstore.interprocess import system
from bleepstore.interprocess.shared_memory import SharedMemory

SLOTS = 1024
SLOT_BYTES = 1344 * 1024
STARTED, LEVEL, WATCHED = range(3)
"""Start time of the server; its log level as a number of ``logging``, or 0 if it was not changed; end of the
time in which all requests are recorded. Times are in milliseconds since 1970."""
PID, SINCE, REPORTED = range(3)
REPORTS = 4096
END_OF_REPORTS = 16384
INTERVAL = 1.0
"""Seconds between two checks for a new log level and new reports of tasks."""
MAX_TEXT = 300
"""Maximum number of characters in the report of a task."""
_PROCESS = struct.Struct("9Q")


class Ring(NamedTuple):
    """A ring buffer in the slot of each process."""

    number: int
    """Position of its number in the slot."""
    at: int
    size: int


REQUESTS = Ring(REPORTED + 1, END_OF_REPORTS, 160 * 1024)
FAILURES = Ring(REPORTED + 2, REQUESTS.at + REQUESTS.size, 80 * 1024)
"""Refused requests and errors of the server. They are less frequent than other requests, so they are kept
longer."""
RINGS = (REQUESTS, FAILURES)
"""The rings that have a part in a position."""
CAUSES = Ring(REPORTED + 3, FAILURES.at + FAILURES.size, 256 * 1024)
REFUSAL_DETAILS = Ring(REPORTED + 4, CAUSES.at + CAUSES.size, 256 * 1024)
DETAILS = Ring(REPORTED + 5, REFUSAL_DETAILS.at + REFUSAL_DETAILS.size, 512 * 1024)
HOSTS = Ring(REPORTED + 6, DETAILS.at + DETAILS.size, SLOT_BYTES - DETAILS.at - DETAILS.size)
HOSTS_OF_KEY = 4


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Process(HashableValue):
    """A process that answers requests."""

    pid: int
    started: int
    """Milliseconds since 1970."""
    slot: int

    @property
    def resident_bytes(self) -> int | None:
        """The memory of the process, with shared pages. ``None`` if the system does not report it."""
        return system.resident_bytes(self.pid)


class Processes:
    """The shared state, as one process uses it."""

    def __init__(
        self, memory: SharedMemory, now: int, reports: Mapping[str, TaskReport] | None = None
    ) -> None:
        """Take a slot for this process and its ``reports``. Needs a running event loop.

        ``now`` is in milliseconds since 1970.
        """
        self._area = area = memory.area("processes", SLOT_BYTES, SLOTS)
        self._slot = area.take_slot(first=1)
        self._own = area.view(self._slot)
        self.server = area.view(0).cast("Q")
        """The numbers of slot 0."""
        self._numbers = self._own.cast("Q")
        """The numbers of this process."""
        self.server[STARTED] = self.server[STARTED] or now
        self._numbers[SINCE] = now
        self._numbers[PID] = os.getpid()
        self._level = 0
        self._reports = {} if reports is None else reports
        self._shown: Mapping[str, TaskReport] = {}
        """The reports that other processes can read."""
        self._loop = asyncio.get_running_loop()
        self._follow()

    @property
    def started(self) -> int:
        """Start time of the first process of the server, in milliseconds since 1970."""
        return self.server[STARTED]

    def living(self) -> Iterator[Process]:
        """All processes that answer requests, including this one."""
        for slot, numbers in self._slots():
            if slot == self._slot or (numbers[PID] and self._area.is_taken(slot)):
                yield Process(numbers[PID], numbers[SINCE], slot)

    def _slots(self) -> Iterator[tuple[int, tuple[int, ...]]]:
        """The numbers of all slots that were ever used."""
        for slot in range(1, SLOTS):
            numbers = _PROCESS.unpack(self._area.read_bytes(0, _PROCESS.size, slot))
            if not numbers[SINCE]:
                return
            yield slot, numbers

    def close(self) -> None:
        self._timer.cancel()
        self._numbers[PID] = 0
        for view in (self.server, self._numbers, self._own):
            view.release()

    # --- the log level ------------------------------------------------------------------------------------

    def set_log_level(self, level: int) -> None:
        """Set the log level of this process now, and of all others within INTERVAL."""
        self.server[LEVEL] = level
        self._take_level()

    def _follow(self) -> None:
        self._take_level()
        self._show_reports()
        self._timer = self._loop.call_later(INTERVAL, self._follow)

    def _take_level(self) -> None:
        level = self.server[LEVEL]
        if level != self._level:
            self._level = level
            access = logging.getLogger("bleepstore.access")  # keeps its level, which has its own setting
            access.setLevel(access.level or access.getEffectiveLevel())
            logging.getLogger("bleepstore").setLevel(level)

    # --- background tasks ---------------------------------------------------------------------------------

    def _show_reports(self) -> None:
        """Write the reports of this process for the others, if they have changed."""
        if self._shown == self._reports:
            return
        self._shown = dict(self._reports)
        data = _as_json(self._shown)
        self._numbers[REPORTED] = 0  # others read nothing while the text changes
        self._own[REPORTS : REPORTS + len(data)] = data
        self._numbers[REPORTED] = len(data)

    def reports(self, process: Process) -> Mapping[str, TaskReport]:
        """The reports of the background tasks of a process, at most INTERVAL old."""
        if process.slot == self._slot:
            return self._reports
        length = _PROCESS.unpack(self._area.read_bytes(0, _PROCESS.size, process.slot))[REPORTED]
        try:
            reports = json.loads(self._area.read_bytes(REPORTS, length, process.slot) or b"{}")
        except ValueError:  # it is being written
            return {}
        return {name: TaskReport(*report) for name, report in reports.items()}

    # --- the last requests --------------------------------------------------------------------------------

    def watch(self, until: int) -> None:
        """Have all processes record every request until a time, in milliseconds since 1970."""
        self.server[WATCHED] = max(until, self.server[WATCHED])

    def record(self, lines: str, ring: Ring = REQUESTS) -> None:
        """Write lines over the oldest ones."""
        data = f"{lines}\n".encode()
        data = data[-ring.size :]
        at = self._numbers[ring.number] % ring.size
        first = data[: ring.size - at]
        self._own[ring.at + at : ring.at + at + len(first)] = first
        self._own[ring.at : ring.at + len(data) - len(first)] = data[len(first) :]
        self._numbers[ring.number] += len(data)

    def position(self) -> dict[int, int]:
        """The number of bytes that were recorded until now, by slot and ring."""
        return {
            len(RINGS) * slot + index: numbers[ring.number]
            for slot, numbers in self._slots()
            for index, ring in enumerate(RINGS)
        }

    def recorded(self, since: Mapping[int, int], until: Mapping[int, int]) -> tuple[list[bytes], bool]:
        """The lines between two positions, and whether some of them were already overwritten."""
        lines = list[bytes]()
        missed = False
        for number, end in until.items():
            begin = min(since.get(number, 0), end)
            if begin == end:
                continue
            of_ring, some_missed = self._lines(number // len(RINGS), RINGS[number % len(RINGS)], begin, end)
            lines += of_ring
            missed = missed or some_missed
        return lines, missed

    def by_request(self, *rings: Ring) -> dict[bytes, bytes]:
        """The lines of all processes in these rings, by the request id at their beginning."""
        return dict(line.partition(b" ")[::2] for ring in rings for line in self._all_lines(ring))

    def record_host(self, access_key: str, host: str) -> None:
        """Record that an access key has signed a host rightly."""
        self.record(f"{access_key} {host}", HOSTS)

    def hosts_of(self, access_key: str) -> list[str]:
        """The last hosts of :meth:`record_host` in any process, the newest first."""
        start = f"{access_key} ".encode()
        lines = dict.fromkeys(line for line in self._all_lines(HOSTS)[::-1] if line.startswith(start))
        return [line[len(start) :].decode(errors="replace") for line in list(lines)[:HOSTS_OF_KEY]]

    def _all_lines(self, ring: Ring) -> list[bytes]:
        ends = [(slot, numbers[ring.number]) for slot, numbers in self._slots() if numbers[ring.number]]
        return [line for slot, end in ends for line in self._lines(slot, ring, 0, end)[0]]

    def _lines(self, slot: int, ring: Ring, begin: int, end: int) -> tuple[list[bytes], bool]:
        text = self._area.read_bytes(ring.at, min(end, ring.size), slot)
        # Lines that were written during the read have replaced the oldest ones.
        numbers = _PROCESS.unpack(self._area.read_bytes(0, _PROCESS.size, slot))
        first = max(begin, numbers[ring.number] - ring.size)
        if first >= end:
            return [], True
        at = first % ring.size
        length = end - first
        data = (text[at:] + text[:at])[:length]
        return (data.partition(b"\n")[2] if first > begin else data).splitlines(), first > begin


def _as_json(reports: Mapping[str, TaskReport]) -> bytes:
    """The reports as JSON. If they do not all fit, the last ones are omitted."""
    shown = {name: (at, text[:MAX_TEXT], part) for name, (at, text, part) in reports.items()}
    while len(data := json.dumps(shown).encode()) > END_OF_REPORTS - REPORTS:
        shown.popitem()
    return data
