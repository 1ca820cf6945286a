"""Deletes this node's surplus copies, but only after enough other nodes have promised theirs.

For each blob, all nodes compute the same order of the members (``placement``). The first ``storage.replicas``
are its *holders*. A copy on any other node is *surplus*. It stays as a *substitute* while a holder cannot
store its own. A node *promises* a copy by answering that it has the file, is not about to delete it, and
knows the same list of members.

This node deletes its copy if the holders have not changed since it began to ask, and each holder

- has promised its copy,
- or has no space for the blob, and a better substitute than this node has promised a copy in its place.
  Substitutes are ranked by that order, adjusted for zones and drained nodes (``copies.preferred``).

Right before the deletion, each promised copy is *verified*: all its bytes are compared with their checksums.
A node that finds its copy damaged replaces it, and this node's copy stays until then. The nodes must
also prove before and after this that their copies are not this node's own file (``shared_storage``).

The copy also stays if a holder is out of service, does not answer, or has space and still lacks the file.
In the last case the holder is asked to fetch it. A later round of ``repair`` tries again.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Sequence

from bleepstore.storage import Blob, StorageFault, Unavailable

from bleepstore_metadata_raft.files.batching import batches_of_bytes
from bleepstore_metadata_raft.files.repair.copy_search import CopySearch
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership.members import Member

VERIFIED_AT_ONCE = 4 * 1024**3
"""Bytes that are verified before their copies are deleted. New holders wait only for one such batch."""


class SurplusDeletion:
    """Decides about one batch of surplus copies."""

    def __init__(self, backend: SpreadBackend, search: CopySearch, blobs: Sequence[Blob]) -> None:
        self._backend = backend
        self._copies = backend.copies
        self._placement = backend.copies.placement
        self._search = search
        self._blobs = blobs
        self._promised: dict[str, set[str]] = {blob.name: set() for blob in blobs}
        """The members that have promised a copy, by the name of the blob."""
        self._awaited: set[str] = set()
        """Blobs that a holder has not promised, although it may have space."""
        self._with_absent_holder: set[str] = set()
        """Blobs with a holder that is out of service. Its return starts a round."""
        self.deleted = 0
        self.substitutes = 0
        """The number of copies that stay in place of those of holders that are full or down."""

    async def run(self) -> None:
        """Delete the copies that are not needed. Ask holders with space to fetch those that they lack."""
        backend = self._backend
        # Stop promising these copies before asking for promises. Otherwise two nodes could rely on each
        # other, and both delete their copies.
        backend.being_deleted |= self._promised.keys()
        try:
            for member in backend.membership.others:
                await self._ask_holder(member)

            self.substitutes += len(self._with_absent_holder)
            staying = self._awaited | self._with_absent_holder
            candidates = [blob for blob in self._blobs if blob.name not in staying]
            await self._delete_unneeded(candidates)
        finally:
            backend.being_deleted -= self._promised.keys()

    async def _delete_unneeded(self, blobs: Sequence[Blob]) -> None:
        """Decide about blobs of which each holder has promised its copy or is full."""
        membership = self._backend.membership
        for member in membership.others:
            relevant = [blob for blob in blobs if self._may_substitute(member, blob)]
            await self._collect_promises(member, relevant)

        needed = [blob for blob in blobs if self._is_needed(blob.name)]
        unpromised = await self._unpromised_copies(needed)

        # A better substitute promises nothing during its own round. This copy then stays without being
        # counted, so that ``repair`` asks again soon.
        self.substitutes += sum(self._is_needed(blob.name, unpromised[blob.name]) for blob in needed)

        unneeded = [blob for blob in blobs if not self._is_needed(blob.name)]
        for batch in batches_of_bytes(unneeded, VERIFIED_AT_ONCE):
            if self._search.layout == membership.layout:
                await self._delete_verified(batch)

    async def _delete_verified(self, blobs: Sequence[Blob]) -> None:
        """Delete those of these copies for which all promised copies are intact."""
        membership = self._backend.membership
        sharing = self._copies.sharing
        verified = {blob.name: set[str]() for blob in blobs}
        async with sharing.probe() as probe:
            separate = await sharing.separate(probe)
            for member in membership.others:
                if member.id not in separate:
                    continue
                promised = [blob for blob in blobs if member.id in self._promised[blob.name]]
                for name in await self._search.verified(member, promised):
                    verified[name].add(member.id)

            # Ask again, because a member may have restarted with other storage.
            separate &= await sharing.separate(probe)

        for blob in blobs:
            if not self._promised[blob.name] <= verified[blob.name] & separate:
                continue

            # Check this for each blob, because the holders can change during any await.
            has_same_holders = self._search.layout == membership.layout
            if has_same_holders and not self._copies.is_holder(blob.name):
                await self._delete(blob)

    async def _collect_promises(self, member: Member, blobs: Sequence[Blob]) -> Collection[str]:
        """Ask a member to promise these blobs. Records and returns the names of those that it promises."""
        held = await self._search.held(member, blobs, is_promise=True)
        for name in held:
            self._promised[name].add(member.id)
        return held

    async def _ask_holder(self, member: Member) -> None:
        """Ask a member for the blobs of which it is a holder, and record which copies must wait for it."""
        expected = [blob for blob in self._blobs if member.id in self._placement.holders(blob.name)]
        if self._backend.membership.has_left(member.id):  # it is out of service, but still a member
            # Even if it answers, ``healing`` would send the deleted copies again.
            self._with_absent_holder.update(blob.name for blob in expected)
            return

        promised = await self._collect_promises(member, expected)
        lacking = [blob for blob in expected if blob.name not in promised]
        if lacking and member.id not in self._search.silent:
            # Wait only for the blobs that fit on the holder. The others need substitutes.
            peer_space = self._copies.peer_space
            await peer_space.ask((member,))
            lacking = [blob for blob in lacking if peer_space.fits(member, blob.size)]

            # Ask the holder for a round of ``repair``, which fetches the blobs. If this node is drained, it
            # also asks a full holder, whose round creates substitutes elsewhere.
            if lacking or self._copies.is_leaving:
                with contextlib.suppress(StorageFault):
                    await self._backend.client.ask(member, "POST", "/recount?later=1")
        self._awaited.update(blob.name for blob in lacking)

    async def _unpromised_copies(self, blobs: Sequence[Blob]) -> dict[str, set[str]]:
        """The other substitutes that have a copy and have not promised it, by name."""
        having = {blob.name: set[str]() for blob in blobs}
        for member in self._backend.membership.others:
            relevant = [blob for blob in blobs if self._may_substitute(member, blob)]
            unsure = [blob for blob in relevant if member.id not in self._promised[blob.name]]
            for name in await self._search.held(member, unsure, is_promise=False):
                having[name].add(member.id)
        return having

    def _may_substitute(self, member: Member, blob: Blob) -> bool:
        """Whether a holder's copy is missing, and a copy on this member could take its place."""
        holders = self._placement.holders(blob.name)
        return member.id not in holders and not self._promised[blob.name].issuperset(holders)

    def _is_needed(self, name: str, unpromised: Collection[str] = ()) -> bool:
        """Whether this node's copy is among the best substitutes for the holders that have none.

        Only promised copies count, and those of the members in ``unpromised``.
        """
        me = self._backend.membership.me.id
        with_copy = self._promised[name].union(unpromised)
        holders = self._placement.holders(name)
        holders_with_copy = with_copy.intersection(holders)
        substitutes = (with_copy - holders_with_copy) | {me}

        # All nodes use the same order, so they agree on the substitutes that stay.
        best_first = self._copies.preferred(name, substitutes, holders_with_copy)
        vacancies = len(holders) - len(holders_with_copy)
        return me in best_first[:vacancies]

    async def _delete(self, blob: Blob) -> None:
        try:
            await self._backend.delete_copy(blob.name)
        except Unavailable:  # a disk is missing: if it has a copy, the round after its return finds that
            if await self._backend.has(blob):
                return
        self.deleted += 1
