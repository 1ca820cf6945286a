"""Finds the files of a store.

A data directory contains the database ``metadata.db`` and the folder ``objects``. ``bleepstore serve DIR``
and ``create_app(settings, data="DIR")`` use it. If only the database or only the folder is configured, the
other one is searched near it. For a new store, the database is then created in ``storage.local.root_dir``, or
the folder next to the database.

A node of a cluster without ``metadata.raft.path`` uses ``metadata.sqlite.path``, so a single server becomes a
cluster by a change of the engine alone. Nodes that releases up to 0.6 created have their database in the
data directory or next to the objects, whatever that setting says, and keep it there.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass, replace
from pathlib import Path
from typing import Any, TypeVar

from bleepstore.config.environment import FILE, SECRETS, variable_file
from bleepstore.config.minio_volumes import SYSTEM_FOLDERS, has_plain_files, how_to_import, is_volume
from bleepstore.interprocess import system
from bleepstore.optional.parts import PARTS
from bleepstore.secret import Secret
from bleepstore.settings import ConfigError, Settings

log = logging.getLogger("bleepstore")
_T = TypeVar("_T")

DATABASE = "metadata.db"
OBJECTS = "objects"
SQLITE_PATH = "metadata.sqlite.path"
RAFT_PATH = "metadata.raft.path"
ROOT_DIR = "storage.local.root_dir"
STORE_ID = "store-id"
"""A file that ``storage.local`` creates in its ``root_dir`` at the first start."""
CONFIGURED_FILES = Path("status", "configured-files.json")
"""This file, next to the database, has the last server's :func:`configured_files` for ``backup``."""
VARIABLES = "environment variables"
SECRET_FILES = frozenset({"client_key", "key", "key_file", "root_key_file", "secret_key_file", "token_file"})
"""Names of the settings, in any section, whose files contain secrets."""
FILES = "files"
"""The storage backend that serves a folder."""
CLOUDS = {"aws": ("s3", "bucket"), "gcp": ("gs", "bucket"), "azure": ("az", "container")}
"""Our cloud backends, each with the scheme of its URLs and the setting for their host."""
FOLDER_RECORD = "served-folders.json"
"""The backend of a served folder records the folder in this file, next to the database."""


def in_directory(directory: Path | str) -> dict[str, Path]:
    """The settings for a data directory."""
    return {
        SQLITE_PATH: Path(directory) / DATABASE,
        RAFT_PATH: Path(directory) / DATABASE,
        ROOT_DIR: Path(directory) / OBJECTS,
    }


USUAL = in_directory("bleepstore-data")
"""The default locations."""


def _pairs(settings: Settings) -> tuple[tuple[str, str], ...]:
    """The settings of both locations, each with the other one. Empty unless the store is local."""
    database = f"metadata.{settings.metadata.engine}.path"
    if settings.storage.backend != "local" or database not in USUAL:
        return ()
    return (database, ROOT_DIR), (ROOT_DIR, database)


def _value(settings: Settings, setting: str) -> Path | None:
    at, _, name = setting.rpartition(".")
    return getattr(settings.sections.get(at), name, None)


def database_path(settings: Settings) -> Path | None:
    """The path of the database, or ``None`` if the metadata engine has no file."""
    return _value(settings, f"metadata.{settings.metadata.engine}.path")


def is_located(settings: Settings) -> bool:
    """Whether the configuration or the command line says where the store is."""
    return any(name in settings.sources for name in USUAL)


def _places_near(other: Path, setting: str) -> list[Path]:
    """The possible locations for a setting, given that of the other one. A new store uses the first."""
    if setting == ROOT_DIR:
        return [other.parent / OBJECTS, USUAL[setting]]
    return [other / DATABASE, other.parent / DATABASE, USUAL[setting]]


def _found_by(other: Path, setting: str) -> Path:
    """The location for a setting, near that of the other one. Raises ConfigError if several exist."""
    places = _places_near(other, setting)
    return _only_one([place for place in places if _exists(place)], setting) or places[0]


def _only_one(places: Sequence[Path], setting: str) -> Path | None:
    """The one place in a list, if it has any. Raises ConfigError if it has different ones."""
    distinct = {os.path.realpath(place): place for place in places}
    if len(distinct) > 1:
        raise ConfigError(f"{setting}: found {' and '.join(distinct)}: set it to the correct one")
    return next(iter(distinct.values()), None)


def _exists(place: Path) -> bool:
    return os.path.exists(place)  # noqa: PTH110 - Path.exists raises PermissionError


def is_node_database(database: Path) -> bool:
    return _exists(database.with_name(f"{database.name}-node"))


def left_cluster_path(database: Path) -> Path:
    """The file by which a start finds its data after ``cluster leave`` has deleted the node's identity."""
    return database.with_name(f"{database.name}-left")


def _with_path(settings: Settings, setting: str, path: Path) -> Settings:
    at, _, name = setting.rpartition(".")
    if at not in settings.sections:  # its plugin is not installed
        return settings
    section = replace(settings.sections[at], **{name: path})
    return replace(settings, sections={**settings.sections, at: section})


def locate(settings: Settings) -> Settings:
    """Fill in the locations that follow from the configured ones. Raises ConfigError if several exist."""
    if (sqlite_path := _sqlite_path_of_node(settings)) is not None:
        return _locate_node(settings, sqlite_path)
    for setting, other in _pairs(settings):
        configured = _value(settings, other) if other in settings.sources else None
        if configured is not None and setting not in settings.sources:
            return _with_path(settings, setting, _found_by(configured, setting))
    return settings


def _sqlite_path_of_node(settings: Settings) -> Path | None:
    """The value of ``metadata.sqlite.path``, if a node has no other path for its database."""
    is_node = settings.metadata.engine == "raft"
    if is_node and SQLITE_PATH in settings.sources and RAFT_PATH not in settings.sources:
        return _value(settings, SQLITE_PATH)
    return None


def _locate_node(settings: Settings, sqlite_path: Path) -> Settings:
    """Set a node's paths from ``metadata.sqlite.path``. Raises ConfigError if several stores match."""
    earlier = _database_of_earlier_node(settings, sqlite_path)
    if earlier is not None:
        # Its objects are in the configured or the default folder, wherever metadata.sqlite.path is.
        return _with_path(settings, RAFT_PATH, earlier)
    settings = _with_path(settings, RAFT_PATH, sqlite_path)
    if settings.storage.backend == "local" and ROOT_DIR not in settings.sources:
        return _with_path(settings, ROOT_DIR, _found_by(sqlite_path, ROOT_DIR))
    return settings


def _database_of_earlier_node(settings: Settings, sqlite_path: Path) -> Path | None:
    """The database of a node in a place where release 0.6 has created it. Raises ConfigError for several."""
    objects = local_objects(settings)
    if settings.data_dir is not None:
        places = [settings.data_dir / DATABASE]
    elif objects is not None and ROOT_DIR in settings.sources:
        places = _places_near(objects, RAFT_PATH)
    else:
        places = [USUAL[RAFT_PATH]]
    # The store of a single server has no identity, and must not become a part of the cluster by accident.
    nodes = [place for place in places if is_node_database(place) or _exists(left_cluster_path(place))]
    if _exists(sqlite_path):
        # A refused start can leave an identity without a database. That must not hide a store.
        nodes = [place for place in nodes if _exists(place)]
    return _only_one(nodes, RAFT_PATH)


def location_warnings(settings: Settings) -> Iterator[str]:
    """A warning if a node has its database elsewhere than at ``metadata.sqlite.path``."""
    sqlite_path = _sqlite_path_of_node(settings)
    database = database_path(settings)
    if sqlite_path is None or database is None:
        return
    if os.path.realpath(database) != os.path.realpath(sqlite_path):
        yield (
            f"{SQLITE_PATH}: is not used, because this node already has the database {database.absolute()}; "
            f"set {RAFT_PATH} to that file"
        )


def placed(settings: Settings, at: str, shape: type | None, data: Path | str | None) -> Any:
    """The section ``at`` of an engine, with its files in ``data``; ``None`` for an engine without settings.

    Without ``data`` and configuration, the files are in ``bleepstore-data`` below the current folder, and a
    warning names them. Raises ConfigError if the objects exist, but not their database.
    """
    section = settings.sections.get(at)
    places = {}
    if data is None and section is None:
        data = settings.data_dir
    if data is not None:
        places = in_directory(data)
    elif section is None:
        others = {setting: _value(settings, other) for setting, other in _pairs(settings)}
        places = {
            setting: _found_by(other, setting) for setting, other in others.items() if other is not None
        }
    given = {name.removeprefix(f"{at}."): path for name, path in places.items() if name.startswith(f"{at}.")}
    if section is not None:
        section = replace(section, **given) if given else section
    elif shape is not None:
        section = shape(**given)
        if not given:
            _warn_of_default(section, at)
    if at == "metadata.sqlite" and section is not None:
        _check_present(section.path)
    if data is not None and at.startswith("metadata.") and not _exists(Path(data) / DATABASE):
        _check_not_minio(Path(data))
    return section


def has_folder_record(directory: Path) -> bool:
    """Whether a data directory or a backup is of a store that serves a folder."""
    return os.path.lexists(directory / FOLDER_RECORD)


def check_engines(settings: Settings) -> None:
    """On Windows, refuse an engine or a backend that does not run there. Raises ConfigError."""
    if settings.metadata.engine == "raft" and (reason := PARTS["raft"].left_out):
        raise ConfigError(reason)
    if settings.storage.backend == FILES and (reason := system.not_on_windows("served folders")):
        raise ConfigError(reason)


def check_system(settings: Settings, data: Path | str | None = None) -> None:
    """On Windows, refuse settings or a store that need a missing part. Raises ConfigError.

    This only reads. ``data``: a data directory that replaces the paths of the settings.
    """
    if not (no_clusters := PARTS["raft"].left_out):
        return
    check_engines(settings)
    places = in_directory(data) if data else in_directory(settings.data_dir) if settings.data_dir else USUAL
    database = (not data and database_path(settings)) or places[SQLITE_PATH]
    objects = (not data and local_objects(settings)) or places[ROOT_DIR]
    if is_node_database(database):
        raise ConfigError(no_clusters)
    if has_folder_record(database.parent):
        raise ConfigError(system.not_on_windows("served folders"))
    with contextlib.suppress(OSError, ValueError, TypeError, LookupError):  # the backend reports damage
        if len(json.loads((objects / "disks.json").read_bytes())["disks"]) > 1:
            remedy = "open this store on Linux, macOS or WSL, or restore a backup of it"
            raise ConfigError(system.not_on_windows("stores with several disks", remedy))


def _warn_of_default(section: Any, at: str) -> None:
    """Log where the data is, if the application was created without a data directory."""
    for item in fields(section):
        value = getattr(section, item.name)
        if isinstance(value, Path) and not value.is_absolute():
            log.warning(
                '%s.%s: the data is in %s; to use another folder, call create_app(settings, data="DIR")',
                at,
                item.name,
                value.absolute(),
            )


def _check_present(database: Path) -> None:
    """Refuse objects without their database, because a start would create an empty one."""
    if _exists(database.parent / STORE_ID) and not _exists(database):
        raise ConfigError(
            f"metadata.sqlite.path: {database.parent} has objects but no {database.name}: set it to the "
            "database for these objects"
        )


def missing_database(settings: Settings) -> Path | None:
    """The path of the database, if the store does not exist yet.

    Raises ConfigError if the store would be created among the files of MinIO, or on a missing disk.
    """
    database = database_path(settings)
    if database is None or _exists(database):
        return None
    _check_not_minio(database.parent, local_objects(settings))
    from bleepstore.sqlite.mount_points import why_no_new_store

    if why := why_no_new_store(database.parent, local_objects(settings)):
        raise ConfigError(why)
    return database


def check_not_shared(settings: Settings) -> None:
    """Refuse a store that is next to MinIO's system folder. Raises ConfigError."""
    database = database_path(settings)
    if database is not None and any(_exists(database.parent / name) for name in SYSTEM_FOLDERS):
        _check_not_minio(database.parent)


def check_writable(settings: Settings) -> None:
    """Check that this user may write the store. Raises ConfigError with the remedy.

    The engines report all other errors, such as a file system that is read-only.
    """
    database = database_path(settings)
    if database is None or not system.HAS_USER_IDS:
        return
    directory = database.parent.absolute()
    nearest = next(folder for folder in (directory, *directory.parents) if _exists(folder))
    for path in filter(None, (nearest, database, local_objects(settings))):
        if not _exists(path) or os.access(path, os.W_OK, effective_ids=True):
            continue
        if os.statvfs(path).f_flag & os.ST_RDONLY:
            return
        user = f"{os.getuid()}:{os.getgid()}"
        status = path.stat()
        quoted = shlex.quote(str(directory))
        if nearest != directory:
            remedy = f"run `mkdir -p {quoted} && chown {user} {quoted}`"
        elif status.st_uid == os.getuid():
            remedy = f"run `chmod -R u+rwX {shlex.quote(str(path))}`"
        else:
            target = quoted if path.absolute().is_relative_to(directory) else shlex.quote(str(path))
            remedy = (
                f"run `chown -R {user} {target}` (for a container: on the host directory), or run the server "
                f'as the owner, in a compose file with `user: "{status.st_uid}:{status.st_gid}"`'
            )
        raise ConfigError(f"{path}: Permission denied for the user {user}: {remedy}")


def local_objects(settings: Settings) -> Path | None:
    """The folder of the local backend; ``None`` with another backend."""
    return _value(settings, ROOT_DIR) if settings.storage.backend == "local" else None


def store_folders(settings: Settings) -> list[Path]:
    """The folders of the database and of the local backend, as far as the store has them."""
    database = database_path(settings)
    return list(filter(None, (database and database.parent, local_objects(settings))))


def store_paths(settings: Settings) -> list[Path]:
    """The paths in the settings of the selected metadata engine and storage backend."""
    names = (f"metadata.{settings.metadata.engine}", f"storage.{settings.storage.backend}")
    return [path for name in names for _, path in values_in("", settings.sections.get(name), Path)]


def configured_files(settings: Settings, configuration: Path | None) -> dict[str, str]:
    """The files that the settings come from or name, by setting or variable, except those of the store.

    The entry :data:`VARIABLES` has the names of the variables with settings. There are no other values.
    """
    files = {} if configuration is None else {"configuration": str(configuration.absolute())}
    for name, path in values_in("", settings, Path):
        if name not in (*USUAL, "data_dir") and not os.path.isdir(path):  # noqa: PTH112 - Path.is_dir can raise
            files[name] = str(path.absolute())
    variables = sorted({source for source in settings.sources.values() if source in os.environ})
    files |= {
        name: str(variable_file(os.environ[name]).absolute())
        for name in variables
        if name.endswith(FILE) and str(Path(os.environ[name]).absolute()) not in files.values()
    }
    return files | ({VARIABLES: ", ".join(variables)} if variables else {})


def secret_files(settings: Settings) -> dict[str, Path]:
    """The files with secrets that the settings name, by setting or variable, except Docker's secrets."""
    paths = values_in("", settings, Path)
    files = {name: path for name, path in paths if name.rpartition(".")[2] in SECRET_FILES}
    secrets = [f"{name}." for name, _ in values_in("", settings, Secret)]
    for name, source in settings.sources.items():
        is_from_file = source.endswith(FILE) and source in os.environ
        if is_from_file and any(secret.startswith(f"{name}.") for secret in secrets):
            files[source] = variable_file(os.environ[source])
    # Docker shows a secret only to the container, and gives it the mode 444.
    return {name: path.absolute() for name, path in files.items() if not path.is_relative_to(SECRETS)}


def values_in(name: str, value: Any, kind: type[_T]) -> Iterator[tuple[str, _T]]:
    """All values of one type in a part of the settings, each with its dotted name."""
    if isinstance(value, kind):
        yield name.removeprefix("."), value
    elif is_dataclass(value) and not isinstance(value, type):  # a target refers to the class of its section
        for item in fields(value):
            inner = name if item.metadata.get("internal") else f"{name}.{item.name}"
            yield from values_in(inner, getattr(value, item.name), kind)
    elif isinstance(value, Mapping | tuple):
        for key, entry in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from values_in(f"{name}.{key}", entry, kind)


def note_configured_files(settings: Settings, configuration: Path | None) -> None:
    """Write :data:`CONFIGURED_FILES`. Errors are ignored, because a server must start on a full disk."""
    database = database_path(settings)
    if database is None:
        return
    note = database.parent / CONFIGURED_FILES
    files = configured_files(settings, configuration)
    with contextlib.suppress(OSError):
        if not files:
            note.unlink()
            return
        note.parent.mkdir(mode=0o700, exist_ok=True)
        note.touch(mode=0o600)
        if note.read_bytes() != (content := json.dumps(files).encode()):
            note.write_bytes(content)


def _check_not_minio(*folders: Path | None) -> None:
    """Refuse to create a store in a MinIO volume, whose buckets would seem lost. Raises ConfigError."""
    for folder in filter(None, folders):
        if is_volume(folder):
            can_serve = not system.not_on_windows("served folders")
            as_files = f"; or serve its files with `bleepstore serve NEW --files {shlex.quote(str(folder))}`"
            raise ConfigError(
                f"{folder} is a MinIO data directory: use an empty directory NEW instead, and to copy the "
                f"objects, {how_to_import(folder)}{as_files * (can_serve and has_plain_files(folder))}"
            )
