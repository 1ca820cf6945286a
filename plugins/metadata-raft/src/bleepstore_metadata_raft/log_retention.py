"""Deletes old entries of the log. Entries that a node in service may still need are kept, and up to
``cluster.log_bytes`` more for nodes that are down. For nodes that are joining, see ``log_holds``."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path

from bleepstore.storage.disk_files import sync_file

from bleepstore_metadata_raft.log import Log, LogStatus
from bleepstore_metadata_raft.replica import Replica


class Retention:
    """The part of one node."""

    def __init__(self, log: Log, replica: Replica, database: Path, size: int) -> None:
        """``size``: bytes of the log that are always kept."""
        self._log = log
        self._replica = replica
        self._changes = database.with_name(f"{database.name}-wal")
        self._size = size
        self.durable = 0
        """Index up to which the database of this node has all entries, even after a power cut."""

    async def sync(self) -> None:
        """Sync the applied entries to the disk. The commits of a replica do not wait for it."""
        index = self._replica.index
        await asyncio.to_thread(_sync, self._changes)
        self.durable = index

    async def cut(self) -> None:
        """Delete the oldest entries if the log is too long. Raises LogUnavailable."""
        status = await self._log.status()
        below = min(first_within(status, self._size), self._replica.roster.durable + 1)
        if below > status.first:
            await self._log.truncate(below)


def first_within(status: LogStatus, size: int) -> int:
    """The estimated index of the oldest entry in the last ``size`` bytes of the log."""
    if status.size <= size:
        return status.first
    entries = status.last - status.first + 1
    return status.first + entries * (status.size - size) // status.size


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)
