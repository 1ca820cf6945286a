"""Chooses the point that ``--at`` or ``--number`` names, or else the newest one."""

from __future__ import annotations

import time
from argparse import Namespace

from bleepstore.backups.point_options import add_point_options, local_time, requested_time
from bleepstore.storage import BlobMissing, Damaged
from bleepstore.terminal import CommandFailed, format_duration

from bleepstore_backend_local.backup.target.files import FILE_FAULTS, TargetFiles
from bleepstore_backend_local.backup.target.points import Point, listed_points, read_point
from bleepstore_backend_local.backup.target.sealing import LaterFormat, OtherKey

__all__ = ["add_point_options", "chosen_point", "describe_point"]

LISTING = "`bleepstore backups URL` lists the backups"


async def chosen_point(files: TargetFiles, options: Namespace) -> Point:
    """The point that the options of :func:`add_point_options` name. Raises CommandFailed.

    A point that cannot be read has no known time. If it may be the right one, no older one takes its place.
    """
    at, numbers = requested_time(options), [*await listed_points(files)]
    if not numbers:
        raise CommandFailed(f"{files.url}: holds no finished backup")
    if options.number is not None:
        if options.number not in numbers:
            raise CommandFailed(f"{files.url}: has no backup {options.number}: {LISTING}")
        numbers = [options.number]
    faults, oldest = list[BlobMissing | Damaged](), None
    for number in reversed(numbers):
        try:
            oldest = await read_point(files, number)
        except FILE_FAULTS as fault:
            faults.append(fault)
            continue
        if at is not None and oldest.time > at:
            faults.clear()  # these points are even later
        elif faults:
            raise CommandFailed(
                f"{files.url}: {_with_remedy(faults[0])}. To use the earlier {describe_point(oldest)}, give "
                f"--number {number}"
            )
        else:
            return oldest
    if oldest is None and all(isinstance(fault, OtherKey) for fault in faults):
        raise CommandFailed(f"{files.url}: its backups were encrypted with another key: use that one")
    if faults:
        raise CommandFailed(f"{files.url}: {_with_remedy(faults[0])}. {LISTING}")
    assert oldest is not None
    assert at is not None
    raise CommandFailed(
        f"{files.url}: has no backup at or before {local_time(at)}: the oldest is {describe_point(oldest)}"
    )


def describe_point(point: Point) -> str:
    """``backup 7 of 2026-01-31 10:05:00 CET (UTC+0100), 2 h 5 min old``."""
    age = format_duration(max(time.time() - point.time / 1000, 0))
    return f"backup {point.number} of {local_time(point.time)}, {age} old"


def _with_remedy(fault: BlobMissing | Damaged) -> str:
    return f"{fault}: upgrade BleepStore" if isinstance(fault, LaterFormat) else str(fault)
