"""Announces the weight and the zone of this node with its heartbeats.

The roster ignores them below :data:`SITE_LEVEL`. A node with a weight or a zone asks for this level only
when the heartbeats of all members say that they know it. An earlier request would raise the level to the
highest one of the older release, for nothing.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bleepstore_metadata_raft.membership.node_site import DEFAULT_SITE, SITE_LEVEL, Site
from bleepstore_metadata_raft.replication.level_agreement import LevelAgreement
from bleepstore_metadata_raft.replication.replica import Replica


class SiteAnnouncement:
    """The part of one node."""

    def __init__(self, site: Site, replica: Replica, levels: LevelAgreement) -> None:
        self._site = site
        self._replica = replica
        self._levels = levels
        self._known_levels: dict[str, int] = {}
        """The highest level that each node knows, from its last heartbeat. Older releases do not say it."""

    @property
    def is_waiting(self) -> bool:
        """Whether this node has a weight or a zone that the cluster does not use yet.

        After the level is raised, the roster gets them only with the next heartbeat.
        """
        return self._site not in (DEFAULT_SITE, self._replica.roster.sites.get(self._replica.name))

    @property
    def awaited(self) -> list[str]:
        """The members that have an older release or are out of service."""
        roster = self._replica.roster
        return [
            member
            for member in sorted(roster.members)
            if member not in roster.serving or self._known_levels.get(member, 0) < SITE_LEVEL
        ]

    def process_note(self, note: Mapping[str, Any]) -> None:
        """Process the note of an entry that was applied."""
        if note["kind"] in ("beat", "in"):
            self._known_levels[note["node"]] = note.get("knows", 0)

    def heartbeat_values(self) -> dict[str, Any]:
        """Values for the next heartbeat. Asks for the level if that is due."""
        needs_level = self._site != DEFAULT_SITE and self._replica.level < SITE_LEVEL
        if needs_level and self._replica.roster.members and not self.awaited:
            self._levels.want(SITE_LEVEL)
        return {"knows": self._replica.known_level, **self._site.to_note()}
