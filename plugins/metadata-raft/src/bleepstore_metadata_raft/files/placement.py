"""Decides which nodes keep which blobs.

The last two hex digits of a blob's name are its slice. For each of the 256 slices, rendezvous hashing puts
the members in an order, and the first ``replicas`` of them are its holders. So every node gets the same
result from the list of members. If a member is added or removed, only the slices move that it gets or had.

If weights differ or some members share a zone, ``balancing`` changes this order.

Members that are drained come last in each order, so the holders are already those after their removal.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Sequence

from bleepstore.storage import ENDINGS

from bleepstore_metadata_raft.files.balancing import Balancing, across_zones
from bleepstore_metadata_raft.files.quotas import SLICE
from bleepstore_metadata_raft.membership.node_site import DEFAULT_SITE, Sites, zone_of


def _hash(ending: int, member: str) -> int:
    return int.from_bytes(hashlib.blake2b(f"{ending:02x} {member}".encode(), digest_size=16).digest())


def order(ending: int, members: Sequence[str]) -> tuple[str, ...]:
    """All members in the order of preference for a slice, without regard to weights and zones."""
    return tuple(sorted(members, key=lambda member: _hash(ending, member)))


class Placement:
    """The holders of all slices for one list of members."""

    def __init__(
        self,
        members: Sequence[str],
        replicas: int,
        draining: Collection[str] = (),
        sites: Sites | None = None,
    ) -> None:
        self._replicas = replicas
        self._zones = {member: zone_of(member, sites or {}) for member in members}
        self.is_even = True
        """Whether all members that are not drained should hold the same number of slices."""
        weights = {id: (sites or {}).get(id, DEFAULT_SITE).weight for id in members if id not in draining}
        drained = [member for member in members if member in draining]
        self._orders = [
            (*first, *order(ending, drained)) for ending, first in enumerate(self._orders_of(weights))
        ]
        self._slices = {
            member: tuple(at for at, ranked in enumerate(self._orders) if member in ranked[:replicas])
            for member in members
        }

    def _orders_of(self, weights: dict[str, int]) -> list[tuple[str, ...]]:
        zones = {member: self._zones[member] for member in weights}
        if len(set(weights.values())) <= 1 and len(set(zones.values())) in (1, len(zones)):
            return [order(ending, list(weights)) for ending in ENDINGS]
        hashes = [{member: _hash(ending, member) for member in weights} for ending in ENDINGS]
        balancing = Balancing(hashes, weights, zones, min(self._replicas, len(weights)))
        self.is_even = max(balancing.quotas.values()) - min(balancing.quotas.values()) < SLICE
        return balancing.orders()

    def order(self, name: str) -> tuple[str, ...]:
        """All members in the order of preference for a blob, its holders first."""
        return self._orders[int(name[-2:], 16)]

    def holders(self, name: str) -> tuple[str, ...]:
        """The members that should have a copy of a blob."""
        return self.order(name)[: self._replicas]

    def slices(self, member: str) -> tuple[int, ...]:
        """The slices that a member holds."""
        return self._slices.get(member, ())

    def share(self, member: str) -> float:
        """The part of all copies that a member holds, from 0 to 1."""
        return len(self.slices(member)) / sum(map(len, self._slices.values()))

    def across_zones(self, members: Iterable[str], after: Iterable[str]) -> list[str]:
        """Sort members so that those come first whose zones have the fewest of the members ``after``."""
        known = self._zones.__contains__
        return across_zones(filter(known, members), self._zones, filter(known, after))
