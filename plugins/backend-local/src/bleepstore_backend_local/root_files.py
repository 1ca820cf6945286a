"""The small files in ``root_dir`` that say which store it belongs to, and in which format."""

from __future__ import annotations

import os
import secrets
from pathlib import Path

from bleepstore_backend_local.staging import sync_file, sync_folder, write_all

STORE_ID = "store-id"
"""The file with the id of the store that the blobs belong to, and the format."""
DISK_LIST = "disks.json"
ONE_DISK, SEVERAL_DISKS = 1, 2
"""The formats. Releases that know only one disk refuse the second: they would take files for missing."""


def id_line(store_id: str, version: int) -> str:
    return f"{store_id} {version}\n"


def has_several_disks(root: str) -> bool:
    """Whether the format is not that of one disk, or cannot be read. Raises OSError."""
    try:
        return not Path(root, STORE_ID).read_bytes().endswith(f" {ONE_DISK}\n".encode())
    except FileNotFoundError:
        return True


def replace_file(path: Path, text: str, *, durable: bool = True) -> None:
    """Write a file atomically, so that a power failure leaves the old or the new content. Raises OSError."""
    temporary = path.with_name(f"{path.name}-{os.getpid()}-{secrets.token_hex(4)}")
    file = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
    try:
        try:
            write_all(file, text.encode())
            if durable:
                sync_file(file)
        finally:
            os.close(file)
        temporary.replace(path)
    except OSError:
        temporary.unlink(missing_ok=True)
        raise
    if durable:
        sync_folder(path.parent)
