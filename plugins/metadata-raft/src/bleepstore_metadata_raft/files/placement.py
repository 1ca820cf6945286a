"""Decides which nodes keep which blobs.

The last two hex digits of a blob's name are its slice. For each of the 256 slices, rendezvous hashing puts
the members in an order, and the first ``replicas`` of them are its holders. So every node gets the same
result from the list of members. If a member is added or removed, only the slices move that it gets or had.

Members that are drained come last in each order, so the holders are already those after their removal.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Sequence

from bleepstore.storage import ENDINGS


def order(ending: int, members: Sequence[str]) -> tuple[str, ...]:
    """All members in the order of preference for a slice."""

    def weight(member: str) -> bytes:
        return hashlib.blake2b(f"{ending:02x} {member}".encode(), digest_size=16).digest()

    return tuple(sorted(members, key=weight))


class Placement:
    """The holders of all slices for one list of members."""

    def __init__(self, members: Sequence[str], replicas: int, draining: Collection[str] = ()) -> None:
        self._orders = [
            tuple(sorted(order(ending, members), key=lambda member: member in draining)) for ending in ENDINGS
        ]
        self._replicas = replicas
        self._slices = {
            member: tuple(at for at, found in enumerate(self._orders) if member in found[:replicas])
            for member in members
        }

    def order(self, name: str) -> tuple[str, ...]:
        """All members in the order of preference for a blob, its holders first."""
        return self._orders[int(name[-2:], 16)]

    def holders(self, name: str) -> tuple[str, ...]:
        """The members that should have a copy of a blob."""
        return self.order(name)[: self._replicas]

    def slices(self, member: str) -> tuple[int, ...]:
        """The slices that a member holds."""
        return self._slices.get(member, ())
