"""Checks the files of a backup folder before a command opens one. Other people may have written there.

The folder itself may be a symbolic link. Below it, ``backup`` creates only folders and regular files. A link
would lead a command to other files of its user, a FIFO would block it, and a huge file would fill its memory
or its disk. Other names at the top, such as ``lost+found``, are not used and not checked.
"""

from __future__ import annotations

import contextlib
import os
import re
import stat
from collections.abc import Iterator
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.metadata import MetadataFailed
from bleepstore.metadata._store_layout import MAX_SMALL_FILE as MAX_SMALL_FILE
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.system_files import is_system_entry

MAX_UNUSED = 64 * 1024 * 1024
"""Maximum size of a sparse end of the database that its header does not count."""

_DATABASE = "metadata.db"
_SMALL_FILES = (
    BACKUP_MARKER,
    "notes.json",
    "notes.json.new",
    "expires",
    "served-folders.json",
    f"{_DATABASE}-folded",
    f"{_DATABASE}-server",
)
_DATABASE_FILE = re.compile(r"metadata\.db(\.new)?(-wal|-shm|-journal)?")
_IN_OBJECTS = ("store-id", "lock", "scrubbed", "backed-up")
_BLOB_FILE = re.compile(r"[0-9a-f]{32}(\.new)?")
_BLOB_FOLDER = re.compile(r"[0-9a-f]{2}")
_JUNCTION = 0xA0000003
"""IO_REPARSE_TAG_MOUNT_POINT."""
_KINDS = {
    stat.S_IFREG: "a file",
    stat.S_IFDIR: "a folder",
    stat.S_IFLNK: "a symbolic link",
    stat.S_IFIFO: "a FIFO",
    stat.S_IFSOCK: "a socket",
}


def check_backup_files(folder: Path, *, with_blobs: bool = False, to_restore: bool = False) -> None:
    """Check that the existing files of a backup have the expected types and sizes.

    Raises MetadataFailed with the path of the first odd file, and OSError.

    ``with_blobs``: also check the type of each blob's file. Otherwise the caller must do that.
    ``to_restore``: the caller writes no backup there, so ``objects`` may be a link of root or of this user.
    """
    for entry in _entries(folder):
        if entry.name in _SMALL_FILES or entry.name.startswith(f".{BACKUP_MARKER}-claim-"):
            _require_small(entry)
        elif _DATABASE_FILE.fullmatch(entry.name):
            with contextlib.suppress(FileNotFoundError):  # a running backup has renamed it
                _check_database_file(entry)
        elif entry.name == "objects":
            if to_restore and entry.is_symlink() and system.HAS_USER_IDS:
                _check_link(entry)
            else:
                _require(entry, stat.S_IFDIR)
            _check_objects(entry, with_blobs=with_blobs)
        elif entry.name == "status":
            _check_small_files(entry)
        elif entry.name.startswith("earlier-") and (entry.is_symlink() or _is_junction(entry)):
            _require(entry, stat.S_IFDIR)


def _check_database_file(entry: os.DirEntry[str]) -> None:
    # SQLite reads the logs next to a database, and writes its ``-shm`` file even if it only reads.
    _require(entry, stat.S_IFREG)
    status = entry.stat(follow_symlinks=False)
    if entry.name in (f"{_DATABASE}-wal", f"{_DATABASE}-journal") and status.st_size:
        raise _refusal(entry, "is an SQLite log, which a backup never contains")
    if entry.name == f"{_DATABASE}-shm" and _links(entry) > 1:
        raise _refusal(entry, "is a hard link to another file")
    is_sparse = status.st_size > max(MAX_UNUSED, 2 * 512 * getattr(status, "st_blocks", 0))
    if entry.name == _DATABASE and is_sparse and status.st_size > _stated_size(entry.path) + MAX_UNUSED:
        raise _refusal(entry, f"has {status.st_size:,} bytes, far more than its header states")


def _links(entry: os.DirEntry[str]) -> int:
    """The number of hard links. On Windows, the status of an entry lacks it."""
    return os.lstat(entry.path).st_nlink


def _stated_size(database: str) -> int:
    """The size in the header: https://www.sqlite.org/fileformat2.html#the_database_header."""
    with Path(database).open("rb") as file:
        header = file.read(32)
    page_size = int.from_bytes(header[16:18])
    return (65536 if page_size == 1 else page_size) * int.from_bytes(header[28:32])


def _check_link(link: os.DirEntry[str]) -> None:
    owner = link.stat(follow_symlinks=False).st_uid
    if owner not in (0, os.geteuid()):
        raise _refusal(link, f"is a symbolic link owned by user {owner}, not by root or you")
    if not link.is_dir():
        target = Path(link.path).readlink()
        raise MetadataFailed(f"{link.path}: is a link to {target}, which is not a folder: mount its disk")


def _check_objects(objects: os.DirEntry[str], *, with_blobs: bool) -> None:
    for entry in _entries(objects.path):
        if entry.name == "disks.json":
            raise _refusal(entry, "lists additional disks, which a backup never contains")
        if entry.name in _IN_OBJECTS:
            _require_small(entry)
        elif entry.name == "journal":
            _check_small_files(entry)
        elif entry.name in ("tmp", "trash", "quarantine"):
            _check_blobs(entry)
        elif entry.name == "blobs":
            for part in _content(entry):
                if with_blobs and _BLOB_FOLDER.fullmatch(part.name):
                    _check_blobs(part)
                elif _BLOB_FOLDER.fullmatch(part.name) or not part.is_file(follow_symlinks=False):
                    _require(part, stat.S_IFDIR)


def _check_blobs(folder: os.DirEntry[str]) -> None:
    """Check that the blobs are regular files."""
    # Folders with other names are ignored: some file servers create them.
    for entry in _content(folder):
        if not entry.is_dir(follow_symlinks=False) or _BLOB_FILE.fullmatch(entry.name):
            _require(entry, stat.S_IFREG)


def _check_small_files(folder: os.DirEntry[str]) -> None:
    for entry in _content(folder):
        _require_small(entry)


def _require_small(entry: os.DirEntry[str]) -> None:
    _require(entry, stat.S_IFREG)
    try:
        size = entry.stat(follow_symlinks=False).st_size
    except FileNotFoundError:  # it was a file of another command, which has ended
        return
    if size > MAX_SMALL_FILE:
        raise _refusal(entry, f"has {size:,} bytes, more than the limit of {MAX_SMALL_FILE:,}")


def _require(entry: os.DirEntry[str], expected: int) -> None:
    """Check the type of a file. It usually needs no system call, because the listing has the type."""
    if not (entry.is_dir if expected == stat.S_IFDIR else entry.is_file)(follow_symlinks=False):
        actual = stat.S_IFMT(entry.stat(follow_symlinks=False).st_mode)
        kind = _KINDS.get(actual, "a device")
        raise _refusal(entry, f"is {kind}, but a backup has {_KINDS[expected]} there")
    if expected == stat.S_IFDIR and _is_junction(entry):
        raise _refusal(entry, "is a junction, but a backup has a folder there")


def _is_junction(entry: os.DirEntry[str]) -> bool:
    # Windows lists such a link as a folder.
    with contextlib.suppress(FileNotFoundError):
        return getattr(entry.stat(follow_symlinks=False), "st_reparse_tag", 0) == _JUNCTION
    return False


def _content(folder: os.DirEntry[str]) -> Iterator[os.DirEntry[str]]:
    """The entries to check. No command opens a system file, but a link with such a name is still refused."""
    _require(folder, stat.S_IFDIR)
    return (entry for entry in _entries(folder.path) if entry.is_symlink() or not is_system_entry(entry))


def _entries(folder: Path | str) -> Iterator[os.DirEntry[str]]:
    try:
        entries = os.scandir(folder)
    except FileNotFoundError:
        return
    with entries:
        yield from entries


def _refusal(entry: os.DirEntry[str], fault: str) -> MetadataFailed:
    return MetadataFailed(f"{entry.path}: {fault}: remove or replace it, or use another folder")
