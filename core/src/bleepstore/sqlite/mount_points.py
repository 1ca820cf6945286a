"""Finds out that a folder should be on a disk that is not mounted. See fstab(5) and proc_pid_mounts(5)."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Collection
from pathlib import Path

from bleepstore.sqlite.system_files import content_of

FSTAB = Path("/etc/fstab")
MOUNTED = Path("/proc/self/mounts")
"""Linux only. Unlike ``os.path.ismount``, it knows bind mounts within one file system."""


def why_no_new_store(*folders: Path | None) -> str | None:
    """Why no store may be created in these folders, in one line; ``None`` if one may.

    The store would be on the wrong disk, and the operator would take it for the store of the missing disk.
    """
    resolved = {folder: Path(os.path.realpath(folder)) for folder in folders if folder is not None}
    for folder, path in resolved.items():
        point = unmounted_above(path)
        if point is not None and not _has_other_data(point, resolved.values()):
            return (
                f"{folder}: refusing to create a new store here, because {FSTAB} lists a disk for {point}, "
                "which is not mounted: mount it, or remove its line if the disk is no longer used"
            )
    return None


def _has_other_data(point: Path, own: Collection[Path]) -> bool:
    """Whether a mount point is used as an ordinary folder, like ``/mnt`` of many cloud machines."""
    if point in own:
        return False
    with contextlib.suppress(OSError):
        for entry in content_of(point):
            is_own = any(path.is_relative_to(entry) or entry == Path(f"{path}.key") for path in own)
            if not (is_own or entry.name.startswith(".")) and (not entry.is_dir() or any(content_of(entry))):
                return True
    return False


def unmounted_above(folder: Path) -> Path | None:
    """The mount point at or above a resolved path that ``/etc/fstab`` names, if nothing is mounted there."""
    named = _mount_points(FSTAB, ignored_type=b"tmpfs") - {Path("/")}
    if not named:
        return None
    mounted = _mount_points(MOUNTED)
    wanted = {Path(os.path.realpath(point)) for point in named - mounted}
    for path in (folder, *folder.parents):
        if path in mounted or os.path.ismount(path):
            return None
        if path in wanted:
            return path
    return None


def _mount_points(table: Path, ignored_type: bytes = b"") -> set[Path]:
    """The second field of each line. A space in it is written as ``\\040``."""
    try:
        rows = [line.split() for line in table.read_bytes().splitlines()]
    except OSError:
        return set()
    rows = [row for row in rows if row[2:3] != [ignored_type]]
    fields = (row[1] for row in rows if len(row) > 1 and not row[0].startswith(b"#"))
    paths = (re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), path) for path in fields)
    return {Path(os.fsdecode(path)) for path in paths if path.startswith(b"/")}
