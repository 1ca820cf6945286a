"""Writes one blob to several nodes, and decides when it has enough copies to be acknowledged.

The *holders* of a blob are the ``storage.replicas`` nodes that should keep it (``placement``). A copy on
another node, in place of a holder's, is a *substitute*. A node is *in service* while it keeps up with the
cluster's log. A *zone* is a group of nodes that may fail together.

1. ``begin`` chooses the nodes.
2. ``write`` passes each piece to all of them while the client sends it. The slowest node determines the
   speed, and only one piece is in memory. If a node fails or is full, even this one, the write goes on
   without it.
3. ``publish`` returns when ``storage.sync`` copies are durable, or one on each member if there are fewer
   members. They must be in different zones, as far as these have a node that can take one. If copies have
   failed, it sends the complete file to the next nodes.
4. The caller commits the metadata and calls ``settle``. Further copies are finished in the background, and
   each holder without a copy is noted for ``repair``. Or the caller gives up, and ``discard`` deletes all
   copies.

Before a write is refused, it tries the *emergency space* that full nodes keep free (``free_space``), and then
the nodes that are out of service. It fails with OutOfSpace if so many members are full that the others could
not store enough copies, and otherwise with Unavailable.

If this node writes only for other nodes, its own copy is a *spare*. It is the source for replacing a failed
copy, and counts only if the other nodes in service cannot provide enough.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable

from bleepstore.storage import Blob, Buffer, OutOfSpace, StagedBlob, StorageFault, Target, Unavailable

from bleepstore_metadata_raft.files.copies import Copies, Copy
from bleepstore_metadata_raft.files.free_space import Claim
from bleepstore_metadata_raft.files.one_piece_blob import OnePieceBlob
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.node_site import zone_of

ZONE_WAIT = 6.0
"""Seconds for which a write without a copy in another zone waits for its nodes to leave service."""
MAX_DELAYED = 64 * 1024
"""Files up to this size are written when they are published, and larger ones while they are hashed."""
PASSED_OVER = (OutOfSpace, Unavailable)
"""After these faults of this node's disk, a write continues on other nodes."""


class SpreadBlob(StagedBlob):
    """A write to this node's disk, if it has room, and to other nodes."""

    def __init__(self, name: str, copies: Copies, size: int | None, label: bytes | None) -> None:
        self.name = name
        self._copies = copies
        self._size = size
        self._label = label
        self._written = 0
        self._staged: StagedBlob | None = None
        """This node's copy, while there is one."""
        self._claim: Claim | None = None
        self._is_emergency = False
        """Whether too few nodes have room, so that the write may use their emergency space."""
        self._own_fault: StorageFault | None = None
        self._begun: list[Copy] = []
        self._full: set[str] = set()
        """The other members that were passed over without an attempt."""
        self._finishing: set[asyncio.Task[bool]] = set()
        self._layout = copies.membership.layout
        self._writes_for_others = copies.writes_for_others(name)
        self._spare = 0
        """1 if this node has a copy for other holders. It counts only if too many other nodes fail."""
        self._blob: Blob | None = None
        self._ending: asyncio.Task[None] | None = None

    async def begin(self, target: Target | None) -> None:
        """Choose the nodes. Raises OutOfSpace if too few have room, and Unavailable. Then call discard."""
        copies = self._copies
        self._claim = await copies.free_space.claim(self._size)
        if self._claim is None and len(await self._asked_candidates()) < copies.needed:
            self._is_emergency = True
            self._claim = await copies.free_space.claim(self._size, is_emergency=True)
        if self._claim is None:
            await self._pass_over_own(copies.out_of_space())
        else:
            try:
                self._staged = await self._stage_own(target)
            except PASSED_OVER as fault:
                await self._own_disk_failed(fault)
        is_here = self._staged is not None
        members = self._candidates()
        # Without a copy here, the data would be lost if all chosen nodes refused it.
        if not is_here or len(members) + 1 < copies.needed:
            members = await self._asked_candidates()
        if len(members) + is_here < copies.needed:
            members = self._emergency_candidates()
        if len(members) + is_here < copies.needed:
            members += await self._reserves(copies.needed - is_here - len(members))
        if len(members) + is_here < copies.needed:
            raise self._shortage()
        if is_here and self._writes_for_others and self._full:  # this node may be the best substitute
            me = copies.membership.me.id
            best = copies.preferred(self.name, {me, *(member.id for member in members)})[: copies.replicas]
            self._writes_for_others = copies.is_leaving or me not in best
        wanted = copies.replicas - (is_here and not self._writes_for_others)
        self._begun = [self._new_copy(member, self._size) for member in members[:wanted]]
        self._spare = int(is_here and self._writes_for_others and len(self._begun) >= copies.needed)

    async def _stage_own(self, target: Target | None) -> StagedBlob:
        staged = await self._copies.disk.stage(self.name, size=self._size, target=target)
        if self._size is not None and self._size <= MAX_DELAYED:
            return OnePieceBlob(staged, self._size)
        return staged

    def _new_copy(self, member: Member, size: int | None) -> Copy:
        # If a file of unknown size outgrows the room of all nodes, it cannot be sent again from here.
        is_emergency = self._is_emergency or (size is None and self._own_fault is not None)
        return self._copies.new(member, self.name, size, self._label, is_emergency=is_emergency)

    def _candidates(self) -> list[Member]:
        """The members in service that were not tried and have room, the best first."""
        copies = self._copies
        tried = {copy.member.id for copy in self._begun}
        size = self._size if self._blob is None else self._blob.size
        untried = [member for member in copies.in_service(self.name) if member.id not in tried]
        fits = copies.peer_space.fits
        self._full = {
            member.id for member in untried if not fits(member, size, is_emergency=self._is_emergency)
        }
        usable = {member.id: member for member in untried if member.id not in self._full}
        having = [copy.member.id for copy in self._begun if copy.fault is None]
        if self._own_fault is None and not self._writes_for_others:
            having.append(copies.membership.me.id)
        best = [usable[id] for id in copies.preferred(self.name, usable, having)]
        return sorted(best, key=lambda member: not fits(member, size)) if self._is_emergency else best

    async def _asked_candidates(self) -> list[Member]:
        await self._copies.peer_space.ask(self._copies.in_service(self.name))
        return self._candidates()

    def _emergency_candidates(self) -> list[Member]:
        """Allow the emergency space, and return the candidates.

        Members that were too full for their copy get another attempt.
        """
        self._is_emergency = True
        refused = [copy for copy in self._begun if isinstance(copy.fault, OutOfSpace)]
        for copy in refused:
            copy.close()
            self._begun.remove(copy)
        return self._candidates()

    async def _reserves(self, wanted: int) -> list[Member]:
        """The members out of service that were not tried, answer and have room, the best first."""
        copies = self._copies
        tried = {copy.member.id for copy in self._begun}
        size = self._size if self._blob is None else self._blob.size
        answering = await copies.reserves(wanted)
        fits = copies.peer_space.fits
        self._full |= {
            member.id for member in answering if not fits(member, size, is_emergency=self._is_emergency)
        }
        usable = {member.id: member for member in answering if member.id not in tried | self._full}
        best = [usable[id] for id in copies.preferred(self.name, usable)]
        return sorted(best, key=lambda member: not fits(member, size))

    @property
    def _full_members(self) -> set[str]:
        refused = {copy.member.id for copy in self._begun if isinstance(copy.fault, OutOfSpace)}
        is_full = isinstance(self._own_fault, OutOfSpace)
        return self._full | refused | ({self._copies.membership.me.id} if is_full else set())

    def _shortage(self) -> StorageFault:
        """The error for a write with too few copies."""
        copies = self._copies
        full = sorted(self._full_members)
        if len(copies.membership.members) - len(full) < copies.needed:
            cause = f"storage.sync: needs {copies.needed} copies, and these nodes are full: {', '.join(full)}"
            fault = OutOfSpace(cause)
            fault.add_note(cause)
            return fault
        faults = [self._own_fault, *(copy.fault for copy in self._begun)]
        causes = [*map(str, filter(None, faults)), *(f"node {id} is full" for id in sorted(self._full))]
        return Unavailable(f"blob {self.name} has too few durable copies: {'; '.join(causes)}")

    async def _own_disk_failed(self, fault: StorageFault) -> None:
        if isinstance(fault, OutOfSpace):
            self._copies.free_space.note_refusal()
        await self._pass_over_own(fault)

    async def _pass_over_own(self, fault: StorageFault) -> None:
        """Continue without a copy on this node. The mark replaces the entry in the journal."""
        self._own_fault = fault
        self._spare = 0
        self._release()
        self._copies.marks.enter(self.name)
        if self._staged is not None:
            await self._staged.discard()
            self._staged = None

    def _release(self) -> None:
        if self._claim is not None:
            self._claim.release()

    async def write(self, data: Buffer) -> None:
        """Append data on all nodes."""
        data = bytes(data)
        if self._staged is not None and self._claim is not None:
            try:
                if await self._claim.use(len(data)) or await self._use_emergency_space(
                    self._claim, len(data)
                ):
                    await self._staged.write(data)
                else:
                    await self._hand_over(self._staged)
            except PASSED_OVER as fault:
                await self._own_disk_failed(fault)
        self._written += len(data)
        for copy in self._begun:
            await copy.write(data)
        if self._staged is None and all(copy.fault for copy in self._begun):
            raise self._shortage()

    async def _use_emergency_space(self, claim: Claim, size: int) -> bool:
        """Whether a piece may be written here after all, because too few other nodes can take the file."""
        running = sum(copy.fault is None for copy in self._begun)
        if claim.is_emergency or running + len(await self._asked_candidates()) >= self._copies.needed:
            return False
        claim.is_emergency = True
        return await claim.use(size)

    async def _hand_over(self, staged: StagedBlob) -> None:
        """The room is used up. Send the bytes so far to another node, which then also gets the rest."""
        self._own_fault = self._copies.out_of_space()
        for member in (await self._asked_candidates())[:1]:
            reader = await self._copies.disk.open(await staged.publish())
            self._begun.append(copy := self._new_copy(member, self._size))
            await copy.write_from(reader)
        await self._pass_over_own(self._own_fault)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Wait until enough copies are durable. Raises OutOfSpace or Unavailable if there are too few."""
        copies = self._copies
        self._finishing = {copies.in_background(copy.finish()) for copy in self._begun}
        self._blob = blob = await self._publish_own()
        missing = copies.needed - (self._staged is not None) + self._spare
        running = set(self._finishing)
        while (missing > 0 or self._lacks_zone()) and running:
            done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            missing -= sum(task.result() for task in done)
        if missing > 0:
            missing -= await self._send_on(blob, self._candidates(), missing)
        if missing > self._spare and self._full_members:
            missing -= await self._send_on(blob, await self._asked_candidates(), missing)
        if missing > self._spare and self._full_members:
            missing -= await self._send_on(blob, self._emergency_candidates(), missing - self._spare)
        if missing > self._spare:
            wanted = missing - self._spare
            missing -= await self._send_on(blob, await self._reserves(wanted), wanted)
        if missing > self._spare:
            raise self._shortage()
        if self._lacks_zone():
            await self._reach_zones(blob)
        return blob

    async def _publish_own(self) -> Blob:
        try:
            if self._staged is not None:
                return await self._staged.publish()
        except PASSED_OVER as fault:
            await self._own_disk_failed(fault)
        finally:
            self._release()
        return Blob(name=self.name, size=self._written)

    async def _send_on(self, blob: Blob, members: Iterable[Member], wanted: int) -> int:
        """Send the finished file to members that were not tried yet, until ``wanted`` have it. Returns how
        many do."""
        tried = {copy.member.id for copy in self._begun}
        sent = 0
        sources = [copy.member for copy in self._begun if copy.is_durable]
        if self._staged is None and not sources:
            return 0
        source = sources[0] if self._staged is None else None
        for member in members:
            if sent < wanted and member.id not in tried:
                reader = await self._copies.open_at(source, blob)
                self._begun.append(copy := self._new_copy(member, blob.size))
                await copy.write_from(reader)
                sent += await copy.finish()
        return sent

    def _durable(self, *, with_spare: bool = False) -> set[str]:
        """The members with a durable copy. ``with_spare``: also this node if it is not a holder."""
        counts = self._staged is not None and (with_spare or not self._spare)
        own = (self._copies.membership.me.id,) if counts else ()
        return {*own, *(copy.member.id for copy in self._begun if copy.is_durable)}

    def _lacks_zone(self, *, with_spare: bool = False) -> bool:
        """Whether the durable copies are in too few zones, although a node in another zone could take one."""
        sites = self._copies.membership.sites
        if not sites:
            return False
        zones = {zone_of(id, sites) for id in self._durable(with_spare=with_spare)}
        if len(zones) >= self._copies.needed:
            return False
        able = {member.id for member in self._copies.in_service(self.name)} - self._full_members
        return any(zone_of(id, sites) not in zones for id in able - self._copies.membership.draining)

    async def _reach_zones(self, blob: Blob) -> None:
        """Send copies to further zones. Raises Unavailable if their nodes fail and stay in service."""
        membership = self._copies.membership
        for member in self._candidates():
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

    async def settle(self) -> None:
        """The metadata contains the blob now. Send the copies that full nodes or new holders require."""
        if self._staged is not None:
            await self._staged.settle()
        self._copies.marks.leave(self.name)
        if self._blob is None:
            return
        is_finished = all(task.done() for task in self._finishing) and not self._needs_substitutes
        if is_finished and self._layout == self._copies.membership.layout:
            self._note_missing_copies()
        else:
            # A callback also runs if the process stops before the task has begun.
            completion = self._copies.in_background(self._complete(self._blob))
            completion.add_done_callback(self._end_completion)

    @property
    def _needs_substitutes(self) -> bool:
        if self._own_fault is None and not self._full_members:
            return False
        return len(self._durable(with_spare=True)) < self._copies.replicas

    async def _complete(self, blob: Blob) -> None:
        copies = self._copies
        if self._finishing:
            await asyncio.wait(self._finishing)
        with contextlib.suppress(StorageFault):  # the object may be deleted already
            if self._layout != copies.membership.layout:
                holders = copies.placement.holders(self.name)
                members = [member for member in copies.others(self.name) if member.id in holders]
                await self._send_on(blob, members, len(members))
            if self._needs_substitutes:
                missing = copies.replicas - len(self._durable(with_spare=True))
                await self._send_on(blob, self._candidates(), missing)

    def _end_completion(self, _: object) -> None:
        for copy in self._begun:
            copy.close()
        self._note_missing_copies()

    def _note_missing_copies(self) -> None:
        copies = self._copies
        durable = self._durable(with_spare=True)
        me = copies.membership.me.id
        holders = copies.placement.holders(self.name)
        has_enough = len(durable) >= copies.replicas
        has_too_few = not has_enough
        for holder in holders:
            if holder in durable:
                continue
            if has_enough and holder in self._full_members:
                copies.notes.remind(holder)
            else:
                copies.notes.owe(holder, has_too_few=has_too_few)
                has_too_few = False  # the write counts once
        if len(holders) < copies.replicas:  # the cluster is too small: this node counts its own files
            copies.notes.owe(me, has_too_few=False)
        is_surplus = me in durable.difference(holders) and len(durable) > len(holders)
        if self._blob and is_surplus and not copies.placement.is_even:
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
        self._release()
        if self._staged is not None:
            await self._staged.discard()
        if self._finishing or self._blob is not None:  # otherwise no node has received the whole file
            await self._copies.drop(self.name, [copy.member for copy in self._begun])
        self._copies.marks.leave(self.name)
