"""How the nodes agree on a higher feature level.

This happens when a command needs the level, and not at an upgrade: until then a node can return to an older
release.

1. A node that gets such a command adds the level as ``wants`` to its heartbeats.
2. Every node that supports the level adds it to its own heartbeats for a few seconds.
3. When the log contains such a heartbeat of every member, all nodes raise the level at the same entry.

A member that lacks the level answers with its highest one, so the level cannot rise above that.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from bleepstore.metadata import MetadataBusy

from bleepstore_metadata_raft.log.log_entry import PACKED_LEVEL
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.replication.replica import Replica

TIMEOUT = 5000
"""Milliseconds in which all members must answer. They send a heartbeat each second."""
POLL_INTERVAL = 0.05
"""Seconds between two checks of the level."""


class LevelAgreement:
    """The part of one node in the agreement."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._wanted = 0
        """The level that a command of this node needs."""
        self._wanted_until = 0
        self._requested = 0
        """The level that any node wants."""
        self._requested_until = 0

    def want(self, level: int) -> int:
        """Ask the members for a level. Returns the time until which they can answer."""
        now = clock()
        self._wanted = max(level, self._wanted if now < self._wanted_until else 0)
        self._wanted_until = now + TIMEOUT
        return self._wanted_until

    async def reach(self, level: int) -> None:
        """Wait until all members have agreed to a level. Raises MetadataBusy if one does not."""
        end = self.want(level)
        while self._replica.level < level:
            if clock() > end:
                raise MetadataBusy(
                    "not every node of the cluster supports this: one has an older release or is not "
                    "responding; see `bleepstore cluster status`"
                )
            await asyncio.sleep(POLL_INTERVAL)

    def process_note(self, note: Mapping[str, Any]) -> None:
        """Process the note of an entry that was applied."""
        if "wants" in note:
            self._requested = note["wants"]
            self._requested_until = clock() + TIMEOUT

    def heartbeat_values(self) -> dict[str, int]:
        """Values for the next heartbeat.

        The level is at least :data:`PACKED_LEVEL`: every node supports it, and it makes the log faster.
        """
        now = clock()
        reached = self._replica.level
        level = max(reached, PACKED_LEVEL, self._requested if now < self._requested_until else 0)
        facts = {"level": min(level, self._replica.known_level)}
        if reached < self._wanted and now < self._wanted_until:
            facts["wants"] = self._wanted
        return facts
