"""Removes disks from the list of a store."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bleepstore.sqlite.system_files import remove_empty_folder
from bleepstore.storage import ENDINGS, BackendFailed
from bleepstore.storage.disk_files import sync_folder

from bleepstore_backend_local.blobs.root_files import STAMP
from bleepstore_backend_local.disks.disk_list import ListedDisk, locked_list, write_list
from bleepstore_backend_local.disks.disk_mark import MARK, Mark, why_missing
from bleepstore_backend_local.disks.folder_checks import has_files
from bleepstore_backend_local.disks.list_changes import identity, save_disks
from bleepstore_backend_local.disks.timed_calls import in_time


def fault_of(root: Path, disk: ListedDisk) -> str:
    """Why a further disk is missing, as the rest of a sentence about it. Empty if it is present."""
    expected = Mark(store=identity(root)[0], disk=disk.id, root=str(root))
    try:
        return in_time(partial(why_missing, expected=expected), disk.path)
    except TimeoutError as error:
        return str(error.strerror)


def missing_disks(root: Path, disks: Sequence[ListedDisk]) -> dict[str, str]:
    """The faults of the missing disks that may have files, by id. Raises OSError, BackendFailed."""
    faults = {disk.id: fault_of(root, disk) for disk in disks[1:] if disk.state != "drained"}
    return {disk_id: fault for disk_id, fault in faults.items() if fault}


def forget_if_empty(root: Path, disk_id: str) -> bool:
    """Remove a disk that is drained, or present without files. Returns whether it did. Raises OSError."""
    with locked_list(root) as disks:
        disk = next((disk for disk in disks if disk.id == disk_id), None)
        if disk is None:
            return True  # another command has already forgotten it

        is_present = not fault_of(root, disk)
        if is_present and not _is_empty(root, disks, disk):
            return False
        # A missing disk cannot be searched. Only a finished drain proves that it has no files.
        if not is_present and disk.state != "drained":
            return False

        # Change the list first: a listed disk without its mark counts as missing.
        save_disks(root, [other for other in disks if other is not disk])
        if is_present:
            # After an error the mark may stay, which only keeps other stores from using the folder.
            with contextlib.suppress(OSError):
                in_time(_clear, disk.path)
    return True


def _is_empty(root: Path, disks: Sequence[ListedDisk], disk: ListedDisk) -> bool:
    """Whether a disk is present and has no files. If so, it gets no new files from now on."""
    # The mark is checked after the last search, because a disk that was just unmounted looks empty.
    if in_time(has_files, disk.path):
        return False
    if disk.state != "active":
        return not fault_of(root, disk)

    # Stop new writes, and search again. A write reads the list after it has created its file. So either the
    # second search finds that file, or the write continues on another disk.
    write_list(root, [replace(disk, state="draining") if other is disk else other for other in disks])
    is_empty = False
    try:
        is_empty = not in_time(has_files, disk.path) and not fault_of(root, disk)
    finally:
        if not is_empty:
            write_list(root, disks)  # the disk is active again
    return is_empty


def _clear(folder: Path) -> None:
    """Remove the mark and the empty folders. Files that ``scrub`` has set aside stay."""
    (folder / STAMP).unlink(missing_ok=True)
    (folder / MARK).unlink()
    blob_folders = [f"blobs/{ending:02x}" for ending in ENDINGS]
    for name in (*blob_folders, "blobs", "tmp", "quarantine", "trash"):
        with contextlib.suppress(OSError):
            remove_empty_folder(folder / name)
    sync_folder(folder)


def forget_missing(
    root: Path, dead: Collection[str], searched: Sequence[ListedDisk], missing: Collection[str]
) -> None:
    """Remove dead disks by id. Raises OSError, and BackendFailed if the search for losses is out of date.

    ``searched`` and ``missing``: the list and the ids of its missing disks when the search began.
    """
    with locked_list(root) as disks:
        same_list = [(disk.id, disk.path) for disk in disks] == [(disk.id, disk.path) for disk in searched]
        if not same_list or set(missing_disks(root, disks)) != set(missing):
            raise BackendFailed(
                "a disk came back, went missing, or was added or forgotten in the meantime, so nothing was "
                "changed: check `bleepstore disks`, and run the command again"
            )
        save_disks(root, [disk for disk in disks if disk.id not in dead])
