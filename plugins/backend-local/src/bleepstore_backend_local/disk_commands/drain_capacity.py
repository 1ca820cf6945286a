"""Checks that the other disks can take the files of a disk, before its drain begins."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from bleepstore.storage import DiskStatus
from bleepstore.terminal import CommandFailed, format_bytes

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.disks.database_space import kept_for_database
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.free_space import space_for
from bleepstore_backend_local.disks.moving.disk_content import stored_files


@dataclass(slots=True)
class _Content:
    total: int = 0
    largest: int = 0


async def check_room(disks: DiskSet, statuses: Sequence[DiskStatus], path: str) -> None:
    """Raises CommandFailed, OSError, DiskMissing."""
    targets = [disk for disk in statuses if disk.state == "active" and not disk.fault and disk.path != path]
    rooms = {disk.file_system: _room_of(disk, statuses[0]) for disk in targets}
    folders = {disk.root: disk for disk in (disks.first, *disks.further)}
    own = 0
    others = 0
    largest = 0
    for disk in statuses:
        if disk.path in folders and not disk.fault and (disk.path == path or disk.state == "draining"):
            content = await _measure(folders[disk.path])
            needed = 0 if disk.file_system in rooms else content.total  # there, each move frees its space
            if disk.path == path:
                own = needed
                largest = content.largest
            else:
                others += needed
    room = sum(rooms.values())
    remedy = "add a disk or delete objects"
    if own and own + others > room:
        drains = f", other drains need {format_bytes(others)}" if others else ""
        raise CommandFailed(
            f"{path}: its files need {format_bytes(own)}{drains}, and the other disks have room for "
            f"{format_bytes(room)}, so {format_bytes(own + others - room)} are missing: {remedy}"
        )
    if largest > (most := max(rooms.values())):
        raise CommandFailed(
            f"{path}: its largest file needs {format_bytes(largest)}, and no other disk has room for more "
            f"than {format_bytes(most)}, so {format_bytes(largest - most)} are missing: {remedy}"
        )


def _room_of(disk: DiskStatus, first: DiskStatus) -> int:
    """``metadata.db`` is assumed to be on the file system of ``root_dir``, as in the choice of a disk."""
    kept = kept_for_database(disk.size) if disk.file_system == first.file_system else 0
    return 0 if disk.write_fault else max(disk.free - kept, 0)


async def _measure(disk: BlobFolder) -> _Content:
    content = _Content()
    async for files in stored_files(disk):
        for file in files:
            size = space_for(file.size)
            content.total, content.largest = content.total + size, max(content.largest, size)
    return content
