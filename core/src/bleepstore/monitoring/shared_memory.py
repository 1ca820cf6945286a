"""Memory that all processes of a server share. Each process writes only to its own slot.

So counters need no lock. When a process exits, the next process continues its slot, and no count is lost.
"""

from __future__ import annotations

import contextlib
import fcntl
import mmap
import os
import tempfile

from bleepstore.values import dataclass


@dataclass(frozen=True, slots=True)
class SharedMemory:
    """Shared memory for one purpose. Unused slots need no memory."""

    variable: str
    """The environment variable with the file descriptor of the memory."""
    slots: int
    slot_bytes: int
    """A multiple of the size of a page."""

    def create(self) -> int:
        """Returns the descriptor of a new file in memory (on macOS, of a deleted file on the disk)."""
        if hasattr(os, "memfd_create"):
            file = os.memfd_create(self.variable.lower())
        else:
            with tempfile.TemporaryFile() as temporary:
                file = os.dup(temporary.fileno())
        os.ftruncate(file, self.slots * self.slot_bytes)
        return file

    def find(self) -> int | None:
        """Returns a descriptor of the server's memory, or ``None`` if no server has created it."""
        with contextlib.suppress(KeyError, ValueError, OSError):
            file = int(os.environ[self.variable])
            if os.fstat(file).st_size == self.slots * self.slot_bytes:
                return os.dup(file)
        return None

    def open(self) -> int:
        """Returns a descriptor of the server's memory, or of new memory if no server has created it."""
        file = self.find()
        return self.create() if file is None else file

    def map(self, file: int, slot: int) -> mmap.mmap:
        return mmap.mmap(file, self.slot_bytes, offset=slot * self.slot_bytes)

    def take_slot(self, file: int, first: int = 0) -> tuple[int, mmap.mmap]:
        """Lock the first free slot from ``first`` on. Returns its number and memory. Raises OSError."""
        for slot in range(first, self.slots):
            with contextlib.suppress(OSError):
                # The system releases the lock when the process exits.
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, slot)
                return slot, self.map(file, slot)
        raise OSError(f"all slots of {self.variable} are taken")

    def is_taken(self, file: int, slot: int) -> bool:
        """Whether another living process has the slot."""
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, slot)
        except OSError:
            return True
        fcntl.lockf(file, fcntl.LOCK_UN, 1, slot)
        return False
