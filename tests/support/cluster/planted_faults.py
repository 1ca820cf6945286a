"""A plugin that breaks a promise in nodes under test, so that the judge can be seen to notice."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Sequence
from typing import Any

from bleepstore.exchange import Services
from bleepstore.metadata import Refused
from bleepstore.metadata.commands import Command, CommitObject
from bleepstore.plugin import hookimpl
from bleepstore.storage import Blob
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.files.repair import repair_schedule
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.log.log_entry import Entry
from bleepstore_metadata_raft.membership.in_service import Service
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.replication.follower import Follower
from bleepstore_metadata_raft.replication.replica import Applied, Replica

VARIABLE = "PLANTED_FAULT"


def early_answers() -> None:
    """A write is answered before the other nodes in service have applied it, which takes them a moment."""
    Service.has_all = lambda self, index, nodes, now: True  # type: ignore[method-assign]
    apply = Follower._apply

    async def apply_late(follower: Follower, entries: Sequence[tuple[int, Entry]]) -> list[Applied]:
        if entries[-1][1].writer != follower._listener._name:
            await asyncio.sleep(0.05)
        return await apply(follower, entries)

    Follower._apply = apply_late  # type: ignore[method-assign]


def forgotten_writes() -> None:
    """Some writes are answered and undone, on all nodes alike."""
    execute = Replica._execute

    def forget(replica: Replica, command: Command) -> tuple[Any, Refused | None]:
        if not isinstance(command, CommitObject) or sum(command.id.encode()) % 5:
            return execute(replica, command)
        replica._connection.execute("SAVEPOINT forgotten")
        result = execute(replica, command)
        replica._connection.execute("ROLLBACK TO forgotten")
        return result

    Replica._execute = forget  # type: ignore[method-assign]


def careless_repair() -> None:
    """A node deletes its copy of a file that moves to another node, which never fetches it."""

    async def holds_all(search: CopySearch, member: Member, blobs: Sequence[Blob], **_: bool) -> set[str]:
        return {blob.name for blob in blobs}

    async def misses_nothing(repair: Repair, missing: Sequence[Blob], work: object) -> None:
        pass

    CopySearch.held = holds_all  # type: ignore[method-assign]
    CopySearch.verified = holds_all  # type: ignore[method-assign]
    Repair._in_batches = misses_nothing  # type: ignore[method-assign]


def long_absence() -> None:
    """A node that has stalled stays out of service for 20 seconds, and refuses writes for that time."""
    Service.accepts_writes = lambda self, now: not self.is_out  # type: ignore[method-assign]
    Service._may_return = lambda self, now: now - self._lagged_at >= 20_000  # type: ignore[method-assign]


def trusted_replica() -> None:
    """A node that has just started answers from its database before it has caught up with the log."""
    RaftEngine.is_cut_off = False  # type: ignore[assignment, method-assign]


def quick_repair() -> None:
    """No fault: rounds of repair follow each other at once, so that a test need not wait for them."""
    repair_schedule.DELAYS = (1.0, 1.0)
    repair_schedule.MAX_REST = 1.0


FAULTS: dict[str, Callable[[], None]] = {
    "early answers": early_answers,
    "forgotten writes": forgotten_writes,
    "careless repair": careless_repair,
    "long absence": long_absence,
    "trusted replica": trusted_replica,
    "quick repair": quick_repair,
}


class PlantedFaults:
    """Breaks what the environment names."""

    name = "planted-faults"
    requires_api = (2, 9)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Plant the fault before the first request."""
        if chosen := os.environ.get(VARIABLE):
            FAULTS[chosen]()


plugin = PlantedFaults()
