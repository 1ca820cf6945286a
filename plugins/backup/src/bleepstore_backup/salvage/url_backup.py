"""``salvage --backup URL``: downloads the database of a backup, and only the files that the store lacks."""

from __future__ import annotations

import asyncio
import contextlib
import shutil
from argparse import Namespace
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

from bleepstore.backups.point_options import check_apart
from bleepstore.sqlite.salvaging.page_file import PageFile
from bleepstore.sqlite.salvaging.page_trees import PageTrees
from bleepstore.storage import Blob
from bleepstore.storage.disk_files import is_present, make_folder
from bleepstore.terminal import CommandFailed, print_error

from bleepstore_backup.blobs import started
from bleepstore_backup.folder import DATABASE, OBJECTS
from bleepstore_backup.local_backend import LocalBackend
from bleepstore_backup.restores.copy_to_disks import copy_from_backup
from bleepstore_backup.salvage.old_store import OldStore
from bleepstore_backup.targets.files import TargetFailed
from bleepstore_backup.targets.point_selection import describe_point
from bleepstore_backup.targets.restores.downloading import (
    PointBlobs,
    download_database,
    opened_backup,
)

FOLDER = "downloaded-backup"
"""A salvage keeps this folder in the new directory. If the target fails, it stays for the next attempt."""


@contextlib.contextmanager
def with_backup_at_url(old: OldStore, options: Namespace) -> Iterator[OldStore]:
    """Add the backup at a URL to the sources. Raises CommandFailed, and the errors of ``failures``."""
    folder = options.new / FOLDER
    stack = contextlib.AsyncExitStack()
    check_apart(options.backup, options.new)
    is_kept = False
    with asyncio.Runner() as runner:  # a salvage itself has no event loop
        try:
            blobs, downloads = runner.run(stack.enter_async_context(_downloaded(options, old.id, folder)))

            def download(name: str, size: int) -> None:
                if not is_present(downloads.path(name)):
                    runner.run(copy_from_backup(blobs, downloads, Blob(name=name, size=size)))

            with contextlib.closing(PageFile(folder / DATABASE)) as pages:
                yield old._replace(
                    backup=PageTrees(pages), backup_objects=folder / OBJECTS, download=download
                )
        except TargetFailed:
            is_kept = is_present(folder / DATABASE)
            raise
        finally:
            runner.run(stack.aclose())
            if not is_kept:
                shutil.rmtree(folder, ignore_errors=True)


@contextlib.asynccontextmanager
async def _downloaded(
    options: Namespace, store: str, folder: Path
) -> AsyncIterator[tuple[PointBlobs, LocalBackend]]:
    async with opened_backup(options, options.backup) as (files, point):
        if point.store != store:
            raise CommandFailed(f"{files.url}: holds the backups of another store ({point.store})")
        print_error(f"{files.url}: reading {describe_point(point)}")
        make_folder(folder)
        await download_database(files, point, folder)
        async with started(folder / OBJECTS, store) as downloads:
            yield PointBlobs(files, point), downloads
