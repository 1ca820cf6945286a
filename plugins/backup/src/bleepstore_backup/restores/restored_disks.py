"""The further disks of a store that ``restore`` creates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bleepstore.sqlite.unused_store import has_blobs
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import id_of_objects
from bleepstore_backup.local_backend import (
    SEVERAL_DISKS,
    STORE_ID,
    ListedDisk,
    Mark,
    add_disk,
    check_usable,
    has_other_owner,
    id_line,
    in_time,
    read_list,
    read_mark,
    write_mark,
)


def check_disks(root: Path, store: str, folders: Sequence[Path]) -> None:
    """Check that the further disks are usable, and have no files of another store.

    Call this before anything is changed. ``store`` is the store id in the backup. Raises CommandFailed,
    OSError, BackendFailed.
    """
    for folder in folders:
        in_time(check_usable, folder)
    for disk, mark in _marks(root):
        if mark.store != store and has_blobs(Path(disk.path)):
            raise CommandFailed(f"{disk.path}: contains another store's files: restore into a new directory")


def attach_disks(root: Path, folders: Sequence[Path]) -> None:
    """Give the store the empty disks of the unused one that it replaces, and ``folders``. Idempotent.

    Raises CommandFailed, OSError, BackendFailed.
    """
    store = id_of_objects(root)
    for disk, mark in _marks(root):
        if mark.store != store:
            write_mark(Path(disk.path), replace(mark, store=store))
    if len(read_list(root)) > 1:
        write_file(root / STORE_ID, id_line(store, SEVERAL_DISKS).encode())
    for folder in folders:
        add_disk(root, folder)


def _marks(root: Path) -> Iterator[tuple[ListedDisk, Mark]]:
    """The further disks in the list, with their marks. Raises CommandFailed if one is missing."""
    for disk in read_list(root)[1:]:
        try:
            mark = in_time(read_mark, disk.path)
        except ValueError:
            mark = None
        if mark is not None and mark.disk == disk.id and not has_other_owner(mark, root):
            yield disk, mark
        elif disk.state != "drained":
            raise CommandFailed(
                f"{disk.path}: is a disk of {root}, but is missing: mount it, or restore into a new directory"
            )
