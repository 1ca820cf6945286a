"""The stamps of the disks, and their record next to the database. The functions block.

A stamp is a number in a file of a disk. It grows after files were written, so an older image of the disk has
a lower stamp than the record, and an older image of the record has a lower one than the disk.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import NamedTuple

from bleepstore.storage.disk_files import write_file

from bleepstore_backend_local.blobs.root_files import STAMP

RECORD = Path("status", "disk-stamps.json")


class Stamp(NamedTuple):
    number: int
    """0 if the file is missing or damaged."""
    changed: int
    """The ``st_ctime_ns`` of the file. A copy of the folder has another one."""


def read_stamp(folder: str) -> Stamp:
    """Read the stamp of a disk.

    The cache of the system answers, so a disk can stay spun down. Raises OSError.
    """
    try:
        with Path(folder, STAMP).open("rb") as file:
            text = file.read(18).strip()
            changed = os.fstat(file.fileno()).st_ctime_ns
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EIO, errno.EACCES):
            raise
        return Stamp(0, 0)
    return Stamp(int(text) if text.isdigit() else 0, changed)


def write_stamp(folder: str, number: int, *, durable: bool) -> Stamp:
    """Write the stamp of a disk, and read it back. Raises OSError."""
    write_file(Path(folder, STAMP), f"{number}\n".encode(), durable=durable)
    return read_stamp(folder)


@dataclass(slots=True, kw_only=True)
class StampRecord:
    issued: int = 0
    """The highest stamp. It is recorded before a disk gets it."""
    stamps: dict[str, int] = field(default_factory=dict)
    """The stamp that each disk has at least, by id."""
    unchecked: dict[str, bool] = field(default_factory=dict)
    """The disks whose files must be checked, by id. The value is whether the disk had an older stamp."""

    @classmethod
    def load(cls, directory: Path) -> StampRecord:
        """Read the record. It is empty if the file is missing or damaged."""
        with contextlib.suppress(OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError):
            document = json.loads((directory / RECORD).read_bytes())
            return cls(
                issued=int(document["issued"]),
                stamps={disk: int(number) for disk, number in document["stamps"].items()},
                unchecked={disk: bool(is_older) for disk, is_older in document["unchecked"].items()},
            )
        return cls()

    def encode(self) -> bytes:
        return json.dumps(asdict(self)).encode()


def save_record(directory: Path, content: bytes) -> None:
    """Save the record of the stamps.

    It is always synced: a record that falls behind the disks would report a loss. Raises OSError.
    """
    (directory / RECORD).parent.mkdir(mode=0o700, exist_ok=True)
    write_file(directory / RECORD, content)
