"""Counts the files on the disks of a restored store that its database does not name.

After the loss of the first disk, ``restore --disk`` takes the other disks with their files. Those that were
written after the backup have no rows, but ``salvage`` can name them by their labels.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.scan import Scan
from bleepstore.terminal import counted, format_bytes

from bleepstore_backup.blobs import LOOKUP_BATCH
from bleepstore_backup.local_backend import is_name, read_list


class UnusedFiles(NamedTuple):
    files: int = 0
    size: int = 0

    def lines(self) -> Sequence[str]:
        """Lines for the operator, with a command that still needs its data directory."""
        if not self.files:
            return ()
        return (
            f"Not used: {counted(self.files, 'file')} ({format_bytes(self.size)}) on the additional disks, "
            "probably from objects that are newer than the backup.",
            "To recover these objects, run `bleepstore salvage DIR NEW` before you start the server, and "
            "serve NEW. They will be in the bucket lost-and-found.",
        )


async def unused_files(database: Path, objects: Path) -> UnusedFiles:
    """Count the files on further disks that no row names.

    Raises OSError, BackendFailed, MetadataUnavailable.
    """
    scan = Scan(database)
    files = 0
    size = 0
    disks = [Path(disk.path) for disk in read_list(objects)[1:] if disk.state != "drained"]
    paths = (path for disk in disks for path in disk.glob("blobs/*/*") if is_name(os.fsencode(path.name)))
    while batch := await asyncio.to_thread(list, islice(paths, LOOKUP_BATCH)):
        known = await scan.known([path.name for path in batch])
        sizes = [path.lstat().st_size for path in batch if path.name not in known]
        files, size = files + len(sizes), size + sum(sizes)
    return UnusedFiles(files, size)
