"""Remembers the points and bases of a target, so that each run notices a change with short listings."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Mapping
from pathlib import Path

from bleepstore.sqlite.schema import connect

from bleepstore_backend_local.backup.targets.files import POINTS, Listed, TargetFiles
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.points import point_file
from bleepstore_backend_local.backup.targets.removal_marks import is_removed
from bleepstore_backend_local.backup.targets.stray_files import number_in, owner_of
from bleepstore_backend_local.backup.targets.upkeep.catalog import Catalog, Listing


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
        self.lost: set[int] = set(noted.get("lost", ())) - {0}  # release 0.5 misreads eleven digits
        """The numbers of the points that are missing, although they have not expired and were not removed."""
        self.judged = {Listed(*file): belongs for file, belongs in noted.get("judged", ())}
        """Whether each base and mark of the last listing belongs to the target."""

    async def compare(self, files: TargetFiles, listing: Listing) -> None:
        """Note the present files."""
        sizes = listing.sizes
        numbers = _numbers(self._sizes)
        gone = numbers - listing.points.keys()
        self.suspects |= {point_file(n) for n in [*listing.points][:-1] if n not in numbers}
        if gone and await self._has_other_writer(files, [n for n in listing.points if n > max(numbers)]):
            gone.clear()  # it may have expired them
        missing = (gone | self.lost) - listing.points.keys()
        lost = {number for number in missing if not await is_removed(files, number)}
        self.suspects |= {name for name, size in self._sizes.items() if sizes.get(name) != size}
        self.suspects |= self.broken.keys() & sizes.keys() - self._sizes.keys()
        self.suspects |= {point_file(number) for number in self.lost - lost}
        self._sizes = sizes
        self.lost = lost
        self.judged = {file: bool(belongs) for file, belongs in listing.judged.items()}
        self._save()

    async def _has_other_writer(self, files: TargetFiles, new: Iterable[int]) -> bool:
        return not all(self._record.has_written(one.run) for one in (await Catalog.of(files, new)).points)

    def note_check(self, broken: Mapping[str, str]) -> None:
        self.broken = dict(broken)
        self.suspects = set()
        self._save()

    def forget(self, names: Iterable[str]) -> None:
        """Call this before the files are deleted. Otherwise a kill would make them look lost."""
        for name in names:
            self._sizes.pop(name, None)
        self._save()

    def _save(self) -> None:
        lists = {
            "suspects": sorted(self.suspects),
            "lost": sorted(self.lost),
            "judged": [*self.judged.items()],
        }
        noted = json.dumps({"sizes": self._sizes, "broken": self.broken, **lists})
        if noted != self._record.fact("known_files"):
            self._record.note(known_files=noted)


def _numbers(names: Iterable[str]) -> set[int]:
    return {number for name in names if name.startswith(POINTS) and (number := number_in(name))}


def recorded_facts(folder: Path) -> Mapping[str, str | int | None]:
    """The facts of the record in a folder, without its lock. Raises OSError, sqlite3.Error."""
    if not (path := folder / "record.db").exists():
        return {}
    with contextlib.closing(connect(path, read_only=True)) as database:
        return dict(database.execute("SELECT name, value FROM facts").fetchall())


async def lost_points(
    files: TargetFiles, facts: Mapping[str, str | int | None], listing: Listing
) -> list[int]:
    """The points that a record knows and the target lacks. Those before the newest may have expired."""
    if (await owner_of(files)).get("target") not in (None, facts.get("target")):
        return []
    noted = json.loads(str(facts.get("known_files") or "{}"))
    newest = max(listing.points, default=0)
    known = {*_numbers(noted.get("sizes", ())), int(facts.get("last_number") or 0)}
    missing = {*(number for number in known if number > newest), *noted.get("lost", ())} - {
        0,
        *listing.points,
    }
    return [
        number for number in sorted(missing - {0, *listing.points}) if not await is_removed(files, number)
    ]
