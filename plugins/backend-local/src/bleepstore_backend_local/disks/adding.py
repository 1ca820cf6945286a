"""Marks a folder as a disk of a store, and records it in ``root_dir``."""

from __future__ import annotations

import os
import secrets
from pathlib import Path

from bleepstore.storage import ENDINGS

from bleepstore_backend_local.disks.disk_list import ListedDisk, locked_list, write_list
from bleepstore_backend_local.disks.disk_mark import Mark, write_mark
from bleepstore_backend_local.root_files import SEVERAL_DISKS, STORE_ID, id_line, replace_file
from bleepstore_backend_local.staging import sync_folder


def add_disk(root: Path, folder: Path) -> ListedDisk:
    """Add a disk to the store in ``root``, while its server runs or not. Raises OSError, BackendFailed.

    After a power failure at any step the store opens, and no file is on a disk that is not listed.
    """
    store = (root / STORE_ID).read_text().split(" ")[0]
    added = ListedDisk(id=secrets.token_hex(8), path=os.path.abspath(folder))  # noqa: PTH100 - keeps links
    with locked_list(root) as disks:
        _make_folders(folder)
        write_mark(folder, Mark(store=store, disk=added.id, root=os.path.abspath(root)))  # noqa: PTH100
        write_list(root, disks)  # the new format requires a list
        replace_file(root / STORE_ID, id_line(store, SEVERAL_DISKS))
        write_list(root, [*disks, added])
    return added


def _make_folders(folder: Path) -> None:
    for name in ("tmp", "blobs", *(f"blobs/{ending:02x}" for ending in ENDINGS)):
        (folder / name).mkdir(mode=0o700, exist_ok=True)
    sync_folder(folder / "blobs")
    sync_folder(folder)
    sync_folder(folder.parent)
