"""Remembers whether a start creates the store.

A new store may be a mistake, because a disk is not mounted or a path is wrong. A refused start removes it.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

from bleepstore.admin.readiness import FolderAdvice
from bleepstore.auth.users.key_file import INSIDE
from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.config.data_directory import (
    CLOUDS,
    FILES,
    VARIABLES,
    configured_files,
    has_folder_record,
    local_objects,
    store_paths,
)
from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.settings import ConfigError, Settings
from bleepstore.sqlite.system_files import content_of
from bleepstore.storage import StoreMismatch

NOT_FOREIGN = ("status", INSIDE, ".minio.sys", ".gitignore", ".gitkeep", ".keep")
"""Names that a data directory can have before its first start."""
IN_OBJECTS = ("blobs", "journal", "lock", "tmp")
MAX_ENTRIES = 1000


class NewStore:
    _database: Path | None = None
    """``None`` if it existed before the start."""
    _objects: Path | None = None

    @property
    def is_missing(self) -> bool:
        """Whether the database did not exist before the start."""
        return self._database is not None

    def note(self, at: str, section: Any) -> None:
        """Record the paths in an engine's section ``at``. Call it for each engine before they start.

        Raises ConfigError if the store would be created on a mount point whose disk is missing.
        """
        if at in ("metadata.sqlite", "metadata.raft"):
            path = getattr(section, "path", None)
            self._database = None if path is None or os.path.lexists(path) else path
        elif at == "storage.local":
            self._objects = getattr(section, "root_dir", None)
        if self._database is not None:
            from bleepstore.sqlite.mount_points import why_no_new_store

            if why := why_no_new_store(self._database.parent, self._objects):
                raise ConfigError(why)

    def discard(self, settings: Settings, error: BaseException) -> None:
        """Delete the store that a failed start has created. Call it after the engines have stopped.

        A backend other than the local one may have recorded the id of the store, and would refuse each new
        one. So its database stays, unless the backend has refused this id.
        """
        if self._database is not None and (self._objects is not None or isinstance(error, StoreMismatch)):
            built_in_engine().discard_new_store(self._database, self._objects, settings)


def with_recorded_exclusions(settings: Settings, database: Path | None, *, serves: bool) -> Settings:
    """The settings with the names that the store excludes from its served folder. Raises ConfigError."""
    if database is None or settings.storage.backend != FILES:
        return settings
    from bleepstore.config.served_folders.recorded_exclusions import for_command, for_server

    if serves:
        return for_server(settings, database.parent)
    return for_command(settings, database.parent)


def check_new_exclusions(settings: Settings, database: Path | None) -> None:
    """Check the spelling of the excluded names that this start would record. Raises ConfigError."""
    if database is not None and settings.storage.backend == FILES:
        from bleepstore.config.served_folders.recorded_exclusions import check_new_entries

        check_new_entries(settings, database.parent)


def check_served_folder(settings: Settings, database: Path | None) -> None:
    """Check that the folder of the settings or the store can be served in this way. Raises ConfigError."""
    if database is not None and (settings.storage.backend == FILES or has_folder_record(database.parent)):
        from bleepstore.config.served_folders.folder_layout import check_served_store

        check_served_store(settings, database)


def check_served_bucket(settings: Settings, database: Path | None) -> None:
    """Check the settings of a served cloud bucket before an engine changes the store. Raises ConfigError."""
    is_single = settings.metadata.engine == "sqlite"
    if is_single and settings.storage.backend not in CLOUDS:
        return
    from bleepstore.config.served_bucket import other_place_error, recorded_bucket
    from bleepstore.config.served_bucket_checks import check_bucket_settings

    check_bucket_settings(settings)
    if not is_single and database is not None and (recorded := recorded_bucket(Path(database))):
        raise other_place_error(Path(database).parent, recorded)


def add_folder_advice(services: Services) -> None:
    """Let the status print the command that serves the names at the top of a served folder."""
    if services.settings.storage.backend == FILES and services.directory is not None:
        from bleepstore.config.served_folders.folder_layout import unserved_remedy

        find = partial(unserved_remedy, services.settings, services.directory)
        services.shared[FolderAdvice] = FolderAdvice(find)


def other_files_warnings(settings: Settings, database: Path) -> Iterator[str]:
    """A hint if the data directory of a new local store has files, because ``--files`` may be missing."""
    if (objects := local_objects(settings)) is None or settings.metadata.engine != "sqlite":
        return
    directory = Path(os.path.realpath(database.parent))
    names = list[str]()
    named = [Path(path) for name, path in configured_files(settings, None).items() if name != VARIABLES]
    own: list[Path | str | None] = [
        settings.server.configuration_file,
        objects,
        *store_paths(settings),
        *named,
    ]
    places = [Path(os.path.realpath(path)) for path in own if path]
    for path in _entries(directory):
        if path.name in NOT_FOREIGN or path.name.startswith(database.name):
            continue
        is_folder = os.path.isdir(path)  # noqa: PTH112 - Path.is_dir can raise
        if not any(place.is_relative_to(path) for place in places) and (not is_folder or _entries(path)):
            names.append(path.name + "/" * is_folder)
    names += (
        f"{path.name}/" for path in (objects, directory / "status") if _has_foreign_file(path, directory)
    )
    if names and (no_folders := system.not_on_windows("served folders")):
        yield f"{directory} contains other files, which this new store does not serve. {no_folders}"
    elif names:
        from bleepstore.config.served_folders.folder_layout import missing_files_hint

        yield missing_files_hint(settings, directory, names)


def _has_foreign_file(folder: Path, directory: Path) -> bool:
    """Whether a folder that the store will use in its data directory already is one of the user's."""
    if Path(os.path.realpath(folder)).parent != directory or os.path.lexists(folder / "store-id"):
        return False
    return any(
        path.name not in (*NOT_FOREIGN, *IN_OBJECTS) and path.suffix != ".json" for path in _entries(folder)
    )


def _entries(folder: Path) -> list[Path]:
    with contextlib.suppress(OSError):
        return [*islice(content_of(folder), MAX_ENTRIES)]
    return []
