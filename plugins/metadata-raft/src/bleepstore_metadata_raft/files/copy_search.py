"""Asks the other nodes which blobs they have."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence

from bleepstore.metadata import MetadataEngine
from bleepstore.storage import Blob, StorageFault
from bleepstore.turns import in_turns

from bleepstore_metadata_raft.files.batching import batches
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership import Member

QUESTION = 1000
"""Blobs in one request. The other node opens each of them before it answers."""
RECHECK = 200_000
"""Minimum number of blobs without a copy that are compared with the metadata together."""
MAX_RECHECKS = 32
"""Each comparison scans all rows, so their number must not grow with the store."""


class CopySearch:
    """One search. A node that fails is not asked again, and counts as having no copies."""

    def __init__(self, backend: SpreadBackend) -> None:
        self._backend = backend
        self._number = backend.membership.number
        self.layout = backend.membership.layout
        """The layout at the beginning of the search."""
        self.silent: set[str] = set()
        """The members that have failed."""

    async def held(self, member: Member, blobs: Sequence[Blob], *, is_promise: bool) -> set[str]:
        """The blobs that a member has. ``is_promise``: only those that it is not about to delete."""
        held = set[str]()
        for batch in batches(blobs, QUESTION):
            if member.id in self.silent:
                break
            sizes = [(blob.name, blob.size) for blob in batch]
            question = {"members": self._number, "blobs": sizes, "any": not is_promise}
            try:
                held.update(await self._backend.client.ask(member, "POST", "/held", question))
            except StorageFault:
                self.silent.add(member.id)
        return held

    async def count(self, blobs: Collection[Blob], enough: int, *, without: str = "") -> dict[str, int]:
        """The number of copies of each blob on other nodes, up to ``enough``. ``without``: a member."""
        counts = {blob.name: 0 for blob in blobs}
        for member in self._backend.membership.others:
            if member.id != without:
                unsure = [blob for blob in blobs if counts[blob.name] < enough]
                for name in await self.held(member, unsure, is_promise=False):
                    counts[name] += 1
        return counts

    async def having(self, blobs: Sequence[Blob]) -> dict[str, list[Member]]:
        """All other members that have a copy, by name."""
        members: dict[str, list[Member]] = {blob.name: [] for blob in blobs}
        for member in self._backend.membership.others:
            for name in await self.held(member, blobs, is_promise=False):
                members[name].append(member)
        return members

    async def last_copies(self, metadata: MetadataEngine, member: str) -> int:
        """The number of blobs in the metadata that no node has, except maybe ``member``."""
        absent = dict[str, Blob]()
        batch = list[Blob]()
        async for blob in metadata.blobs():
            batch.append(blob)
            if len(batch) >= QUESTION:
                absent |= await self._absent(batch, member)
                batch = []
        absent |= await self._absent(batch, member)
        total = 0
        # A blob may have moved to a node that was asked before, or its object may have been deleted.
        size = max(RECHECK, math.ceil(len(absent) / MAX_RECHECKS))
        for blobs in batches(list(absent.values()), size):
            if names := list(await self._absent(blobs, member)):
                total += len({holder.blob for holder in await metadata.holders(names)})
        return total

    async def _absent(self, blobs: Sequence[Blob], member: str) -> dict[str, Blob]:
        elsewhere = [blob async for blob in in_turns(blobs) if not await self._backend.has(blob)]
        counts = await self.count(elsewhere, 1, without=member)
        return {blob.name: blob for blob in elsewhere if not counts[blob.name]}
