"""A write to several nodes. The copies are sent while the client sends the data.

The slowest node determines the speed, and only one piece is held in memory. If a node fails, the write
continues without it. When the file is complete on this node, it is sent to the next nodes in order, until
there are enough copies in enough zones. If a holder has no copy in the end, this is noted for ``repair``.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable

from bleepstore.storage import Blob, Buffer, OutOfSpace, StagedBlob, StorageFault, Unavailable

from bleepstore_metadata_raft.files.copies import Copies, Copy
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.node_site import zone_of

ZONE_WAIT = 6.0
"""Seconds for which a write without a copy in another zone waits for its nodes to leave service."""


class SpreadBlob(StagedBlob):
    """A write to this node's disk and to other nodes."""

    def __init__(self, staged: StagedBlob, copies: Copies, begun: list[Copy]) -> None:
        """``begun``: the copies for other nodes."""
        self.name = staged.name
        self._staged = staged
        self._copies = copies
        self._begun = begun
        self._finishing: set[asyncio.Task[bool]] = set()
        self._layout = copies.membership.layout
        self._spare = int(copies.passes_on(self.name) and len(begun) >= copies.needed)
        """1 if this node is not a holder: its own copy then counts only if too many other nodes fail."""
        self._blob: Blob | None = None
        self._ending: asyncio.Task[None] | None = None

    async def write(self, data: Buffer) -> None:
        """Append data on all nodes."""
        data = bytes(data)
        await self._staged.write(data)
        for copy in self._begun:
            await copy.write(data)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Wait until enough copies are durable. Raises Unavailable if there are too few."""
        self._finishing = {self._copies.in_background(copy.finish()) for copy in self._begun}
        self._blob = blob = await self._staged.publish()
        missing, running = self._copies.needed - 1 + self._spare, set(self._finishing)
        while (missing > 0 or self._lacks_zone()) and running:
            done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            missing -= sum(task.result() for task in done)
        if missing > 0:
            missing -= await self._send_on(blob, self._substitutes(), missing)
        if missing > self._spare:
            faults = "; ".join(str(copy.fault) for copy in self._begun if copy.fault is not None)
            raise Unavailable(f"blob {self.name} has too few durable copies: {faults}")
        if self._lacks_zone():
            await self._reach_zones(blob)
        return blob

    def _durable(self, *, with_spare: bool = False) -> list[str]:
        """The members with a durable copy. ``with_spare``: also this node if it is not a holder."""
        own = [self._copies.membership.me.id] if with_spare or not self._spare else []
        return own + [copy.member.id for copy in self._begun if copy.is_durable]

    def _substitutes(self) -> list[Member]:
        """The members in service that were not tried, first those in zones without a copy."""
        tried = {copy.member.id for copy in self._begun}
        members = (member for member in self._copies.in_service(self.name) if member.id not in tried)
        return self._copies.across_zones(members, self._durable())

    def _lacks_zone(self, *, with_spare: bool = False) -> bool:
        """Whether the durable copies are in too few zones, although a node in another zone could take one."""
        sites = self._copies.membership.sites
        if not sites:
            return False
        zones = {zone_of(id, sites) for id in self._durable(with_spare=with_spare)}
        if len(zones) >= self._copies.needed:
            return False
        full = {copy.member.id for copy in self._begun if isinstance(copy.fault, OutOfSpace)}
        able = {member.id for member in self._copies.in_service(self.name)} - full
        return any(zone_of(id, sites) not in zones for id in able - self._copies.membership.draining)

    async def _reach_zones(self, blob: Blob) -> None:
        """Send copies to further zones. Raises Unavailable if their nodes fail and stay in service."""
        membership = self._copies.membership
        for member in self._substitutes():
            zones = {zone_of(id, membership.sites) for id in self._durable()}
            if self._lacks_zone() and zone_of(member.id, membership.sites) not in zones:
                await self._send_on(blob, [member], 1)
        try:
            async with asyncio.timeout(ZONE_WAIT):
                while self._lacks_zone(with_spare=True):
                    await membership.changed()
        except TimeoutError:
            faults = "; ".join(str(copy.fault) for copy in self._begun if copy.fault is not None)
            raise Unavailable(f"blob {self.name} has no durable copy in another zone: {faults}") from None

    async def _send_on(self, blob: Blob, members: Iterable[Member], wanted: int) -> int:
        """Send the finished file to members that were not tried yet, until ``wanted`` have it. Returns how
        many do."""
        tried, sent = {copy.member.id for copy in self._begun}, 0
        for member in members:
            if sent < wanted and member.id not in tried:
                copy = await self._copies.send(blob, member)
                self._begun.append(copy)
                sent += copy.fault is None
        return sent

    async def settle(self) -> None:
        """The metadata contains the blob now. If the members have changed, send copies to the new holders."""
        await self._staged.settle()
        if self._blob is None:
            return
        if self._layout == self._copies.membership.layout and all(task.done() for task in self._finishing):
            self._note_missing_copies()
        else:
            # A callback also runs if the process stops before the task has begun.
            completion = self._copies.in_background(self._complete(self._blob))
            completion.add_done_callback(lambda _: self._note_missing_copies())

    async def _complete(self, blob: Blob) -> None:
        if self._finishing:
            await asyncio.wait(self._finishing)
        if self._layout != self._copies.membership.layout:
            holders = self._copies.placement.holders(self.name)
            members = [member for member in self._copies.others(self.name) if member.id in holders]
            with contextlib.suppress(StorageFault):  # the object may be deleted already
                await self._send_on(blob, members, len(members))

    def _note_missing_copies(self) -> None:
        copies = self._copies
        me, holders = copies.membership.me.id, copies.placement.holders(self.name)
        durable = {me, *(copy.member.id for copy in self._begun if copy.is_durable)}
        has_too_few = len(durable) < copies.replicas
        for holder in holders:
            if holder not in durable:
                copies.notes.owe(holder, has_too_few=has_too_few)
                has_too_few = False  # the write counts once
        if len(holders) < copies.replicas:  # the cluster is too small: this node counts its own files
            copies.notes.owe(me, has_too_few=False)
        if self._blob and me not in holders and not copies.placement.is_even and durable.issuperset(holders):
            copies.in_background(copies.surplus.report(self._blob))

    async def discard(self) -> None:
        """Delete all copies. This is completed even if the caller is cancelled."""
        if self._ending is None:
            self._ending = asyncio.create_task(self._discard(), name=f"discard {self.name}")
        await asyncio.shield(self._ending)

    async def _discard(self) -> None:
        for task in self._finishing:
            task.cancel()
        if self._finishing:
            await asyncio.wait(self._finishing)
        for copy in self._begun:
            copy.close()
        await self._staged.discard()
        if self._finishing:  # otherwise no node has received the whole file
            await self._copies.drop(self.name, [copy.member for copy in self._begun])
