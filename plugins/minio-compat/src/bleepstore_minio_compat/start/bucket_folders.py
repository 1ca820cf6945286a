"""Turns empty folders of a new data directory into buckets, as after ``mkdir -p /data/BUCKET``.

The folders stay, because such a command creates them again at each start. The file :data:`PENDING` has their
names until the first server is ready. So a first start that is killed after it has created the database does
not lose them.
"""

from __future__ import annotations

import contextlib
import logging
import os
import shlex
from itertools import islice
from pathlib import Path

from bleepstore.objects.name_rules import is_bucket_name

DATABASE = "metadata.db"
PENDING = ".new-buckets"
OF_THE_STORE = frozenset({"objects", "status", "access-log"})
"""Folders that a refused start can leave."""
PLACEHOLDERS = frozenset({".gitkeep", ".keep", ".gitignore", ".DS_Store"})
"""Files that do not count as content."""
MAX_FOLDERS = 1000
"""A folder with more folders in it is not searched further, and does not count as empty."""

log = logging.getLogger("bleepstore")


class BucketFolders:
    """The folders of a data directory before the server has changed it."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._pending = directory, directory / PENDING
        self._invalid: list[str] = []
        self._with_files: list[str] = []
        names: set[str] = set()
        with contextlib.suppress(OSError, ValueError):
            pending = filter(is_bucket_name, self._pending.read_text().split())
            names.update(name for name in pending if (directory / name).is_dir())
        if not os.path.lexists(directory / DATABASE):
            with contextlib.suppress(OSError):  # the core reports a directory that it cannot use
                names.update(path.name for path in sorted(directory.iterdir()) if self._is_bucket(path))
        self.buckets = sorted(names)

    def _is_bucket(self, path: Path) -> bool:
        name = path.name
        if name.startswith((".", DATABASE)) or name == "lost+found" or not path.is_dir():
            return False
        if name in OF_THE_STORE:
            return os.access(path, os.R_OK) and not any(path.iterdir())
        if not _is_empty(path):
            self._with_files.append(name)
            return False
        if not is_bucket_name(name):
            self._invalid.append(name)
        return is_bucket_name(name)

    def starting(self) -> None:
        """Log the folders that are left out, and remember the others."""
        if self._invalid:
            log.warning("these folders do not have valid names of buckets: %s", ", ".join(self._invalid))
        if self._with_files:
            directory = shlex.quote(str(self._directory))
            log.warning(
                "these folders are not served, because they have files: %s; to copy them into buckets, move "
                "them to another directory FILES, stop the server and run `bleepstore import %s FILES`",
                ", ".join(self._with_files),
                directory,
            )
        if self.buckets:
            with contextlib.suppress(OSError):  # the core reports a full disk
                self._pending.write_text("\n".join(self.buckets))

    def ready(self) -> None:
        if self.buckets:
            log.info("created buckets for the empty folders %s", ", ".join(self.buckets))
            with contextlib.suppress(OSError):
                self._pending.unlink()


def _is_empty(folder: Path) -> bool:
    """Whether a folder and the folders in it can be read and have no files."""
    errors: list[OSError] = []
    walk = os.walk(folder, onerror=errors.append)
    has_files = any(not PLACEHOLDERS.issuperset(files) for _, _, files in islice(walk, MAX_FOLDERS))
    return not has_files and next(walk, None) is None and not errors
