"""What backup and restore do for a store that serves a folder. Since API 2.6.

Its backup has the metadata, and the record by which the backend recognizes folders that are not mounted.
Without that record, the first scan after a restore would take them for empty.
"""

from __future__ import annotations

from pathlib import Path

from bleepstore.config.data_directory import FILES, FOLDER_RECORD, has_folder_record
from bleepstore.config.served_folder import (
    ServedFolder,
    check_outside,
    check_places,
    configured_folder,
    folder_in,
    path_below,
    recorded_folder,
    serve_command,
)
from bleepstore.settings import Settings
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed, printable

__all__ = [
    "backup_line",
    "check_outside",
    "copy_record",
    "path_below",
    "record_text",
    "restores_folder",
    "restores_record",
    "served_path",
    "start_line",
    "write_record",
]


def copy_record(source: Path, target: Path) -> None:
    """Copy the record of a data directory or backup to another one, if it exists. Raises OSError."""
    if has_folder_record(source):
        write_file(target / FOLDER_RECORD, (source / FOLDER_RECORD).read_bytes())


def record_text(directory: Path) -> str:
    """The content of the record, or an empty text if the store serves no folder. Raises OSError."""
    return (
        (directory / FOLDER_RECORD).read_text(errors="replace") or "{}"
        if has_folder_record(directory)
        else ""
    )


def served_path(settings: Settings) -> Path | None:
    """The served folder, or ``None`` with another backend."""
    return None if (folder := configured_folder(settings)) is None else folder.path


def backup_line(directory: Path) -> str:
    """What ``backup`` says about the files. Empty if the store in ``directory`` serves no folder."""
    if not has_folder_record(directory):
        return ""
    folder = recorded_folder(directory)
    place = "the served folder" if folder is None else printable(str(folder.path))
    return f"This is only the metadata. The files in {place} are not in it: copy them with another program."


def restores_folder(backup: Path, settings: Settings, database: Path) -> bool:
    """Whether a backup is of a store that serves a folder. Raises CommandFailed if it does not fit here."""
    if has_folder_record(backup):
        _check_fits(str(backup), recorded_folder(backup), settings, database)
        return True
    if backup.joinpath("metadata.db").exists():
        _check_serves_none(str(backup), settings)
    return False


def restores_record(url: str, record: str, settings: Settings, database: Path) -> bool:
    """:func:`restores_folder` for a backup at a URL, which has the text of the record or an empty one."""
    if record:
        _check_fits(url, folder_in(record.encode()), settings, database)
    else:
        _check_serves_none(url, settings)
    return bool(record)


def write_record(directory: Path, record: str) -> None:
    """Raises OSError."""
    write_file(directory / FOLDER_RECORD, record.encode())


def _check_serves_none(backup: str, settings: Settings) -> None:
    if settings.storage.backend == FILES:
        raise CommandFailed(
            f"{backup}: is not the backup of a store that serves a folder: restore it into a new "
            "directory, with its own configuration"
        )


def _check_fits(backup: str, recorded: ServedFolder | None, settings: Settings, database: Path) -> None:
    if (backend := settings.storage.backend) != FILES and "storage.backend" in settings.sources:
        raise CommandFailed(
            f"{backup}: is the backup of a store that serves a folder: restore it without storage.backend: "
            f"{backend}"
        )
    if folder := configured_folder(settings) or recorded:
        check_places(settings, database, folder)


def start_line(directory: Path, settings: Settings) -> str:
    """What ``restore`` says about the start of the store in ``directory``."""
    command = serve_command(directory, configured_folder(settings) or recorded_folder(directory))
    return f"The backup has no files. Mount their folder, then start the server: `{printable(command)}`"
