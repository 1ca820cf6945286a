"""Lists the points and bases of a target, and reads the descriptions of all points."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from bleepstore.storage import BlobMissing, Damaged
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.blobs import in_groups
from bleepstore_backend_local.backup.targets.encryption import LaterFormat, OtherKey
from bleepstore_backend_local.backup.targets.files import BASES, FILE_FAULTS, OWNER, Listed, TargetFiles
from bleepstore_backend_local.backup.targets.points import Point, read_point, survey_points
from bleepstore_backend_local.backup.targets.removal_marks import REMOVED, is_removed
from bleepstore_backend_local.backup.targets.stray_files import files_below, number_in

_BASE = re.compile(rf"{BASES}/[0-9a-f]{{32}}")


class Listing(NamedTuple):
    """The files of a target, except its blobs."""

    points: Mapping[int, Listed]
    bases: Mapping[str, Listed]
    """The bases by the names of their files."""
    strays: Mapping[str, int]
    """The sizes of the files that are none of these and no valid marks, by name."""
    judged: Mapping[Listed, bool | None]
    """Whether each file among the bases and marks belongs to the target."""

    @classmethod
    async def of(
        cls, files: TargetFiles, newest: Point | None = None, judged: Mapping[Listed, bool] | None = None
    ) -> Listing:
        """The files in ``judged``, which is from an earlier listing, are not read again."""
        found = await survey_points(files, newest)  # first, because a base is written before its points
        bases, marks = await files_below(files, BASES), await files_below(files, REMOVED)
        belongs = {one: (judged or {}).get(one) for one in (*bases, *marks)}
        belongs |= {one: True for one in bases if found.newest and one.name == found.newest.base_file}
        new = [one for one, verdict in belongs.items() if verdict is None]
        belongs |= zip(new, await in_groups(lambda one: _is_valid(files, one.name), new), strict=True)
        if odd := [one for one in new if not belongs[one] and _BASE.fullmatch(one.name)]:
            named = {point.base_file for point in (await Catalog.of(files, found.listed)).points}
            belongs |= {one: one.name in named for one in odd}
        return cls(
            found.listed,
            {one.name: one for one in bases if belongs[one]},
            {**found.strays, **{one.name: one.size for one in belongs if not belongs[one]}},
            belongs,
        )

    @property
    def sizes(self) -> dict[str, int]:
        return {one.name: one.size for one in (*self.points.values(), *self.bases.values())}

    @property
    def point_times(self) -> dict[int, int]:
        return {number: file.modified for number, file in self.points.items()}

    def fault_of_base(self, point: Point) -> str:
        """What the listing shows about the base of a point, or an empty text."""
        if (base := self.bases.get(point.base_file)) is None:
            return f"{point.base_file} is missing"
        is_equal = base.size == point.base_size
        return "" if is_equal else f"{base.name} has {base.size:,} bytes instead of {point.base_size:,}"


async def _is_valid(files: TargetFiles, name: str) -> bool:
    """Whether a file is a mark, or begins like a base. A base that was just pruned is no stray file."""
    if name.startswith(REMOVED):
        return (number := number_in(name)) is not None and await is_removed(files, number)
    if not _BASE.fullmatch(name):
        return False
    try:
        async with contextlib.aclosing(files.read(name)) as pieces:
            await anext(pieces)
    except FILE_FAULTS as fault:
        return isinstance(fault, BlobMissing | LaterFormat)
    return True


class Catalog(NamedTuple):
    points: Sequence[Point]
    """The points whose description can be read, oldest first."""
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
