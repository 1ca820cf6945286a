"""Replaces a damaged database by a copy from another node.

A scrub, a read or the follower records the damage as a problem. The node follows the log for as long as it
can, because the databases of the other nodes may be damaged too.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import TypeVar

from bleepstore.backoff import Backoff
from bleepstore.metadata import MetadataFailed
from bleepstore.problems import Problems
from bleepstore.sqlite.integrity import DAMAGED_METADATA, HIDDEN_DAMAGE, record_damage
from bleepstore.sqlite.wal_damage import DamagedLog
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.replication.database_check import check_tables, is_damaged
from bleepstore_metadata_raft.replication.follower import FetchCopy
from bleepstore_metadata_raft.replication.writer import LogWriter
from bleepstore_metadata_raft.startup.start_check import StartCheck

INTERVAL = 1.0
"""Seconds between two checks for recorded damage."""
MAX_DELAY = 300.0
"""Seconds between two attempts to get a copy."""
READ_AT_START = ("buckets", "bucket_documents", "iam", "usage", "intents")
"""The server may not start if a row of these small tables is damaged."""
START_TIMEOUT = 5.0
"""Seconds for which a starting node with damage waits until a copy begins."""
DAMAGED = (
    "{path}: is damaged; if this node is a member of a cluster, start it while another member is running, "
    "and it will copy the metadata; otherwise use `bleepstore salvage DIR NEW`, or restore a backup if the "
    "storage is not local"
)
NO_COPY = (
    "Start the nodes that are down: this node then copies the database automatically. If all nodes have this "
    "problem, stop them, and run `bleepstore salvage DIR NEW --backup BACKUP`. Add `--node` with the data "
    "directory of each other node. If the storage is not local, restore a backup instead."
)
"""The remedy while the repair waits."""

T = TypeVar("T")

log = logging.getLogger("bleepstore.cluster")


def damaged_path(database: Path) -> Path:
    """A database that the node could not open at its start. It is deleted when the node is in service."""
    return database.with_name(f"{database.name}-damaged")


async def open_or_set_aside(database: Path, open_writer: Callable[[], Awaitable[T]], check: StartCheck) -> T:
    """Open the database at the start. A member with a damaged one keeps its identity and gets an empty one.

    Raises MetadataFailed if no other node confirms the membership: the database may be the only one.
    """
    try:
        return await open_writer()
    except (MetadataFailed, sqlite3.Error, ValueError) as error:
        if not isinstance(error, DamagedLog) and not await is_damaged(database):
            raise
        if not check.is_member:
            raise MetadataFailed(DAMAGED.format(path=database)) from error
    _set_aside(database)
    return await open_writer()


def _set_aside(database: Path) -> None:
    log.error("%s is damaged; this node will copy the metadata from the other nodes", database)
    target = damaged_path(database)
    for suffix in ("-wal", "-shm", "-folded", ""):
        with contextlib.suppress(FileNotFoundError):
            Path(f"{database}{suffix}").replace(f"{target}{suffix}")


class DatabaseRepair:
    """The repair of one node."""

    def __init__(self, writer: LogWriter, database: Path, fetch: FetchCopy) -> None:
        self._writer = writer
        self._database = database
        self._fetch = fetch
        self._problems = Problems(database.parent)
        self._copy_at = 0.0
        self._backoff = Backoff(2 * INTERVAL, MAX_DELAY)
        self._is_copying = False
        writer.check.is_witness = not damaged_path(database).exists()

    async def before_start(self) -> None:
        """Wait for the repair of damage that could make the start fail. :meth:`run` must be running."""
        try:
            await check_tables(self._database, READ_AT_START)
        except sqlite3.Error as error:
            record_damage(self._database, error)
        end = monotonic() + START_TIMEOUT
        # The problem is a file, so there is no event to wait for.
        while self._problems.recorded(DAMAGED_METADATA) and (self._is_copying or monotonic() < end):  # noqa: ASYNC110
            await asyncio.sleep(INTERVAL / 10)

    async def run(self) -> None:
        """Repair recorded damage until the node fails or the task is cancelled."""
        while not self._writer.has_failed:
            await asyncio.sleep(INTERVAL)
            try:
                await self._repair()
            except StorageFault as fault:
                log.warning("this node's metadata is damaged and has not been replaced yet: %s", fault)
                self._copy_at = monotonic() + self._backoff.next_delay()
                self._report_waiting()
            except Exception:
                log.exception("cannot check this node's metadata for damage; retrying")

    async def _repair(self) -> None:
        writer = self._writer
        if not writer.check.is_witness:
            if writer.service.is_serving(clock()):
                for path in self._database.parent.glob(f"{damaged_path(self._database).name}*"):
                    path.unlink()
                writer.check.is_witness = True
                self._resolve()
        elif writer.follower.has_replaced_damage:
            self._resolve()
        elif writer.follower.need is not None:
            record_damage(self._database, writer.follower.need)
            self._report_waiting()
        elif monotonic() >= self._copy_at and self._problems.recorded(DAMAGED_METADATA):
            # The node applies no entries in the meantime, so that the copy is not older than its database.
            self._is_copying = True
            try:
                async with writer.follower.paused():
                    await writer.follower.replace_database(await self._fetch(wait=False))
                    self._resolve()
            finally:
                self._is_copying = False

    def _report_waiting(self) -> None:
        for problem in self._problems.recorded(DAMAGED_METADATA):
            if problem.remedy != NO_COPY:
                text = f"No other node has provided an intact copy yet. {problem.text}"
                self._problems.record(replace(problem, text=text, remedy=NO_COPY))

    def _resolve(self) -> None:
        log.warning("this node's damaged metadata was replaced by a copy from another node")
        self._problems.resolve(HIDDEN_DAMAGE)
        self._problems.resolve(DAMAGED_METADATA)
        self._writer.follower.has_replaced_damage = False
        self._backoff.reset()
