"""The description of a point, which is the beginning of its file, and the list of all points."""

from __future__ import annotations

import contextlib
import json
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from typing import NamedTuple

from bleepstore.storage import BlobMissing, Damaged

from bleepstore_backend_local.backup.targets.encryption import LaterFormat, OtherKey
from bleepstore_backend_local.backup.targets.files import (
    BASES,
    FILE_FAULTS,
    POINTS,
    FileStream,
    Listed,
    TargetFiles,
)
from bleepstore_backend_local.backup.targets.removal_marks import number_after
from bleepstore_backend_local.backup.targets.stray_files import Stray, files_below, number_in, owner_of

MAX_DESCRIPTION = 16 * 1024 * 1024
MAX_GAP = 10_000
"""An unreadable file with the key's fingerprint may be a point if at most this many before it are lost."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Point:
    """The description of one backup.

    Later releases may add members. If an earlier one must not ignore them, they raise the format.
    """

    number: int
    store: str
    history: int
    """When the store was last restored, or 0. A restored copy thus differs from its original."""
    run: str
    """A random id. A single server records those of its own runs."""
    time: int
    """When the database was copied, in milliseconds since 1970."""
    seq: int
    feature_level: int
    objects: int
    object_bytes: int
    metadata_only: bool
    database_size: int
    sha256: str
    """The hash of the SHA-256 digests of all database pages, so that a run hashes each byte once."""
    content: str = ""
    """A hash of the database without its counters. A start of the server changes only these."""
    base: str
    base_size: int
    """The stored size of the base."""
    weight: int
    """The stored size of the earlier points with this base."""
    added: int
    removed: int
    """``added`` and ``removed`` count the names of blobs that differ from the base."""
    pages: int
    """Number of the pages that differ from the base."""
    damaged: Sequence[str] = ()
    """Blobs that the database names, and that the store could not read; also the ids of damaged data keys."""
    has_more_damage: bool = False
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The content of key files in base64, by the names of their settings."""
    needed_files: Mapping[str, str] = field(default_factory=dict)
    """Paths of the files that the store needs and that the point lacks, by the names of their settings."""
    folder_record: str = ""
    """The record of the mounts, if the store serves a folder."""
    keep: int = 0
    """Milliseconds for which the target keeps the last point of each day, while this one is the newest."""
    lost_objects: int = 0
    lost_bytes: int = 0
    """What each point up to this one has deleted or replaced, added up. So any two points can be compared."""
    target: str = ""
    """The id of the target. Points of release 0.5 lack it."""
    strays: Mapping[str, int] = field(default_factory=dict)
    """The sizes of stray files with later numbers, by name. They must not pass for the next points."""

    @property
    def file(self) -> str:
        return point_file(self.number)

    @property
    def base_file(self) -> str:
        return f"{BASES}/{self.base}"

    def encode(self) -> bytes:
        document = json.dumps(asdict(self)).encode()
        return len(document).to_bytes(4) + document


def point_file(number: int) -> str:
    return f"{POINTS}/{number:010}"


@contextlib.asynccontextmanager
async def opened_point(files: TargetFiles, number: int) -> AsyncIterator[tuple[Point, FileStream]]:
    """The description of a point, and the rest of its file. Raises ``FILE_FAULTS``."""
    name = point_file(number)
    async with contextlib.aclosing(files.read(name)) as pieces:
        stream = FileStream(name, pieces)
        if (size := int.from_bytes(await stream.take(4))) > MAX_DESCRIPTION:
            raise Damaged(f"{name} has a description of {size:,} bytes")
        try:
            document = json.loads(await stream.take(size))
            point = Point(**{one.name: document[one.name] for one in fields(Point) if one.name in document})
        except (ValueError, TypeError):
            raise Damaged(f"{name} has no valid description") from None
        yield point, stream


async def read_point(files: TargetFiles, number: int) -> Point:
    """Read the description at the beginning of a point. Raises ``FILE_FAULTS``, of which ``Stray`` is one."""
    point, owner = await _description(files, number), await owner_of(files)
    is_other = owner and (point.store != owner["store"] or point.target not in ("", owner.get("target")))
    if is_other and (await files.size(point.base_file) is None or await _is_confirmed(files, owner, point)):
        raise Stray(f"{point.file} is from another target")
    return point


async def _description(files: TargetFiles, number: int) -> Point:
    async with opened_point(files, number) as (point, _):
        return point


async def _is_confirmed(files: TargetFiles, owner: Mapping[str, str], other: Point) -> bool:
    """Whether a point agrees with the owner where ``other`` does not. If none does, the owner is stray."""
    member = "store" if other.store != owner["store"] else "target"
    for number in filter(None, (number_in(one.name) for one in await files_below(files, POINTS))):
        with contextlib.suppress(*FILE_FAULTS):
            if getattr(await _description(files, number), member) == owner.get(member):
                return True
    return False


class PointSurvey(NamedTuple):
    """The files below ``points/``."""

    listed: Mapping[int, Listed]
    """The points, oldest first. An unreadable file counts if it may be one."""
    newest: Point | None
    """The newest point that can be read."""
    faults: Sequence[BlobMissing | Damaged]
    """Why the later ones cannot, newest first."""
    strays: Mapping[str, int]
    """The sizes of all other files, by name."""


async def listed_points(files: TargetFiles) -> Mapping[int, Listed]:
    """The files of all points by their numbers, oldest first."""
    return (await survey_points(files)).listed


async def survey_points(files: TargetFiles, known: Point | None = None) -> PointSurvey:
    """Tell points from stray files. ``known``: a point that need not be read again."""
    everything = await files_below(files, POINTS)
    numbered = dict(sorted((number, one) for one in everything if (number := number_in(one.name))))
    newest = None
    faults = dict[int, BlobMissing | Damaged]()
    for number in reversed(numbered):
        try:
            newest = known if known and known.number == number else await read_point(files, number)
            break
        except FILE_FAULTS as fault:
            faults[number] = fault
    listed = {number: one for number, one in numbered.items() if number not in faults}
    for number in reversed(faults):
        if await _may_be_point(files, number, numbered[number], faults[number], listed, newest):
            listed[number] = numbered[number]
    strays = {one.name: one.size for one in everything if number_in(one.name) not in listed}
    return PointSurvey(listed, newest, [faults[number] for number in faults if number in listed], strays)


async def _may_be_point(
    files: TargetFiles,
    number: int,
    file: Listed,
    fault: BlobMissing | Damaged,
    earlier: Mapping[int, Listed],
    newest: Point | None,
) -> bool:
    """Judge an unreadable file after the newest point. See "Stray files" in ``specs/backup-targets.md``."""
    if isinstance(fault, Stray) or (newest and newest.strays.get(file.name) == file.size):
        return False
    header, last = await files.header(file.name), max(earlier, default=0)
    has_backup_header = files.names_key(header) or isinstance(fault, LaterFormat)
    if newest is None:
        has_backup_header = has_backup_header or (isinstance(fault, OtherKey) and not await owner_of(files))
    elif has_backup_header:
        twins = (one for at, one in earlier.items() if one.size == file.size and at <= newest.number)
        if header in [await files.header(one.name) for one in twins]:  # each file has its own salt
            return False
    return (has_backup_header and (newest is None or number - last <= MAX_GAP)) or (
        number <= await number_after(files, last)
    )
