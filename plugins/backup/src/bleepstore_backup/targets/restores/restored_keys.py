"""Writes the key files of a point. It takes no path from the point, and replaces no file."""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bleepstore.backups.needed_files import KEY_FILE, KEY_FILE_INSIDE
from bleepstore.interprocess import system
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import (
    LOCAL,
    LocalProvider,
    fingerprint_in,
    fingerprint_of,
)
from bleepstore.settings import Settings
from bleepstore.sqlite.key_rows import KeyRow
from bleepstore.sqlite.stored_keys import users_key_file
from bleepstore.storage.disk_files import make_folder, sync_folder, write_file
from bleepstore.terminal import CommandFailed

from bleepstore_backup.targets.key_files import (
    ROOT_KEY_FILE,
    root_keys_in,
    saved_root_keys,
    saved_secret,
)
from bleepstore_backup.targets.points import Point

INSIDE = "A copy of the data directory now reveals its objects: move that file out of it when you can."
_TITLES = {KEY_FILE: "The users' key file", ROOT_KEY_FILE: "The root key"}


class KeyFiles:
    """The key files of the store in ``directory``."""

    def __init__(self, point: Point, directory: Path, settings: Settings) -> None:
        self._point = point
        self._directory = Path(os.path.abspath(directory))  # noqa: PTH100 - without ".."
        self.settings = settings
        """The settings with which the server finds the files."""
        self.paths: dict[str, Path] = {}
        """The paths of the files by the names of their settings."""
        self.lines: list[str] = []
        self._to_set: list[str] = []

    @property
    def variables(self) -> str:
        """The beginning of a command line that finds the files."""
        values = {
            f"BLEEPSTORE_{setting.replace('.', '_').upper()}": str(self.paths[setting])
            for setting in self._to_set
        }
        for_unix = "".join(f"{name}={shlex.quote(value)} " for name, value in values.items())
        return "".join(f"{line}; " for line in system.powershell_lines(values)) or for_unix

    def write(self) -> None:
        """Write the users' key file and the root keys, if the point has them.

        Raises CommandFailed, OSError.
        """
        if content := saved_secret(self._point, KEY_FILE):
            self._write_users_key(content)
        if content := saved_root_keys(self._point):
            self._write_root_keys(content)

    def has_root_keys(self, rows: Sequence[KeyRow]) -> bool:
        """Whether the server will have the root keys of all these data keys."""
        needed = {fingerprint_in(row.key.wrapped) for row in rows if row.key.provider == LOCAL}
        return needed <= {*map(fingerprint_of, _root_keys(self.settings))}

    def _write_users_key(self, content: bytes) -> None:
        auth = self.settings.auth
        lines = {*map(bytes.strip, content.splitlines())}

        def has_keys(path: Path) -> bool:
            return lines <= {b"", *map(bytes.strip, path.read_bytes().splitlines())}

        used = users_key_file(auth.key_file, self._directory)
        first = [used] if used and (auth.key_file or os.path.lexists(used)) else []
        path = self._place(KEY_FILE, content, has_keys, [*first, *self._places("key", KEY_FILE_INSIDE)])
        if path != users_key_file(auth.key_file, self._directory):
            self._to_set.append(KEY_FILE)
            self.settings = replace(self.settings, auth=replace(auth, key_file=path))

    def _write_root_keys(self, content: bytes) -> None:
        keys = {*root_keys_in(content)}
        encryption = self.settings.encryption

        def with_file(path: Path) -> Settings:
            return replace(self.settings, encryption=replace(encryption, root_key_file=path))

        def has_keys(path: Path) -> bool:
            return keys <= _root_keys(with_file(path))

        if encryption.root_key_file is None and keys <= _root_keys(self.settings):
            return
        places = [*filter(None, [encryption.root_key_file]), *self._places("root.key", "root.key")]
        path = self._place(ROOT_KEY_FILE, content, has_keys, places)
        if path != encryption.root_key_file:
            self._to_set.append(ROOT_KEY_FILE)
            self.settings = with_file(path)

    def _places(self, ending: str, inside: str) -> Iterator[Path]:
        """Prefer a place next to the directory. A volume differs: a container loses files outside of it."""
        directory = self._directory
        numbered = f"backup-{self._point.number}.{ending}"
        if directory.name and directory.stat().st_dev == directory.parent.stat().st_dev:
            yield from (directory.with_name(f"{directory.name}.{name}") for name in (ending, numbered))
        yield from (directory / name for name in (inside, numbered))

    def _place(self, name: str, content: bytes, has_keys: Callable[[Path], bool], places: list[Path]) -> Path:
        """The first of the places that has the keys already, or that is free and can be written."""
        obstacles = []
        for path in dict.fromkeys(places):
            try:
                if is_new := not os.path.lexists(path):
                    make_folder(path.parent)
                    write_file(path, content, replace=False)
                elif not has_keys(path):
                    obstacles.append(f"{path} contains different keys or cannot be used, and was not changed")
                    continue
            except OSError as error:
                obstacles.append(f"{path}: {error.strerror}")
                continue
            if not is_new and os.access(path.parent, os.R_OK | os.W_OK):
                sync_folder(path.parent)  # a killed restore may have left the file
            self.paths[name] = path.absolute()
            reasons = f" ({'; '.join(obstacles)})" if obstacles else ""
            verb = "restored to" if is_new else "already in"
            self.lines.append(f"{_TITLES[name]} is {verb} {path}{reasons}.")
            if name == ROOT_KEY_FILE and path.parent == self._directory:
                self.lines.append(INSIDE)
            return path
        raise CommandFailed(f"{name} cannot be restored: {'; '.join(obstacles)}. Set it to a new file")


def _root_keys(settings: Settings) -> set[bytes]:
    with contextlib.suppress(KeyUnavailable):
        return {*LocalProvider(settings.encryption).keys()}
    return set()
