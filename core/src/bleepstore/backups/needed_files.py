"""Finds the files that a store needs and that are not in its backup, such as keys and the configuration."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from bleepstore.auth.users.key_file import INSIDE, KeyFile
from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.config.data_directory import CONFIGURED_FILES, VARIABLES, configured_files
from bleepstore.settings import Settings

KEY_FILE = "auth.key_file"
KEY_FILE_INSIDE = INSIDE
"""Name of a key file in the data directory, which every command finds without a setting."""


def needed_files(
    directory: Path, settings: Settings, configuration: Path | None, database: Path
) -> dict[str, str]:
    """Paths by the names of their settings, for the store in ``directory``. Raises sqlite3.Error.

    ``settings`` and ``configuration`` come from the command, which often has only the data directory. So the
    list that the server wrote at its last start has priority. ``database``: the copy in the backup.
    """
    files = configured_files(settings, configuration)
    with contextlib.suppress(OSError, ValueError, TypeError):
        files.update(json.loads((directory / CONFIGURED_FILES).read_bytes()))
    if built_in_engine().source_keys(database):
        files.setdefault(KEY_FILE, str(KeyFile(None, directory).path))
    else:
        files.pop(KEY_FILE, None)  # it is created with the first user
    return files


def has_keys_of_users(key_file: Path, database: Path) -> bool:
    """Whether a file has all keys that the users of a database need. Raises sqlite3.Error."""
    return built_in_engine().source_keys(database) <= KeyFile(key_file).names()


def files_to_save(files: Mapping[str, str]) -> Iterator[str]:
    """The lines that ``backup`` prints about :func:`needed_files`."""
    if files:
        yield "Required, but not in the backup. Keep copies in another safe place:"
        yield from (_line(name, path) for name, path in files.items())


def files_to_bring_back(
    files: Mapping[str, str], database: Path, directory: Path, settings: Settings
) -> Iterator[str]:
    """The lines that ``restore`` prints for the new store in ``directory``. Raises sqlite3.Error."""
    lines = {name: _line(name, path) for name, path in files.items()}
    key_file = KeyFile(settings.auth.key_file, directory)
    if not built_in_engine().source_keys(database) <= key_file.names():
        saved = files.get(KEY_FILE, "the old server's key file")
        places = [key_file.path]
        if Path(saved).name == INSIDE and settings.auth.key_file is None:  # a container has no other place
            places.append(directory.absolute() / INSIDE)
        shown = " or ".join(dict.fromkeys(map(str, places)))
        lines[KEY_FILE] = (
            f"  {KEY_FILE}: {saved}. Users cannot authenticate until you copy it to {shown} or point this "
            "setting to it"
        )
    elif KEY_FILE in files:
        lines[KEY_FILE] = _line(KEY_FILE, str(key_file.path))
    if lines:
        yield "Required, but not in the backup:"
        yield from lines.values()


def _line(name: str, path: str) -> str:
    is_missing = name != VARIABLES and not os.path.exists(path)  # noqa: PTH110 - Path.exists can raise
    purpose = ", for the backups at a URL" if name == "backup.key_file" else ""
    return f"  {name}: {path}{' (not found on this machine)' if is_missing else ''}{purpose}"
