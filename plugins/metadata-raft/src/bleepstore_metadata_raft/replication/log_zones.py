"""Keeps most copies of the log out of any one zone, so that the log survives the failure of a zone."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Collection

from bleepstore_metadata_raft.log.log_contract import Log, LogStatus
from bleepstore_metadata_raft.membership.node_site import Sites, zone_of
from bleepstore_metadata_raft.membership.roster import Roster

ATTEMPTS = 12
"""Maximum number of moves for one list of members. The log chooses the new node, maybe in the same zone."""

logger = logging.getLogger("bleepstore.cluster")


def crowded_zone(status: LogStatus, members: Collection[str], sites: Sites) -> str:
    """The zone that has most copies of the log. Empty if there is none, or no other zone."""
    if len({zone_of(member, sites) for member in members}) < 2:
        return ""
    named = Counter(sites[keeper].zone for keeper in status.keepers if keeper in sites and sites[keeper].zone)
    return next((zone for zone, count in named.items() if 0 < status.copies < 2 * count), "")


def can_spread(copies: int, members: Collection[str], sites: Sites) -> bool:
    """Whether some members could keep the copies so that no zone has most of them."""
    sizes = Counter(zone_of(member, sites) for member in members)
    return sum(min(size, copies // 2) for size in sizes.values()) >= copies


def large_zone_warnings(members: Collection[str], sites: Sites) -> list[str]:
    """A warning for each of several zones whose loss leaves no majority of the nodes: see ``nats_quorum``."""
    sizes = Counter(zone_of(member, sites) for member in members)
    return [
        f"zone {zone} has {size} of the {len(members)} nodes: if their disks are lost, the log does not "
        "recover automatically; give each zone fewer than half of the nodes"
        for zone, size in sorted(sizes.items())
        if 1 < size < len(members) <= 2 * size
    ]


class LogZones:
    """The node that runs the tasks of the store uses this class."""

    def __init__(self) -> None:
        self._number = self._attempts = 0
        self._warnings: list[str] = []

    async def spread(self, log: Log, roster: Roster) -> None:
        """Move one copy out of a zone that has most of them, if that is safe. Raises LogUnavailable."""
        if self._number != roster.number:
            self._number = roster.number
            self._attempts = 0
        if not roster.sites or self._attempts >= ATTEMPTS:
            return
        status = await log.status()
        members = roster.members
        sites = roster.sites
        self._warn(large_zone_warnings(members, sites) if status.copies > 1 else [])
        zone = crowded_zone(status, members, sites)
        is_whole = len(status.members) == len(status.keepers) == status.copies
        if not zone or not is_whole or roster.serving != members.keys():
            return
        if can_spread(status.copies, members, sites):
            followers = [id for id in status.keepers if id != status.leader and zone_of(id, sites) == zone]
            node = sorted(followers)[self._attempts % len(followers)]
            if await log.move_copy(f"{node}-{members[node].disk}"):
                logger.info(
                    "moving the Raft log copy off node %s: zone %s holds a majority of the copies", node, zone
                )
            self._attempts += 1

    def _warn(self, warnings: list[str]) -> None:
        for warning in warnings:
            if warning not in self._warnings:
                logger.warning("%s", warning)
        self._warnings = warnings
