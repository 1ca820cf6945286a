"""The weight and the zone of a node: together its *site*."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.settings import ClusterSettings

SITE_LEVEL = 16
"""The feature level from which the sites in heartbeats count."""
MAX_WEIGHT = 1_000_000
ZONE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")


@dataclass(frozen=True, slots=True)
class Site:
    """The default is the site of a node with neither setting."""

    weight: int = 1
    zone: str = ""

    @classmethod
    def from_settings(cls, cluster: ClusterSettings) -> Site:
        """Raises ConfigError."""
        if not 1 <= cluster.weight <= MAX_WEIGHT:
            hint = "; to empty a node, run `bleepstore cluster drain`" if cluster.weight == 0 else ""
            raise ConfigError(
                f"cluster.weight: is {cluster.weight}, and must be a whole number from 1 to "
                f"{MAX_WEIGHT}, such as the size of the node's disks in TB{hint}"
            )
        if cluster.zone and ZONE.fullmatch(cluster.zone) is None:
            raise ConfigError(
                f"cluster.zone: is {cluster.zone!r}, and must be at most 63 letters, digits and ._- that "
                "begin with a letter or digit, such as rack-1"
            )
        return cls(cluster.weight, cluster.zone)

    @classmethod
    def from_note(cls, note: Mapping[str, Any]) -> Site:
        """The site in a heartbeat."""
        return cls(note.get("weight", 1), note.get("zone", ""))

    def to_note(self) -> dict[str, Any]:
        """The values for a heartbeat. The default site has none."""
        return {} if self == DEFAULT_SITE else {"weight": self.weight, "zone": self.zone}


DEFAULT_SITE = Site()
Sites = Mapping[str, Site]
"""By the id of the member. Members with the default site are left out."""


def zone_of(member: str, sites: Sites) -> str:
    """The zone of a member. Without one it is a zone of its own, with a name that no setting can have."""
    return sites.get(member, DEFAULT_SITE).zone or f"node {member}"


def dump_sites(sites: Sites) -> dict[str, Any]:
    """A JSON object for :func:`load_sites`."""
    return {member: site.to_note() for member, site in sorted(sites.items())}


def load_sites(dumped: Mapping[str, Any]) -> Sites:
    return {member: Site.from_note(note) for member, note in dumped.items()}
