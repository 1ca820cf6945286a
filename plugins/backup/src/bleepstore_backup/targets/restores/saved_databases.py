"""Rebuilds the databases of the points one after the other, to find data that a later one has damaged."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncGenerator, Callable, Collection, Sequence
from pathlib import Path

from bleepstore.metadata.write_times import time_in_name
from bleepstore.sqlite.files.private_folder import private_folder
from bleepstore.terminal import CommandFailed, print_error

from bleepstore_backup.restores.missing_inline import SavedDatabases
from bleepstore_backup.restores.restore import NewStore
from bleepstore_backup.targets.files import FILE_FAULTS, TargetFailed, TargetFiles
from bleepstore_backup.targets.points import Point, listed_points, read_point
from bleepstore_backup.targets.restores.downloading import download_database


async def rebuilt_databases(
    files: TargetFiles, new: NewStore, numbers: Sequence[int], is_wanted: Callable[[Point], bool]
) -> AsyncGenerator[tuple[Point, Path]]:
    """Yield the databases of ``numbers`` or of all points, newest first. Each is removed before the next."""
    for number in numbers or [*await listed_points(files)][::-1]:
        with private_folder(f"{new.work_folder.name}-", new.directory) as folder:
            try:
                if not is_wanted(point := await read_point(files, number)):
                    continue
                database = await download_database(files, point, folder)
            except TargetFailed:
                raise
            except (CommandFailed, *FILE_FAULTS) as fault:
                print_error(f"backup {number} was skipped: {fault.__cause__ or fault}")
                continue
            yield point, database


def databases_at_target(files: TargetFiles, new: NewStore, numbers: Sequence[int] = ()) -> SavedDatabases:
    async def databases(blobs: Collection[str]) -> AsyncGenerator[tuple[str, Path]]:
        too_new = set[str]()

        def is_wanted(point: Point) -> bool:
            return bool({*blobs} - too_new - {*point.damaged})

        async with contextlib.aclosing(rebuilt_databases(files, new, numbers, is_wanted)) as backups:
            async for point, database in backups:
                yield f"backup {point.number}", database
                # A point that lacks a blob, and is older than its name, ends the search for that blob.
                too_new |= {
                    name for name in {*blobs} - {*point.damaged} if point.time < (time_in_name(name) or 0)
                }

    return databases
