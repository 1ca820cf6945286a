"""Lets the removal of garbage skip the records that wait for an unavailable disk. It deletes nothing itself.

A garbage *record* names an unused blob, and a *round* tries to remove the blobs in the order of their
records. If a disk is unavailable, a blob is removed from the other disks, but its record must stay.
"""

# Trying these records in each round would be wasted work. So while the same disks are unavailable, a round
# continues after the last record of the previous round. It begins at the start again when that set of disks
# changes, when all disks work, and after a restart, because the position is kept only in memory.

from __future__ import annotations

import logging

from bleepstore.exchange import Services
from bleepstore.storage import DiskUnavailable, StorageBackend

START = (0, "")
"""The position before all records. A position is the sequence number and the blob name of a record."""

log = logging.getLogger("bleepstore.upkeep")


class WaitingGarbage:
    """Remembers where the next round begins, and why records wait."""

    def __init__(self, storage: StorageBackend) -> None:
        self._storage = storage
        self._unavailable_disks = frozenset[str]()
        """The paths of the disks that could not be written when the round began."""
        self._last_tried = START
        self._cause = ""
        """Why records wait. Empty if none does."""
        self._logged_cause = ""

    @classmethod
    def of(cls, services: Services) -> WaitingGarbage:
        """The instance of this server, which is created at the first call."""
        waiting: WaitingGarbage | None = services.shared.get(cls)
        if waiting is None:
            waiting = cls(services.storage)
            services.shared[cls] = waiting
        return waiting

    async def begin_round(self) -> tuple[int, str]:
        """Begin a round, and return the position after which it starts. Raises StorageFault."""
        disks_in_use = [disk for disk in await self._storage.disks() if disk.state != "drained"]
        unavailable = frozenset(disk.path for disk in disks_in_use if disk.fault or disk.write_fault)
        disks_changed = unavailable != self._unavailable_disks
        self._unavailable_disks = unavailable

        if not unavailable or disks_changed:
            self._last_tried = START
            self._cause = ""
        return self._last_tried

    def add(self, fault: DiskUnavailable) -> None:
        """Note that a record waits. Only the first cause is kept."""
        if not self._cause:
            self._cause = str(fault)

    def end_round(self, last: tuple[int, str]) -> None:
        """End a round that has tried all records up to ``last``, and log a new cause once."""
        if self._cause:
            self._last_tried = last
            if self._cause != self._logged_cause:
                log.warning("garbage is removed only from the other disks, because %s", self._cause)
        self._logged_cause = self._cause
