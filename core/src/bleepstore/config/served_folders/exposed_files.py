"""Refuses a served folder whose clients could read a secret of the server, or change a file that it uses."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from bleepstore.config.built_in_engine import is_trial
from bleepstore.config.data_directory import FILES
from bleepstore.config.loader import FILES as DEFAULT_FILES
from bleepstore.config.served_folders.served_folder import (
    ServedFolder,
    configured_folder,
    path_below,
    serve_command,
)
from bleepstore.config.served_folders.server_files import (
    ServerFile,
    code_files,
    further_files,
    is_importable,
    named_files,
)
from bleepstore.monitoring.exclusion_advice import pattern_for
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.settings import ConfigError, Settings

MOUNTS = Path("/proc/self/mountinfo")
MAX_STEPS = 100
"""More links than this on one path are a loop."""
DATA = "the data directory"


class Exposure(NamedTuple):
    """A way by which clients reach a file of the server."""

    file: ServerFile
    how: str
    """The words between the file and the served folder, in the message."""
    names: tuple[str, ...] = ()
    """The path in the served folder. Excluding any of these names is a remedy."""
    package: Path | None = None
    """The served folder or a parent of it, if Python could import it. Renaming it is a remedy."""


def check_places(settings: Settings, database: Path, folder: ServedFolder) -> None:
    """Check that clients cannot read the store or its configuration. Raises ConfigError.

    Commands run only this check.
    """
    _check(settings, database, folder, ())


def check_start(
    settings: Settings,
    database: Path,
    searched: Sequence[Path] = (),
    environ: Mapping[str, str] | None = None,
) -> None:
    """Check that this process can safely serve the folder. Raises ConfigError.

    ``searched``: the files that the next start would read if they existed. ``environ``: further variables.
    """
    folder = configured_folder(settings)
    if folder is None:
        return
    if is_trial(database):
        folder = folder._replace(read_only=True)
    files = _files_of_start(settings, database.parent, folder, searched, environ or {})
    _check(settings, database, folder, files, is_start=True)


def names_to_exclude(
    settings: Settings, directory: Path, folder: ServedFolder, stores: Iterable[Path] = ()
) -> list[str]:
    """The names that a start with this data directory must exclude. ``stores``: earlier data directories."""
    searched = () if settings.server.configuration_file else map(Path, DEFAULT_FILES)
    files = [*_files_of_start(settings, directory, folder, searched, os.environ)]
    for store in (directory, *stores):
        files += (ServerFile(DATA, store, "place", is_secret=True), *named_files(settings, store))
    reach = Reach(settings, folder, is_start=True)
    return _hiding(exposure for file in files for exposure in reach.exposures(file) if exposure.names)


def _files_of_start(
    settings: Settings,
    directory: Path,
    folder: ServedFolder,
    searched: Iterable[Path],
    environ: Mapping[str, str],
) -> Iterable[ServerFile]:
    return chain(
        further_files(settings, directory, environ),
        (ServerFile("a file that the server looks for at startup", path) for path in searched),
        () if folder.read_only else code_files(),
    )


def _check(
    settings: Settings,
    database: Path,
    folder: ServedFolder,
    further: Iterable[ServerFile],
    *,
    is_start: bool = False,
) -> None:
    directory = database.parent
    outside = Path(os.path.realpath(f"{os.path.realpath(folder.path)}-state"))
    elsewhere = f"choose a data directory outside it, as in `{serve_command(outside, folder)}`"
    inner = path_below(folder.path, directory)
    if inner is not None:
        relation = "is inside" if inner else "is also"
        raise ConfigError(f"{folder.path}: the folder to serve {relation} the data directory: {elsewhere}")
    store = (
        ServerFile(DATA, directory, "place", is_secret=True),
        ServerFile(DATA, database, is_secret=True),
        ServerFile(DATA, Path(f"{os.path.realpath(database)}-wal"), is_secret=True),
    )
    reach = Reach(settings, folder, is_start=is_start)
    files = chain(store, named_files(settings, directory), further)
    exposures = [exposure for file in files for exposure in reach.exposures(file)]
    if not exposures:
        return

    # First report an exposure that no excluded name can fix.
    not_excludable = [exposure for exposure in exposures if not exposure.names]
    file, how, names, package = (not_excludable or exposures)[0]
    risk = "read it" if file.is_secret else "change what the server reads or runs"
    text = f"{file.name}: {file.path.absolute()} {how}"
    remedy = "move it outside that folder" if names else "use a location that is separate from that folder"
    if file.name == DATA:
        text = f"{directory}: {DATA} {how.replace('is in a bucket of', 'is inside')}"
        remedy = elsewhere
    remedies = [remedy]
    if package is not None:
        remedies.insert(0, _how_to_rename(package))
    if not any(exposure.file.is_secret for exposure in exposures):
        remedies.append("serve the folder with --read-only")
    if names:
        remedies.append(_how_to_exclude(reach.excluded, exposures))
    raise ConfigError(
        f"{text} the served folder {folder.path}, where clients could {risk}: {', or '.join(remedies)}"
    )


def _how_to_rename(package: Path) -> str:
    name = f"my-{package.name}"
    if is_importable(name):  # because of its ending
        name = f"{package.name}-files"
    while os.path.lexists(package.with_name(name)):
        name += "-files"
    return f"rename the folder {package} to {name}, which Python does not import"


def _hiding(exposures: Iterable[Exposure]) -> list[str]:
    """The entries of the setting that hide all these files."""
    chosen: list[str] = []
    for exposure in exposures:
        if not any(name in chosen for name in exposure.names):
            chosen.append(exposure.names[-1])
    return [pattern_for(name) for name in chosen]


def _how_to_exclude(excluded: Sequence[str], exposures: Iterable[Exposure]) -> str:
    """One value of the setting that hides all these files, and keeps its present entries."""
    chosen = _hiding(exposures)
    entries = [*excluded, *chosen]
    listed = json.dumps(entries, ensure_ascii=False)
    is_plain = all(re.fullmatch(r"[^\s,\[]([^,]*[^\s,])?", entry) for entry in entries)
    value = shlex.quote(",".join(entries) if is_plain else listed)
    return (
        f"exclude {'this name' if len(chosen) == 1 else 'these names'} with "
        f"`{shlex.join(f'--exclude={name}' for name in chosen)}`, "
        f"`storage.files.exclude: {listed}` or `BLEEPSTORE_STORAGE_FILES_EXCLUDE={value}`"
    )


class Reach:
    """Finds out whether clients can reach a path, which need not exist."""

    def __init__(self, settings: Settings, folder: ServedFolder, *, is_start: bool) -> None:
        self._folder = folder
        self.excluded = folder.exclude
        section = settings.sections.get(f"storage.{FILES}")
        self._is_excluded = getattr(section, "is_excluded", lambda _: False)  # a restore has no section
        self._is_written = is_start and not folder.read_only
        self._mounts = _mounts() if is_start else {}
        self._below: dict[Path, tuple[str, ...] | None] = {}
        self._root: os.stat_result | None = None
        with contextlib.suppress(OSError):  # a restore does not need the folder
            self._root = folder.path.stat()

    def exposures(self, file: ServerFile) -> Iterator[Exposure]:
        """The ways in which clients can read a secret file, or change any file of the server."""
        if not (file.is_secret or self._is_written):
            return
        try:
            *passed, end = _steps(file.path.absolute())
        except FileNotFoundError:  # the current folder was removed
            return
        for names in self._names(end):
            if not names and file.shape in ("folder", "tree", "modules"):
                yield Exposure(file, "is also")
            elif self._is_served(names, file, is_folder=file.shape != "file"):
                yield Exposure(file, "is in a bucket of", names)
        if not self._is_written:
            return

        # Clients can also change what the server reads through a step of its path, or inside its folder.
        changed = file._replace(is_secret=False)
        for step in passed:
            for names in self._names(step):
                is_link = os.path.islink(step)  # noqa: PTH114 - never raises
                if self._is_served(names, changed, is_folder=not is_link):
                    yield Exposure(changed, f"leads through {step} in a bucket of", names)
        inner = path_below(self._folder.path, end) if file.shape in ("tree", "modules") else None
        if inner and file.shape == "tree":
            yield Exposure(changed, "contains")
        elif inner and is_importable(inner[0]):
            yield Exposure(changed, "contains", package=end / inner[0])

    def _is_served(self, names: tuple[str, ...], file: ServerFile, *, is_folder: bool) -> bool:
        is_excluded = any(name in self.excluded or self._is_excluded(name) for name in names)
        if not names or is_excluded:
            return False
        if self._folder.as_bucket:
            return True
        top = names[0]
        is_file_at_top = len(names) == 1 and not is_folder
        if top.startswith(".") or is_file_at_top:  # neither is in a bucket
            return False
        if file.is_secret or is_bucket_name(top):
            return True
        # The file system may ignore case, so only the listing has the real spelling.
        return is_bucket_name(top.lower()) and top not in os.listdir(self._folder.path)  # noqa: PTH208 - names

    def _names(self, path: Path) -> Iterator[tuple[str, ...]]:
        """The names that lead from the folder to a resolved path, also through bind mounts."""
        paths = [path]
        point = self._mount_of(path)
        if point is not None:
            device, root = self._mounts[point]
            inner = root / path.relative_to(point)
            for other_point, (other_device, other_root) in self._mounts.items():
                is_other_mount_of_device = other_device == device and other_point != point
                if is_other_mount_of_device and inner.is_relative_to(other_root):
                    alias = other_point / inner.relative_to(other_root)
                    if self._mount_of(alias) == other_point:  # otherwise a deeper mount covers it
                        paths.append(alias)
        return (names for names in map(self._names_below, paths) if names is not None)

    def _mount_of(self, path: Path) -> Path | None:
        return next((point for point in (path, *path.parents) if point in self._mounts), None)

    def _names_below(self, path: Path) -> tuple[str, ...] | None:
        if path not in self._below:
            outer = None if path == path.parent else self._names_below(path.parent)
            self._below[path] = None if outer is None else (*outer, path.name)
            with contextlib.suppress(OSError, ValueError):
                if self._root is not None and os.path.samestat(path.lstat(), self._root):
                    self._below[path] = ()
        return self._below[path]


def _steps(path: Path) -> list[Path]:
    """The links on an absolute path, the folders that it leaves by ``..``, and at last its resolved end."""
    steps = list[Path]()
    current = Path("/")
    pending = list(reversed(path.parts))
    while pending and len(steps) < MAX_STEPS:
        name = pending.pop()
        if name == "..":
            steps.append(current)
            current = current.parent
            continue
        try:
            pending += reversed((current / name).readlink().parts)
            steps.append(current / name)
        except (OSError, ValueError):
            current /= name
    return [*steps, current]


def _mounts() -> dict[Path, tuple[bytes, Path]]:
    """The device and its folder that each mount point shows (proc_pid_mountinfo(5)). Only Linux has them."""

    def path(field: bytes) -> Path:
        return Path(os.fsdecode(re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), field)))

    try:
        rows = [line.split(b" ") for line in MOUNTS.read_bytes().split(b"\n") if line]
    except OSError:
        return {}
    return {path(row[4]): (row[2], path(row[3])) for row in rows}
