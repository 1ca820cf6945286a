"""The file in the data directory that records the state of the served folder.

It also has the settings, from which the core configures commands such as ``rescan``.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.storage import StoreMismatch
from bleepstore.storage.disk_files import open_locked, write_file

from bleepstore_backend_files.exclusion import LIFT

RECORD = "served-folders.json"

Sample: TypeAlias = Mapping[str, list[int]]
"""The size and the mtime of a few files, by their paths in the served folder."""


class Known(NamedTuple):
    """A mount, or a bucket with files."""

    inode: int
    is_mount: bool


class Identity(NamedTuple):
    """The served folder itself."""

    inode: int
    is_mount: bool
    sample: Sample


class Record:
    """The record of the served folder in the data directory.

    All methods block. Each process has an instance, and they share the file.
    """

    def __init__(self, directory: Path | None) -> None:
        self._file = None if directory is None else directory / RECORD
        self.is_stored = directory is not None
        self._is_of_backup = directory is not None and os.path.lexists(directory / BACKUP_MARKER)
        self.identity: Identity | None = None
        """The identity that the last call of a method has found."""
        self._lock = threading.RLock()
        self._loaded: tuple[int, ...] | None = None
        self._fields: dict[str, Any] = {}
        self._folders: Mapping[str, Known] = {}
        self._mounts: Mapping[str, Sequence[str]] = {}
        self._new_fields: dict[str, Any] = {}
        self._new_folders: dict[str, Known | None] = {}
        """Changes that the file does not have, because its disk is full or it belongs to a backup."""

    def folders(self) -> Mapping[str, Known]:
        """The known folders by their paths."""
        self._load()
        return self._folders

    def mounts(self) -> Mapping[str, Sequence[str]]:
        """The sorted paths of the known folders in each bucket."""
        self._load()
        return self._mounts

    def current_identity(self) -> Identity | None:
        """The recorded identity, or ``None`` if the record is new or lacks it, as those of release 0.5 do."""
        self._load()
        return self.identity

    def was_marked(self) -> bool | None:
        """Whether the folder had the mark at the last start. ``None``: no start is recorded."""
        self._load()
        return self._fields.get("marked")

    def only_bucket(self) -> str | None:
        """The bucket that the folder itself was at the last start."""
        self._load()
        return self._fields.get("as_bucket")

    def ever_excluded(self) -> set[str]:
        """The names that any start has excluded, even if they were lifted later."""
        self._load()
        entries = (*(self._fields.get("exclude") or ()), *(self._fields.get("lifted") or ()))
        return {entry for entry in map(str, entries) if not entry.startswith(LIFT)}

    def update(self, folders: Mapping[str, Known | None], **fields: Any) -> None:
        """Change the record. The value ``None`` forgets a folder.

        If the disk is full, each later call tries again to write the file.
        """
        with self._lock:
            self._load()
            self._new_folders |= {
                name: new for name, new in folders.items() if self._folders.get(name) != new
            }
            self._new_fields |= {name: new for name, new in fields.items() if self._fields.get(name) != new}
            if not (self._new_folders or self._new_fields):
                return
            self._merge(self._fields, self._folders)
            if self._is_of_backup:
                return
            try:
                self._save()
            except OSError as error:
                if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                    raise
            else:
                self._new_folders = {}
                self._new_fields = {}

    def _save(self) -> None:
        if self._file is not None:
            with open_locked(self._file.with_suffix(".lock")):
                self._loaded = None
                self._load()
                write_file(self._file, json.dumps({**self._fields, "folders": self._folders}).encode())

    def _load(self) -> None:
        """Read the file again if another process has changed it."""
        if self._file is None:
            return
        with contextlib.suppress(FileNotFoundError):
            if _state_of(self._file) == self._loaded:  # without the lock, for which all writes would queue
                return
        with self._lock, contextlib.suppress(FileNotFoundError):
            state = _state_of(self._file)
            if state == self._loaded:
                return
            try:
                fields = json.loads(self._file.read_bytes())
                folders = {name: Known(*known) for name, known in fields.pop("folders", {}).items()}
                self._merge(fields, folders)
            except (ValueError, TypeError, AttributeError, LookupError) as error:
                text = (
                    "check that all folders are mounted and that all exclusions are configured for the next "
                    "startup, and then replace its content with {}"
                )
                raise StoreMismatch(f"{self._file} is damaged: {text}") from error
            self._loaded = state

    def _merge(self, fields: Mapping[str, Any], folders: Mapping[str, Known]) -> None:
        self._fields = {**fields, **self._new_fields}
        identity = self._fields.get("identity")
        sample = {path: [size, mtime] for path, (size, mtime) in self._fields.get("sample", {}).items()}
        self.identity = None if identity is None else Identity(identity[0], identity[1], sample)
        self._folders = {name: known for name, known in {**folders, **self._new_folders}.items() if known}
        mounts: dict[str, list[str]] = {}
        for name in sorted(name for name in self._folders if "/" in name):
            mounts.setdefault(name.partition("/")[0], []).append(name)
        self._mounts = mounts


def _state_of(file: Path) -> tuple[int, ...]:
    status = file.stat()
    return status.st_ino, status.st_size, status.st_mtime_ns
