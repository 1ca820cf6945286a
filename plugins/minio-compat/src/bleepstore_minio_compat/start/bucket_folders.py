"""Turns new empty folders of the data directory into buckets, as after ``mkdir -p /data/BUCKET``.

The folders stay, because such a command creates them again at each start. The file :data:`PENDING` has their
names until the first server is ready. So a first start that is killed after it has created the database does
not lose them. The file :data:`SEEN` has the names of the folders that are no longer new, so that a deleted
bucket does not return. A store without this file, such as one of ``serve``, has no new folders.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import shlex
import stat
from itertools import islice
from pathlib import Path

from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.sqlite.system_files import content_of, is_desktop_file, is_system_folder
from bleepstore.storage.disk_files import write_file

DATABASE = "metadata.db"
PENDING = ".new-buckets"
SEEN = ".seen-folders"
OF_THE_STORE = frozenset({"objects", "status", "access-log"})
"""Folders that a refused start can leave."""
RESERVED = "minio"
"""A bucket with this name would replace the paths of the health checks."""
PLACEHOLDERS = frozenset({".gitkeep", ".keep", ".gitignore"})
"""Files that do not count as content."""
MAX_FOLDERS = 1000
"""A folder with more folders in it is not searched further, and does not count as empty."""

log = logging.getLogger("bleepstore")


class BucketFolders:
    """The folders of a data directory. ``is_running``: the server has started, after :meth:`starting`."""

    def __init__(self, directory: Path, *, is_running: bool = False) -> None:
        self._directory = directory
        self._pending = directory / PENDING
        self._invalid: list[str] = []
        self._with_files: list[str] = []
        self._is_new_store = not os.path.lexists(directory / DATABASE)
        self._recorded = None if self._is_new_store else _read_names(directory / SEEN)
        self._seen = _folders_in(directory) or set()
        if self._is_new_store:
            names = {name for name in sorted(self._seen) if self._is_bucket(directory / name)}
        elif self._recorded is None and not is_running:
            names = set()
        else:
            names = self._buckets_among(self._seen - (self._recorded or set()))
        with contextlib.suppress(OSError, ValueError):
            names.update(filter(is_bucket_name, self._seen & {*self._pending.read_text().split()}))
        self.buckets = sorted(names)

    def new_buckets(self) -> list[str]:
        """The buckets for the folders that have appeared since the last call."""
        before = self._seen
        now = _folders_in(self._directory)
        self._seen = before if now is None else now
        return sorted(self._buckets_among(self._seen - before))

    def _buckets_among(self, names: set[str]) -> set[str]:
        paths = (self._directory / name for name in sorted(names))
        return {path.name for path in paths if not _may_be_of_store(path) and self._is_bucket(path)}

    def _is_bucket(self, path: Path) -> bool:
        name = path.name
        if name in OF_THE_STORE:
            return os.access(path, os.R_OK) and not any(content_of(path))
        if not _is_empty(path):
            self._with_files.append(name)
            return False
        is_valid = is_bucket_name(name) and name != RESERVED
        if not is_valid:
            self._invalid.append(name)
        return is_valid

    def starting(self) -> None:
        """Remember the buckets until the server is ready."""
        if self.buckets:
            with contextlib.suppress(OSError):  # the core reports a full disk
                self._pending.write_text("\n".join(self.buckets))
        self.record()

    def record(self) -> None:
        """Log the folders that are left out, and remember that all have been seen."""
        if self._invalid:
            log.warning("these folder names are not valid bucket names: %s", ", ".join(self._invalid))
        if self._with_files:
            directory = shlex.quote(str(self._directory))
            log.warning(
                "these folders are not served because they contain files: %s; to copy them into buckets, "
                "move them to another directory FILES, stop the server and run `bleepstore import %s FILES`; "
                "or serve them there as they are: `bleepstore serve NEW --files FILES`",
                ", ".join(self._with_files),
                directory,
            )
        self._invalid = []
        self._with_files = []
        # A refused start must leave an empty directory empty.
        if self._seen != self._recorded and (self._seen or not self._is_new_store):
            self._recorded = self._seen
            with contextlib.suppress(OSError):  # the core reports a full disk
                write_file(self._directory / SEEN, json.dumps(sorted(self._seen)).encode())

    def ready(self) -> None:
        if self.buckets:
            log.info("created buckets for the empty folders %s", ", ".join(self.buckets))
            with contextlib.suppress(OSError):
                self._pending.unlink()


def _folders_in(directory: Path) -> set[str] | None:
    """The folders that could be buckets; ``None`` if the directory is unreadable, which the core reports."""
    with contextlib.suppress(OSError):
        paths = (path for path in content_of(directory) if not path.name.startswith((".", DATABASE)))
        return {path.name for path in filter(os.path.isdir, paths)}
    return None


def _read_names(path: Path) -> set[str] | None:
    with contextlib.suppress(OSError, ValueError, TypeError):
        return set(json.loads(path.read_bytes()))
    return None


def _may_be_of_store(folder: Path) -> bool:
    """Whether the store may have created this folder.

    The server and its commands create folders that only the owner may enter, which ``mkdir`` does not.
    """
    with contextlib.suppress(OSError):
        return folder.name in OF_THE_STORE or stat.S_IMODE(folder.stat().st_mode) & 0o077 == 0
    return True


def _is_empty(folder: Path) -> bool:
    """Whether a folder and the folders in it can be read and have no files."""
    errors: list[OSError] = []
    walk = os.walk(folder, onerror=errors.append)
    for _, folders, files in islice(walk, MAX_FOLDERS):
        if not all(name in PLACEHOLDERS or is_desktop_file(name) for name in files):
            return False
        folders[:] = [name for name in folders if not is_system_folder(name)]  # the walk enters only these
    return next(walk, None) is None and not errors
