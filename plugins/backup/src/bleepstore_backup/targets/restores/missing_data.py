"""``bleepstore restore DIR URL --missing``. A blob is found by its name, whichever point names it."""

from __future__ import annotations

import contextlib
import shlex
from argparse import Namespace
from collections.abc import Sequence

from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import store_id
from bleepstore_backup.restores.missing_files import Backups, check_store, restore_missing
from bleepstore_backup.restores.missing_keys import SavedKeys
from bleepstore_backup.restores.restore import NewStore
from bleepstore_backup.saved_keys import keys_of_backup
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.opening import opened_target
from bleepstore_backup.targets.ownership import find_points
from bleepstore_backup.targets.point_selection import chosen_point
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.restores.downloading import PointBlobs
from bleepstore_backup.targets.restores.saved_databases import databases_at_target, rebuilt_databases
from bleepstore_backup.targets.target_detection import UNDELETE


async def restore_missing_from_url(options: Namespace) -> int:
    """Restore, print, and return the exit code. Raises CommandFailed, and the errors of ``failures``."""
    new = NewStore.of(options, serves_folder=False)
    check_store(new.database)
    async with opened_target(options, options.backup) as files:
        is_chosen = options.at is not None or options.number is not None
        newest = None if is_chosen else (await find_points(files)).newest
        point = newest or await chosen_point(files, options)
        if point.store != store_id(new.database):
            raise CommandFailed(f"{files.url}: holds the backups of another store ({point.store})")
        numbers = [point.number] if is_chosen else []
        backups = Backups(
            [PointBlobs(files, point)],
            _saved_keys(files, point, new, numbers),
            databases_at_target(files, new, numbers),
            advice=f"{UNDELETE}.",
        )
        return await restore_missing(options, new, backups)


async def _saved_keys(files: TargetFiles, point: Point, new: NewStore, numbers: Sequence[int]) -> SavedKeys:
    """Yield the data keys of each point, newest first.

    The points that were made after a key was damaged have the damaged key.
    """
    async with contextlib.aclosing(rebuilt_databases(files, new, numbers, lambda _: True)) as databases:
        async for saved, database in databases:
            rows = await keys_of_backup(database.parent, new.settings.encryption, PointBlobs(files, point))
            yield shlex.join(["--backup", files.url, "--number", str(saved.number)]), rows
