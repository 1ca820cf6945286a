"""Lists the points and bases of a target, and reads the descriptions of all points."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from bleepstore.storage import BlobMissing, Damaged
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.blobs import in_groups
from bleepstore_backend_local.backup.target.files import BASES, FILE_FAULTS, Listed, TargetFiles
from bleepstore_backend_local.backup.target.ownership import OWNER
from bleepstore_backend_local.backup.target.points import Point, listed_points, read_point
from bleepstore_backend_local.backup.target.sealing import OtherKey

_BASE = re.compile(rf"{BASES}/[0-9a-f]{{32}}")


class Listing(NamedTuple):
    """The files of other programs are left out."""

    points: Mapping[int, Listed]
    bases: Mapping[str, Listed]
    """By the names of their files."""

    @classmethod
    async def of(cls, files: TargetFiles) -> Listing:
        points = await listed_points(files)  # first, because a base is written before its points
        return cls(points, {one.name: one async for one in files.listing(BASES) if _BASE.fullmatch(one.name)})

    @property
    def sizes(self) -> dict[str, int]:
        return {one.name: one.size for one in (*self.points.values(), *self.bases.values())}

    def fault_of_base(self, point: Point) -> str:
        """What the listing shows about the base of a point, or an empty text."""
        if (base := self.bases.get(point.base_file)) is None:
            return f"{point.base_file} is missing"
        is_equal = base.size == point.base_size
        return "" if is_equal else f"{base.name} has {base.size:,} bytes instead of {point.base_size:,}"


class Catalog(NamedTuple):
    points: Sequence[Point]
    """Those whose description can be read, oldest first."""
    unreadable: Mapping[int, BlobMissing | Damaged]

    @classmethod
    async def of(cls, files: TargetFiles, numbers: Iterable[int]) -> Catalog:
        unreadable: dict[int, BlobMissing | Damaged] = {}

        async def read(number: int) -> Point | None:
            try:
                return await read_point(files, number)
            except FILE_FAULTS as fault:
                unreadable[number] = fault
                return None

        return cls([*filter(None, await in_groups(read, sorted(numbers)))], unreadable)


async def check_key(files: TargetFiles, catalog: Catalog) -> None:
    """Raises CommandFailed unless the key opens a point, or the file with the id of the store."""
    if catalog.points:
        return
    try:
        async for _ in files.read(OWNER):
            pass
    except FILE_FAULTS as fault:
        if any(isinstance(one, OtherKey) for one in (fault, *catalog.unreadable.values())):
            raise CommandFailed(
                f"{files.url}: its backups were encrypted with another key: use that one"
            ) from None
        raise CommandFailed(f"{files.url}: {fault}, and no backup can be read") from None


def as_ranges(numbers: Iterable[int]) -> list[str]:
    """``["1-3", "7"]``."""
    groups = groupby(enumerate(sorted(numbers)), lambda pair: pair[1] - pair[0])
    runs = ([number for _, number in group] for _, group in groups)
    return [f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs]
