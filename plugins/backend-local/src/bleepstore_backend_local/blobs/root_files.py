"""The small files in ``root_dir`` that say which store it belongs to, and in which format."""

from __future__ import annotations

from pathlib import Path

STORE_ID = "store-id"
"""The file with the id of the store that the blobs belong to, and the format."""
LOCK = "lock"
DISK_LIST = "disks.json"
STAMP = "disk-id-stamp"
"""See ``rollbacks.stamps``."""
STOPPED = Path("status", "disks-stamped")
"""This file, next to the database, is written by a stop that stamped all writes. Opening removes it."""
ONE_DISK = 1
"""The format of a store with one disk."""
SEVERAL_DISKS = 2
"""The format with further disks, which needs :data:`DISK_LIST`."""


def id_line(store_id: str, version: int) -> str:
    return f"{store_id} {version}\n"


def has_several_disks(root: str) -> bool:
    """Whether the format is not that of one disk, or cannot be read. Raises OSError."""
    try:
        return not Path(root, STORE_ID).read_bytes().endswith(f" {ONE_DISK}\n".encode())
    except FileNotFoundError:
        return True
