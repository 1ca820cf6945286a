"""Computes how many slices each member should hold, from weights and zones.

All nodes must get the same result, so this module uses only whole numbers.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial

from bleepstore.storage import ENDINGS

SLICE = 1 << 16
"""Quotas are in parts of a slice. A whole slice has this many."""
ALL = len(ENDINGS) * SLICE
"""The quota of a member that holds every slice."""
_SHIFT = 36
_MAX_SCALE = 1 << 61


def zone_limits(zones: Mapping[str, str], copies: int) -> dict[str, range]:
    """The numbers of copies of one slice that each zone may hold. ``zones``: by member.

    A zone gets a further copy only if no other zone with a free member has fewer.
    """
    sizes = Counter(zones.values())
    level = 0
    while level < copies and sum(min(size, level + 1) for size in sizes.values()) <= copies:
        level += 1
    has_rest = sum(min(size, level) for size in sizes.values()) < copies
    return {zone: range(min(size, level), min(size, level + has_rest) + 1) for zone, size in sizes.items()}


def quotas(weights: Mapping[str, int], zones: Mapping[str, str], copies: int) -> dict[str, int]:
    """The quota of each member. It is proportional to the weight, as far as the limits allow.

    No member holds more than every slice, and each zone stays within :func:`zone_limits`.
    """
    limits = zone_limits(zones, copies)
    members = {zone: [member for member in weights if zones[member] == zone] for zone in limits}

    def of_member(member: str, scale: int) -> int:
        return min(ALL, weights[member] * scale >> _SHIFT)

    def of_members(zone: str, scale: int) -> int:
        return sum(of_member(member, scale) for member in members[zone])

    def of_zone(zone: str, scale: int) -> int:
        return min(max(of_members(zone, scale), limits[zone][0] * ALL), limits[zone][-1] * ALL)

    common = _scale_for(copies * ALL, lambda scale: sum(of_zone(zone, scale) for zone in limits))
    scales = {zone: _scale_for(of_zone(zone, common), partial(of_members, zone)) for zone in limits}
    return {member: of_member(member, scales[zones[member]]) for member in weights}


def _scale_for(wanted: int, total: Callable[[int], int]) -> int:
    """The lowest scale at which a growing total reaches a value."""
    low, high = 0, _MAX_SCALE
    while low < high:
        middle = (low + high) // 2
        low, high = (middle + 1, high) if total(middle) < wanted else (low, middle)
    return low
