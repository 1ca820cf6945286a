"""Writes objects as ordinary files below a directory, for ``export`` and ``backups get``.

No file is written outside the directory: keys that are not valid paths get escaped names, and symbolic links
are not followed. A file is written under a temporary name, and has the modification time of its object.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import stat
import unicodedata
from collections.abc import AsyncIterable, Iterator
from pathlib import Path
from typing import BinaryIO

from bleepstore.metadata import BucketRecord, MetadataEngine, ObjectRecord
from bleepstore.storage.disk_files import sync_file, sync_folder
from bleepstore.storage.file_names import escape_reason, escaped

DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EROFS)
"""These end a command, because the next files would also fail."""


class FileTree:
    """The paths and the folders below a directory."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.spelling = Spelling(root)
        self._folders: set[Path] = set()
        """Paths that exist and are folders."""

    def forget(self) -> None:
        """Free the memory for the names of the previous bucket."""
        self._folders.clear()
        self.spelling.forget()

    async def path_of(
        self, metadata: MetadataEngine, bucket: BucketRecord, key: str, *, prefix: str = "", folder: str = ""
    ) -> tuple[str, str]:
        """The path of an object relative to the directory, and the reason if it is escaped.

        ``folder`` replaces the ``prefix`` of the key. Both are empty or end with a slash.
        """
        name = key.removeprefix(prefix)
        reason = escape_reason(name)
        if reason is None and await _has_keys_below(metadata, bucket, key):
            reason = "other keys begin with this key and a slash"
        if reason is None and not self.spelling.fits(folder + name):
            reason = "the file system does not distinguish it from another name"
        if reason is None:
            return folder + name, ""
        return folder + escaped(name, caseless=self.spelling.folds), reason

    def make_folders(self, folder: Path) -> None:
        """Create missing folders. Raises OSError if a file or a symbolic link has the same path."""
        missing = []
        while folder != self.root and folder not in self._folders:
            missing.append(folder)
            folder = folder.parent
        for missing_folder in reversed(missing):
            with contextlib.suppress(FileExistsError):
                missing_folder.mkdir()
            if not stat.S_ISDIR(missing_folder.lstat().st_mode):
                raise NotADirectoryError(
                    None, f"{missing_folder.relative_to(self.root)} exists and is not a directory"
                )
            self._folders.add(missing_folder)

    def sync(self) -> None:
        """Sync the names in the directory, and in the folders of :meth:`make_folders`. Raises OSError.

        This includes folders that existed, because an interrupted run may have filled them.
        """
        try:
            for folder in (*self._folders, self.root):
                sync_folder(folder)
        except PermissionError:  # a folder that this user can write but not list
            os.sync()


async def _has_keys_below(metadata: MetadataEngine, bucket: BucketRecord, key: str) -> bool:
    """Whether other objects need a folder with the name of this file."""
    page = await metadata.list_objects(bucket.id, prefix=f"{key}/", delimiter="", after="", limit=1)
    return bool(page.entries)


def has_size_and_time(status: os.stat_result, row: ObjectRecord) -> bool:
    """Whether a file looks like an earlier copy of the object."""
    modified = status.st_mtime_ns // 1_000_000
    return stat.S_ISREG(status.st_mode) and (status.st_size, modified) == (row.size, row.modified)


@contextlib.contextmanager
def partial_file(path: Path) -> Iterator[Path]:
    """The path of a temporary file, which is deleted if the block fails."""
    try:
        yield path
    except BaseException:
        with contextlib.suppress(OSError):
            path.unlink(missing_ok=True)
        raise


def write_whole(path: Path, row: ObjectRecord, data: bytes) -> None:
    """Create a small file. It blocks. Raises OSError."""
    with path.open("xb", buffering=0) as file:
        _write_all(file, data)
    set_time(path, row)


async def write_pieces(
    path: Path, row: ObjectRecord, pieces: AsyncIterable[bytes], *, durable: bool = False
) -> None:
    """Create a file. Raises OSError and the errors of ``pieces``."""
    file: BinaryIO = await asyncio.to_thread(path.open, "xb", buffering=0)
    try:
        async for piece in pieces:
            await asyncio.to_thread(_write_all, file, piece)
        if durable:
            await asyncio.to_thread(sync_file, file.fileno())
    finally:
        await asyncio.to_thread(file.close)
    set_time(path, row)


def set_time(path: Path, row: ObjectRecord) -> None:
    """Give a file the modification time of its object. Raises OSError."""
    os.utime(path, ns=(row.modified * 1_000_000, row.modified * 1_000_000))


def _write_all(file: BinaryIO, piece: bytes) -> None:
    left = memoryview(piece)
    while left:
        left = left[file.write(left) :]


class Spelling:
    """Finds keys that are different, but would have the same file name in this file system.

    Some file systems do not distinguish ``A`` from ``a``, or two Unicode forms of an accented letter. Then
    the second object needs another name. Existing files keep their names, so that each run chooses the same
    ones.
    """

    def __init__(self, root: Path) -> None:
        self._root = root
        self.folds = False
        """Whether the file system ignores such differences."""
        self._names: dict[Path, dict[str, str]] = {}
        """The existing names, by folder and by the form that the file system compares."""

    def probe(self, name: str) -> None:
        """Test the file system with a temporary file. ``name`` must be unused. Raises OSError."""
        probe_file = self._root / f"{name}-\u00c9"
        probe_file.touch(exist_ok=False)
        try:
            others = (f"{name}-\u00e9", f"{name}-E\u0301")
            self.folds = any((self._root / other).exists() for other in others)
        finally:
            probe_file.unlink(missing_ok=True)

    def forget(self) -> None:
        """Free the memory for the names of the previous bucket."""
        self._names.clear()

    def fits(self, path: str) -> bool:
        """Reserve the names of a path. ``False``: another file has an equivalent name."""
        if not self.folds:
            return True
        folder = self._root
        for name in path.split("/"):
            names = self._names.get(folder)
            if names is None:
                names = self._names[folder] = _listed(folder)
            if names.setdefault(_folded(name), name) != name:
                return False
            folder = folder / name
        return True


def _listed(folder: Path) -> dict[str, str]:
    with contextlib.suppress(OSError):
        return {_folded(entry.name): entry.name for entry in folder.iterdir()}
    return {}


def _folded(name: str) -> str:
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", name).casefold())
