"""Checks all points of a target, mends what it can, and finds out what may be deleted."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Sequence

from bleepstore.storage import ENDINGS
from bleepstore.terminal import counted

from bleepstore_backend_local.backup.settings import DAY
from bleepstore_backend_local.backup.target.files import TargetFiles
from bleepstore_backend_local.backup.target.points import Point, point_file
from bleepstore_backend_local.backup.target.source_store import Source
from bleepstore_backend_local.backup.target.upkeep.blob_check import BlobCheck
from bleepstore_backend_local.backup.target.upkeep.blob_tables import BlobTables
from bleepstore_backend_local.backup.target.upkeep.catalog import Catalog, Listing, as_ranges
from bleepstore_backend_local.backup.target.upkeep.expiry import day_of, expired
from bleepstore_backend_local.backup.target.upkeep.needed_blobs import collect_needed, points_with
from bleepstore_backend_local.blobs.blob_paths import is_blob_name

SHARES = 30
"""Each day of the calendar has one share of the files, so nodes need not agree on a position."""
MAX_TRACED = 100_000
"""With this many bad blobs, all points count as incomplete."""
MAX_NAMED = 12
"""Of the numbers and ranges in a finding."""


def shares_since(checked: int | None, now: int) -> set[int]:
    """The shares of the days after the last check."""
    days = 1 if checked is None or checked // DAY > now // DAY else now // DAY - checked // DAY
    return {(now // DAY - back) % SHARES for back in range(min(days, SHARES))}


def queue_blobs(tables: BlobTables, shares: Collection[int]) -> None:
    """Make the blobs of these shares due. Those that are due already keep their place."""
    endings = (bytes([one]) for one in ENDINGS if one % SHARES in shares)
    tables.run_for_each("INSERT OR IGNORE INTO unread (ending) VALUES (?)", zip(endings))


class DailyCheck:
    """Its methods raise TargetFailed."""

    def __init__(self, files: TargetFiles, tables: BlobTables, source: Source, seconds: float) -> None:
        """``seconds``: for how long it reads the blobs that are due."""
        self._files, self._tables, self._seconds = files, tables, seconds
        self.blobs = BlobCheck(files, tables, source)
        self.points: Sequence[Point] = ()
        self.broken: dict[str, str] = {}
        """The faults of points and bases, by the names of their files."""
        self.incomplete = set[int]()
        """The numbers of the points that name a bad blob."""
        self._unreadable: Collection[int] = ()

    async def run(
        self, listing: Listing, shares: Collection[int], suspects: Collection[str], blobs: Iterable[bytes]
    ) -> None:
        """``shares`` and ``suspects`` choose points and bases. ``blobs`` are read besides those due."""
        self.points, unreadable = await Catalog.of(self._files, listing.points)
        points, self._unreadable = self.points, unreadable.keys()
        whole = {*suspects, *(name for point in points[-1:] for name in (point.file, point.base_file))}
        whole |= {point.file for point in points if point.number % SHARES in shares}
        whole |= {name for name in listing.bases if int(name[-8:], 16) % SHARES in shares}
        whole |= {point.base_file for point in points if listing.fault_of_base(point)}
        self.broken = {point_file(number): str(unreadable[number]) for number in sorted(unreadable)}
        self.broken |= await collect_needed(self._files, self._tables, points, whole)
        unsent = (bytes.fromhex(name) for point in points for name in point.damaged if is_blob_name(name))
        await self.blobs.run(self._seconds, blobs, unsent)
        if not self.broken:
            self.blobs.forget_unneeded()
        if len(bad := set(self.blobs.findings(MAX_TRACED))) == MAX_TRACED:
            self.incomplete = {point.number for point in points}
        elif bad:
            self.incomplete = await points_with(self._files, points, bad)

    async def choose_expired(self) -> tuple[list[Point], list[Point]]:
        """The expired points and the others, whose blobs the table ``needed`` then has.

        A point that takes the place of others of its day is read whole, so ``broken`` may grow.
        """
        old = expired(self.points, self.incomplete)
        numbers, days = {point.number for point in old}, set(map(day_of, old))
        kept = [point for point in self.points if point.number not in numbers]
        if old:
            whole = {name for one in kept if day_of(one) in days for name in (one.file, one.base_file)}
            self.broken |= await collect_needed(self._files, self._tables, kept, whole)
        return old, kept

    def note_deleted(self, points: Sequence[Point]) -> None:
        """Call this if all points of :meth:`choose_expired` are deleted."""
        self.incomplete -= {point.number for point in points}
        self.blobs.forget_unneeded()

    def findings(self, lost: Collection[int]) -> list[str]:
        """Sentences about what is not mended. ``lost``: the numbers of the points whose files are missing."""
        url, sentences = shlex.quote(self._files.url), []
        if faults := [*self.broken.values(), *(f"{point_file(n)} is missing" for n in sorted(lost))]:
            hit = [one.number for one in self.points if self.broken.keys() & {one.file, one.base_file}]
            numbers = [*as_ranges([*hit, *self._unreadable]), *map(str, sorted(lost))][:MAX_NAMED]
            sentences.append(
                f"{_first_of(faults[0], len(faults))}, so no old backups are deleted. Put it back, or give "
                f"up its backups with `bleepstore backups remove {url} {' '.join(numbers)}`."
            )
        if self.incomplete and (example := self.blobs.findings(1)):
            count = self._tables.value("SELECT count(*) FROM bad")
            sentences.append(
                f"{_first_of(example.popitem()[1], count)}, and the store has no intact copy. This hits "
                f"{counted(len(self.incomplete), 'backup')}: `bleepstore backups check {url} --number "
                f"{max(self.incomplete)}` names the objects."
            )
        return sentences


def _first_of(fault: str, count: int) -> str:
    return f"{fault} (one of {count:,} bad files)" if count > 1 else fault
