"""Deletes old entries of the cluster's log.

Each node applies the entries to its database without syncing it, and applies them again after a power cut. An
entry is *durable* on a node once its database was synced. Each node syncs regularly, and publishes its
durable index with its heartbeats. One node truncates the log for all. It deletes an entry only if

- the entry is older than the last ``cluster.log_bytes`` of the log, which are kept for nodes that are down,
- and all nodes in service have reported it as durable. These are the nodes that keep up with the log. They
  report a lower index while a joining node needs older entries: see ``log_holds``.

A node that needs a deleted entry copies the database of another node instead.
"""

from __future__ import annotations

import asyncio
import os
from pathlib import Path

from bleepstore.storage.disk_files import sync_file

from bleepstore_metadata_raft.log.log_contract import Log, LogStatus
from bleepstore_metadata_raft.replication.replica import Replica


class Retention:
    """Syncs the database of one node, and truncates the log."""

    def __init__(self, log: Log, replica: Replica, database: Path, size: int) -> None:
        """Always keep the last ``size`` bytes of the log."""
        self._log = log
        self._replica = replica
        self._write_ahead_log = database.with_name(f"{database.name}-wal")
        self._kept_bytes = size
        self.durable = 0
        """Index up to which the database of this node has all entries, even after a power cut."""

    async def sync(self) -> None:
        """Sync the applied entries to the disk. The commits of a replica do not wait for it."""
        # Read the index first: the sync may miss entries that are applied while it runs.
        index = self._replica.index
        await asyncio.to_thread(_sync, self._write_ahead_log)
        self.durable = index

    async def cut(self) -> None:
        """Delete the oldest entries if the log is too long. Raises LogUnavailable."""
        status = await self._log.status()
        first_recent = first_within(status, self._kept_bytes)
        first_needed = self._replica.roster.durable + 1
        first_kept = min(first_recent, first_needed)
        if first_kept > status.first:
            await self._log.truncate(first_kept)


def first_within(status: LogStatus, size: int) -> int:
    """The estimated index of the oldest entry in the last ``size`` bytes of the log."""
    if status.size <= size:
        return status.first
    entries = status.last - status.first + 1
    excess_bytes = status.size - size
    return status.first + entries * excess_bytes // status.size


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)
