"""Advice for a configuration that still leads to the old store after a restore or a salvage.

A server with such a configuration serves the old store, refuses to start, or creates an empty store.
"""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.cli.options import configuration
from bleepstore.config.data_directory import (
    RAFT_PATH,
    ROOT_DIR,
    SQLITE_PATH,
    database_path,
    in_directory,
    local_objects,
)
from bleepstore.monitoring.backup_targets import REPLACEMENT
from bleepstore.settings import Settings
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import places_of, summary
from bleepstore_backup.settings import is_url

CLUSTER_STEPS = "docs/operate/backup.md#clusters"
DATA_DIR = "data_dir"
COMMAND_LINE = "command line"
"""The entry of ``Settings.sources`` for a value from an argument."""
PATHS = (SQLITE_PATH, RAFT_PATH, ROOT_DIR)
"""The settings that locate a part of a store. Each has priority over ``data_dir``."""


class OtherStore(CommandFailed):
    """The destination holds backups of another store. :func:`explaining_other_store` adds the remedy."""


def location_lines(config: Path | None, directory: Path) -> list[str]:
    """What to change so that the usual start serves the store in ``directory``."""
    directory = directory.absolute()
    changes: list[str] = []
    with contextlib.suppress(FileNotFoundError):  # the current directory may have been lost with the store
        # The settings of the command are of no use here, because its DIR has replaced their paths.
        settings = configuration(config, store=False, warn=False)[0].settings
        if _locates(settings, directory):
            return []
        changes = [*_changes(settings, directory)]

    danger = "or it will serve the old store or a new, empty one"
    if not changes:  # a backup does not record its data directory, so the store may be where it was
        return [
            f"If the server had another data directory, point it to {directory}, {danger}:",
            f"  change {DATA_DIR} and the other paths of the store, or the directory in its command line",
        ]
    return [
        f"Point the server to {directory}, {danger}:",
        *changes,
        "  in its command line or service file: change the data directory, if it is given there",
    ]


def _locates(settings: Settings, directory: Path) -> bool:
    """Whether a server with these settings uses the store in ``directory``."""
    wanted = in_directory(directory)
    objects = local_objects(settings)
    has_objects = objects is None or _is_same(objects, wanted[ROOT_DIR])
    return has_objects and _is_same(database_path(settings), wanted[SQLITE_PATH])


def _changes(settings: Settings, directory: Path) -> Iterator[str]:
    """A line for each setting that names another place, with its file and line or its variable."""
    sources = settings.sources
    if settings.data_dir is not None and not _is_same(settings.data_dir, directory):
        yield f"  {sources[DATA_DIR]}: change {DATA_DIR} from {settings.data_dir} to {directory}"
    from_data_dir = {} if settings.data_dir is None else in_directory(settings.data_dir)
    for name, wanted in in_directory(directory).items():
        section, _, field = name.rpartition(".")
        value = getattr(settings.sections.get(section), field, None)
        is_derived = sources.get(name) == sources.get(DATA_DIR) and value == from_data_dir.get(name)
        # data_dir is the source of all paths, even of one whose plugin is not installed.
        is_unused = value is None or (name == ROOT_DIR and local_objects(settings) is None)
        if name in sources and not (is_derived or is_unused or _is_same(value, wanted)):
            yield f"  {sources[name]}: change {name} from {value} to {wanted}"


@contextlib.contextmanager
def explaining_other_store(settings: Settings, place: str) -> Iterator[None]:
    """Add the remedy to the refusal of a backup to ``place``. Raises CommandFailed, sqlite3.Error."""
    try:
        yield
    except OtherStore as error:
        raise CommandFailed(f"{error}{_remedy(settings, place)}") from None


def _remedy(settings: Settings, place: str) -> str:
    database, _ = places_of(settings)
    directory = database.parent.absolute()
    is_empty = not summary(database).objects
    was_saved = any(run.place == place and run.number for run in recorded_runs(directory))
    # Clients may have written to a replacement before the operator noticed it.
    may_be_replacement = is_empty or (is_url(place) and not was_saved)

    other_place = f"another {'prefix' if is_url(place) else 'folder'}"
    switch = f"If you have restored that store, {_how_to_switch(settings)}, and restart the server"
    is_node = settings.metadata.engine != "sqlite"
    if not may_be_replacement:
        advice = f"To return to that store, see {CLUSTER_STEPS}" if is_node else switch
        return f": use {other_place}. {advice}"

    steps = f"To restore the lost store, run `bleepstore restore NEW {shlex.quote(place)}`. {switch}"
    if is_node:
        steps = _cluster_steps(settings, place)
    emptiness = f", and this store in {directory} is empty" if is_empty else ""
    return (
        f"{emptiness}. {REPLACEMENT} {steps}. Back up to {other_place} only if this store is meant to be new"
    )


def _cluster_steps(settings: Settings, place: str) -> str:
    """A restored node refuses the log of the new cluster, so all nodes must begin again."""
    has_database = "cluster.dsn" in settings.sources
    new_log = "Set cluster.dsn to a new, empty database on all nodes. " if has_database else ""
    return (
        "To restore the lost cluster, stop all nodes, and move their data directories elsewhere. "
        f"On this node, run `bleepstore restore DIR {shlex.quote(place)}`. {new_log}"
        f"Start this node, and then the others. See {CLUSTER_STEPS}"
    )


def _how_to_switch(settings: Settings) -> str:
    sources = settings.sources
    given = {name: sources[name] for name in PATHS if sources.get(name, COMMAND_LINE) != COMMAND_LINE}
    if DATA_DIR in sources:
        own = {name: source for name, source in given.items() if source != sources[DATA_DIR]}
        given = {DATA_DIR: sources[DATA_DIR], **own}
    if not given:
        return f"change {DATA_DIR}, or the directory in its command line, to the restored directory"
    values = {DATA_DIR: Path("NEW"), **in_directory("NEW")}
    changes = tuple(f"{name} ({source}) to {values[name]}" for name, source in given.items())
    return f"change {_in_words(changes)}, where NEW is the absolute path of the restored directory"


def _in_words(names: tuple[str, ...]) -> str:
    return " and ".join(filter(None, (", ".join(names[:-1]), names[-1])))


def _is_same(path: Path | None, other: Path) -> bool:
    return path is not None and os.path.realpath(path) == os.path.realpath(other)
