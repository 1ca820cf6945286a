"""Decides what ``disks add`` does with a folder. It changes nothing."""

from __future__ import annotations

import contextlib
import os
import secrets
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal, TypeAlias

from bleepstore_backend_local.blobs.root_files import DISK_LIST
from bleepstore_backend_local.disks.disk_list import FIRST, ListedDisk
from bleepstore_backend_local.disks.disk_mark import MARK, Mark, has_other_owner, read_mark
from bleepstore_backend_local.disks.folder_checks import (
    FolderRefused,
    check_empty,
    check_separate,
    check_usable,
    has_files,
)
from bleepstore_backend_local.disks.list_changes import ONLY_FIRST, identity, intact_list, known_disks
from bleepstore_backend_local.disks.timed_calls import in_time, resolved

Change: TypeAlias = Literal["added", "returned", "moved", "marked", "activated", "unchanged"]
"""``returned``: it was forgotten, and has files. ``marked``: it is listed with files, but had no mark."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Addition:
    change: Change
    disk: ListedDisk
    disks: Sequence[ListedDisk]
    """The new list."""
    rebuilt: Literal["", "from the record", "from the mark"] = ""
    """How a lost list was replaced. The mark knows no other disks."""


def plan_addition(root: Path, folder: Path, *, is_node: bool = False) -> Addition:
    """Decide what adding a folder would change.

    Both paths are absolute. Raises FolderRefused, BackendFailed, OSError.
    """
    listed = intact_list(root)
    if listed is not None:
        return _plan(root, folder, listed, is_node=is_node)

    # The list is lost or damaged. Rebuild it from the record, in which only the listed disks have a path.
    known = known_disks(root)
    recorded = [ListedDisk(id=disk_id, path=path) for disk_id, path in known.items() if path]
    listed = [*ONLY_FIRST, *recorded]
    if not known and _mark_of(folder) is None:
        raise FolderRefused(
            folder,
            f"is not an additional disk of this store, whose file {root / DISK_LIST} is lost or damaged: "
            "first add each additional disk that the store had",
        )
    addition = _plan(root, folder, listed, is_node=is_node)
    return replace(addition, rebuilt="from the record" if known else "from the mark")


def _plan(root: Path, folder: Path, listed: Sequence[ListedDisk], *, is_node: bool) -> Addition:
    if _is_same(folder, root):
        if folder != root and listed[0].state == "active":
            raise FolderRefused(folder, f"is the root_dir {root} under another path, so it adds no space")
        change, disk = _listed_again(listed[0])
    else:
        change, disk = _plan_further(root, folder, listed, is_node=is_node)

    disks_by_id = {entry.id: entry for entry in listed}
    disks_by_id[disk.id] = disk  # a disk that is already listed keeps its position
    return Addition(change=change, disk=disk, disks=list(disks_by_id.values()))


def _plan_further(
    root: Path, folder: Path, listed: Sequence[ListedDisk], *, is_node: bool
) -> tuple[Change, ListedDisk]:
    paths = {disk: resolved(disk.path or root) for disk in listed}
    real_path = resolved(folder)
    listed_at_path = next((disk for disk, path in paths.items() if path == real_path), None)
    mark = _mark_of(folder)
    is_empty_mount_point = listed_at_path is not None and mark is None and not in_time(has_files, folder)
    if is_empty_mount_point:
        raise FolderRefused(
            folder,
            "is listed, but its disk is not mounted: mount it. To replace a dead disk, first abandon it "
            "with `bleepstore disks forget`",
        )

    other_paths = (path for disk, path in paths.items() if mark is None or disk.id != mark.disk)
    check_separate(folder, real_path, other_paths)
    in_time(check_usable, folder)
    if mark is not None:
        _check_owner(root, folder, mark, listed, is_node=is_node)
        if listed_at_path is not None and listed_at_path.id != mark.disk:
            own = next((disk.path for disk in listed if disk.id == mark.disk), "a path of its own")
            raise FolderRefused(folder, f"is the path of another disk of this store: mount this one at {own}")
        return _plan_marked(folder, mark, listed)
    if listed_at_path is not None:
        return "marked", replace(listed_at_path, state="active")
    in_time(check_empty, folder)
    return "added", ListedDisk(id=secrets.token_hex(8), path=str(folder))


def _check_owner(
    root: Path, folder: Path, mark: Mark, listed: Sequence[ListedDisk], *, is_node: bool
) -> None:
    """Check that a marked folder belongs to this store and node.

    Raises FolderRefused. The nodes of a cluster have one store id, and often the same paths.
    """
    store, _ = identity(root)
    if mark.store != store or mark.disk == FIRST:
        raise FolderRefused(folder, f"is a disk of another store (in {mark.root}): choose an empty folder")
    if has_other_owner(mark, root):
        raise FolderRefused(
            folder, f"is a disk of {mark.root}, another node or a copy of this store: choose an empty folder"
        )
    known = known_disks(root)
    if not known and intact_list(root) is None:
        return  # the list and the record are both lost, so the mark is the only evidence
    is_known = mark.disk in known or any(disk.id == mark.disk for disk in listed)
    may_have_other_owner = is_node or mark.root != str(root)
    if not is_known and may_have_other_owner:
        raise FolderRefused(
            folder,
            f"is a disk of another node or a copy of this store (in {mark.root}): choose an empty folder",
        )


def _plan_marked(folder: Path, mark: Mark, listed: Sequence[ListedDisk]) -> tuple[Change, ListedDisk]:
    existing = next((disk for disk in listed if disk.id == mark.disk), None)
    if existing is None:
        change: Change = "returned" if in_time(has_files, folder) else "added"
        return change, ListedDisk(id=mark.disk, path=str(folder))
    if existing.path == str(folder):
        return _listed_again(existing)
    if _is_same(folder, Path(existing.path)):
        raise FolderRefused(folder, f"is the listed disk {existing.path} under another path")
    if _is_still_mounted(existing):
        raise FolderRefused(
            folder,
            f"is a clone of the disk {existing.path}: to use it instead, stop the server, bring the clone up "
            f"to date, and unmount {existing.path}. To use both, empty the clone",
        )
    return "moved", ListedDisk(id=existing.id, path=str(folder))


def _listed_again(disk: ListedDisk) -> tuple[Change, ListedDisk]:
    change: Change = "unchanged" if disk.state == "active" else "activated"
    return change, replace(disk, state="active")


def _mark_of(folder: Path) -> Mark | None:
    """Read the mark of a folder.

    Raises OSError. A damaged mark counts as none: only a listed disk with files gets a new one.
    """
    try:
        return in_time(read_mark, folder)
    except ValueError:
        return None
    except PermissionError:
        user = os.geteuid()
        reason = f"cannot be read by the user {user} (file {MARK}): run `chown -R {user} {folder}`"
        raise FolderRefused(folder, reason) from None


def _is_same(folder: Path, other: Path) -> bool:
    """Whether two paths are the same folder.

    Raises TimeoutError, because a disk that hangs may be the same.
    """
    try:
        return in_time(lambda path: path.samefile(folder), other)
    except TimeoutError as error:
        raise TimeoutError(error.errno, error.strerror, f"{folder} or {other}") from None
    except OSError:
        return False


def _is_still_mounted(disk: ListedDisk) -> bool:
    with contextlib.suppress(OSError, ValueError):
        mark = in_time(read_mark, disk.path)
        return mark is not None and mark.disk == disk.id
    return False
