"""The last list of problems, in memory that all processes of a server share.

It uses the first slot of :data:`MEMORY`, behind the numbers of :mod:`bleepstore.admin.processes`::

    at ASKED     when a process last asked for a new list
    at FAILED    when a request last failed because of the storage
    at LIST      length and CRC32 of the list, then the list as JSON

Times are those of ``time.monotonic``, which is the same in all processes.
"""

from __future__ import annotations

import json
import os
import struct
import zlib
from collections.abc import Sequence
from dataclasses import replace
from time import monotonic
from typing import NamedTuple

from bleepstore.monitoring.shared_memory import SharedMemory
from bleepstore.problems import MORE, NodeStatus, Problem

MEMORY = SharedMemory("BLEEPSTORE_SERVER_PROCESSES", slots=1024, slot_bytes=256 * 1024)
ASKED, FAILED, LIST = 64, 72, 80
MAX_OF_KIND = 20
"""Maximum number of problems of one kind and node in the list. One more problem counts the others."""
MAX_CHARACTERS = 1000
"""Maximum length of a text or remedy."""
_TIME, _HEAD = struct.Struct("d"), struct.Struct("II")


class Round(NamedTuple):
    """The result of all checks."""

    begun: float
    nodes: Sequence[NodeStatus]
    """This node is the first."""


class SharedStatus:
    """The memory as one process uses it."""

    def __init__(self) -> None:
        self._file = MEMORY.open()

    def close(self) -> None:
        """Call it only when the server stops: it also releases the slot of this process."""
        os.close(self._file)
        self._file = -1

    def time(self, at: int) -> float:
        return float(_TIME.unpack(os.pread(self._file, _TIME.size, at))[0])

    def set_time(self, at: int) -> float:
        os.pwrite(self._file, _TIME.pack(now := monotonic()), at)
        return now

    def write(self, begun: float, nodes: Sequence[NodeStatus]) -> None:
        for most in (MAX_OF_KIND, 5, 1, 0):
            documents = [replace(node, problems=shortened(node.problems, most)).to_json() for node in nodes]
            data = json.dumps([begun, documents]).encode()
            if LIST + _HEAD.size + len(data) <= MEMORY.slot_bytes:
                os.pwrite(self._file, _HEAD.pack(len(data), zlib.crc32(data)) + data, LIST)
                return

    def read(self) -> Round | None:
        """The last round, or ``None`` before the first."""
        for _ in range(100):  # another process may be writing
            length, crc = _HEAD.unpack(os.pread(self._file, _HEAD.size, LIST))
            if not length:
                break
            data = os.pread(self._file, min(length, MEMORY.slot_bytes), LIST + _HEAD.size)
            if zlib.crc32(data) == crc:
                begun, nodes = json.loads(data)
                return Round(begun, [NodeStatus.from_json(node) for node in nodes])
        return None


def shortened(problems: Sequence[Problem], most: int = MAX_OF_KIND) -> Sequence[Problem]:
    """At most ``most`` problems of each kind, and one that stands for the others."""
    by_kind: dict[str, list[Problem]] = {}
    for problem in problems:
        by_kind.setdefault(problem.kind, []).append(problem)
    result = []
    for same in by_kind.values():
        same.sort(
            key=lambda problem: (problem.subject == MORE, problem.severity, problem.since, problem.subject)
        )
        result += same[:most]
        if len(others := same[most:]) > 1:
            count = f"At least {len(others)}" if others[-1].subject == MORE else len(others)
            text = f"{count} more problems of this kind are not listed."
            others = [replace(others[0], subject=MORE, text=text)]
        result += others
    return [
        replace(one, text=one.text[:MAX_CHARACTERS], remedy=one.remedy[:MAX_CHARACTERS], state="")
        for one in result
    ]
