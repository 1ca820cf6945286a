"""Disks that fail, and counters of direct writes, by ``disk_faults.c``."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.faults.durability.preloaded import compiled

SOURCE = Path(__file__).with_name("disk_faults.c")
UNTIL_RELIEVED = -1
"""This value replaces an ``errno``: the disk is full until the server deletes its database's reserve."""
_NUMBERS = struct.Struct("=iiii")
_COUNTERS = struct.Struct("=ii")


class DiskFaults:
    """Faults of the files below a folder; ``environment`` makes a process have them."""

    def __init__(self, folder: Path, root: Path) -> None:
        self.root = root.resolve()
        self._path = folder / "disk.faults"
        self._path.write_bytes(bytes(_NUMBERS.size + _COUNTERS.size))
        self.environment = {
            "LD_PRELOAD": str(compiled(SOURCE, folder)),
            "DISK_FAULTS": str(self._path),
            "DISK_ROOT": str(self.root),
        }

    def direct_writes(self) -> int:
        """The number of writes that bypassed the page cache, in any folder."""
        return int(_COUNTERS.unpack_from(self._path.read_bytes(), _NUMBERS.size)[0])

    def failed_direct_writes(self) -> int:
        """The number of direct writes that failed, because of a real or a simulated fault."""
        return int(_COUNTERS.unpack_from(self._path.read_bytes(), _NUMBERS.size)[1])

    def _set(self, *numbers: int) -> None:
        with self._path.open("r+b", buffering=0) as file:
            file.write(_NUMBERS.pack(*numbers))

    @contextmanager
    def failing(
        self, *, writes: int = 0, makes: int = 0, syncs: int = 0, folder_syncs: int = 0
    ) -> Iterator[None]:
        """Writes, the making of files, all syncs, and those of folders fail with these ``errno``."""
        self._set(writes, makes, syncs, folder_syncs)
        try:
            yield
        finally:
            self._set(0, 0, 0, 0)
