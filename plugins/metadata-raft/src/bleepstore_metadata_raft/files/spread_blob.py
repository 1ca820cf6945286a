"""Writes one blob to several nodes, and decides when it has enough copies to be acknowledged.

The *holders* of a blob are the ``storage.replicas`` nodes that should keep it (``placement``). A copy on
another node, in place of a holder's, is a *substitute*. A node is *in service* while it keeps up with the
cluster's log. A *zone* is a group of nodes that may fail together.

1. ``begin`` marks the write as in flight (``write_marks``), and chooses the nodes.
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
from bleepstore.turns import shielded

from bleepstore_metadata_raft.files.copies import Copies, Copy
from bleepstore_metadata_raft.files.free_space import Claim
from bleepstore_metadata_raft.files.one_piece_blob import OnePieceBlob
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_site import zone_of

ZONE_WAIT = 6.0
"""Seconds for which a write without a copy in another zone waits for its nodes to leave service."""
MAX_DELAYED = 64 * 1024
"""Files up to this size are written when they are published, and larger ones while they are hashed."""
TOLERATED_FAULTS = (OutOfSpace, Unavailable)
"""After these faults of this node's disk, a write continues on other nodes."""


class SpreadBlob(StagedBlob):
    """A write to this node's disk, if it has space, and to other nodes."""

    def __init__(self, name: str, copies: Copies, size: int | None, label: bytes | None) -> None:
        self.name = name
        self._copies = copies
        self._size = size
        self._label = label
        self._written = 0
        self._staged: StagedBlob | None = None
        """This node's copy, while there is one."""
        self._claim: Claim | None = None
        """The space that is reserved for this node's copy."""
        self._is_emergency = False
        """Whether too few nodes have space, so that the write may use their emergency space."""
        self._own_fault: StorageFault | None = None
        """The reason why this node has no copy."""
        self._transfers: list[Copy] = []
        """The copies for other nodes, including those that have failed."""
        self._skipped_as_full: set[str] = set()
        """The other members that were passed over without an attempt."""
        self._finishing: set[asyncio.Task[bool]] = set()
        self._layout = copies.membership.layout
        """Shows whether the holders have changed during the write."""
        self._writes_for_others = copies.writes_for_others(name)
        self._spare_copies = 0
        """The number of spare copies: at most one, on this node."""
        self._is_marked = False
        self._blob: Blob | None = None
        self._discarding: asyncio.Task[None] | None = None

    async def begin(self, target: Target | None) -> None:
        """Choose the nodes.

        Raises OutOfSpace or Unavailable if too few can take a copy. After an error, the caller must call
        :meth:`discard`.
        """
        copies = self._copies

        # This comes first. Otherwise ``repair`` on other nodes could take their copies for unknown files.
        self._is_marked = True
        await copies.marks.enter_in_thread(self.name)

        # Begin this node's copy. It uses the emergency space only if too few other nodes have space.
        self._claim = await copies.free_space.claim(self._size)
        if self._claim is None and len(await self._fresh_candidates()) < copies.needed:
            self._is_emergency = True
            self._claim = await copies.free_space.claim(self._size, is_emergency=True)
        if self._claim is None:
            await self._drop_own_copy(copies.out_of_space())
        else:
            try:
                self._staged = await self._stage_own(target)
            except TOLERATED_FAULTS as fault:
                await self._own_disk_failed(fault)
        own_copies = 0 if self._staged is None else 1

        # Widen the choice of other nodes until there are enough. Without a copy here, always ask for their
        # free space, because the data would be lost if all chosen nodes refused it.
        members = self._candidates()
        if not own_copies or len(members) + own_copies < copies.needed:
            members = await self._fresh_candidates()
        if len(members) + own_copies < copies.needed:
            members = self._emergency_candidates()
        if len(members) + own_copies < copies.needed:
            members += await self._candidates_out_of_service(copies.needed - own_copies - len(members))
        if len(members) + own_copies < copies.needed:
            raise self._too_few_copies()

        # If other nodes are full, this node may be the best substitute. Its copy then counts.
        if own_copies and self._writes_for_others and self._skipped_as_full:
            me = copies.membership.me.id
            available = {me, *(member.id for member in members)}
            best = copies.preferred(self.name, available)[: copies.replicas]
            self._writes_for_others = copies.is_leaving or me not in best

        wanted = copies.replicas
        if not self._writes_for_others:
            wanted -= own_copies
        self._transfers = [self._new_copy(member, self._size) for member in members[:wanted]]
        if self._writes_for_others and len(self._transfers) >= copies.needed:
            self._spare_copies = own_copies

    async def _stage_own(self, target: Target | None) -> StagedBlob:
        staged = await self._copies.disk.stage(self.name, size=self._size, target=target)
        if self._size is not None and self._size <= MAX_DELAYED:
            return OnePieceBlob(staged, self._size)
        return staged

    def _new_copy(self, member: Member, size: int | None) -> Copy:
        # A file of unknown size may outgrow the receivers, and without a copy here it cannot be sent again.
        is_only_chance = size is None and self._own_fault is not None
        is_emergency = self._is_emergency or is_only_chance
        return self._copies.new(member, self.name, size, self._label, is_emergency=is_emergency)

    def _candidates(self) -> list[Member]:
        """The untried members in service that have space as far as is known, the best first.

        This also records the members that it skips as full.
        """
        copies = self._copies
        fits = copies.peer_space.fits
        size = self._size if self._blob is None else self._blob.size

        tried = {copy.member.id for copy in self._transfers}
        untried = [member for member in copies.in_service(self.name) if member.id not in tried]
        self._skipped_as_full = {
            member.id for member in untried if not fits(member, size, is_emergency=self._is_emergency)
        }
        usable = {member.id: member for member in untried if member.id not in self._skipped_as_full}

        with_copy = [copy.member.id for copy in self._transfers if copy.fault is None]
        if self._own_fault is None and not self._writes_for_others:
            with_copy.append(copies.membership.me.id)
        best = [usable[id] for id in copies.preferred(self.name, usable, with_copy)]
        if self._is_emergency:  # members that need their emergency space come last
            best.sort(key=lambda member: not fits(member, size))
        return best

    async def _fresh_candidates(self) -> list[Member]:
        """Ask the members for their free space, and return the candidates."""
        await self._copies.peer_space.ask(self._copies.in_service(self.name))
        return self._candidates()

    def _emergency_candidates(self) -> list[Member]:
        """Allow the emergency space, and return the candidates.

        Members that were too full for their copy get another attempt.
        """
        self._is_emergency = True
        refused = [copy for copy in self._transfers if isinstance(copy.fault, OutOfSpace)]
        for copy in refused:
            copy.close()
            self._transfers.remove(copy)
        return self._candidates()

    async def _candidates_out_of_service(self, wanted: int) -> list[Member]:
        """The members out of service that were not tried, answer and have space, the best first."""
        copies = self._copies
        tried = {copy.member.id for copy in self._transfers}
        size = self._size if self._blob is None else self._blob.size
        answering = await copies.answering_out_of_service(wanted)

        fits = copies.peer_space.fits
        self._skipped_as_full |= {
            member.id for member in answering if not fits(member, size, is_emergency=self._is_emergency)
        }
        usable = {member.id: member for member in answering if member.id not in tried | self._skipped_as_full}
        best = [usable[id] for id in copies.preferred(self.name, usable)]
        return sorted(best, key=lambda member: not fits(member, size))

    @property
    def _full_members(self) -> set[str]:
        """The members that have no space for this blob, which may include this node."""
        refused = {copy.member.id for copy in self._transfers if isinstance(copy.fault, OutOfSpace)}
        full = self._skipped_as_full | refused
        if isinstance(self._own_fault, OutOfSpace):
            full.add(self._copies.membership.me.id)
        return full

    def _too_few_copies(self) -> StorageFault:
        """The error for a write with too few copies."""
        copies = self._copies
        full = sorted(self._full_members)
        possible_copies = len(copies.membership.members) - len(full)
        if possible_copies < copies.needed:
            cause = f"storage.sync: needs {copies.needed} copies, but these nodes are full: {', '.join(full)}"
            error = OutOfSpace(cause)
            error.add_note(cause)
            return error

        faults = [self._own_fault, *(copy.fault for copy in self._transfers)]
        causes = [str(fault) for fault in faults if fault is not None]
        causes += [f"node {id} is full" for id in sorted(self._skipped_as_full)]
        return Unavailable(f"blob {self.name} has too few durable copies: {'; '.join(causes)}")

    async def _own_disk_failed(self, fault: StorageFault) -> None:
        if isinstance(fault, OutOfSpace):
            self._copies.free_space.note_refusal()
        await self._drop_own_copy(fault)

    async def _drop_own_copy(self, fault: StorageFault) -> None:
        """Continue without a copy on this node."""
        self._own_fault = fault
        self._spare_copies = 0
        self._release_claim()
        if self._staged is not None:
            await self._copies.sharing.discard(self._staged)
            self._staged = None

    def _release_claim(self) -> None:
        if self._claim is not None:
            self._claim.release()

    async def write(self, data: Buffer) -> None:
        """Append data on all nodes. Raises OutOfSpace or Unavailable if all copies have failed."""
        data = bytes(data)
        size = len(data)

        # This node comes first: a handover adds a transfer, which must get this piece too.
        if self._staged is not None and self._claim is not None:
            try:
                if await self._claim.use(size) or await self._use_emergency_space(self._claim, size):
                    await self._staged.write(data)
                else:
                    await self._hand_over(self._staged)
            except TOLERATED_FAULTS as fault:
                await self._own_disk_failed(fault)
        self._written += size

        for copy in self._transfers:
            await copy.write(data)
        if self._staged is None and all(copy.fault for copy in self._transfers):
            raise self._too_few_copies()

    async def _use_emergency_space(self, claim: Claim, size: int) -> bool:
        """Take emergency space for a piece if too few other nodes have space. Returns whether it did."""
        if claim.is_emergency:
            return False  # that space is used up too

        running = [copy for copy in self._transfers if copy.fault is None]
        candidates = await self._fresh_candidates()
        if len(running) + len(candidates) >= self._copies.needed:
            return False

        claim.is_emergency = True
        return await claim.use(size)

    async def _hand_over(self, staged: StagedBlob) -> None:
        """Move the bytes so far from this full node to another one, which then also gets the rest."""
        self._own_fault = self._copies.out_of_space()
        candidates = await self._fresh_candidates()
        if candidates:
            partial_blob = await staged.publish()  # only a published blob can be read
            reader = await self._copies.disk.open(partial_blob)
            copy = self._new_copy(candidates[0], self._size)
            self._transfers.append(copy)
            await copy.write_from(reader)
        await self._drop_own_copy(self._own_fault)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Wait until enough copies are durable. Raises OutOfSpace or Unavailable if there are too few."""
        copies = self._copies
        # End the transfers first, so that all nodes sync at the same time.
        self._finishing = {copies.in_background(copy.finish()) for copy in self._transfers}
        blob = await self._publish_own()
        self._blob = blob
        if self._staged is not None and copies.disk.capabilities.scrub:
            # The disk's journal lists the write now. A mark would keep a file open for the life of the
            # process if the result of the commit stays unknown.
            self._unmark()

        # Try to get enough copies without the spare one.
        missing = copies.needed
        if self._staged is not None and not self._spare_copies:
            missing -= 1
        running = set(self._finishing)
        while (missing > 0 or self._lacks_zone()) and running:
            done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                is_durable = task.result()
                if is_durable:
                    missing -= 1
        if missing > 0:
            missing -= await self._send_file(blob, self._candidates(), missing)

        # From here on the spare copy counts. If that is not enough, widen the choice of nodes step by step.
        if missing > self._spare_copies and self._full_members:
            members = await self._fresh_candidates()
            missing -= await self._send_file(blob, members, missing)
        if missing > self._spare_copies and self._full_members:
            members = self._emergency_candidates()
            missing -= await self._send_file(blob, members, missing - self._spare_copies)
        if missing > self._spare_copies:
            wanted = missing - self._spare_copies
            members = await self._candidates_out_of_service(wanted)
            missing -= await self._send_file(blob, members, wanted)
        if missing > self._spare_copies:
            raise self._too_few_copies()

        if self._lacks_zone():
            await self._reach_zones(blob)
        return blob

    async def _publish_own(self) -> Blob:
        """Make this node's copy durable, if it has one. Returns the blob in either case."""
        try:
            if self._staged is not None:
                return await self._staged.publish()
        except TOLERATED_FAULTS as fault:
            await self._own_disk_failed(fault)
        finally:
            self._release_claim()
        return Blob(name=self.name, size=self._written)

    async def _send_file(self, blob: Blob, members: Iterable[Member], wanted: int) -> int:
        """Send the complete file to untried members, until ``wanted`` have it. Returns how many do."""
        source = None  # this node's disk
        if self._staged is None:
            with_copy = [copy.member for copy in self._transfers if copy.is_durable]
            if not with_copy:
                return 0
            source = with_copy[0]

        tried = {copy.member.id for copy in self._transfers}
        sent = 0
        for member in members:
            if sent < wanted and member.id not in tried:
                reader = await self._copies.open_at(source, blob)
                copy = self._new_copy(member, blob.size)
                self._transfers.append(copy)  # before it is sent, so that ``discard`` finds it
                await copy.write_from(reader)
                if await copy.finish():
                    sent += 1
        return sent

    def _durable(self, *, with_spare: bool = False) -> set[str]:
        """The members with a durable copy. A spare copy counts only ``with_spare``."""
        members = {copy.member.id for copy in self._transfers if copy.is_durable}
        if self._staged is not None and (with_spare or not self._spare_copies):
            members.add(self._copies.membership.me.id)
        return members

    def _lacks_zone(self, *, with_spare: bool = False) -> bool:
        """Whether the durable copies are in too few zones, although a node in another zone could take one."""
        sites = self._copies.membership.sites
        if not sites:
            return False
        zones = {zone_of(id, sites) for id in self._durable(with_spare=with_spare)}
        if len(zones) >= self._copies.needed:
            return False

        in_service = {member.id for member in self._copies.in_service(self.name)}
        usable = in_service - self._full_members - self._copies.membership.draining
        return any(zone_of(id, sites) not in zones for id in usable)

    async def _reach_zones(self, blob: Blob) -> None:
        """Send copies to further zones. Raises Unavailable if their nodes fail and stay in service."""
        membership = self._copies.membership
        for member in self._candidates():
            zones = {zone_of(id, membership.sites) for id in self._durable()}
            if self._lacks_zone() and zone_of(member.id, membership.sites) not in zones:
                await self._send_file(blob, [member], 1)

        # If a whole zone has failed, its nodes soon leave service. The write then needs no copy there.
        try:
            async with asyncio.timeout(ZONE_WAIT):
                while self._lacks_zone(with_spare=True):
                    await membership.changed()
        except TimeoutError:
            faults = "; ".join(str(copy.fault) for copy in self._transfers if copy.fault is not None)
            raise Unavailable(f"blob {self.name} has no durable copy in another zone: {faults}") from None

    async def settle(self) -> None:
        """End the write after its commit, and send the copies that full nodes or new holders require."""
        if self._staged is not None:
            await self._staged.settle()
        if self._blob is not None:
            self._follow_up(self._blob)
        if self._is_marked:
            await self._unmark()

    def _unmark(self) -> asyncio.Future[None]:
        self._is_marked = False
        return self._copies.marks.leave_in_thread(self.name)

    def _follow_up(self, blob: Blob) -> None:
        is_finished = all(task.done() for task in self._finishing) and not self._needs_substitutes
        if is_finished and self._layout == self._copies.membership.layout:
            self._note_missing_copies()
        else:
            # A callback also runs if the process stops before the task has begun.
            completion = self._copies.in_background(self._complete(blob))
            completion.add_done_callback(self._end_completion)

    @property
    def _needs_substitutes(self) -> bool:
        """Whether the blob lacks copies, and a node is full or this node's disk has failed."""
        if self._own_fault is None and not self._full_members:
            return False
        return len(self._durable(with_spare=True)) < self._copies.replicas

    async def _complete(self, blob: Blob) -> None:
        """Wait for the remaining transfers, and then send the file to new holders and substitutes."""
        copies = self._copies
        if self._finishing:
            await asyncio.wait(self._finishing)
        with contextlib.suppress(StorageFault):  # the object may be deleted already
            if self._layout != copies.membership.layout:
                holders = copies.placement.holders(self.name)
                members = [member for member in copies.others(self.name) if member.id in holders]
                await self._send_file(blob, members, len(members))
            if self._needs_substitutes:
                missing = copies.replicas - len(self._durable(with_spare=True))
                await self._send_file(blob, self._candidates(), missing)

    def _end_completion(self, _: object) -> None:
        for copy in self._transfers:
            copy.close()
        self._note_missing_copies()

    def _note_missing_copies(self) -> None:
        """Tell ``repair`` about each holder without a copy, and about a copy here that is not needed."""
        copies = self._copies
        me = copies.membership.me.id
        holders = copies.placement.holders(self.name)
        durable = self._durable(with_spare=True)
        has_enough = len(durable) >= copies.replicas

        has_too_few = not has_enough
        for holder in holders:
            if holder in durable:
                continue
            if has_enough and holder in self._full_members:
                copies.notes.remind(holder)  # not urgent, because it has a substitute
            else:
                copies.notes.owe(holder, has_too_few=has_too_few)
                has_too_few = False  # the write counts once, even if several holders lack it
        if len(holders) < copies.replicas:  # the cluster is too small: this node counts its own files
            copies.notes.owe(me, has_too_few=False)

        # With uneven shares, many writes leave a surplus copy here. It should not wait for the next round.
        is_surplus = me in durable and me not in holders and len(durable) > len(holders)
        if self._blob and is_surplus and not copies.placement.is_even:
            copies.in_background(copies.surplus.report(self._blob))

    async def discard(self) -> None:
        """Delete all copies. This is completed even if the caller is cancelled."""
        if self._discarding is None:
            self._discarding = asyncio.create_task(self._discard(), name=f"discard {self.name}")
        await shielded(self._discarding)

    async def _discard(self) -> None:
        # Stop the transfers first, so that none creates a copy after its deletion.
        for task in self._finishing:
            task.cancel()
        if self._finishing:
            await asyncio.wait(self._finishing)
        for copy in self._transfers:
            copy.close()

        self._release_claim()
        if self._staged is not None:
            await self._staged.discard()

        # Before ``publish``, no node has the whole file, and each discards its part when the transfer breaks.
        if self._finishing or self._blob is not None:
            await self._copies.drop(self.name, [copy.member for copy in self._transfers])
        await self._unmark()
