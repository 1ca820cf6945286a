"""The file ``disks.json`` in ``root_dir``: which disks a store has, and their states.

Commands and the server replace the file atomically, under a lock. Each process checks it before it chooses a
disk, after a delete, and before it reports a file as missing. So a change needs no message to the workers.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from functools import lru_cache
from pathlib import Path
from typing import get_args

from bleepstore.storage import BackendFailed, DiskState
from bleepstore.storage.disk_files import file_calls, open_locked

from bleepstore_backend_local.blobs.root_files import DISK_LIST
from bleepstore_backend_local.blobs.spare_space import replace_in_root

FIRST = "first"
"""The id of ``root_dir``."""
LOCK = "disks.lock"
READ_SIZE = 16 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedDisk:
    id: str
    """A random id, which is also in the mark of the disk. ``root_dir`` has :data:`FIRST`."""
    path: str = ""
    """The absolute path. It is empty for ``root_dir``, which may be moved."""
    state: DiskState = "active"


def read_text(root: Path | str) -> bytes | None:
    """The content of the list, or ``None`` if the store never had a second disk. Raises OSError."""
    try:
        return read_small_file(f"{root}/{DISK_LIST}")
    except FileNotFoundError:
        return None


def read_small_file(path: str, limit: int = sys.maxsize) -> bytes:
    """Read a file, and stop after about ``limit`` bytes. Raises OSError.

    Each write reads the list and a mark. ``open`` would need twice as many system calls, and at each of them
    the thread has to wait for the interpreter again.
    """
    file = file_calls.open(path, os.O_RDONLY)
    try:
        piece = os.read(file, READ_SIZE)
        content = piece
        while len(piece) == READ_SIZE and len(content) < limit:
            piece = os.read(file, READ_SIZE)
            content += piece
        return content
    finally:
        os.close(file)


def parse(root: Path | str, text: bytes | None) -> list[ListedDisk]:
    """The disks in the content of a list, ``root_dir`` first. Raises BackendFailed."""
    if text is None:
        return [ListedDisk(id=FIRST)]
    try:
        return list(_entries(text))
    except (ValueError, TypeError, LookupError) as error:
        raise BackendFailed(
            f"{root}/{DISK_LIST}: is damaged ({error}): rebuild it with `bleepstore disks add` for one of "
            "the additional disks"
        ) from error


@lru_cache(maxsize=1)  # each write reads the list
def _entries(text: bytes) -> Sequence[ListedDisk]:
    disks = [ListedDisk(**entry) for entry in json.loads(text)["disks"]]
    if disks[0].id != FIRST or not all(map(_is_valid, disks)):
        raise ValueError("an entry is not valid")
    return disks


def _is_valid(disk: ListedDisk) -> bool:
    has_path = disk.id == FIRST or Path(disk.path).is_absolute()
    return isinstance(disk.id, str) and has_path and disk.state in get_args(DiskState)


def read_list(root: Path | str) -> list[ListedDisk]:
    """The disks of a store, ``root_dir`` first. Raises OSError, BackendFailed."""
    return parse(root, read_text(root))


def write_list(root: Path, disks: Sequence[ListedDisk]) -> None:
    """Replace the list durably. Call it under :func:`locked_list`. Raises OSError."""
    replace_in_root(
        root / DISK_LIST, json.dumps({"disks": [asdict(disk) for disk in disks]}, indent=2) + "\n"
    )


@contextlib.contextmanager
def locked_list(root: Path) -> Iterator[list[ListedDisk]]:
    """The disks. No other process changes them in the block. Raises OSError, BackendFailed."""
    with list_lock(root):
        yield read_list(root)


@contextlib.contextmanager
def list_lock(root: Path) -> Iterator[None]:
    """The lock alone, for a list that may be damaged. Raises OSError."""
    with open_locked(root / LOCK):
        yield
