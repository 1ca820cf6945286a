"""Decides which members count as dead, so that ``healing`` replaces their copies."""

from __future__ import annotations

import math

from bleepstore_metadata_raft.membership.members import Membership


def dead_members(membership: Membership, heal_after: float) -> frozenset[str]:
    """The other members that have been out of service for ``heal_after`` seconds, which may be infinite."""
    if math.isinf(heal_after):
        return frozenset()
    # A node that has restarted does not know since when a member is away. It believes those that have healed.
    healed = set[str]()
    for healer in membership.others:
        if membership.in_service(healer.id):
            healed.update(membership.healed.get(healer.id, ()))
    away = [member.id for member in membership.others if membership.has_left(member.id)]
    return frozenset(id for id in away if id in healed or membership.seconds_away(id) >= heal_after)


def older_members(membership: Membership) -> list[str]:
    """The members whose last heartbeat in the log has no list ``healed``, as up to release 0.6.

    Such a member has been down since the upgrade of the cluster. No node heals while there is one.
    """
    return [member.id for member in membership.members if member.id not in membership.healed]
