"""Chooses the disk for a new file."""

from __future__ import annotations

from bleepstore.storage import OutOfSpace, StagedBlob

from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.staging import LocalStaged


async def stage(disks: DiskSet, name: str, size: int | None, label: bytes | None) -> StagedBlob:
    """Begin a write on the active disk of which the smallest share is used. Raises OutOfSpace."""
    folders = {disk.root: disk for disk in (disks.first, *disks.further)}
    usable = [disk for disk in await disks.statuses() if disk.state == "active" and disk.free > (size or 0)]
    if not usable:
        raise OutOfSpace(f"{name}: no disk has room")
    return LocalStaged(folders[max(usable, key=lambda disk: disk.free / disk.size).path], name, label)
