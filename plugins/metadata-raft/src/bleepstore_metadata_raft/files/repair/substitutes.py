"""Creates *substitutes*: copies on further nodes, in place of those of holders that are full or dead.

The *holders* of a blob are the first ``storage.replicas`` members in its order (``placement``). A member is
*dead* after it has been out of service for ``cluster.heal_after``, and replacing its copies is *healing*.

A blob goes to the next members in its order, until it has ``storage.replicas`` copies in as many zones as
possible. Members that are dead, full or being drained are skipped. Healing also skips a member whose disk
would become nearly full. A member that merely does not answer keeps its place, so no other gets its copy.

This module deletes nothing, and records failures instead of raising them. ``surplus_copies`` deletes the
substitutes when they are no longer needed.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from bleepstore.storage import Blob, OutOfSpace, StorageFault

from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_site import zone_of


class Substitutes:
    """Creates the substitutes of one round of ``repair``, or of one pass of ``healing``."""

    def __init__(self, backend: SpreadBackend, search: CopySearch, dead: Collection[str] = ()) -> None:
        """Prepare to send copies. ``search`` remembers the members that do not answer."""
        self._client = backend.client
        self._copies = backend.copies
        self._search = search
        self._dead = dead
        self._healing_space: dict[str, int] = {}
        """The bytes that each member has last offered for healing."""
        self.created = 0
        self.fault = ""
        """The last reason why a copy could not be sent to a node with space."""
        self.full: set[str] = set()
        """The members that were passed over for lack of space."""
        self.awaited: set[str] = set()
        """The members that should get a copy, do not answer, and are not dead yet."""

    async def provide(self, blob: Blob, having: Sequence[Member], *, expected: Collection[str] = ()) -> int:
        """Send a blob to the next nodes with space, until it has enough copies in enough zones.

        ``having``: the members with a copy. Copies on drained nodes do not count. ``expected``: holders that
        fetch their own copies. Returns the number of copies that were created.
        """
        copies = self._copies
        draining = copies.membership.draining
        counted = {member.id for member in having}.union(expected) - draining
        members = {member.id: member for member in copies.membership.others}
        candidates = members.keys() - counted - draining
        dead = candidates.intersection(self._dead)
        living = candidates - dead

        if any(self._is_wanted(id, counted) for id in living):
            await copies.peer_space.ask(members[id] for id in living - self._search.silent)
        usable = {id for id in living if copies.peer_space.fits(members[id], blob.size)}
        self.full |= living - usable

        # It is healing if a dead member should have had one of the copies. Receivers then offer less space.
        lacking = max(copies.replicas - len(counted), 1)
        first_choices = copies.preferred(blob.name, usable | dead, counted)[:lacking]
        is_healing = not dead.isdisjoint(first_choices)

        created = 0
        for id in copies.preferred(blob.name, usable, counted):
            if not self._is_wanted(id, counted):
                continue
            if await self._send(blob, having, members[id], is_healing=is_healing):
                counted.add(id)
                created += 1
            elif id in self._search.silent:
                # The node keeps its place, because a restart must not cause copies of all its files.
                self.awaited.add(id)
                counted.add(id)
        self.created += created
        return created

    def _is_wanted(self, member: str, having: Collection[str]) -> bool:
        """Whether the copies on ``having`` are too few, or in too few zones and ``member`` would add one."""
        replicas = self._copies.replicas
        if len(having) < replicas:
            return True
        sites = self._copies.membership.sites
        zones = {zone_of(id, sites) for id in having}
        return len(zones) < replicas and zone_of(member, sites) not in zones

    async def _send(self, blob: Blob, sources: Sequence[Member], target: Member, *, is_healing: bool) -> bool:
        """Send a blob from the first source that works. Returns whether ``target`` has a durable copy."""
        if target.id in self._search.silent:
            return False
        if is_healing and not await self._has_healing_space(target, blob.size):
            return False

        me = self._copies.membership.me
        for member in sources:
            source = None if member.id == me.id else member  # ``None`` selects this node's disk
            try:
                copy = await self._copies.send(blob, target, source=source, is_healing=is_healing)
            except StorageFault as fault:
                self.fault = str(fault)
                continue

            if copy.is_durable:
                return True
            if isinstance(copy.fault, OutOfSpace):
                self.full.add(target.id)
                self._healing_space.pop(target.id, None)
                break

            # Either end may have failed. Another source helps only if the target still answers.
            self.fault = str(copy.fault)
            if not await self._ask_for_space(target):
                break
        return False

    async def _has_healing_space(self, member: Member, size: int) -> bool:
        """Whether a member has offered more than ``size`` bytes for healing."""
        # The member itself enforces the limit. This only avoids sending files that it would refuse.
        is_known = member.id in self._healing_space
        if not is_known and not await self._ask_for_space(member):
            return False
        if self._healing_space[member.id] <= size:
            self.full.add(member.id)
            return False
        return True

    async def _ask_for_space(self, member: Member) -> bool:
        """Record the bytes that a member offers for healing. Returns whether it has answered."""
        try:
            answer = await self._client.ask(member, "GET", "/room")
        except StorageFault:
            self._search.silent.add(member.id)
            return False
        self._healing_space[member.id] = answer.get("healing", 0)  # a node that is too old gets no copies
        return True
