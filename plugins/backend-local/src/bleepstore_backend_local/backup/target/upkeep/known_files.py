"""Remembers the points and bases of a target, so that each run notices a change with two short listings."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from bleepstore_backend_local.backup.target.files import POINTS, TargetFiles
from bleepstore_backend_local.backup.target.local_record import LocalRecord
from bleepstore_backend_local.backup.target.points import point_file, removal_mark
from bleepstore_backend_local.backup.target.upkeep.catalog import Catalog, Listing


class KnownFiles:
    """It is one fact of the record."""

    def __init__(self, record: LocalRecord) -> None:
        self._record = record
        noted = json.loads(str(record.fact("known_files") or "{}"))
        self._sizes: dict[str, int] = noted.get("sizes", {})
        self.broken: dict[str, str] = noted.get("broken", {})
        """The faults that the last check found in points and bases, by the names of their files."""
        self.suspects: set[str] = set(noted.get("suspects", ()))
        """The files that have changed since the last check."""
        self.lost: set[int] = set(noted.get("lost", ()))
        """The numbers of the points that are missing, although they have not expired and were not removed."""

    async def compare(self, files: TargetFiles, listing: Listing) -> None:
        """Note the present files."""
        sizes = listing.sizes
        numbers = {int(name[-10:]) for name in self._sizes if name.startswith(POINTS)}
        gone = numbers - listing.points.keys()
        if gone and await self._has_other_writer(files, [n for n in listing.points if n > max(numbers)]):
            gone.clear()  # it may have expired them
        missing = (gone | self.lost) - listing.points.keys()
        lost = {number for number in missing if await files.size(removal_mark(number)) is None}
        self.suspects |= {name for name, size in self._sizes.items() if sizes.get(name) != size}
        self.suspects |= self.broken.keys() & sizes.keys() - self._sizes.keys()
        self.suspects |= {point_file(number) for number in self.lost - lost}
        self._sizes, self.lost = sizes, lost
        self._save()

    async def _has_other_writer(self, files: TargetFiles, new: Iterable[int]) -> bool:
        return not all(self._record.has_written(one.run) for one in (await Catalog.of(files, new)).points)

    def note_check(self, broken: Mapping[str, str]) -> None:
        self.broken, self.suspects = dict(broken), set()
        self._save()

    def forget(self, names: Iterable[str]) -> None:
        """Call this before the files are deleted. Otherwise a kill would make them look lost."""
        for name in names:
            self._sizes.pop(name, None)
        self._save()

    def _save(self) -> None:
        lists = {"suspects": sorted(self.suspects), "lost": sorted(self.lost)}
        noted = json.dumps({"sizes": self._sizes, "broken": self.broken, **lists})
        if noted != self._record.fact("known_files"):
            self._record.note(known_files=noted)
