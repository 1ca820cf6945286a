"""Decides whether a node still waits for its files. ``health/ready?files=true`` returns the answer.

Every wait ends. The node does not wait for files that no node has, for space, or for a missing disk. It waits
for a limited time for files that it has tried to fetch in vain.
"""

from __future__ import annotations

import asyncio
from time import monotonic

from bleepstore.problems import FileState
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.membership.members import Member

ROUND_WAIT = 0.2
"""Seconds for which an answer waits for a round."""
SILENT_NODE_WAIT = 60.0
"""Seconds to wait for files that only a silent node can have. After a restart of all nodes it may be late."""
FAULT_WAIT = 600.0
"""Seconds to wait for files that another node has, and that cannot be copied."""
MAX_OUTDATED = 3
"""After this many counts in a row that were outdated at their end, the last one is trusted. Each write that
passes over a full node outdates its count."""
WAITING = ("counting", "fetching")


async def gate_state(schedule: RepairSchedule) -> FileState:
    """The state of this node. If it began with few of its files, it also waits once for the other nodes.

    A new disk is a new member, so the others become holders of a part of the files of the lost disk. Other
    nodes do not wait for each other: after a restart of all nodes, none would pass during a long repair.
    """
    state = await file_state(schedule)
    if state in WAITING or not schedule.began_empty:
        return state
    membership = schedule.backend.membership

    async def is_waiting(member: Member) -> bool:
        try:
            return await schedule.backend.client.ask(member, "GET", "/own-files") in WAITING
        except StorageFault:  # it is down
            return False

    serving = [member for member in membership.others if membership.in_service(member.id)]
    if any(await asyncio.gather(*map(is_waiting, serving))):
        return "fetching"
    schedule.began_empty = False
    return state


async def file_state(schedule: RepairSchedule) -> FileState:
    await schedule.settle(ROUND_WAIT)
    if _is_fetching(schedule):
        return "fetching"
    if not schedule.is_current and schedule.outdated_counts < MAX_OUTDATED:
        return "counting"
    return "incomplete" if schedule.repair.count.missing or schedule.too_few else "complete"


def _is_fetching(schedule: RepairSchedule) -> bool:
    count = schedule.repair.count
    since = schedule.stalled_since
    if schedule.missing_disks:
        return False
    # The counts of files without a copy are those of the last round until this round ends.
    if not schedule.is_idle and (schedule.repair.fetched or (count.passed_over and count.too_few)):
        return True
    stalled = 0 if since is None else monotonic() - since
    if count.missing > count.lost + count.unreachable:
        return not count.fault or stalled < FAULT_WAIT
    return bool(count.unreachable) and stalled < SILENT_NODE_WAIT
