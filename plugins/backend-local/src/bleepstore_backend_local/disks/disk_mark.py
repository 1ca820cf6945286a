"""The file ``disk-id`` of a further disk. Only ``disks add`` creates it: without it, a disk is not mounted.

The nodes of a cluster have the same store id, and a copy of ``root_dir`` has the same list of disks. So the
mark also has an id of its own, and the path of its ``root_dir``.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from functools import lru_cache
from pathlib import Path

from bleepstore.storage import BackendFailed
from bleepstore.storage.disk_files import write_file

from bleepstore_backend_local.disks.disk_list import read_list, read_small_file

MARK = "disk-id"
MAX_SIZE = 16 * 1024
COPY = "of which this one is a copy"
"""Ends the reason why a copy of ``root_dir`` does not use the disks of the original."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Mark:
    store: str
    disk: str
    root: str
    """The absolute path of ``root_dir``."""


def write_mark(folder: Path, mark: Mark) -> None:
    """Write the mark of a disk. Raises OSError."""
    write_file(folder / MARK, f"{json.dumps(asdict(mark))}\n".encode())


def read_mark(folder: Path | str) -> Mark | None:
    """The mark of a folder, or ``None``. Raises OSError, and ValueError if it is damaged."""
    try:
        return _parse(read_small_file(f"{folder}/{MARK}", MAX_SIZE))
    except (FileNotFoundError, NotADirectoryError):
        return None


@lru_cache(maxsize=64)  # most calls of a disk read its mark
def _parse(text: bytes) -> Mark:
    try:
        members = json.loads(text)
        return Mark(store=str(members["store"]), disk=str(members["disk"]), root=str(members["root"]))
    except (TypeError, KeyError) as error:
        raise ValueError(f"{MARK} has unexpected fields") from error


def why_missing(folder: Path | str, expected: Mark) -> str:
    """Why a folder is not the expected disk, as the rest of a sentence about it. Empty if it is this disk."""
    try:
        mark = read_mark(folder)
    except OSError as error:
        return f"cannot be read ({error.strerror})"
    except ValueError:
        return f"has a damaged file {MARK}"
    if mark is None:
        return "is not mounted"
    if mark.store != expected.store:
        return f"belongs to another store ({mark.store})"
    if mark.disk != expected.disk:
        return "has another disk mounted"
    if mark.root != expected.root and has_other_owner(mark, expected.root):
        return f"belongs to the store in {mark.root}, {COPY}"
    return ""


def has_other_owner(mark: Mark, root: Path | str) -> bool:
    """Whether another ``root_dir`` lists the disk. If it does not, ``root_dir`` was only moved."""
    try:
        if Path(mark.root).samefile(root):
            return False
        return any(disk.id == mark.disk for disk in read_list(mark.root))
    except (FileNotFoundError, NotADirectoryError):
        return False
    except (OSError, BackendFailed):
        return True  # its list cannot be read, so it may have the disk
