"""Orders the members for each slice if their weights differ or some of them share a zone.

1. The score of a member for a slice is its hash divided by its weight. The members with the lowest scores are
   the holders, but each zone gets a turn before any zone gets another.
2. This only approximates the ``quotas``. So members above their quota hand slices over to members below it,
   first the slices for which their scores are closest. These slices change little if the members change.

All nodes must get the same result, so this module uses only whole numbers. A change of the result moves
files, and needs a new feature level.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from bleepstore_metadata_raft.files.quotas import SLICE, quotas, zone_limits


def across_zones(members: Iterable[str], zones: Mapping[str, str], after: Iterable[str] = ()) -> list[str]:
    """Sort members so that their zones take turns. ``after``: members whose zones have had a turn."""
    turns = Counter(zones[member] for member in after)
    turn_of = {}
    for member in members:
        turn_of[member] = turns[zones[member]]
        turns[zones[member]] += 1
    return sorted(turn_of, key=turn_of.__getitem__)


class Balancing:
    """The holders of all slices for members that are not drained."""

    def __init__(
        self,
        hashes: Sequence[Mapping[str, int]],
        weights: Mapping[str, int],
        zones: Mapping[str, str],
        copies: int,
    ) -> None:
        """Assign the slices to the members.

        ``hashes`` has each member's hash for each slice. ``copies`` is at most the number of members.
        """
        self._zones = zones
        self._limits = zone_limits(zones, copies)
        self._scores = [{member: row[member] // weights[member] + 1 for member in row} for row in hashes]
        self._ranked = [sorted(sorted(scores), key=scores.__getitem__) for scores in self._scores]
        self._holders = [set(across_zones(ranked, zones)[:copies]) for ranked in self._ranked]
        self.quotas = quotas(weights, zones, copies)
        held = Counter(member for holders in self._holders for member in holders)
        self._excess = {member: held[member] * SLICE - quota for member, quota in self.quotas.items()}
        # Zones can forbid a direct handover. The slices then pass through members that have their quota.
        for is_direct in (True, False):
            while self._hand_over(is_direct=is_direct):
                pass

    def orders(self) -> list[tuple[str, ...]]:
        """All members for each slice, its holders first."""
        orders = []
        for ranked, holders in zip(self._ranked, self._holders, strict=True):
            first = across_zones((member for member in ranked if member in holders), self._zones)
            rest = across_zones((member for member in ranked if member not in holders), self._zones, first)
            orders.append((*first, *rest))
        return orders

    def _hand_over(self, *, is_direct: bool) -> bool:
        """Make the handovers that bring two members closer to their quotas. Returns whether there was one."""
        handovers = sorted(
            ((scores[taker] << 64) // scores[giver], ending, giver, taker)
            for ending, scores in enumerate(self._scores)
            for giver in self._holders[ending]
            for taker in scores
            if self._helps(giver, taker, is_direct=is_direct) and self._is_allowed(ending, giver, taker)
        )
        for _, ending, giver, taker in handovers:
            if self._helps(giver, taker, is_direct=is_direct) and self._is_allowed(ending, giver, taker):
                self._holders[ending] ^= {giver, taker}
                self._excess[giver] -= SLICE
                self._excess[taker] += SLICE
        return bool(handovers)

    def _helps(self, giver: str, taker: str, *, is_direct: bool) -> bool:
        more = self._excess[giver]
        less = self._excess[taker]
        return more - less > SLICE and (not is_direct or more > 0 > less)

    def _is_allowed(self, ending: int, giver: str, taker: str) -> bool:
        holders = self._holders[ending]
        zones = self._zones
        if giver not in holders or taker in holders:
            return False
        after = [zones[member] for member in holders ^ {giver, taker}]
        return all(after.count(zone) in self._limits[zone] for zone in (zones[giver], zones[taker]))
