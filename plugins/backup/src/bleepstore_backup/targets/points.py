"""Reads the descriptions of backups, and decides which files are backups. It writes and deletes nothing.

A *target* is the place at a URL that holds the backups of one store. Its *owner file* has the ids of the
store and of the target. A *point* is one backup, which a *run* has written. It has only the differences from
its *base*, a full copy of the database. The data of objects is in separate files, the *blobs*. The decrypted
file ``points/NUMBER`` has this layout::

    length of the description (4 bytes) | description (JSON) | blob names and pages that differ from the base

A file in ``points/`` that is not a point of this target is *stray*. The difference matters: a restore ignores
a stray file, but stops at a damaged point that may be the right one. :func:`survey_points` reads from the
highest number down, until it finds a readable point of this target. Then it applies these rules:

- A file without a valid number is stray.
- Each file with a lower number counts as a point, and is not read.
- A file with a higher number is stray if it is from another target, is a copy of an earlier point, or was
  already recorded as stray. Otherwise it is a damaged point if it has the next number, or the header of a
  backup and a plausible number. All others are stray.

See "Stray files" in ``specs/backups/encrypted.md``.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from typing import NamedTuple

from bleepstore.storage import BlobMissing, Damaged

from bleepstore_backup.folder import Contents, ServedContents
from bleepstore_backup.targets.encryption import LaterFormat, OtherKey
from bleepstore_backup.targets.files import (
    BASES,
    FILE_FAULTS,
    POINTS,
    FileStream,
    Listed,
    TargetFiles,
)
from bleepstore_backup.targets.removal_marks import number_after
from bleepstore_backup.targets.stray_files import Stray, files_below, number_in, owner_of

MAX_DESCRIPTION = 16 * 1024 * 1024
"""Maximum size of a description, in bytes."""
MAX_GAP = 10_000
"""An unreadable file with a backup's header may be a point up to this many numbers after the last one."""
_LENGTH_BYTES = 4


@dataclass(frozen=True, slots=True, kw_only=True)
class Point:
    """The description of one backup.

    Readers ignore unknown members. A member that must not be ignored needs a new format number.
    """

    number: int
    store: str
    history: int
    """When the store was last restored, or 0. A restored copy thus differs from its original."""
    run: str
    """The random id of the run that wrote the point. A single server records the ids of its own runs."""
    time: int
    """When the database was copied, in milliseconds since 1970."""
    seq: int
    """Number of the commands that the store had applied."""
    feature_level: int
    objects: int
    object_bytes: int
    metadata_only: bool
    """Whether the point has no blobs, because the store's backend is not ``local``."""
    database_size: int
    sha256: str
    """The hash of the SHA-256 digests of all database pages, so that a run hashes each byte once."""
    content: str = ""
    """A hash of the database without its counters. A start of the server changes only these."""
    base: str
    """The id of the base."""
    base_size: int
    """The stored size of the base."""
    weight: int
    """The stored size of the earlier points with this base."""
    added: int
    """Number of the blobs that the point names and its base does not."""
    removed: int
    """Number of the blobs that only the base names."""
    pages: int
    """Number of the pages that differ from the base."""
    damaged: Sequence[str] = ()
    """Blobs that the database names, and that the store could not read; also the ids of damaged data keys."""
    has_more_damage: bool = False
    """Whether ``damaged`` is incomplete."""
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The content of key files in base64, by the names of their settings."""
    needed_files: Mapping[str, str] = field(default_factory=dict)
    """Paths of the files that the store needs and that the point lacks, by the names of their settings."""
    folder_record: str = ""
    """The record of the mounts, if the store serves a folder."""
    serves_bucket: bool = False
    """Whether the store serves a cloud bucket. Its database has the URL, so a restore needs no settings."""
    is_of_cluster: bool = False
    """Whether a node of a cluster has made it. Points of release 0.8 lack it."""
    keep: int = 0
    """Milliseconds for which the target keeps the last point of each day, while this one is the newest."""
    lost_objects: int = 0
    """The running total of deleted and replaced objects, so that any two points can be compared."""
    lost_bytes: int = 0
    """The running total of their bytes."""
    target: str = ""
    """The id of the target. Points of release 0.5 lack it."""
    strays: Mapping[str, int] = field(default_factory=dict)
    """The sizes of stray files with later numbers, by name. Later runs must not take them for points."""

    @property
    def contents(self) -> Contents:
        kind = ServedContents if self.serves_bucket else Contents
        return kind(self.objects, self.object_bytes)

    @property
    def file(self) -> str:
        return point_file(self.number)

    @property
    def base_file(self) -> str:
        return f"{BASES}/{self.base}"

    def encode(self) -> bytes:
        """The beginning of the point's file: the description, after its length."""
        document = json.dumps(asdict(self)).encode()
        return len(document).to_bytes(_LENGTH_BYTES) + document


def point_file(number: int) -> str:
    return f"{POINTS}/{number:010}"


@contextlib.asynccontextmanager
async def opened_point(files: TargetFiles, number: int) -> AsyncIterator[tuple[Point, FileStream]]:
    """The description of a point, and the rest of its file. Raises ``FILE_FAULTS``."""
    name = point_file(number)
    async with contextlib.aclosing(files.read(name)) as pieces:
        stream = FileStream(name, pieces)
        size = int.from_bytes(await stream.take(_LENGTH_BYTES))
        if size > MAX_DESCRIPTION:
            raise Damaged(f"{name} has a description of {size:,} bytes")

        try:
            document = json.loads(await stream.take(size))
            known_members = [member.name for member in fields(Point) if member.name in document]
            point = Point(**{member: document[member] for member in known_members})
        except (ValueError, TypeError):
            raise Damaged(f"{name} has no valid description") from None
        yield point, stream


async def read_point(files: TargetFiles, number: int) -> Point:
    """Read the description of a point, and check that it belongs to this target.

    Raises ``FILE_FAULTS``. They include ``Stray``, for a point from another target.
    """
    point = await _description(files, number)
    owner = await owner_of(files)
    if not owner:  # the owner file is unreadable, so there are no ids to compare
        return point

    matches_owner = point.store == owner["store"] and point.target in ("", owner.get("target"))
    if matches_owner:
        return point

    # Either the point or the owner file is from another target. The point is trusted only if its base is
    # here and no other point confirms the owner file.
    lacks_base = await files.size(point.base_file) is None
    if lacks_base or await _is_owner_confirmed(files, owner, point):
        raise Stray(f"{point.file} is from another target")
    return point


async def _description(files: TargetFiles, number: int) -> Point:
    async with opened_point(files, number) as (point, _):
        return point


async def _is_owner_confirmed(files: TargetFiles, owner: Mapping[str, str], suspect: Point) -> bool:
    """Whether any point agrees with the owner file on the id in which ``suspect`` differs from it."""
    disputed_member = "store" if suspect.store != owner["store"] else "target"
    for file in await files_below(files, POINTS):
        number = number_in(file.name)
        if number is None:
            continue
        with contextlib.suppress(*FILE_FAULTS):
            point = await _description(files, number)
            if getattr(point, disputed_member) == owner.get(disputed_member):
                return True
    return False


class PointSurvey(NamedTuple):
    """The files below ``points/``, sorted into points and stray files."""

    listed: Mapping[int, Listed]
    """The points by their numbers, oldest first. It includes unreadable files that may be points."""
    newest: Point | None
    """The newest point that can be read."""
    faults: Sequence[BlobMissing | Damaged]
    """Why the points after ``newest`` cannot be read, newest first."""
    strays: Mapping[str, int]
    """The sizes of all other files, by name."""


async def listed_points(files: TargetFiles) -> Mapping[int, Listed]:
    """The files of all points by their numbers, oldest first."""
    return (await survey_points(files)).listed


async def survey_points(files: TargetFiles, known: Point | None = None) -> PointSurvey:
    """Sort the files into points and stray files. The point ``known`` is not read again."""
    all_files = await files_below(files, POINTS)
    numbered = _by_number(all_files)

    newest = None
    faults = dict[int, BlobMissing | Damaged]()
    for number in reversed(numbered):
        if known is not None and known.number == number:
            newest = known
            break
        try:
            newest = await read_point(files, number)
            break
        except FILE_FAULTS as fault:
            faults[number] = fault

    listed = {number: file for number, file in numbered.items() if number not in faults}
    # The lowest number is judged first, because each accepted file changes which number is the next one.
    for number in sorted(faults):
        file = numbered[number]
        if await _may_be_point(files, number, file, faults[number], listed, newest):
            listed[number] = file

    point_faults = [faults[number] for number in faults if number in listed]
    strays = {file.name: file.size for file in all_files if number_in(file.name) not in listed}
    return PointSurvey(listed, newest, point_faults, strays)


def _by_number(listing: Sequence[Listed]) -> dict[int, Listed]:
    """The files whose names have a valid number, in ascending order."""
    numbered = []
    for file in listing:
        number = number_in(file.name)
        if number is not None:
            numbered.append((number, file))
    return dict(sorted(numbered))


async def _may_be_point(
    files: TargetFiles,
    number: int,
    file: Listed,
    fault: BlobMissing | Damaged,
    earlier: Mapping[int, Listed],
    newest: Point | None,
) -> bool:
    """Whether an unreadable file after the newest readable point counts as a damaged point, not as stray.

    ``earlier`` has the points before the file. ``newest`` is ``None`` if no point can be read.
    """
    is_recorded_stray = newest is not None and newest.strays.get(file.name) == file.size
    if isinstance(fault, Stray) or is_recorded_stray:
        return False

    header = await files.header(file.name)
    has_backup_header = files.names_key(header) or isinstance(fault, LaterFormat)
    last_number = max(earlier, default=0)

    if newest is None:
        if has_backup_header:
            return True
        # If the owner file is unreadable too, the command may have been given the wrong key.
        if isinstance(fault, OtherKey) and not await owner_of(files):
            return True
    elif has_backup_header:
        # Each header has a random salt, so only a copy has the header of another point.
        possible_originals = [
            other
            for other_number, other in earlier.items()
            if other.size == file.size and other_number <= newest.number
        ]
        if header in [await files.header(other.name) for other in possible_originals]:
            return False
        if number - last_number <= MAX_GAP:
            return True

    # A file with the next number may be a point whose header is destroyed. Removed numbers are skipped.
    next_number = await number_after(files, last_number)
    return number <= next_number
