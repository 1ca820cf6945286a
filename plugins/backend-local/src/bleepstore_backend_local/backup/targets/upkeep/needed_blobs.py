"""Reads from points and bases which blobs they name. It needs no database, only the start of each file."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Sequence

from bleepstore_backend_local.backup.targets.database_files import names_in, opened_base, unpacked
from bleepstore_backend_local.backup.targets.files import FILE_FAULTS, TargetFiles
from bleepstore_backend_local.backup.targets.points import Point, opened_point
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables

_ADD = "INSERT OR IGNORE INTO needed VALUES (?)"
_DROP = "INSERT INTO dropped VALUES (?, 1) ON CONFLICT (name) DO UPDATE SET points = points + 1"
_ADD_UNLESS_DROPPED = """
    INSERT OR IGNORE INTO needed
    SELECT ?1 WHERE NOT EXISTS (SELECT 1 FROM dropped WHERE name = ?1 AND points = ?2)"""


async def collect_needed(files: TargetFiles, tables: BlobTables, points: Sequence[Point]) -> dict[str, str]:
    """Fill the table ``needed``. Returns the faults by the names of files: with any, it is incomplete."""
    faults = {}
    tables.run("DELETE FROM needed")
    for base, group in _by_base(points).items():
        tables.run("DELETE FROM dropped")
        for point in group:
            try:
                async for is_added, names in _names_of_point(files, point):
                    tables.run_for_each(_ADD if is_added else _DROP, zip(names))
            except FILE_FAULTS as fault:
                faults[point.file] = str(fault)
        try:
            async for names in _names_of_base(files, base):
                tables.run_for_each(_ADD_UNLESS_DROPPED, ((name, len(group)) for name in names))
        except FILE_FAULTS as fault:
            faults[base] = str(fault)
    return faults


async def points_with(files: TargetFiles, points: Sequence[Point], blobs: set[bytes]) -> set[int]:
    """The numbers of the points that name one of these blobs, or that cannot be read."""
    numbers = {point.number for point in points}
    for base, group in _by_base(points).items():
        try:
            in_base = sum([len(blobs.intersection(names)) async for names in _names_of_base(files, base)])
            for point in group:
                count = in_base
                async for is_added, names in _names_of_point(files, point):
                    count += len(blobs.intersection(names)) * (1 if is_added else -1)
                if not count:
                    numbers.remove(point.number)
        except FILE_FAULTS:
            continue
    return numbers


def _by_base(points: Sequence[Point]) -> dict[str, list[Point]]:
    groups = defaultdict[str, list[Point]](list)
    for point in points:
        groups[point.base_file].append(point)
    return groups


async def _names_of_point(files: TargetFiles, point: Point) -> AsyncIterator[tuple[bool, list[bytes]]]:
    """Batches of names, each with whether the point adds them to its base or removes them."""
    if not (point.added or point.removed):
        return
    async with opened_point(files, point.number) as (_, rest):
        stream = unpacked(rest)
        for is_added, count in ((True, point.added), (False, point.removed)):
            async for names in names_in(stream, count):
                yield is_added, names


async def _names_of_base(files: TargetFiles, base: str) -> AsyncIterator[list[bytes]]:
    async with opened_base(files, base) as (count, stream):
        async for names in names_in(stream, count):
            yield names
