"""Reads all stored data and verifies it.

The work is split into slices by the last two hex digits of the names of blobs, so that only the names of one
slice are in memory. For each slice, the names in the storage backend are listed first, and then the rows that
refer to blobs. A possible problem is checked again before it is reported:

*damaged, missing, unreadable*
    The blob may have been deleted after its row was read. So the rows of the blob are read again, and then
    the blob, while no blob of a row can be removed.
*stranger*
    A file without a row may belong to a write in progress, or its row was added after the rows were read. So
    three things are checked in this order: the journals of writes in progress, the latest rows, and the
    storage backend. A write that ended before the first check has its row by then, or has left no file
    behind.

While a disk is missing, the blobs that are on no other disk are only counted. Such a scrub is not complete.
"""

from __future__ import annotations

import asyncio
import contextlib
import enum
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import Holder, MetadataUnavailable, Refused
from bleepstore.metadata.commands import CountUsage
from bleepstore.pacer import Pacer
from bleepstore.sqlite.checksums.damaged_values import MAX_FINDINGS
from bleepstore.sqlite.integrity import DAMAGED_METADATA, damaged_metadata
from bleepstore.sqlite.maintenance.database_measures import PROGRESS
from bleepstore.storage import (
    ENDINGS,
    Aside,
    Blob,
    BlobMissing,
    Damaged,
    DiskUnavailable,
    StorageFault,
    Unavailable,
)
from bleepstore.upkeep.damaged_objects import (
    has_ending,
    record_damaged_replica,
    record_holders,
    resolve_scrubbed,
    resolve_unnamed,
)
from bleepstore.upkeep.store_listing import open_and_hidden_buckets

SLICE = 200_000
"""Slices are combined up to this number of names, which takes about 40 MB of memory."""
BATCH = 10_000
"""How many possible problems are checked again together, because each check scans the rows."""
AT_ONCE = 4
"""How many blobs are read in parallel by ``bleepstore scrub``. The background task reads one at a time."""
METADATA = "metadata"
"""Stands for the blob in a finding about the database."""


class Kind(enum.Enum):
    DAMAGED = "damaged"
    """The bytes of a blob do not match their checksum, or the structure of the metadata is broken."""
    MISSING = "missing"
    """An object refers to a blob that does not exist."""
    UNREADABLE = "unreadable"
    """The system reports an error for a blob, which may or may not be damaged."""
    UNKNOWN_FILE = "stranger"
    """A file belongs to no object and to no write in progress."""
    MISCOUNTED = "miscounted"
    """The recorded number or size of the objects in a bucket is wrong. Quotas use them. They are
    corrected."""
    MISSING_DISK = "missing-disk"
    """A disk is not mounted, or does not answer. Its files are not checked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """A problem with one blob or with the counters of one bucket."""

    kind: Kind
    blob: str
    """The name of the blob or the bucket, or the path of the disk."""
    detail: str
    holders: tuple[Holder, ...] = ()
    """The objects and parts that the blob belongs to."""
    moved: str | None = None
    """The new path, if the blob was moved to quarantine or trash."""


@dataclass(slots=True, kw_only=True)
class Totals:
    blobs: int = 0
    blob_bytes: int = 0
    inline: int = 0
    inline_bytes: int = 0
    found: dict[Kind, int] = field(default_factory=lambda: dict.fromkeys(Kind, 0))
    unchecked: int = 0
    """Number of blobs that may be on a missing disk."""
    missing_disks: set[str] = field(default_factory=set)
    """The paths of the missing disks."""
    has_unchecked_rows: bool = False
    """Whether rows of the metadata have no checksums yet."""

    @property
    def clean(self) -> bool:
        return not any(self.found.values())


class SliceResult(NamedTuple):
    has_all_disks: bool
    has_damage: bool


class Scrub:
    def __init__(
        self,
        services: Services,
        report: Callable[[Finding], None],
        *,
        read: bool = True,
        quarantine: bool = False,
        trash: bool = False,
        elsewhere: bool = False,
        at_once: int = AT_ONCE,
        pacer: Pacer | None = None,
    ) -> None:
        """``read``: verify the bytes, not only that blobs exist. ``quarantine``: move damaged blobs.

        ``trash``: move files that belong to no object. ``elsewhere``: also read blobs that only other nodes
        have. Without it, only their existence is checked.
        """
        self._services = services
        self._metadata = services.metadata
        self._storage = services.storage
        self._report = report
        self._read = read
        self._quarantine = quarantine
        self._trash = trash
        self._at_once = at_once
        self._pacer = pacer
        self._elsewhere = elsewhere
        self._seen: dict[str, int] = {}
        """The sizes of the blobs of the current slice that were checked. Many rows can share a blob."""
        self._suspects: dict[str, Blob] = {}
        self._damaged: set[str] = set()
        """Blobs with a finding. Each is kept until its slice is checked again."""
        self._unchecked: set[str] = set()
        """Blobs of the current slice that may be on a missing disk."""
        self._lacks_disk = False
        """Whether a disk was missing during the current slice."""
        self.totals = Totals()
        self.progress = 0.0
        """The completed part of :meth:`run`, 0 to 1."""

    async def run(self) -> None:
        """Check everything. Raises MetadataUnavailable, and StorageFault if the storage backend is down."""
        if not await self.check_metadata():
            return  # files of hidden rows would look like strangers
        first = 0
        names = set[str]()
        begun = self._services.clock()
        await self._look_at_disks()
        for ending in ENDINGS:
            names.update(await self._storage.names(range(ending, ending + 1)))
            if len(names) >= SLICE or ending == ENDINGS[-1]:
                await self._slice(range(first, ending + 1), names)
                first = ending + 1
                names = set()
        if self._read and not self._damaged and not self.totals.missing_disks:
            resolve_unnamed(self._services, begun)
        await self.check_counts()

    async def check_metadata(self) -> bool:
        """Check the structure and the rows of the metadata. Returns whether it is whole."""
        with contextlib.suppress(MetadataUnavailable, OSError):  # the check finds the reason
            measures = {measure.name: measure.value for measure in await self._metadata.measures()}
            self.totals.has_unchecked_rows = measures.get(PROGRESS, 1) < 1
        findings, problems = await self._metadata.find_damage(), self._services.problems
        if not findings:
            if not self.totals.has_unchecked_rows:  # else the damage may be in one of these
                problems.resolve(DAMAGED_METADATA)
            return True
        problems.record(problem := damaged_metadata(findings[0]))
        details = ["; ".join(batch) for batch in _batches(findings, MAX_FINDINGS)]
        details[-1] += f". The objects were not checked. {problem.remedy}"
        for detail in details:
            self._add_finding(Finding(kind=Kind.DAMAGED, blob=METADATA, detail=detail))
        return False

    async def check_counts(self) -> None:
        """Count the objects of each bucket, and correct the recorded numbers if they are wrong."""
        async for bucket in open_and_hidden_buckets(self._services):
            if await self._metadata.is_counted(bucket):
                continue
            if self._metadata.read_only:
                detail = "the recorded number or size of its objects is wrong"
                self._add_finding(Finding(kind=Kind.MISCOUNTED, blob=bucket.name, detail=detail))
                continue
            command = CountUsage(**self._services.stamp(), bucket=bucket.id)
            with contextlib.suppress(Refused):  # the bucket was just deleted
                await self._metadata.apply(command)
                detail = "the recorded number or size of its objects was wrong, and is corrected"
                self._add_finding(Finding(kind=Kind.MISCOUNTED, blob=bucket.name, detail=detail))

    async def slice(self, endings: range) -> SliceResult:
        """Check the blobs whose names end in one of these hex numbers."""
        await self._look_at_disks()
        return await self._slice(endings, set(await self._storage.names(endings)))

    async def _look_at_disks(self) -> bool:
        """Whether a disk is missing now. Each one is reported once."""
        missing = [disk for disk in await self._storage.disks() if disk.fault and disk.state != "drained"]
        for disk in missing:
            self._lacks_disk = True
            if disk.path not in self.totals.missing_disks:
                self.totals.missing_disks.add(disk.path)
                detail = f"the disk {disk.fault}, so its files are not checked: mount it, and scrub again"
                self._add_finding(Finding(kind=Kind.MISSING_DISK, blob=disk.path, detail=detail))
        return bool(missing)

    async def _is_behind_missing_disk(self, name: str, fault: StorageFault | None) -> bool:
        """Whether the fault of a blob may come from a missing disk. Then the blob counts as unchecked."""
        if not isinstance(fault, Unavailable) or not (self._lacks_disk or await self._look_at_disks()):
            return False
        self._unchecked.add(name)
        return True

    async def _slice(self, endings: range, names: set[str]) -> SliceResult:
        done = endings.start / len(ENDINGS)
        share = len(endings) / len(ENDINGS)
        total = len(names) or 1
        begun = self._services.clock()
        self._damaged = {name for name in self._damaged if not has_ending(name, endings)}
        await self._look_at_disks()
        blobs = self._metadata.blobs(endings)
        turn = asyncio.Lock()

        async def work() -> None:
            while True:
                async with turn:
                    blob = await anext(blobs, None)
                if blob is None:
                    return
                await self._check(blob, names)
                self.progress = done + share * (1 - len(names) / total)
                if len(self._suspects) >= BATCH:
                    await self._check_suspects()
                if self._pacer and self._pacer.is_due:
                    await self._pacer.pace()

        workers = [asyncio.create_task(work(), name="scrub") for _ in range(self._at_once)]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
            await asyncio.wait(workers)
            self._seen.clear()
        await self._check_suspects()
        await self._find_unknown_files(endings, names)
        if self._read:
            await self._check_inline(endings)
            if not self._lacks_disk:
                resolve_scrubbed(self._services, endings, begun, self._damaged)
        self.totals.unchecked += len(self._unchecked)
        result = SliceResult(not self._lacks_disk, any(has_ending(name, endings) for name in self._damaged))
        self._unchecked = set()
        self._lacks_disk = False
        self.progress = done + share
        return result

    async def _check(self, blob: Blob, names: set[str]) -> None:
        """Check the blob of a row, and remove it from ``names``, the stored files without a row until now."""
        if self._seen.get(blob.name) == blob.size:
            return
        here = blob.name in names
        names.discard(blob.name)
        if blob.name in self._suspects or not self._storage.keeps(blob.name):
            return
        first = here or (self._elsewhere and blob.name not in self._seen)
        self._seen[blob.name] = blob.size
        fault = await self._fault(blob, read=self._read and first, here=here)
        if await self._is_behind_missing_disk(blob.name, fault):
            return
        if fault is not None:
            self._suspects[blob.name] = blob
        if first and (here or fault is None):
            self.totals.blobs += 1
            self.totals.blob_bytes += blob.size

    async def _fault(self, blob: Blob, *, read: bool, here: bool = True) -> StorageFault | None:
        """The problem of a blob, or ``None``. Without ``read``, only its existence is checked."""
        try:
            if read and here:
                await self._storage.verify(blob)
            elif read:
                reader = await self._storage.open(blob)
                try:
                    async for _ in reader:
                        pass
                finally:
                    await reader.close()
            else:
                await (await self._storage.open(blob, 0, 0)).close()
        except StorageFault as fault:
            return fault
        return None

    async def _check_suspects(self) -> None:
        """Check the suspects again, and report those that still have a problem and a row."""
        suspects, self._suspects = self._suspects, {}
        if not suspects:
            return
        with self._metadata.reading():
            for name, holders in _by_blob(await self._metadata.holders(list(suspects))):
                fault = await self._fault(suspects[name], read=self._read)
                if fault is not None and not await self._is_behind_missing_disk(name, fault):
                    await self._report_fault(suspects[name], fault, holders)

    async def _report_fault(self, blob: Blob, fault: StorageFault, holders: tuple[Holder, ...]) -> None:
        name = blob.name
        kind = Kind.UNREADABLE
        moved = None
        if isinstance(fault, BlobMissing):
            kind = Kind.MISSING
        elif isinstance(fault, Damaged):
            kind = Kind.DAMAGED
            if self._quarantine:
                moved = await self._storage.set_aside(name, Aside.QUARANTINE)
        detail = "the file is missing" if kind is Kind.MISSING else str(fault)
        is_mended = moved is not None and await self._fault(blob, read=True) is None
        detail += "; another copy is intact" if is_mended else ""
        self._add_finding(Finding(kind=kind, blob=name, detail=detail, holders=holders, moved=moved))
        if is_mended:
            return
        self._damaged.add(name)
        # No disk is missing here, so DiskUnavailable is an error of this file, such as a bad sector.
        if isinstance(fault, DiskUnavailable) or not isinstance(fault, Unavailable):
            await record_holders(self._services, holders, detail)

    async def _find_unknown_files(self, endings: range, names: set[str]) -> None:
        """Check the stored files without a row, and report those that belong to no write in progress."""
        if names:
            names -= set(await self._storage.in_flight())
            await self._metadata.current()
        for batch in _batches(list(names), BATCH):
            names -= await self._metadata.known(batch)
        if names:
            names &= set(await self._storage.names(endings))
        for name in sorted(names):
            moved = await self._storage.set_aside(name, Aside.TRASH) if self._trash else None
            self._add_finding(
                Finding(
                    kind=Kind.UNKNOWN_FILE, blob=name, detail="the file belongs to no object", moved=moved
                )
            )

    async def _check_inline(self, endings: range) -> None:
        """Check the objects that are stored in the metadata database."""
        suspects: list[str] = []
        async for blob in self._metadata.inline_blobs(endings):
            if not blob.whole:
                suspects.append(blob.name)
                continue
            self.totals.inline += 1
            self.totals.inline_bytes += blob.size
        for batch in _batches(suspects, BATCH):
            for name, holders in _by_blob(await self._metadata.holders(batch)):
                detail = "the data in the metadata database is damaged"
                self._add_finding(Finding(kind=Kind.DAMAGED, blob=name, detail=detail, holders=holders))
                self._damaged.add(name)
                await record_holders(self._services, holders, detail)
                record_damaged_replica(self._services, detail)

    def _add_finding(self, finding: Finding) -> None:
        self.totals.found[finding.kind] += 1
        self._report(finding)


def _batches(names: Sequence[str], size: int) -> Iterator[Sequence[str]]:
    for at in range(0, len(names), size):
        yield names[at : at + size]


def _by_blob(holders: Iterable[Holder]) -> Iterator[tuple[str, tuple[Holder, ...]]]:
    blob = attrgetter("blob")
    for name, found in groupby(sorted(holders, key=blob), blob):
        yield name, tuple(found)
