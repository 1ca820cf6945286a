"""Keeps a single server from replacing a lost store with an empty one.

Clients would take the empty store for the truth, and ``sync --delete`` would delete their last copy. Three
things outlast a data directory and show that it had a store: the users' key file next to it, the backups, and
the marker in a served folder.
"""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from bleepstore.auth.users.key_file import key_file_next_to
from bleepstore.config.data_directory import FILES, STORE_ID, database_path, local_objects, values_in
from bleepstore.settings import ConfigError, Settings

_FOLDER_LOSS = (
    "The files are kept, but the empty store has no users, policies, tags, ACLs, bucket settings or excluded "
    "names: pass each --exclude again"
)


def check_not_lost(settings: Settings) -> None:
    """Raise ConfigError if a start or a command would create a store in the place of a lost one.

    If the store is missing, this waits for the target of the backups.
    """
    # A new node of a cluster has the key file and the target of the others, and gets the store from them.
    is_exempt = settings.metadata.engine != "sqlite" or settings.server.for_tests
    database = database_path(settings)
    if is_exempt or database is None or _has_store(settings, database):
        return

    key_file = _leftover_key_file(settings, database.parent)
    marker = _leftover_marker(settings)
    backup = None
    if url := getattr(settings.sections.get("backup"), "to", ""):
        from bleepstore.backups.target_probe import saved_store

        backup = saved_store(settings, url)

    # Another worker may have created the store in the meantime, and then these files or its first backup.
    if (key_file or marker or backup) and not _has_store(settings, database):
        from bleepstore.monitoring.printed_commands import PrintedCommands

        text = _refusal(database.parent.absolute(), key_file, marker, backup, url)
        if settings.storage.backend == FILES:
            text += f". {_FOLDER_LOSS}"
        raise ConfigError(PrintedCommands.of(settings).complete(text))


def _has_store(settings: Settings, database: Path) -> bool:
    objects = local_objects(settings)
    if objects is not None and os.path.lexists(objects / STORE_ID):
        return True  # without its database, the backend refuses the start and advises a salvage
    try:
        return database.stat().st_size > 0
    except FileNotFoundError:
        return False
    except OSError:
        return True  # the engine reports the error


def _leftover_key_file(settings: Settings, directory: Path) -> Path | None:
    """The default key file of users, if it exists. Only a server with a store creates it."""
    default = key_file_next_to(directory)
    if default is None or not os.path.lexists(default):
        return None

    real_path = os.path.realpath(default)
    named_by = {name for name, path in values_in("", settings, Path) if os.path.realpath(path) == real_path}
    is_other_key = bool(named_by - {"auth.key_file"})  # such as a root key that has this name by chance
    is_unused = settings.auth.key_file is not None and not named_by
    return None if is_other_key or is_unused else default


def _leftover_marker(settings: Settings) -> Path | None:
    """The directory with the marker of another store, in a folder that this store would write to."""
    if settings.storage.backend != FILES:
        return None
    from bleepstore.config.served_folders.folder_layout import store_marker
    from bleepstore.config.served_folders.served_folder import configured_folder

    folder = configured_folder(settings)
    return None if folder is None or folder.read_only else store_marker(folder.path)


def _refusal(
    directory: Path, key_file: Path | None, marker: Path | None, backup: str | None, url: str
) -> str:
    evidence = []
    steps = []
    if key_file is not None:
        evidence.append(f"the key file {key_file} belongs to an earlier store")
        steps.append(f"move {key_file} away")
    if marker is not None:
        evidence.append(f"another store has served the folder {marker.parent}")
        steps.append(f"run `rm -r {shlex.quote(str(marker))}`")
    if backup is not None:
        evidence.append(f"{url} holds the backups of another store")
        steps.append("choose another backup.to")

    # PrintedCommands would replace the word BACKUP with backup.to, which has no backup in this case.
    source = backup or ("OTHER_BACKUP" if url else "BACKUP")
    restore = f"`bleepstore restore DIR {shlex.quote(source)}`"
    if backup is None:
        restore += f", where {source} is the folder or URL of its backup"
    if backup is None and url:
        restore += f" ({url} has no backups or cannot be reached)"
    sharing = "" if marker is None else " If it still serves the folder, add --read-only."
    return (
        f"{directory}: refusing to create an empty store, because {' and '.join(evidence)}. If that store is "
        f"elsewhere, mount its disk or correct the path.{sharing} If it is lost, run {restore}. "
        f"To start with an empty store, {' and '.join(steps)}"
    )
