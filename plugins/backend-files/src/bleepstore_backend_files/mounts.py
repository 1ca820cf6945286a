"""Tells a folder that is not mounted from one that is empty.

The served folder has a mark with the id of the store, unless the server cannot write there. For the folders
in it, the data directory has the inode that each bucket and each mount had at the last scan. That record
also has the path and the mode, from which the core configures commands such as ``rescan``.
"""

from __future__ import annotations

import contextlib
import json
import os
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from bleepstore.storage import NotMounted, StoreMismatch
from bleepstore.storage.disk_files import sync_folder, write_file
from bleepstore.storage.native import RESERVED

from bleepstore_backend_files.names import Segments
from bleepstore_backend_files.tree import opened

RECORD = "served-folders.json"
"""The file in the data directory."""
VERSION = "1"
"""Version of the layout. The mark has it after the store id."""


class Known(NamedTuple):
    """A folder as a scan saw it."""

    inode: int
    is_mount: bool


class Mounts:
    """All methods block. Each process has an instance, and they share the file :data:`RECORD`."""

    def __init__(self, root: Path, directory: Path | None, *, read_only: bool) -> None:
        self._root, self._read_only = root, read_only
        self._mark = root / RESERVED / "store"
        self._file = None if directory is None else directory / RECORD
        self._lock = threading.Lock()
        self._loaded: tuple[int, int] | None = None
        self._folders: Mapping[str, Known] = {}
        self._was_marked: bool | None = None
        """``None``: no start is recorded, as in a new data directory."""
        self._recorded: tuple[object, object] | None = None
        """The path and the mode in the record."""
        self._store: str | None = None
        """The id that the mark must have. ``None``: the folder has no mark of this store."""

    # --- the served folder ------------------------------------------------------------------------------

    def start(self, store_id: str, *, fresh: bool) -> None:
        """Compare or write the mark. Raises StoreMismatch."""
        if not self._root.is_dir():
            raise StoreMismatch(f"{self._root} is not a folder: create or mount it")
        self._load()
        owner = self._owner()
        if owner not in (None, store_id) and not self._read_only:
            raise StoreMismatch(
                f"{self._root} is served by the store {owner}: use its data directory, or serve the folder "
                f"read-only. If that store is lost, remove {self._mark.parent}: the files stay"
            )
        if owner != store_id and not fresh and self._has_lost_mark():
            raise StoreMismatch(
                f"{self._root} has no mark of this store: mount the folder. If only the mark was deleted, "
                f"create {self._mark} with the line '{store_id} {VERSION}'"
            )
        if owner is None and not self._read_only and not any(map(self._loss, self._folders)):
            with contextlib.suppress(OSError):  # maybe only the buckets are writable
                self._write_mark(store_id)
        self._store = store_id if self._owner() == store_id else None
        self._update({}, was_marked=self._store is not None)

    def _has_lost_mark(self) -> bool:
        if self._was_marked is None:
            return not any(self._root.iterdir())
        return self._was_marked

    def claim(self, store_id: str) -> None:
        """Write another store id to the mark, if there is one."""
        if self._owner() is not None and not self._read_only:
            self._write_mark(store_id)

    def _owner(self) -> str | None:
        try:
            with self._mark.open("rb") as file:
                owner, _, version = file.read(200).decode(errors="replace").strip().partition(" ")
        except (FileNotFoundError, NotADirectoryError):
            return None
        if version != VERSION:
            raise StoreMismatch(f"{self._mark} has format {version!r}, but this BleepStore reads {VERSION}")
        return owner

    def _write_mark(self, store_id: str) -> None:
        self._mark.parent.mkdir(exist_ok=True)
        write_file(self._mark, f"{store_id} {VERSION}\n".encode())
        with contextlib.suppress(OSError):  # it is no secret, and a backup of the folder must read it
            self._mark.chmod(0o644)
        sync_folder(self._root)

    # --- checks -------------------------------------------------------------------------------------------

    def require(self, path: Segments = ()) -> None:
        """Raises NotMounted if the served folder, or a folder on this path, is not the one that had files."""
        if self._store is not None and self._owner() != self._store:
            raise NotMounted(f"{self._root} is not mounted, or its mark {RESERVED}/store was deleted")
        if not self._root.is_dir():
            raise NotMounted(f"{self._root} is missing")
        self._load()
        for depth in range(1, len(path) + 1):
            name = "/".join(path[:depth])
            if loss := self._loss(name):
                raise NotMounted(f"{self._root / name} {loss}")

    def _loss(self, name: str) -> str | None:
        """Why a folder looks as if it were not mounted. ``None``: it does not."""
        known, path = self._folders.get(name), name.split("/")
        if known is None:
            return None
        with opened(self._root, path, exact=False) as walk:
            if walk is None:
                return "is missing" if known.is_mount or self._store is None else None
            found = os.fstat(walk.folder)
            is_other = found.st_ino != known.inode
            if is_other and known.is_mount and found.st_dev == os.stat("..", dir_fd=walk.folder).st_dev:
                return "is no longer mounted"
            if (is_other or (self._read_only and len(path) == 1)) and walk.is_empty():
                return "has lost all its files at once, as if it were not mounted"
        return None

    # --- the record -----------------------------------------------------------------------------------------

    def mounts_and_buckets(self) -> list[str]:
        """The paths of all known folders."""
        self._load()
        return list(self._folders)

    def remember(self, path: Segments, known: Known | None) -> None:
        """Record what a scan saw. ``None``: the folder is gone or empty."""
        self._update({"/".join(path): known})

    def forget_losses(self) -> None:
        """Forget all folders that look as if they were not mounted."""
        self._update({name: None for name in self.mounts_and_buckets() if self._loss(name)})

    def _load(self) -> None:
        """Read the record again if another process has changed it."""
        if self._file is None:
            return
        with self._lock, contextlib.suppress(FileNotFoundError):
            found = self._file.stat()
            if (found.st_ino, found.st_mtime_ns) == self._loaded:
                return
            try:
                fields = json.loads(self._file.read_bytes())
                self._folders = {name: Known(*known) for name, known in fields.get("folders", {}).items()}
                self._was_marked = bool(fields["marked"]) if fields else None
                self._recorded = fields.get("path"), fields.get("read_only")
            except (ValueError, KeyError, TypeError, AttributeError) as error:
                text = "check that all folders are mounted, and then replace its content with {}"
                raise StoreMismatch(f"{self._file} is damaged: {text}") from error
            self._loaded = found.st_ino, found.st_mtime_ns

    def _update(self, changes: Mapping[str, Known | None], *, was_marked: bool | None = None) -> None:
        self._load()
        with self._lock:
            was_marked = self._was_marked if was_marked is None else was_marked
            served = str(self._root), self._read_only
            is_same = was_marked == self._was_marked and served == self._recorded
            if is_same and all(self._folders.get(n) == k for n, k in changes.items()):
                return
            folders = {name: known for name, known in {**self._folders, **changes}.items() if known}
            if self._file is not None:
                fields = {"path": served[0], "read_only": served[1], "marked": was_marked, "folders": folders}
                write_file(self._file, json.dumps(fields).encode())
            self._folders, self._was_marked, self._recorded = folders, was_marked, served
