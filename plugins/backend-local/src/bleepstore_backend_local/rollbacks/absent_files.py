"""Looks for the files of blobs on all disks of a store, without reading them."""

from __future__ import annotations

import errno
import os
from collections.abc import Sequence
from functools import partial

from bleepstore.storage import Blob, StorageFault

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.blob_paths import blob_path
from bleepstore_backend_local.blobs.format import trailer_size

LOOKUPS = 100
"""Files that a disk must look up within one timeout."""
NO_FILE = (errno.ENOENT, errno.ENOTDIR, errno.EIO)


async def absent_files(store: LocalBackend, blobs: Sequence[Blob]) -> tuple[list[Blob], list[StorageFault]]:
    """The blobs without a file of the right size, and the faults of the disks that did not answer.

    The names must be valid. A file that moves between disks is found. Raises StorageFault.
    """
    absent = list[Blob]()
    failures = list[StorageFault]()
    for start in range(0, len(blobs), LOOKUPS):
        batch = blobs[start : start + LOOKUPS]
        answers, faults = await store.visit(partial(files_on, batch))
        present = set[str]().union(*answers)
        absent += (blob for blob in batch if blob.name not in present)
        failures += faults
    return absent, failures


def files_on(blobs: Sequence[Blob], disk: BlobFolder) -> set[str]:
    """The names of the blobs whose files are on this disk with the right size. Raises OSError."""
    names = set()
    for blob in blobs:
        try:
            if os.lstat(blob_path(disk.root, blob.name)).st_size == blob.size + trailer_size(blob.size):
                names.add(blob.name)
        except OSError as error:
            if error.errno not in NO_FILE:
                raise
    return names
