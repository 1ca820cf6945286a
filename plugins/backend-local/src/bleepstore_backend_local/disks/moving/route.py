"""The disks to which the files of one disk may move."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Sequence

from bleepstore.storage import OutOfSpace
from bleepstore.terminal import format_bytes

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.disks.disk_list import FIRST
from bleepstore_backend_local.disks.disk_selection import choose_target
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.free_space import BLOCK
from bleepstore_backend_local.disks.further_disk import DiskMissing

BATCH_INODES = 1024
"""A disk with fewer free inodes takes no batches, because they could use the inodes of the database."""


class NoCapacity(Exception):
    """No active disk can take a file now. The text says why."""


class Route:
    """Files move off a draining disk, or off ``root_dir``, to the other active disks."""

    def __init__(self, disks: DiskSet, disk_id: str, *, is_for_database: bool = False) -> None:
        """Create a route. With ``is_for_database``, the source is ``root_dir``, and need not be draining."""
        self.disks = disks
        self.id = disk_id
        further = {disk.id: disk for disk in disks.further}
        self.source: BlobFolder = disks.first if disk_id == FIRST else further[disk_id]
        self._is_for_database = is_for_database

    def targets(self) -> Sequence[BlobFolder]:
        """The other active disks, also missing ones."""
        return [disk for disk in self.disks.active() if disk is not self.source]

    def has_source(self) -> bool:
        """Whether reads search the source."""
        return self.source is self.disks.first or self.source in self.disks.further

    def is_open(self) -> bool:
        """Whether files may leave the source, according to the current list. Raises StorageFault."""
        self.disks.refresh()
        is_draining = any(disk.id == self.id and disk.state == "draining" for disk in self.disks.listed)
        return self.has_source() and (is_draining or self._is_for_database)

    def leads_to(self, target: BlobFolder) -> bool:
        """Whether files may move to ``target`` now. Raises StorageFault."""
        return self.is_open() and target in self.targets()

    async def choose(self, size: int) -> BlobFolder:
        """The least full disk with enough free space for a file. Raises NoCapacity, StorageFault."""
        try:
            return await choose_target(self.disks, size, [self.source])
        except OutOfSpace as fault:
            raise NoCapacity(f"no other disk has space for a file of {format_bytes(size)}") from fault
        except DiskMissing as fault:
            raise NoCapacity(str(fault)) from fault

    @contextlib.asynccontextmanager
    async def target_for(self, size: int, files: int) -> AsyncIterator[BlobFolder]:
        """Choose a disk for files with this total size, and reserve that space during the block."""
        size += (files - 1) * BLOCK
        disk = await self.choose(size)
        space = self.disks.spaces[disk]
        if files > 1 and space.usage and space.usage.free_inodes < BATCH_INODES:
            raise NoCapacity(f"the disk {space.disk.root} has too few inodes for a batch")
        space.promised += size
        try:
            yield space.disk
            await space.measure()
        finally:
            space.promised -= size
