"""The weight and the zone of a node: together its *site*."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

SITE_LEVEL = 16
"""The feature level from which the sites in heartbeats count."""


@dataclass(frozen=True, slots=True)
class Site:
    """The default is the site of a node with neither setting."""

    weight: int = 1
    zone: str = ""

    @classmethod
    def from_note(cls, note: Mapping[str, Any]) -> Site:
        """The site in a heartbeat."""
        return cls(note.get("weight", 1), note.get("zone", ""))

    def to_note(self) -> dict[str, Any]:
        """The values for a heartbeat. The default site has none."""
        return {} if self == DEFAULT_SITE else {"weight": self.weight, "zone": self.zone}


DEFAULT_SITE = Site()
Sites = Mapping[str, Site]
"""The sites by member id. Members with the default site are left out."""


def zone_of(member: str, sites: Sites) -> str:
    """The zone of a member. Without one it is a zone of its own, with a name that no setting can have."""
    return sites.get(member, DEFAULT_SITE).zone or f"node {member}"


def dump_sites(sites: Sites) -> dict[str, Any]:
    """A JSON object for :func:`load_sites`."""
    return {member: site.to_note() for member, site in sorted(sites.items())}


def load_sites(dumped: Mapping[str, Any]) -> Sites:
    return {member: Site.from_note(note) for member, note in dumped.items()}
