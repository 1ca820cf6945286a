"""Creates copies on further nodes, in place of those of holders that are full or dead."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from bleepstore.storage import Blob, OutOfSpace, StorageFault

from bleepstore_metadata_raft.files.copy_search import CopySearch
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.node_site import zone_of


class Substitutes:
    """The work that follows one search."""

    def __init__(self, backend: SpreadBackend, search: CopySearch, dead: Collection[str] = ()) -> None:
        """``dead``: the members whose copies are replaced by ``healing``."""
        self._client = backend.client
        self._copies = backend.copies
        self._search = search
        self._dead = dead
        self._healing_space: dict[str, int] = {}
        """The bytes that each member has last offered for healing."""
        self.created = 0
        self.fault = ""
        """The last reason why a copy could not be sent to a node with room."""
        self.full: set[str] = set()
        """The members that were passed over for lack of space."""
        self.awaited: set[str] = set()
        """The members that should get a copy, do not answer, and are not dead yet."""

    async def provide(self, blob: Blob, having: Sequence[Member], *, expected: Collection[str] = ()) -> int:
        """Send a blob to the next nodes with room, until it has enough copies in enough zones.

        ``having``: the members with a copy. Copies on drained nodes do not count. ``expected``: holders that
        fetch their own copies. Returns the number of copies that were created.
        """
        copies = self._copies
        draining = copies.membership.draining
        lasting = {member.id for member in having}.union(expected) - draining
        members = {member.id: member for member in copies.membership.others}
        candidates = members.keys() - lasting - draining
        dead = candidates.intersection(self._dead)
        living = candidates - dead
        if any(self._is_wanted(id, lasting) for id in living):
            await copies.peer_space.ask(members[id] for id in living - self._search.silent)
        usable = {id for id in living if copies.peer_space.fits(members[id], blob.size)}
        self.full |= living - usable

        # If a dead member should have had one of the copies, the lower limit of space applies.
        lacking = max(copies.replicas - len(lasting), 1)
        is_healing = not dead.isdisjoint(copies.preferred(blob.name, usable | dead, lasting)[:lacking])
        created = 0
        for id in copies.preferred(blob.name, usable, lasting):
            if not self._is_wanted(id, lasting):
                continue
            if await self._send(blob, having, members[id], is_healing=is_healing):
                lasting.add(id)
                created += 1
            elif id in self._search.silent:
                # The node keeps its place, because a restart must not cause copies of all its files.
                self.awaited.add(id)
                lasting.add(id)
        self.created += created
        return created

    def _is_wanted(self, member: str, having: Collection[str]) -> bool:
        """Whether a blob lacks a copy, or one in the zone of this member."""
        replicas = self._copies.replicas
        sites = self._copies.membership.sites
        zones = {zone_of(id, sites) for id in having}
        return len(having) < replicas or (len(zones) < replicas and zone_of(member, sites) not in zones)

    async def _send(self, blob: Blob, sources: Sequence[Member], target: Member, *, is_healing: bool) -> bool:
        if target.id in self._search.silent:
            return False
        if is_healing and not await self._has_healing_space(target, blob.size):
            return False
        me = self._copies.membership.me
        for member in sources:
            source = None if member.id == me.id else member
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
            self.fault = str(copy.fault)
            if await self._ask_for_space(target) is None:
                break  # the target has failed, and not the source
        return False

    async def _has_healing_space(self, member: Member, size: int) -> bool:
        """The member itself enforces the limit. This avoids sending files that it would refuse."""
        space = self._healing_space.get(member.id)
        if space is None:
            space = await self._ask_for_space(member)
        if space is None:
            return False
        if space <= size:
            self.full.add(member.id)
        return space > size

    async def _ask_for_space(self, member: Member) -> int | None:
        """The bytes that a member offers for healing. ``None``: it does not answer."""
        try:
            answer = await self._client.ask(member, "GET", "/room")
        except StorageFault:
            self._search.silent.add(member.id)
            return None
        self._healing_space[member.id] = answer.get("healing", 0)
        return self._healing_space[member.id]
