"""Opens the store in a point for reading, as ``bleepstore export URL`` does.

The database is in a private temporary folder, and the root keys are only in memory. Blobs are downloaded
when they are read.
"""

from __future__ import annotations

import asyncio
import contextlib
from argparse import Namespace
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import LocalProvider
from bleepstore.settings import Settings
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.files.private_folder import private_folder
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed, print_error

from bleepstore_backup.folder import DATABASE, failures
from bleepstore_backup.targets.key_files import root_keys_in, saved_root_keys, with_root_keys
from bleepstore_backup.targets.point_selection import describe_point
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.restores.downloading import PointBlobs, download_database, opened_backup


@contextlib.asynccontextmanager
async def opened_store(options: Namespace, url: str) -> AsyncIterator[Services]:
    """Open a point as a store, to export its objects. Raises CommandFailed."""
    async with opened_backup(options, url) as (files, point), contextlib.AsyncExitStack() as stack:
        if point.metadata_only:
            raise CommandFailed(
                f"{files.url}: contains only the metadata of a store, and no objects: export from that store"
            )
        print_error(f"{files.url}: reading {describe_point(point)}")
        with failures(Path("the temporary folder")):
            folder = stack.enter_context(private_folder())
            await check_rows(files.url, point, await download_database(files, point, folder))
            write_file(folder / BACKUP_MARKER, b"", durable=False)
            settings = settings_of_point(options.settings, point, folder)
        blobs = PointBlobs(files, point)
        yield await stack.enter_async_context(
            options.open_store(settings=settings, shared=True, storage=blobs)
        )


async def check_rows(url: str, point: Point, database: Path) -> None:
    """Refuse a database with a damaged row, because a listing would leave out its object.

    Raises CommandFailed, sqlite3.Error.
    """
    if (finding := await asyncio.to_thread(first_damage, database)) is not None:
        raise CommandFailed(
            f"{url}: the database of backup {point.number} is damaged ({finding}): choose another backup "
            "with --number"
        )


def settings_of_point(settings: Settings, point: Point, folder: Path) -> Settings:
    """The settings of a single server with its database in ``folder``. The configured keys remain usable."""
    encryption = settings.encryption
    keys = [*root_keys_in(saved_root_keys(point))]
    if keys:
        with contextlib.suppress(KeyUnavailable):
            keys += LocalProvider(encryption).keys()
        encryption = with_root_keys(encryption, keys)
    database = replace(settings.sections["metadata.sqlite"], path=folder / DATABASE)
    return replace(
        settings,
        metadata=replace(settings.metadata, engine="sqlite"),
        storage=replace(settings.storage, backend="local"),
        encryption=encryption,
        sections={**settings.sections, "metadata.sqlite": database},
    )
