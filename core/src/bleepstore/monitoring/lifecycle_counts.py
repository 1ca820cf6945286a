"""Counts the actions of lifecycle rules, in memory that the processes of a server share.

Only one process of a store applies the rules at a time, so they need no slots. The memory holds the counts as
JSON, padded with spaces.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from collections.abc import Mapping

from bleepstore.monitoring.shared_memory import SharedMemory

MEMORY = SharedMemory("BLEEPSTORE_SERVER_LIFECYCLE", slots=1, slot_bytes=4096)
_UNSHARED = Counter[str]()
"""The counts of this process if there is no shared memory, as under ``create_app``."""


def add_counts(done: Mapping[str, int]) -> None:
    """Add numbers of actions by name."""
    file = MEMORY.find()
    if file is None:
        _UNSHARED.update(done)
        return
    try:
        totals = {**_read(file)}
        for name, count in done.items():
            totals[name] = totals.get(name, 0) + count
        os.pwrite(file, json.dumps(totals).encode().ljust(MEMORY.slot_bytes), 0)
    finally:
        os.close(file)


def total_counts() -> Mapping[str, int]:
    """Actions since the start of the server, by name."""
    file = MEMORY.find()
    if file is None:
        return dict(_UNSHARED)
    try:
        return _read(file)
    finally:
        os.close(file)


def _read(file: int) -> Mapping[str, int]:
    try:
        found: dict[str, int] = json.loads(os.pread(file, MEMORY.slot_bytes, 0).strip(b"\0 ") or b"{}")
    except ValueError:  # another process writes it at this moment
        return {}
    return found
