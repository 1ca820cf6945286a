"""Checks that a folder can be a disk, whichever store it belongs to. The checks change nothing."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from bleepstore.sqlite.mount_points import FSTAB, unmounted_above
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.system_files import content_of, is_system_entry
from bleepstore.storage import BackendFailed

from bleepstore_backend_local.blobs.root_files import STORE_ID
from bleepstore_backend_local.disks.disk_mark import MARK

SET_ASIDE = frozenset({"quarantine", "trash"})
"""Folders of ``scrub``. They stay on a disk that is drained and forgotten."""
FOREIGN = {
    BACKUP_MARKER: "a backup",
    STORE_ID: "the root_dir of a store or backup",
    f"objects/{STORE_ID}": "the data directory of a store",
}
"""Files that show what a folder is."""


class FolderRefused(BackendFailed):
    """A folder cannot become a disk of the store. Nothing was changed."""

    def __init__(self, folder: Path, reason: str) -> None:
        super().__init__(f"{folder}: {reason}")


def check_usable(folder: Path) -> None:
    """Check that a folder exists, is writable, and is not part of a store. Raises FolderRefused, OSError."""
    resolved = Path(os.path.realpath(folder))
    if not (folder / MARK).exists():
        point = unmounted_above(resolved)
        if point is not None:
            raise FolderRefused(folder, f"{FSTAB} lists a disk for {point}, which is not mounted: mount it")
    if not folder.exists():
        raise FolderRefused(folder, "does not exist: mount the disk, or create the folder on it")
    if not folder.is_dir():
        raise FolderRefused(folder, "is not a folder: choose a folder on the disk, such as its mount point")
    for name, kind in FOREIGN.items():
        if os.path.lexists(folder / name):
            raise FolderRefused(folder, f"is {kind}: choose an empty folder")
    for parent in resolved.parents:
        for name, kind in ((BACKUP_MARKER, "backup"), (STORE_ID, "root_dir"), (MARK, "disk")):
            if os.path.lexists(parent / name):
                raise FolderRefused(folder, f"is inside the {kind} {parent}: choose a folder outside it")
    if os.statvfs(folder).f_flag & os.ST_RDONLY:
        raise FolderRefused(folder, "is on a read-only file system: mount it read-write")
    if not os.access(folder, os.R_OK | os.W_OK | os.X_OK, effective_ids=True):
        user = os.geteuid()
        raise FolderRefused(folder, f"cannot be written by the user {user}: run `chown {user} {folder}`")


def check_separate(folder: Path, resolved: Path, disks: Iterable[Path]) -> None:
    """Check that a folder is not inside or above a disk, whose paths are resolved. Raises FolderRefused."""
    for disk in disks:
        if disk in resolved.parents:
            raise FolderRefused(folder, f"is inside the disk {disk}: choose a folder outside it")
        if resolved in disk.parents:
            raise FolderRefused(folder, f"contains the disk {disk}: choose a folder on another disk")


def check_empty(folder: Path) -> None:
    """Check that an unmarked folder is empty, except for the folders of a forgotten disk.

    Raises FolderRefused, OSError.
    """
    if has_files(folder):
        raise FolderRefused(
            folder, f"has files in blobs/ or tmp/, but no file {MARK}: choose an empty folder"
        )
    for entry in content_of(folder):
        has_known_name = entry.name in {"blobs", "tmp", *SET_ASIDE}
        is_own_folder = has_known_name and entry.is_dir() and not entry.is_symlink()
        is_own_file = entry.name.startswith(f"{MARK}-")  # a stamp, or an unfinished mark
        if not (is_own_folder or is_own_file):
            raise FolderRefused(
                folder,
                f"is not empty (it contains {entry.name}): create a subfolder, such as "
                f"{folder / 'bleepstore'}, and add that",
            )


def has_files(folder: Path) -> bool:
    """Whether a disk has a file in ``tmp/`` or ``blobs/``. Files move in this order. Raises OSError."""
    return _has_file(folder / "tmp") or _has_file(folder / "blobs")


def _has_file(folder: Path | str) -> bool:
    try:
        with os.scandir(folder) as entries:
            for entry in entries:
                if is_system_entry(entry):
                    continue
                is_folder = entry.is_dir(follow_symlinks=False)
                if not is_folder or _has_file(entry.path):
                    return True
    except (FileNotFoundError, NotADirectoryError):
        return False
    return False
