"""``bleepstore restore``: reads its options, and chooses how to restore."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from pathlib import Path

from bleepstore.backups.folder_records import restores_folder
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import CommandFailed, add_json_option

from bleepstore_backend_local.backup.folder import (
    OBJECTS,
    failures,
    places_of,
)
from bleepstore_backend_local.backup.missing_files import restore_missing
from bleepstore_backend_local.backup.restore import restore
from bleepstore_backend_local.backup.settings import add_key_option, is_url
from bleepstore_backend_local.disks.store_settings import disk_timeout
from bleepstore_backend_local.disks.timed_calls import TIMEOUT


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("backup", metavar="BACKUP", help="the folder of the backup, or the URL of backups")
    add_key_option(parser)
    how = parser.add_mutually_exclusive_group()
    text = "bring back only the files and data keys that the existing store lacks, also while its server runs"
    how.add_argument("--missing", action="store_true", help=text)
    text = "create the store with this further disk, and spread the files (repeatable)"
    how.add_argument("--disk", metavar="FOLDER", type=Path, action="append", default=[], help=text)
    text = "read and check all restored data; with --missing, all files of the store"
    parser.add_argument("--verify", action="store_true", help=text)
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Restore, print, and return the exit code. Raises CommandFailed."""
    if options.settings.metadata.engine != "sqlite" and not options.missing:
        raise CommandFailed(
            "restore works only for a single server: restore there, then start a cluster with its data"
        )
    database, objects = places_of(options.settings)
    TIMEOUT.set(disk_timeout(options.settings))
    if is_url(options.backup):
        from bleepstore_backend_local.backup.target.restoring import restore_from_url

        return restore_from_url(options, database, objects)
    options.backup = Path(options.backup)
    with failures(database.parent):
        if serves_folder := restores_folder(options.backup, options.settings, database):
            objects = None
        if objects is None and (options.missing or options.disk):
            reason = "This backup has only metadata" if serves_folder else "A gateway has no files"
            raise CommandFailed(f"--missing and --disk need storage.backend: local. {reason}")
        if serves_folder and is_present(database.parent / OBJECTS):
            raise CommandFailed(f"{database.parent}: holds a local store: restore into a new directory")
        if options.missing and objects is not None:
            return asyncio.run(restore_missing(options, database, objects))
        return asyncio.run(
            restore(
                options.backup,
                database,
                objects,
                options.settings,
                disks=options.disk,
                verify=options.verify,
                as_json=options.json,
                complete=options.complete,
                serves_folder=serves_folder,
            )
        )
