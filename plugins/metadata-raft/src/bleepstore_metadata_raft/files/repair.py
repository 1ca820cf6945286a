"""Moves copies to the nodes that should have them.

In a round, a node compares the blobs in the metadata with its files. It first counts the differences, and
then mends them. There is no queue that a crash could lose: every round finds again what is missing.
``repair_schedule`` decides when a round starts.

*missing*
    This node is a holder and has no copy. It fetches one. Meanwhile no blob in the metadata can be deleted.
    If it has no room, it has the next nodes store ``substitutes``. While one of its disks is missing, it
    fetches nothing: the disk may return with the files.
*surplus*
    This node has a copy and is not a holder (any more). It deletes the copy after all holders, or better
    substitutes for full ones, have confirmed that theirs is durable, based on the same list of members.
    During this time it tells other nodes that it has no copy, so that two nodes never rely on each other.
*stranger*
    The metadata does not contain the blob. The file is moved to ``trash/`` if no node has the blob in flight
    and the current metadata does not know it either.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import (
    Aside,
    Blob,
    BlobMissing,
    Damaged,
    OutOfSpace,
    StorageFault,
    Unavailable,
)
from bleepstore.turns import in_turns

from bleepstore_metadata_raft.files.batching import batches, for_each
from bleepstore_metadata_raft.files.copy_count import CopyCount
from bleepstore_metadata_raft.files.copy_search import CopySearch
from bleepstore_metadata_raft.files.slice_ranges import slice_ranges, stored_names
from bleepstore_metadata_raft.files.spread_backend import SAMPLES, SpreadBackend
from bleepstore_metadata_raft.files.substitutes import Substitutes
from bleepstore_metadata_raft.files.surplus_copies import SurplusDeletion

BATCH = 10_000
"""Blobs that are fetched or deleted together. A batch never scans the metadata: see ``slice_ranges``."""

log = logging.getLogger("bleepstore.raft")


@dataclass(slots=True)
class Comparison:
    """The rows of a range of slices, compared with the files of this node."""

    kept: int = 0
    missing: list[Blob] = field(default_factory=list)
    surplus: list[Blob] = field(default_factory=list)
    unreferenced: set[str] = field(default_factory=set)
    """The scan has found no row for these files. It can miss a reference that moves to another row."""


class Repair:
    """Repairs the copies of one node."""

    def __init__(self, backend: SpreadBackend, metadata: SqliteEngine) -> None:
        self._backend = backend
        self._disk = backend.backend
        self._metadata = metadata
        self._search = CopySearch(backend)
        self._substitutes = Substitutes(backend, self._search)
        self._layout = backend.membership.layout
        self._logs_faults = True
        self._deleting = asyncio.Lock()
        self._rest = CopyCount()
        """The blobs that this round could not mend."""
        self.count = CopyCount()
        """The differences that exist now, as far as the rounds know."""
        self.fetched = self.deleted = self.failed = 0
        """Results of the last round: numbers of blobs."""

    async def round(self, counted: Callable[[], None] = lambda: None, *, dead: Collection[str] = ()) -> None:
        """Compare all slices. Raises the errors of the engines.

        ``counted`` is called when :attr:`count` is new. The round ends early if the holders change.
        ``dead``: the members that cannot be substitutes any more. See ``healing``.
        """
        membership = self._backend.membership
        failed_before = self.failed
        is_repeated, self._layout = self._layout == membership.layout, membership.layout
        self._logs_faults = not (is_repeated and failed_before)
        self.fetched = self.deleted = self.failed = 0
        if membership.me.id not in {member.id for member in membership.members}:
            return  # this node has not joined yet, or was removed
        await self._disk.abandoned()  # deletes incomplete copies, which would count as complete ones
        self._search, count = CopySearch(self._backend), CopyCount()
        self._substitutes = Substitutes(self._backend, self._search, dead)
        ranges = []
        async for endings, names in slice_ranges(self._backend, self._metadata):
            if await self._count(endings, names, count):
                ranges.append(endings)
        # Only an attempt to fetch a blob shows that it has no copy. Until then the last result holds.
        count.lost = min(self.count.lost, count.too_few)
        count.unreachable = min(self.count.unreachable, count.too_few - count.lost)
        count.fault = self.count.fault
        self.count, self._rest = count, CopyCount(kept=count.kept)
        counted()
        for endings in ranges:
            if not self._is_outdated:
                await self._mend(endings)
        if not self._is_outdated:
            self.count = self._rest
        if created := self._substitutes.created:
            log.info("repair: sent %d blobs to other nodes, because this node has no room for them", created)
            for member in membership.others:  # their copies may be surplus now
                self._backend.copies.notes.remind(member.id)
        if self.fetched or self.deleted or self.failed != failed_before:
            log.info(
                "repair: fetched %d blobs, deleted %d that belong on other nodes, could not fetch %d",
                self.fetched,
                self.deleted,
                self.failed,
            )

    @property
    def _is_outdated(self) -> bool:
        return self._layout != self._backend.membership.layout

    async def _compare(self, endings: range, names: set[str]) -> Comparison:
        """``names``: the files of this node in the slices ``endings``."""
        comparison = Comparison()
        seen = set[str]()
        async for blob in self._metadata.blobs(endings):
            is_here = blob.name in names
            is_holder = self._backend.copies.is_holder(blob.name)
            if blob.name in seen or not (is_here or is_holder):
                continue
            seen.add(blob.name)
            if not is_here:
                comparison.missing.append(blob)
            elif not is_holder:
                comparison.surplus.append(blob)
            else:
                comparison.kept += 1
                if comparison.kept <= SAMPLES:
                    self._backend.add_sample(blob)
        comparison.unreferenced = names - seen
        return comparison

    async def _count(self, endings: range, names: set[str], count: CopyCount) -> bool:
        """Add the slices ``endings`` to a count. Returns whether there is something to mend."""
        comparison = await self._compare(endings, names)
        count.kept += comparison.kept
        count.surplus += len(comparison.surplus)
        await self._in_batches(comparison.missing, partial(self._count_missing, count))
        return bool(comparison.missing or comparison.surplus or comparison.unreferenced)

    async def _count_missing(
        self, count: CopyCount, blobs: Sequence[Blob], copies: Mapping[str, int]
    ) -> None:
        has_all_disks = not await self._backend.missing_disks()
        async for blob in in_turns(blobs):
            if (
                has_all_disks
                and copies[blob.name]
                and not await self._backend.copies.free_space.fits(blob.size)
            ):
                count.add_passed_over(blob.size)
            else:
                count.missing += 1
            count.too_few += copies[blob.name] < self._backend.copies.replicas

    async def _in_batches(
        self, missing: Sequence[Blob], work: Callable[[Sequence[Blob], Mapping[str, int]], Awaitable[None]]
    ) -> None:
        """Call ``work`` with the blobs that are still missing, and their numbers of copies on other nodes.

        Their objects may have been deleted since the scan. Such a blob has a record of garbage until all
        nodes have removed their copies. So only blobs without any copy need another scan.
        """
        without_copy: list[Blob] = []
        for batch in batches(missing, BATCH):
            with self._metadata.reading():
                deleted = await self._metadata.garbage_among([blob.name for blob in batch])
                absent = [
                    blob
                    async for blob in in_turns(batch)
                    if blob.name not in deleted and not await self._backend.has(blob)
                ]
                copies = await self._search.count(absent, self._backend.copies.replicas)
                without_copy += [blob for blob in absent if not copies[blob.name]]
                await work([blob for blob in absent if copies[blob.name]], copies)
            if self._is_outdated:
                return
        if without_copy:
            with self._metadata.reading():
                holders = await self._metadata.holders([blob.name for blob in without_copy])
                copies = {holder.blob: 0 for holder in holders}
                await work([blob for blob in without_copy if blob.name in copies], copies)

    async def _mend(self, endings: range) -> None:
        comparison = await self._compare(endings, await stored_names(self._backend, endings))
        await self._in_batches(comparison.missing, self._fetch)
        for batch in batches(comparison.surplus, BATCH):
            await self._let_go(batch)
        await self._remove_strangers(endings, comparison.unreferenced)

    async def _fetch(self, blobs: Sequence[Blob], copies: Mapping[str, int]) -> None:
        """Fetch blobs, those with the fewest copies first."""
        if not blobs:
            return
        if await self._backend.missing_disks():
            self._leave_missing(copies[blob.name] for blob in blobs)
            return
        without_room: list[Blob] = []

        async def fetch(blob: Blob) -> None:
            if await self._backend.has(blob):  # its disk has just returned
                self._rest.kept += 1
            elif not await self._fetch_one(blob, copies[blob.name]):
                without_room.append(blob)

        by_urgency = sorted(blobs, key=lambda blob: copies[blob.name])
        await for_each(by_urgency, fetch, until=lambda: self._is_outdated)
        await self._pass_over(without_room, copies)

    def _leave_missing(self, copies: Iterable[int]) -> None:
        """Count blobs that may be on a missing disk. ``copies``: their numbers on other nodes."""
        for number in copies:
            self._rest.missing += 1
            self._rest.too_few += number < self._backend.copies.replicas
            self._rest.unreachable += not number

    async def _pass_over(self, blobs: Sequence[Blob], copies: Mapping[str, int]) -> None:
        """Give blobs for which this node has no room their copies on other nodes."""
        replicas = self._backend.copies.replicas
        rest = self._rest
        # Enough copies may be on a drained node, or in one zone.
        checks_all = bool(self._backend.membership.draining or self._backend.membership.sites)
        unsure = {blob.name: blob for blob in blobs if checks_all or copies[blob.name] < replicas}
        having = await self._search.having(list(unsure.values()))

        async def provide(name: str) -> None:
            created = await self._substitutes.provide(unsure[name], having[name])
            if len(having[name]) + created < replicas:
                rest.too_few += 1
            elif copies[name] < replicas:
                self.count.too_few = max(self.count.too_few - 1, 0)

        await for_each(unsure, provide, until=lambda: self._is_outdated)
        rest.fault = rest.fault or self._substitutes.fault
        for blob in blobs:
            rest.add_passed_over(blob.size)

    async def _fetch_one(self, blob: Blob, copies: int) -> bool:
        """Returns False if another node has the blob, and this node has no room for it."""
        if copies and not await self._backend.copies.free_space.fits(blob.size):
            return False
        has_too_few = copies < self._backend.copies.replicas
        rest = self._rest
        try:
            await self._backend.replace(blob, BlobMissing(blob.name))
        except OutOfSpace:
            return False
        except StorageFault as fault:
            if self._logs_faults:
                log.warning("blob %s is missing on this node and cannot be fetched: %s", blob.name, fault)
            self.failed += 1
            is_lost = isinstance(fault, BlobMissing | Damaged)
            rest.missing += 1
            rest.too_few += has_too_few or is_lost
            if is_lost:
                rest.lost += 1
            elif isinstance(fault, Unavailable) and not copies:
                rest.unreachable += 1
            else:
                self.count.fault = rest.fault = str(fault)
            self.count.lost = max(self.count.lost, rest.lost)
            self.count.unreachable = max(self.count.unreachable, rest.unreachable)
        else:
            self.fetched += 1
            rest.kept += 1
            # Later writes are not in the count, so it must not reach 0 before the round ends.
            self.count.missing = max(self.count.missing - 1, min(self.count.missing, 1))
            self.count.too_few = max(self.count.too_few - has_too_few, 0)
        return True

    async def _let_go(self, blobs: Sequence[Blob]) -> None:
        if self._is_outdated:
            return
        result = await self.delete_surplus(blobs, self._search)
        is_draining = self._backend.membership.me.id in self._backend.membership.draining
        done = result.deleted + (0 if is_draining else result.substitutes)
        self.deleted += result.deleted
        self._rest.surplus += len(blobs) - done
        self.count.surplus = max(self.count.surplus - done, self._rest.surplus)

    async def delete_surplus(self, blobs: Sequence[Blob], search: CopySearch) -> SurplusDeletion:
        """Delete the copies that other nodes make unnecessary, also outside of a round."""
        async with self._deleting:
            surplus_copies = SurplusDeletion(self._backend, search, blobs)
            await surplus_copies.run()
        return surplus_copies

    async def _remove_strangers(self, endings: range, names: Collection[str]) -> None:
        """Move files to ``trash/`` that no object will ever use."""
        if not names:
            return
        # After a fault the next round tries again.
        with contextlib.suppress(StorageFault, MetadataBusy, MetadataUnavailable):
            strangers = set(names) - set(await self._backend.in_flight())
            await self._metadata.current()
            strangers -= await self._metadata.known(list(strangers))
            for name in strangers & set(await self._disk.names(endings)):
                moved = await self._disk.set_aside(name, Aside.TRASH)
                log.warning("blob %s belongs to no object and was moved to %s", name, moved)
