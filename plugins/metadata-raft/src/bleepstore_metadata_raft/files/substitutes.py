"""Creates copies on other nodes for files of which this node is a holder, and for which it has no room."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from bleepstore.storage import Blob, OutOfSpace, StorageFault

from bleepstore_metadata_raft.files.copy_search import CopySearch
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.node_site import zone_of


class Substitutes:
    """The work of one round."""

    def __init__(self, backend: SpreadBackend, search: CopySearch) -> None:
        self._copies = backend.copies
        self._search = search
        self.created = 0
        self.fault = ""
        """The last reason why a copy could not be sent to a node with room."""

    async def provide(self, blob: Blob, having: Sequence[Member]) -> int:
        """Send a blob to the next nodes with room, until it has enough copies in enough zones.

        Returns the number of copies. ``having``: the members with one. Copies on drained nodes do not count.
        A node that does not answer keeps its place, because a restart must not cause copies of all its files.
        """
        copies, draining = self._copies, self._copies.membership.draining
        lasting = {member.id for member in having} - draining
        members = {member.id: member for member in copies.membership.others if member.id not in draining}
        total = len(having)
        if any(self._is_wanted(id, lasting) for id in members.keys() - lasting):
            await copies.other_rooms.ask(members[id] for id in members.keys() - self._search.silent)
        for id in self._candidates(blob, members.values(), lasting):
            if not self._is_wanted(id, lasting):
                continue
            if id in self._search.silent:
                lasting.add(id)
            elif await self._send(blob, having, members[id]):
                lasting.add(id)
                total += 1
        return total

    def _is_wanted(self, member: str, having: Collection[str]) -> bool:
        """Whether a blob lacks a copy, or one in the zone of this member."""
        replicas, sites = self._copies.replicas, self._copies.membership.sites
        zones = {zone_of(id, sites) for id in having}
        return len(having) < replicas or (len(zones) < replicas and zone_of(member, sites) not in zones)

    def _candidates(self, blob: Blob, members: Collection[Member], having: Collection[str]) -> list[str]:
        rooms = self._copies.other_rooms
        usable = {
            member.id for member in members if member.id not in having and rooms.fits(member, blob.size)
        }
        return self._copies.preferred(blob.name, usable, having)

    async def _send(self, blob: Blob, sources: Sequence[Member], target: Member) -> bool:
        for source in sources:
            try:
                copy = await self._copies.send(blob, target, source=source)
            except StorageFault as fault:
                self.fault = str(fault)
                continue
            if copy.is_durable:
                self.created += 1
                return True
            if isinstance(copy.fault, OutOfSpace):
                break
            self.fault = str(copy.fault)
        return False
