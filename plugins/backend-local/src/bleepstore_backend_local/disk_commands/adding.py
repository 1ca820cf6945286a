"""Marks a folder as a disk of a store, and records it in ``root_dir``.

After a power failure at any step the store opens, no file is on a disk that is not listed, and the same
command finishes the work: the id is recorded first, then the disk gets its mark and folders, and then it is
listed.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from bleepstore.storage import ENDINGS, BackendFailed
from bleepstore.storage.disk_files import lock, sync_folder

from bleepstore_backend_local.disk_commands.addition import Addition, plan_addition
from bleepstore_backend_local.disks.disk_list import LOCK, ListedDisk, list_lock
from bleepstore_backend_local.disks.disk_mark import MARK, Mark, read_mark, write_mark
from bleepstore_backend_local.disks.folder_checks import FolderRefused
from bleepstore_backend_local.disks.list_changes import (
    identity,
    known_disks,
    record_disks,
    save_disks,
)
from bleepstore_backend_local.disks.moved_root import update_mark
from bleepstore_backend_local.disks.timed_calls import absolute, in_time


def add_disk(root: Path, folder: Path) -> ListedDisk:
    """Add a disk to the store in ``root``, while its server runs or not. Raises OSError, BackendFailed."""
    return carry_out_addition(absolute(root), absolute(folder)).disk


def preview_addition(root: Path, folder: Path, *, is_node: bool = False) -> Addition:
    """What :func:`carry_out_addition` would do, or its refusal. Does not even create the lock."""
    try:
        return plan_addition(root, folder, is_node=is_node)
    except BackendFailed:
        if not (root / LOCK).exists():
            raise
    with list_lock(root):  # another command may have changed the folder or the list during the checks
        return plan_addition(root, folder, is_node=is_node)


def carry_out_addition(root: Path, folder: Path, *, is_node: bool = False) -> Addition:
    """Add a disk like :func:`add_disk`, with absolute paths. Returns what was done."""
    preview_addition(root, folder, is_node=is_node)  # refuses a folder before the lock file is created
    with list_lock(root), _locked_folder(folder):
        addition = plan_addition(root, folder, is_node=is_node)
        store, _ = identity(root)
        if addition.disk.path:  # root_dir has no path, and needs no mark
            if addition.disk.id not in known_disks(root):
                record_disks(root, {addition.disk.id: ""})
            _prepare(folder, Mark(store=store, disk=addition.disk.id, root=str(root)))
        save_disks(root, addition.disks)
    for disk in addition.disks[1:]:
        with contextlib.suppress(TimeoutError):
            in_time(partial(update_mark, store=store, disk=disk), root)
    return addition


@contextlib.contextmanager
def _locked_folder(folder: Path) -> Iterator[None]:
    # Two stores must not both find a folder empty.
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        with contextlib.suppress(OSError):  # NFS locks only files, and a lock file would make it not empty
            if not lock(descriptor):
                raise FolderRefused(folder, "is locked: another store is currently adding it")
        yield
    finally:
        os.close(descriptor)


def _prepare(folder: Path, mark: Mark) -> None:
    for unfinished in folder.glob(f"{MARK}-*-*"):
        unfinished.unlink(missing_ok=True)
    existing = None
    with contextlib.suppress(ValueError):
        existing = read_mark(folder)
    if existing != mark:
        write_mark(folder, mark)
    for name in ("tmp", "blobs", *(f"blobs/{ending:02x}" for ending in ENDINGS)):
        (folder / name).mkdir(mode=0o700, exist_ok=True)
    sync_folder(folder / "blobs")
    sync_folder(folder)
    with contextlib.suppress(PermissionError):  # the parent belongs to another user
        sync_folder(folder.parent)
