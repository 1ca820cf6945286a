"""Deletes the copies of which this node is not a holder, when enough better nodes have promised theirs."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Sequence

from bleepstore.storage import Blob, StorageFault, Unavailable

from bleepstore_metadata_raft.files.copy_search import CopySearch
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership import Member


class SurplusDeletion:
    """One batch of copies."""

    def __init__(self, backend: SpreadBackend, search: CopySearch, blobs: Sequence[Blob]) -> None:
        self._backend = backend
        self._copies = backend.copies
        self._placement = backend.copies.placement
        self._search = search
        self._blobs = blobs
        self._promised: dict[str, set[str]] = {blob.name: set() for blob in blobs}
        self._awaited: set[str] = set()
        """Blobs that a holder lacks although it may have room."""
        self._for_absent: set[str] = set()
        """Blobs with a holder that is out of service. Its return starts a round."""
        self.deleted = 0
        self.substitutes = 0
        """The number of copies that stay in place of those of holders that are full or down."""

    async def run(self) -> None:
        """Delete the copies that are not needed. Ask holders with room to fetch those that they lack."""
        backend = self._backend
        backend.being_deleted |= self._promised.keys()
        try:
            for member in backend.membership.others:
                await self._ask_holder(member)
            self.substitutes += len(self._for_absent)
            undecided = self._awaited | self._for_absent
            decided = [blob for blob in self._blobs if blob.name not in undecided]
            for member in backend.membership.others:
                await self._ask(member, [blob for blob in decided if self._may_substitute(member, blob)])
            having = await self._having([blob for blob in decided if self._is_needed(blob.name)])
            for blob in decided:
                if self._is_needed(blob.name):
                    # A better substitute promises nothing during its own round. The next round asks again.
                    self.substitutes += self._is_needed(blob.name, having[blob.name])
                elif self._search.layout == backend.membership.layout and not self._copies.is_holder(
                    blob.name
                ):
                    await self._delete(blob)
        finally:
            backend.being_deleted -= self._promised.keys()

    async def _ask(self, member: Member, blobs: Sequence[Blob]) -> Collection[str]:
        held = await self._search.held(member, blobs, is_promise=True)
        for name in held:
            self._promised[name].add(member.id)
        return held

    async def _ask_holder(self, member: Member) -> None:
        its = [blob for blob in self._blobs if member.id in self._placement.holders(blob.name)]
        if self._backend.membership.has_left(member.id):
            # Even if it answers, ``healing`` would send the deleted copies again.
            self._for_absent.update(blob.name for blob in its)
            return
        held = await self._ask(member, its)
        lacking = [blob for blob in its if blob.name not in held]
        if lacking and member.id not in self._search.silent:
            peer_space = self._copies.peer_space
            await peer_space.ask((member,))
            lacking = [blob for blob in lacking if peer_space.fits(member, blob.size)]
            if lacking or self._copies.is_leaving:
                with contextlib.suppress(StorageFault):
                    await self._backend.client.ask(member, "POST", "/recount?later=1")
        self._awaited.update(blob.name for blob in lacking)

    async def _having(self, blobs: Sequence[Blob]) -> dict[str, set[str]]:
        """The other substitutes that have a copy and have not promised it, by name."""
        having = {blob.name: set[str]() for blob in blobs}
        for member in self._backend.membership.others:
            its = [blob for blob in blobs if self._may_substitute(member, blob)]
            unsure = [blob for blob in its if member.id not in self._promised[blob.name]]
            for name in await self._search.held(member, unsure, is_promise=False):
                having[name].add(member.id)
        return having

    def _may_substitute(self, member: Member, blob: Blob) -> bool:
        holders = self._placement.holders(blob.name)
        return member.id not in holders and not self._promised[blob.name].issuperset(holders)

    def _is_needed(self, name: str, having: Collection[str] = ()) -> bool:
        """Whether this node is among the best that have a copy. All nodes use the same order for this."""
        me = self._backend.membership.me.id
        promised = self._promised[name].union(having)
        holders = self._placement.holders(name)
        at_home = promised.intersection(holders)
        others = self._copies.preferred(name, promised - at_home | {me}, at_home)
        return me in others[: len(holders) - len(at_home)]

    async def _delete(self, blob: Blob) -> None:
        try:
            await self._backend.delete_copy(blob.name)
        except Unavailable:  # a disk is missing: if it has a copy, the round after its return finds that
            if await self._backend.has(blob):
                return
        self.deleted += 1
