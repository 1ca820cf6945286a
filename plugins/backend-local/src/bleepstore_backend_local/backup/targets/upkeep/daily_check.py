"""Checks all points of a target, mends what it can, and finds out what may be deleted."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Sequence

from bleepstore._time_units import DAY
from bleepstore.storage import ENDINGS
from bleepstore.terminal import counted, format_bytes

from bleepstore_backend_local.backup.targets.files import BLOBS, TargetFiles
from bleepstore_backend_local.backup.targets.points import Point, point_file
from bleepstore_backend_local.backup.targets.source_store import Source
from bleepstore_backend_local.backup.targets.upkeep.blob_check import BlobCheck
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables
from bleepstore_backend_local.backup.targets.upkeep.catalog import Catalog, Listing, as_ranges
from bleepstore_backend_local.backup.targets.upkeep.check_reads import CheckReads
from bleepstore_backend_local.backup.targets.upkeep.expiry import day_of, expired
from bleepstore_backend_local.backup.targets.upkeep.needed_blobs import collect_needed, points_with
from bleepstore_backend_local.blobs.blob_paths import is_blob_name

MAX_TRACED = 100_000
"""With this many bad blobs, all points count as incomplete."""
MAX_NAMED = 12
"""Maximum numbers and ranges of points that a finding names."""


def shares_since(checked: int | None, now: int, share: tuple[int, int]) -> list[int]:
    """The shares of the files, out of 256, for the days since the last check. ``share``: a day's fraction.

    The date chooses them, so nodes need not agree on a position.
    """
    today = now // DAY
    count = len(ENDINGS)
    last = today - 1 if checked is None or checked // DAY > today else checked // DAY
    first, end = (day * count * share[0] // share[1] for day in (last, today))
    return [at % count for at in range(first, min(end, first + count))]


def queue_blobs(tables: BlobTables, shares: Collection[int]) -> None:
    """Make the blobs of these shares due. Those that are due already keep their place."""
    endings = (bytes([share]) for share in shares)
    tables.run_for_each("INSERT OR IGNORE INTO unread (ending) VALUES (?)", zip(endings))


class DailyCheck:
    """The methods raise TargetFailed."""

    def __init__(
        self, files: TargetFiles, tables: BlobTables, source: Source, reads: CheckReads, listing: Listing
    ) -> None:
        self._files = files
        self._tables = tables
        self._reads = reads
        self._listing = listing
        self._sizes = listing.sizes
        self.blobs = BlobCheck(files, tables, source, reads)
        self.points: Sequence[Point] = ()
        self.broken: dict[str, str] = {}
        """The faults of points and bases, by the names of their files."""
        self.incomplete = set[int]()
        """The numbers of the points that name a bad blob."""
        self._unreadable: Collection[int] = ()

    async def run(
        self, shares: Collection[int], suspects: Collection[str], blobs: Iterable[bytes], seconds: float
    ) -> None:
        """``shares`` and ``suspects`` choose points and bases. ``blobs`` are read besides those due.

        ``seconds``: for how long it reads the blobs that are due.
        """
        reads = self._reads
        before = self._reads.used
        self.points, unreadable = await Catalog.of(self._files, self._listing.points)
        points = self.points
        self._unreadable = unreadable.keys()
        self.broken = {point_file(number): str(unreadable[number]) for number in sorted(unreadable)}
        self.broken |= await collect_needed(self._files, self._tables, points)
        reads.reserve(2 * (reads.used - before))  # the pruning reads them again, perhaps in a later check
        await self.blobs.compare(blobs)
        reads.keep_only(
            lambda name: self.blobs.is_listed(name) if name.startswith(BLOBS) else name in self._sizes
        )
        await self._read_points_and_bases(shares, suspects)
        unsent = (bytes.fromhex(name) for point in points for name in point.damaged if is_blob_name(name))
        await self.blobs.read_and_mend(seconds, unsent)
        if not self.broken:
            self.blobs.forget_unneeded()
        if len(bad := set(self.blobs.findings(MAX_TRACED))) == MAX_TRACED:
            self.incomplete = {point.number for point in points}
        elif bad:
            self.incomplete = await points_with(self._files, points, bad)

    async def _read_points_and_bases(self, shares: Collection[int], suspects: Collection[str]) -> None:
        points = self.points
        reads = self._reads
        count = len(ENDINGS)
        odd = {*suspects, *(point.base_file for point in points if self._listing.fault_of_base(point))}
        for name in odd.intersection(self._files_of(points)):
            if fault := await reads.read_now(name, self._sizes[name]):
                self.broken[name] = fault
        # The pruning needs the last point of each day, so it is read ahead of time.
        last_ones = self._files_of([*{day_of(point): point for point in points}.values()])
        due = [name for name in last_ones if reads.is_limited and name not in reads.proven]
        due += [name for name in self._files_of(points[-1:]) if reads.fits(4 * self._sizes[name])]
        due += [point.file for point in points if point.number % count in shares]
        due += [name for name in self._listing.bases if int(name[-2:], 16) in shares]
        used = set(self._files_of(points))
        faults = await reads.read_in_turn(name for name in due if name in used and name not in odd)
        self.broken |= faults

    def _files_of(self, points: Sequence[Point]) -> list[str]:
        """The files of the points that are listed, and not known to be broken."""
        names = dict.fromkeys(name for point in points for name in (point.file, point.base_file))
        return [name for name in names if name in self._sizes and name not in self.broken]

    @property
    def summary(self) -> str:
        """What was checked, for ``status``."""
        count, size = self._tables.run("SELECT count(*), total(size) FROM listed").fetchone()
        files, size = counted(count + len(self._sizes), "file"), int(size) + sum(self._sizes.values())
        read = format_bytes(self._reads.used)
        return f"compared the names and sizes of {files} ({format_bytes(size)}), and read {read} that day"

    async def choose_expired(self) -> tuple[list[Point], list[Point]]:
        """The expired points and the others, whose blobs the table ``needed`` then has.

        A point that takes the place of others of its day is read whole, so ``broken`` may grow.
        """
        old = expired(self.points, self.incomplete)
        numbers = {point.number for point in old}
        days = set(map(day_of, old))
        kept = [point for point in self.points if point.number not in numbers]
        if old:
            self.broken |= await collect_needed(self._files, self._tables, kept)
        for name in self._files_of([point for point in kept if day_of(point) in days]):
            if fault := await self._reads.prove(name, self._sizes[name]):
                self.broken[name] = fault
        return old, kept

    def note_deleted(self, points: Sequence[Point]) -> None:
        """Call this if all points of :meth:`choose_expired` are deleted."""
        self.incomplete -= {point.number for point in points}
        self.blobs.forget_unneeded()

    def findings(self, lost: Collection[int]) -> list[str]:
        """Sentences about what is not mended. ``lost``: the numbers of the points whose files are missing."""
        url = shlex.quote(self._files.url)
        sentences = []
        if faults := [*self.broken.values(), *(f"{point_file(n)} is missing" for n in sorted(lost))]:
            hit = [one.number for one in self.points if self.broken.keys() & {one.file, one.base_file}]
            numbers = [*as_ranges([*hit, *self._unreadable]), *as_ranges(lost)][:MAX_NAMED]
            sentences.append(
                f"{_first_of(faults[0], len(faults))}, so no old backups are deleted. Put it back, or give "
                f"up its backups with `bleepstore backups remove {url} {' '.join(numbers)}`."
            )
        if spoilt := self.blobs.spoilt:
            sentences.append(
                f"{_first_of(spoilt[0], len(spoilt))} right after it was sent again, so the target does not "
                "store files correctly. Repair it, or use another one."
            )
        elif self.incomplete and (example := self.blobs.findings(1)):
            count = self._tables.value("SELECT count(*) FROM bad")
            sentences.append(
                f"{_first_of(example.popitem()[1], count)}, and the store has no intact copy. This hits "
                f"{counted(len(self.incomplete), 'backup')}: `bleepstore backups check {url} --number "
                f"{max(self.incomplete)}` names the objects."
            )
        return sentences


def _first_of(fault: str, count: int) -> str:
    return f"{fault} (one of {count:,} bad files)" if count > 1 else fault
