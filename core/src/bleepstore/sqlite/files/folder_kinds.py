"""Recognizes a backup or a URL that a command was given in place of an ordinary folder."""

from __future__ import annotations

import os
import re
from pathlib import Path

from bleepstore.metadata._store_layout import BACKUP_MARKER
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.terminal import CommandFailed


def is_backup(folder: Path | None) -> bool:
    """Whether the folder is a plain backup. Commands that only read can open it like a data directory."""
    return folder is not None and os.path.lexists(folder / BACKUP_MARKER)


def _is_target(folder: str | Path) -> bool:
    return os.path.isfile(Path(folder, "owner", "store")) and os.path.lexists(Path(folder, "points"))  # noqa: PTH113 - Path.is_file can raise


def refuse_path_of_target(folder: str | Path | None) -> None:
    """Refuse the path of a folder with encrypted backups, which needs ``file://``. Raises CommandFailed."""
    if folder and _is_target(folder):
        raise CommandFailed(f"{folder}: holds encrypted backups: specify it as {file_uri(Path(folder))}")


def check_ordinary_folder(folder: str | Path, expected: str) -> None:
    """Refuse a URL, and a folder with encrypted backups. Raises CommandFailed.

    As a path, ``file:///mnt/usb`` is below the current folder, and not on that disk.
    """
    if re.match(r"[a-z][a-z0-9]+:/", str(folder)):  # a Path has lost the second slash
        raise CommandFailed(f"{folder}: is a URL: expected {expected}")
    if _is_target(folder):
        raise CommandFailed(f"{folder}: holds encrypted backups: expected {expected}")
