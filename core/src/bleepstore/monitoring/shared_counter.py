"""Counters in memory that the processes of a server share."""

from __future__ import annotations

import fcntl
import os

from bleepstore.monitoring.shared_memory import SharedMemory


class SharedCounter:
    def __init__(self, variable: str) -> None:
        """``variable``: as in :class:`SharedMemory`."""
        self.memory = SharedMemory(variable, slots=1, slot_bytes=4096)
        self._unshared = 0
        """The count of this process if there is no shared memory, as under ``create_app``."""

    def add(self, count: int) -> None:
        file = self.memory.find()
        if file is None:
            self._unshared += count
            return
        try:
            fcntl.lockf(file, fcntl.LOCK_EX)  # until the file is closed
            os.pwrite(file, (self._read(file) + count).to_bytes(8, "little"), 0)
        finally:
            os.close(file)

    @property
    def total(self) -> int:
        """The sum since the start of the server."""
        file = self.memory.find()
        if file is None:
            return self._unshared
        try:
            return self._read(file)
        finally:
            os.close(file)

    def _read(self, file: int) -> int:
        return int.from_bytes(os.pread(file, 8, 0), "little")


DAMAGED_READS = SharedCounter("BLEEPSTORE_SERVER_DAMAGED_READS")
"""Reads that found damaged data."""
DROPPED_LOG_LINES = SharedCounter("BLEEPSTORE_SERVER_DROPPED_LOG_LINES")
"""Lines of access logs that are in no bucket."""
