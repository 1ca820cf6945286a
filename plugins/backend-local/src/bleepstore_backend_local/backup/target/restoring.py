"""``bleepstore restore NEW URL``: creates a store from a backup at a target."""

from __future__ import annotations

import asyncio
import tempfile
from argparse import Namespace
from pathlib import Path

from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.blobs import copy_blob, started
from bleepstore_backend_local.backup.folder import DATABASE, OBJECTS, failures
from bleepstore_backend_local.backup.restore import restore
from bleepstore_backend_local.backup.target.database_files import rebuild
from bleepstore_backend_local.backup.target.opening import opened_target
from bleepstore_backend_local.backup.target.ownership import find_points
from bleepstore_backend_local.backup.target.saved_blobs import SavedBlobs


def restore_from_url(options: Namespace, database: Path, objects: Path | None) -> int:
    """Restore, print, and return the exit code. Raises CommandFailed."""
    with failures(database.parent), tempfile.TemporaryDirectory(prefix="bleepstore-") as folder:
        return asyncio.run(_restore(options, Path(folder), database, objects))


async def _restore(options: Namespace, folder: Path, database: Path, objects: Path | None) -> int:
    async with opened_target(options, options.backup) as files:
        if (point := (await find_points(files)).newest) is None:
            raise CommandFailed(f"{files.url}: holds no backup that can be read")
        await rebuild(files, point, folder / DATABASE)
        (folder / BACKUP_MARKER).touch()
        if not point.metadata_only:
            async with started(folder / OBJECTS, point.store) as backup:
                blobs = {blob.name: blob async for blob in Scan(folder / DATABASE).blobs(ENDINGS)}
                for blob in blobs.values():
                    await copy_blob(SavedBlobs(files), backup, blob)
    return await restore(
        folder, database, objects, options.settings, as_json=options.json, complete=options.complete
    )
