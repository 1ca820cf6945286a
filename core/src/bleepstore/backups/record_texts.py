"""The record of a served folder as a text, for backups at a URL. This module has no recorded API."""

from __future__ import annotations

import json
from pathlib import Path

from bleepstore.config.data_directory import FILES, FOLDER_RECORD, has_folder_record
from bleepstore.config.served_folders.exposed_files import check_places
from bleepstore.config.served_folders.served_folder import (
    ServedFolder,
    configured_folder,
    folder_in,
    folder_of_store,
    recorded_folder,
)
from bleepstore.settings import Settings
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed


def record_text(directory: Path) -> str:
    """The content of the record, or an empty text if the store serves no folder. Raises OSError."""
    return (
        (directory / FOLDER_RECORD).read_text(errors="replace") or "{}"
        if has_folder_record(directory)
        else ""
    )


def write_record(directory: Path, record: str) -> None:
    """Write the record of a restored store. Raises OSError."""
    existing = recorded_folder(directory)
    restored = folder_in(record.encode())
    if existing is not None and existing.exclude and restored is not None:
        # The files are not restored, so names that were excluded after the backup are still private.
        exclude = existing.continuing(restored).exclude
        record = json.dumps({**json.loads(record), "exclude": exclude})
    write_file(directory / FOLDER_RECORD, record.encode())


def restores_record(url: str, record: str, settings: Settings, database: Path) -> bool:
    """The result of ``restores_folder`` for a backup at a URL. The record's text may be empty."""
    if record:
        check_fits(url, folder_in(record.encode()), settings, database)
    else:
        check_serves_none(url, settings)
    return bool(record)


def served_path(settings: Settings) -> Path | None:
    """The served folder, or ``None`` with another backend."""
    return None if (folder := configured_folder(settings)) is None else folder.path


def check_serves_none(backup: str, settings: Settings) -> None:
    """Refuse settings that serve a folder, if the backup is of another kind. Raises CommandFailed."""
    if settings.storage.backend == FILES:
        raise CommandFailed(
            f"{backup}: is not the backup of a store that serves a folder: restore it into a new "
            "directory, with its own configuration"
        )


def check_fits(backup: str, recorded: ServedFolder | None, settings: Settings, database: Path) -> None:
    """Check that the settings fit the backup of a store that serves a folder. Raises CommandFailed."""
    if (backend := settings.storage.backend) != FILES and "storage.backend" in settings.sources:
        raise CommandFailed(
            f"{backup}: is the backup of a store that serves a folder: restore it without storage.backend: "
            f"{backend}"
        )
    if folder := folder_of_store(settings, recorded):
        if recorded is not None and folder.as_bucket != recorded.as_bucket:
            raise CommandFailed(
                f"{backup}: is the backup of a store that does not serve its folder as the bucket "
                f"{folder.as_bucket}: restore it without storage.files.as_bucket"
            )
        check_places(settings, database, folder)
