"""Gives up the holds of ``log_holds`` before the log fills a disk, which would stop all writes.

Each node decides for itself. The log is truncated when all nodes in service have given up a hold.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Iterator
from pathlib import Path

from bleepstore.problems import Problem
from bleepstore.sqlite.disk_reserve import nearly_full_below
from bleepstore.terminal import format_bytes

from bleepstore_metadata_raft.log.log_contract import Log, LogStatus, LogUnavailable
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.replication.log_holds import Holds
from bleepstore_metadata_raft.replication.log_retention import first_within
from bleepstore_metadata_raft.replication.log_role import log_folder

INTERVAL = 1.0
"""Seconds between two checks."""
POSTGRES_EXTRA_BYTES = 10 * 1024**3
"""Maximum bytes that holds add to a log in PostgreSQL, whose free space the nodes cannot measure."""
REMEDY = (
    "Free up space on the disks that hold the Raft log, or write less until the node is in service. If "
    "PostgreSQL stores the log and has enough space, raise cluster.log_bytes. The node retries "
    "automatically."
)

log = logging.getLogger("bleepstore.cluster")


class HoldLimit:
    """Decides which holds this node respects."""

    def __init__(self, holds: Holds, replicated: Log, client: Client, database: Path, size: int) -> None:
        """Limit the holds on a log. ``size``: bytes of the log that are always kept."""
        self._holds = holds
        self._log = replicated
        self._client = client
        self._database = database
        self._size = size
        self._first = 0
        """Index of the log's oldest entry at the last check."""
        self._kept: set[str] = set()
        """The nodes for which the log is longer than its size."""
        self._refused: set[str] = set()
        """The nodes whose holds are given up now."""
        self._reasons: dict[str, str] = {}
        """Why each node has lost a hold. Truncation ends the cause, but the node has not joined by then."""

    def limit(self, durable: int) -> int:
        """Lower the index up to which the log may be truncated, so that held entries are kept."""
        held = [index for node, index in self._usable_holds().items() if node not in self._refused]
        return min([durable, *held])

    def _usable_holds(self) -> dict[str, int]:
        # If the next entry of a node is deleted, the later ones are useless to it.
        return {node: index for node, index in self._holds.wanted().items() if index + 1 >= self._first}

    async def run(self) -> None:
        """Check regularly until cancelled."""
        task = asyncio.current_task()
        while task is not None and not task.cancelling():  # the client of NATS can lose a cancellation
            await asyncio.sleep(INTERVAL)
            try:
                await self.check()
            except LogUnavailable as error:
                log.debug("cannot check the free space for the Raft log: %s", error)
            except Exception:
                log.exception("cannot check the free space for the Raft log; retrying")

    async def check(self) -> None:
        """Measure the disk of this node, and decide on each hold. Raises LogUnavailable, OSError."""
        self._holds.is_nearly_full = _is_nearly_full(self._database)
        waiting = {node for node, report in self._holds.reports().items() if not report.serving}
        self._reasons = {node: reason for node, reason in self._reasons.items() if node in waiting}
        if not self._holds.wanted():
            self._decide(set(), "")
            return
        status = await self._log.status()
        if status.copies and not status.keepers:
            return  # during an election, the keepers are unknown
        self._first = status.first
        # Only a hold beyond the configured size costs space.
        first_kept = first_within(status, self._size)
        nodes = {node for node, index in self._usable_holds().items() if index + 1 < first_kept}
        shortage = ""
        if nodes:
            shortage = await self._find_shortage(status)
        self._decide(nodes, shortage)

    def _decide(self, nodes: set[str], shortage: str) -> None:
        """Keep the log for these nodes, unless there is a shortage of space."""
        if shortage:
            for node in sorted(nodes - self._refused):
                log.warning("the Raft log is no longer kept for node %s: %s", node, shortage)
            self._reasons |= dict.fromkeys(nodes, shortage)
            self._kept = set()
            self._refused = nodes
        else:
            for node in sorted(nodes - self._kept):
                log.info("the Raft log is growing beyond cluster.log_bytes while node %s catches up", node)
            self._kept = nodes
            self._refused = set()

    async def _find_shortage(self, status: LogStatus) -> str:
        """The reason why the log must not grow. Empty if it may."""
        reports = self._holds.reports()
        # A log server with a full disk may not answer the leader, and is then not among the keepers.
        if any(report.is_log_full for report in reports.values()):
            return "a disk that holds the log is full"
        if not status.copies and status.size > self._size + POSTGRES_EXTRA_BYTES:
            return f"the log in PostgreSQL exceeds cluster.log_bytes by {format_bytes(POSTGRES_EXTRA_BYTES)}"
        keepers = {node: report for node, report in reports.items() if node in status.keepers}
        full = {node for node, report in keepers.items() if report.is_nearly_full}
        return ", and ".join(f"the disk of {node} is nearly full" for node in sorted(full))

    def problems(self) -> Iterator[Problem]:
        """A problem for each node that has lost a hold, and is not in service yet."""
        # One node reports for all.
        reports = self._holds.reports().items()
        reporters = [node for node, report in reports if report.serving]
        if reporters and min(reporters) != self._client.membership.me.id:
            return
        for node, reason in sorted(self._reasons.items()):
            text = (
                f"The cluster has stopped retaining the Raft log for node {node}: {reason}. The node must "
                "copy the metadata again, and may not enter service under this load."
            )
            yield Problem(kind="log-not-kept", subject=node, severity="warning", text=text, remedy=REMEDY)


def _is_nearly_full(database: Path) -> bool:
    """Whether the disk of the metadata or of the log is nearly full. Usually they are the same."""
    disks = [
        shutil.disk_usage(folder) for folder in (database.parent, log_folder(database)) if folder.exists()
    ]
    return any(disk.free < nearly_full_below(disk.total) for disk in disks)
