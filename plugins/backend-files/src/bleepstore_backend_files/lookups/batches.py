"""Looks up and hashes many files in one call, so that a scan opens each folder once. All functions block."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
from collections.abc import Iterable
from itertools import groupby, islice

from bleepstore.storage import StorageFault
from bleepstore.storage.native import UpstreamObject

from bleepstore_backend_files.folder import Folder, upstream_object
from bleepstore_backend_files.names import path_of
from bleepstore_backend_files.safe_access.tree import Walk, opened
from bleepstore_backend_files.single_files import attributes
from bleepstore_backend_files.single_files.reading import READING
from bleepstore_backend_files.single_files.states import token_fields, token_of

NO_ATIME = getattr(os, "O_NOATIME", 0)
LISTED_PER_FILE = 3
"""Names of a folder that are listed for each wanted file. A large folder is not listed to its end."""


def stat_many(folder: Folder, names: Iterable[str], hashed: int) -> dict[str, UpstreamObject | None]:
    """Look up many files.

    A file that causes an error or changes is left out. A single ``stat`` then reports the cause.
    """
    states: dict[str, UpstreamObject | None] = {}
    for parents, files in groupby(((path_of(name), name) for name in names), key=lambda file: file[0][:-1]):
        with contextlib.suppress(OSError, StorageFault), opened(folder.root, parents) as walk:
            lasts = {name: path[-1] for path, name in files}
            inside = dict.fromkeys(lasts) if walk is None else _states(folder, walk, lasts, hashed)
            folder.mounts.require(parents)
            states |= inside
    return states


def _states(
    folder: Folder, walk: Walk, lasts: dict[str, str], hashed: int
) -> dict[str, UpstreamObject | None]:
    """Look up files in one folder. ``lasts`` has the last segment of each name."""
    states: dict[str, UpstreamObject | None] = {}
    with os.scandir(walk.folder) as entries:  # a listing proves a spelling with less work than a lookup
        spelled = {entry.name for entry in islice(entries, LISTED_PER_FILE * (len(lasts) - 1))}
    user = os.geteuid()
    for name, last in lasts.items():
        try:
            status = walk.look(last) if last in spelled else walk.file(last)
            if status is None or not stat.S_ISREG(status.st_mode):
                states[name] = None
                continue
            file = _open(walk, last, is_owner=user in (0, status.st_uid))
            try:
                if state := _read(folder, file, name, status, hashed):
                    states[name] = state
            finally:
                os.close(file)
        except OSError:
            continue
    return states


def _open(walk: Walk, last: str, *, is_owner: bool) -> int:
    # A new atime would make the file system write each inode. Only the owner may prevent it: see open(2).
    if is_owner:
        with contextlib.suppress(PermissionError):
            return os.open(last, READING | NO_ATIME, dir_fd=walk.folder)
    return os.open(last, READING, dir_fd=walk.folder)


def _read(folder: Folder, file: int, name: str, status: os.stat_result, hashed: int) -> UpstreamObject | None:
    """Describe an open file. Returns ``None`` if it no longer has ``status``."""
    value = attributes.read(file, attributes.OBJECT)
    content = os.pread(file, status.st_size, 0) if status.st_size <= hashed else None
    if token_fields(os.fstat(file)) != token_fields(status):
        return None
    headers, metadata = ({}, {}) if value is None else folder.descriptions.of(value, token_of(status))
    etag = None
    if content is not None and len(content) == status.st_size:
        etag = hashlib.md5(content, usedforsecurity=False).hexdigest()
    return upstream_object(name, status, headers, metadata, etag)
