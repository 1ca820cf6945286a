"""Announces the weight and the zone of this node with its heartbeats.

The roster ignores them below :data:`SITE_LEVEL`. A node with a weight or a zone asks for this level when all
members are in service, because each of them must agree.
"""

from __future__ import annotations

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

    @property
    def is_waiting(self) -> bool:
        """Whether this node has a weight or a zone that the cluster does not use yet.

        After the level is raised, the roster gets them only with the next heartbeat.
        """
        return self._site not in (DEFAULT_SITE, self._replica.roster.sites.get(self._replica.name))

    @property
    def awaited(self) -> list[str]:
        """The members that are out of service."""
        roster = self._replica.roster
        return sorted(roster.members.keys() - roster.serving)

    def heartbeat_values(self) -> dict[str, Any]:
        """Values for the next heartbeat. Asks for the level if that is due."""
        needs_level = self._site != DEFAULT_SITE and self._replica.level < SITE_LEVEL
        if needs_level and self._replica.roster.members and not self.awaited:
            self._levels.want(SITE_LEVEL)
        # A peer may wait for `knows` from all members before it asks for the level.
        return {"knows": self._replica.known_level, **self._site.to_note()}
