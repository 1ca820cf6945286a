"""The methods of the backend for ``scrub``, in a store with several disks.

Files that are not blobs, and files that were set aside, are named by absolute paths, which show their disks.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from functools import partial
from pathlib import Path

from bleepstore.storage import Aside, Blob, BlobMissing, StorageFault, Unavailable

from bleepstore_backend_local.blobs import inventory
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.format import data_size
from bleepstore_backend_local.blobs.journal import is_name
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.file_copies import fault_of_copy, find_copies
from bleepstore_backend_local.disks.further_disk import DiskMissing


async def names(disks: DiskSet, endings: range) -> Collection[str]:
    """The names on the disks that are not missing. Raises StorageFault if one of them cannot be listed."""
    lists, failures = await disks.visit(partial(_names_on, endings))
    _raise_errors(failures)
    return set[str]().union(*lists)


def _names_on(endings: range, disk: BlobFolder) -> list[str]:
    listed = inventory.names(Path(disk.root), endings, sparse=disk.sparse)
    folder = _absolute(disk)
    return [f"{folder}/{name}" if "/" in name else name for name in listed]


def _absolute(disk: BlobFolder) -> str:
    return os.path.abspath(disk.root)  # noqa: PTH100 - keeps links


def _raise_errors(failures: Sequence[StorageFault]) -> None:
    """Raise the first fault, but ignore those that only mean that a disk is unavailable."""
    for fault in failures:
        if not isinstance(fault, Unavailable):
            raise fault


async def verify(disks: DiskSet, blob: Blob) -> Sequence[BlobFolder]:
    """Read all copies of a blob, and return their disks.

    Raises the fault of a bad copy. Without a copy, raises BlobMissing or the fault of a missing disk.
    """
    while True:
        holding, failures = await find_copies(disks, blob.name)
        if not holding:
            raise failures[0] if failures else BlobMissing(blob.name)
        results = [await fault_of_copy(disk, blob) for disk in holding]
        bad = [fault for fault in results if fault is not None and not isinstance(fault, BlobMissing)]
        if bad:
            disks.damaged.add(blob.name)
        _raise_errors(bad)

        intact = [disk for disk, fault in zip(holding, results, strict=True) if fault is None]
        if intact:
            return intact
        if bad:
            raise bad[0]

        # No copy could be opened. If the file has moved, try again. Otherwise it is a broken link.
        current = await find_copies(disks, blob.name)
        if current.disks == holding:
            raise BlobMissing(blob.name)


async def set_aside(disks: DiskSet, name: str, where: Aside) -> str | None:
    """Move a file to ``quarantine/`` or ``trash/`` of its disk.

    Intact copies stay if there is a damaged one, or if :func:`verify` found one that is gone by now.
    """
    bad_disks: list[BlobFolder] = []
    keeps_intact_copies = False
    if where is Aside.QUARANTINE and is_name(name.encode()):
        copies = await find_copies(disks, name)
        bad_disks = [disk for disk in copies.disks if await _is_bad(disk, name)]
        keeps_intact_copies = bool(bad_disks) or name in disks.damaged
        disks.damaged.discard(name)

    def move(disk: BlobFolder) -> str | None:
        folder = _absolute(disk)
        if keeps_intact_copies and disk not in bad_disks:
            return None
        name_on_disk = name.removeprefix(f"{folder}/")
        moved = inventory.set_aside(Path(folder), name_on_disk, where, durable=disk.durable)
        return None if moved is None else f"{folder}/{moved}"

    places, failures = await disks.visit(move, changes=True)
    _raise_errors(failures)
    return next(filter(None, places), None)


async def _is_bad(disk: BlobFolder, name: str) -> bool:
    """Whether a copy is damaged or unreadable. False if the copy is gone, or its disk is missing."""
    fault: StorageFault | None
    try:
        with faults(name, absent=BlobMissing):
            status = await disk.call(os.lstat, disk.path(name))
        fault = await fault_of_copy(disk, Blob(name=name, size=data_size(status.st_size)))
    except StorageFault as error:
        fault = error
    return fault is not None and not isinstance(fault, BlobMissing | DiskMissing)
