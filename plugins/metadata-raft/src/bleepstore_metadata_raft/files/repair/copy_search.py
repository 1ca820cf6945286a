"""Asks the other nodes which blobs they have. It neither copies nor deletes anything."""

# A *blob* is a file with data of an object. Several *members* (the nodes of the cluster) keep a copy of it.
#
# A member whose request fails is *silent*: the search raises no error, stops asking it, and assumes that it
# has no further copies. So a failure can make the number of copies too low, but never too high.
#
# Before a node deletes a surplus copy, it needs a stronger answer, a *promise*. The other member then omits
# the copies that it is deleting itself, and refuses to answer if it has a different list of members.
# Otherwise two nodes could each delete their copy because the other has one.
#
# The last question before a deletion asks the member to *verify* the promised copies: it reads all their
# bytes.

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import Any

from bleepstore.metadata import MetadataEngine
from bleepstore.storage import Blob, StorageFault
from bleepstore.turns import in_turns

from bleepstore_metadata_raft.files.batching import batches
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership.members import Member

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
        self._membership_number = backend.membership.number
        self.layout = backend.membership.layout
        """The layout when the search began. It changes whenever blobs are assigned to other members."""
        self.silent: set[str] = set()
        """The members that have failed."""

    async def held(self, member: Member, blobs: Sequence[Blob], *, is_promise: bool) -> set[str]:
        """The blobs that a member has. ``is_promise``: only those that it is not about to delete."""
        held = set[str]()
        for batch in batches(blobs, QUESTION):
            held.update(await self._ask(member, batch, is_promise=is_promise, verify=False))
        return held

    async def verified(self, member: Member, blobs: Sequence[Blob]) -> set[str]:
        """The blobs of which a member promises a copy whose bytes have just been checked."""
        verified = set[str]()
        for batch in batches(blobs, QUESTION):
            answer = await self._ask(member, batch, is_promise=True, verify=True)
            # A list verifies nothing. It comes from a silent member, or from one that is too old.
            if isinstance(answer, dict):
                verified.update(answer["verified"])
        return verified

    async def _ask(self, member: Member, blobs: Sequence[Blob], *, is_promise: bool, verify: bool) -> Any:
        """The answer to ``POST /held``. That of a silent member is an empty list."""
        if member.id in self.silent:
            return []
        sizes = [(blob.name, blob.size) for blob in blobs]
        question = {"members": self._membership_number, "blobs": sizes, "any": not is_promise}
        try:
            return await self._backend.client.ask(member, "POST", "/held", {**question, "verify": verify})
        except StorageFault:
            self.silent.add(member.id)
            return []

    async def count(self, blobs: Collection[Blob], enough: int, *, without: str = "") -> dict[str, int]:
        """Count each blob's copies on other nodes, up to ``enough``. The member ``without`` is not asked."""
        counts = {blob.name: 0 for blob in blobs}
        for member in self._backend.membership.others:
            if member.id == without:
                continue
            with_too_few = [blob for blob in blobs if counts[blob.name] < enough]
            for name in await self.held(member, with_too_few, is_promise=False):
                counts[name] += 1
        return counts

    async def having(self, blobs: Sequence[Blob]) -> dict[str, list[Member]]:
        """The other members that have a copy, for the name of each blob."""
        members: dict[str, list[Member]] = {blob.name: [] for blob in blobs}
        for member in self._backend.membership.others:
            for name in await self.held(member, blobs, is_promise=False):
                members[name].append(member)
        return members

    async def last_copies(self, metadata: MetadataEngine, member: str) -> int:
        """Count the blobs in use that no node has, except maybe ``member``.

        If there are any, ``cluster remove`` refuses to remove this member without ``--force``.
        """
        absent = dict[str, Blob]()
        batch = list[Blob]()
        async for blob in metadata.blobs():
            batch.append(blob)
            if len(batch) >= QUESTION:
                absent |= await self._absent(batch, member)
                batch = []
        absent |= await self._absent(batch, member)

        # Check these blobs again. During the scan, a blob may have moved to a node that had already answered,
        # or its object may have been deleted.
        total = 0
        batch_size = max(RECHECK, math.ceil(len(absent) / MAX_RECHECKS))
        for blobs in batches(list(absent.values()), batch_size):
            still_absent = await self._absent(blobs, member)
            if still_absent:
                references = await metadata.holders(list(still_absent))
                in_use = {reference.blob for reference in references}
                total += len(in_use)
        return total

    async def _absent(self, blobs: Sequence[Blob], member: str) -> dict[str, Blob]:
        """The blobs that are neither on this node nor on another, by name. ``member`` is not asked."""
        not_here = [blob async for blob in in_turns(blobs) if not await self._backend.has(blob)]
        counts = await self.count(not_here, enough=1, without=member)
        return {blob.name: blob for blob in not_here if counts[blob.name] == 0}
