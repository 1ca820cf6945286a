"""Changes which disks a store has. List, format and record change in an order that survives a power failure.

The record ``disks-known.json`` has the id of each disk that this ``root_dir`` has marked, with its path while
it is listed. It has two uses. A lost list is rebuilt with all disks, so that no file is taken for missing.
And a node can tell its own forgotten disk from that of another node with the same paths.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Sequence
from pathlib import Path

from bleepstore.storage import BackendFailed
from bleepstore.storage.disk_files import sync_folder

from bleepstore_backend_local.blobs.root_files import DISK_LIST, ONE_DISK, SEVERAL_DISKS, STORE_ID, id_line
from bleepstore_backend_local.blobs.spare_space import replace_in_root
from bleepstore_backend_local.disks.disk_list import FIRST, ListedDisk, parse, read_text, write_list
from bleepstore_backend_local.disks.drain_progress import clear_progress

RECORD = "disks-known.json"
ONLY_FIRST = (ListedDisk(id=FIRST),)


def identity(root: Path) -> tuple[str, int]:
    """The id of the store and its format. Raises OSError, BackendFailed."""
    line = (root / STORE_ID).read_text(errors="replace")
    store = line.partition(" ")[0]
    for version in (ONE_DISK, SEVERAL_DISKS):
        if line == id_line(store, version):
            return store, version
    raise BackendFailed(f"{root / STORE_ID}: is damaged, or has the format of a later release")


def intact_list(root: Path) -> Sequence[ListedDisk] | None:
    """The disks, or ``None`` if the list is lost or damaged. Raises OSError, BackendFailed."""
    text = read_text(root)
    if text is None:
        # Only a store with one disk needs no list.
        _, version = identity(root)
        return ONLY_FIRST if version == ONE_DISK else None
    try:
        return parse(root, text)
    except BackendFailed:
        return None


def known_disks(root: Path) -> dict[str, str]:
    """Paths by id; an empty path for a disk that is not listed. Empty if the record is lost or damaged."""
    with contextlib.suppress(FileNotFoundError, ValueError, AttributeError, TypeError):
        known = json.loads((root / RECORD).read_bytes())
        return {disk: path for disk, path in known.items() if not path or Path(path).is_absolute()}
    return {}


def record_disks(root: Path, paths: dict[str, str]) -> None:
    """Add entries to the record, or change them. Call it under the lock of the list. Raises OSError."""
    known = known_disks(root)
    updated = known | paths
    if updated != known:
        replace_in_root(root / RECORD, json.dumps(updated) + "\n")


def save_disks(root: Path, disks: Sequence[ListedDisk]) -> None:
    """Make these the disks of the store. Call it under the lock of the list. Raises OSError, BackendFailed.

    The record always has at least the listed disks. A further disk is listed only in format 2, which always
    has a list.
    """
    store, version = identity(root)
    paths = {disk.id: disk.path for disk in disks[1:]}
    needs_list = tuple(disks) != ONLY_FIRST

    # New disks enter the record before the list, so that a rebuilt list cannot miss them.
    record_disks(root, paths)

    if version == ONE_DISK and needs_list:
        # Format 2 does not open without a list. But that list must not have a further disk yet, because
        # format 1 means that all files are on the first disk.
        write_list(root, ONLY_FIRST)
        replace_in_root(root / STORE_ID, id_line(store, SEVERAL_DISKS))

    current = intact_list(root)
    if current is None or tuple(current) != tuple(disks):
        write_list(root, disks)

    # Forgotten disks stay in the record, but lose their paths.
    without_paths = dict.fromkeys(known_disks(root), "")
    record_disks(root, without_paths | paths)
    for forgotten in known_disks(root).keys() - paths.keys():
        clear_progress(root, forgotten)

    if not needs_list:
        # Return to format 1 before the list is deleted, because format 2 does not open without it.
        if version != ONE_DISK:
            replace_in_root(root / STORE_ID, id_line(store, ONE_DISK))
        (root / DISK_LIST).unlink(missing_ok=True)
        sync_folder(root)
