"""Garbage that waits for a missing disk. The other disks have lost its files, but its records must stay.

While the same disks are missing, a round continues after the records that the last one has tried.
"""

from __future__ import annotations

import logging

from bleepstore.exchange import Services
from bleepstore.storage import DiskUnavailable, StorageBackend

START = (0, "")
"""The position before all records."""

log = logging.getLogger("bleepstore.upkeep")


class WaitingGarbage:
    """It is kept in memory. After a restart, the first round tries all records again."""

    def __init__(self, storage: StorageBackend) -> None:
        self._storage = storage
        self._disks = frozenset[str]()
        """The paths of the disks that could not be written when the round began."""
        self._tried = START
        self._cause = ""
        """Why records wait. Empty if none does."""
        self._logged_cause = ""

    @classmethod
    def of(cls, services: Services) -> WaitingGarbage:
        waiting: WaitingGarbage | None = services.shared.get(cls)
        if waiting is None:
            waiting = services.shared[cls] = cls(services.storage)
        return waiting

    async def begin_round(self) -> tuple[int, str]:
        """Returns the seq and the blob of the record after which the round begins. Raises StorageFault."""
        used = [disk for disk in await self._storage.disks() if disk.state != "drained"]
        before, self._disks = self._disks, frozenset(one.path for one in used if one.fault or one.write_fault)
        if not self._disks or self._disks != before:
            self._tried = START
            self._cause = ""
        return self._tried

    def add(self, fault: DiskUnavailable) -> None:
        """Note that a record waits."""
        self._cause = self._cause or str(fault)

    def end_round(self, last: tuple[int, str]) -> None:
        """``last``: the position of the last record that the round has tried."""
        if self._cause:
            self._tried = last
        if self._cause and self._cause != self._logged_cause:
            log.warning("garbage is removed only from the other disks, because %s", self._cause)
        self._logged_cause = self._cause
