"""The room for files on this node.

Metadata and log usually share a disk with the files, and they grow with every write in the cluster. So the
node takes no more files while some space is still free, and stays in service. A part of this space is
its *emergency space*, for writes that would otherwise be refused.
"""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from time import monotonic

from bleepstore.sqlite.disk_reserve import full_below, nearly_full_below
from bleepstore.storage import StorageBackend, StorageFault

MAX_AGE = 0.5
"""Seconds after which the free space is measured again."""
SHARE = 8
"""It is also measured after this process has written one part in this many. Other processes write too."""
RETRY = 5.0
"""Seconds for which the node counts as full after its disk has refused a write, for example by a quota."""
METADATA_GROWTH = 256 * 1024 * 1024
SMALL_FILE = 1024 * 1024
"""A node is full if it has no room for this many bytes. It is also the estimate for an unknown size."""
UNLIMITED = 1 << 62


def kept_for_metadata(disk_bytes: int, log_bytes: int) -> int:
    """The bytes that files leave free on the disk of the metadata. ``disk-nearly-full`` is reported first."""
    return max(
        2 * full_below(disk_bytes), min(log_bytes + METADATA_GROWTH, nearly_full_below(disk_bytes) * 3 // 4)
    )


def least_for_metadata(disk_bytes: int, log_bytes: int) -> int:
    """The bytes that files leave free there even if no other node has room."""
    return max(
        2 * full_below(disk_bytes), min(METADATA_GROWTH, kept_for_metadata(disk_bytes, log_bytes) // 4)
    )


@dataclass(frozen=True, slots=True)
class Space:
    """The bytes of one disk."""

    free: int = UNLIMITED
    kept: int = 0
    least: int = 0
    size: int = 0
    has_metadata: bool = False


def healing_space(spaces: Sequence[Space]) -> int:
    """The bytes that ``healing`` may write to these disks without causing ``disk-nearly-full``."""

    def limit(size: int) -> int:
        # The margin is for the writes of other processes since the last measurement.
        return nearly_full_below(size) * 9 // 8

    # The problem is reported for all disks of the objects together, and for the disk of the metadata alone.
    spare = sum(space.free for space in spaces) - limit(sum(space.size for space in spaces))
    for metadata in spaces:
        if metadata.has_metadata:
            # A file goes to the emptiest disk. So another disk helps only until it is as full as this one.
            free_share = metadata.free / max(metadata.size, 1)
            lead = max(space.free - int(free_share * space.size) for space in spaces)
            # For that choice, the backend may count running writes twice.
            elsewhere = lead // 2
            return min(spare, max(metadata.free - limit(metadata.size), elsewhere))
    return spare


class FreeSpace:
    """The room as one process knows it. While there is plenty, no write waits for a measurement."""

    def __init__(self, disk: StorageBackend, metadata_folder: Path | None, log_bytes: int = 0) -> None:
        """If ``metadata_folder`` is ``None``, the disk does not belong to a node, and files may fill it."""
        self._disk = disk
        self._metadata_folder = metadata_folder
        self._log_bytes = log_bytes
        self.kept = 0
        """Bytes that files must leave free."""
        self._least = self._emergency_space = 0
        self._measured = self._written = self._claimed = 0
        self._for_healing = 0
        self._expires = self._refuses_until = 0.0
        self._measuring: asyncio.Task[None] | None = None

    async def available(self, wanted: int = UNLIMITED, *, is_emergency: bool = False) -> int:
        """The bytes that further files may take. The number may be older if it is far above ``wanted``.

        ``is_emergency``: including the emergency space.
        """
        if monotonic() < self._refuses_until:
            return 0
        await self._update(wanted)
        return max(self._left(is_emergency=is_emergency) - self._claimed, 0)

    async def available_for_healing(self) -> int:
        """The bytes that substitutes for the copies of dead members may take."""
        spare = await self.available()
        return max(min(spare, self._for_healing - self._written - self._claimed), 0)

    def _left(self, *, is_emergency: bool) -> int:
        return self._measured - self._written + (self._emergency_space if is_emergency else 0)

    async def fits(self, size: int | None, *, is_emergency: bool = False) -> bool:
        size = SMALL_FILE if size is None else size
        return await self.available(size, is_emergency=is_emergency) > size

    async def claim(
        self, size: int | None, *, is_emergency: bool = False, is_healing: bool = False
    ) -> Claim | None:
        """Reserve room for a file. ``None``: there is too little."""
        if not await self.fits(size, is_emergency=is_emergency):
            return None
        if is_healing and await self.available_for_healing() <= (size or 0):
            return None
        self._claimed += size or 0
        return Claim(self, size or 0, is_emergency=is_emergency)

    async def use(self, size: int, claimed: int, *, is_emergency: bool) -> bool:
        """Whether a piece may be written, of which ``claimed`` bytes were reserved.

        Other processes do not know the claims of this one. So reserved bytes may use a part of :attr:`kept`.
        """
        await self._update(size)
        kept = self._least if is_emergency else self.kept
        floor = -kept // 4 if claimed >= size else self._claimed - claimed
        if self._left(is_emergency=is_emergency) - size < floor:
            return False
        self._written += size
        return True

    def release(self, claimed: int) -> None:
        self._claimed -= claimed

    def note_refusal(self) -> None:
        """The disk has refused a write for which there seemed to be room."""
        self._refuses_until = monotonic() + RETRY
        self._expires = 0.0

    async def _update(self, wanted: int) -> None:
        is_old = monotonic() >= self._expires
        is_used = self._written > max(self._measured // SHARE, 0)
        if not (is_old or is_used):
            return
        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.create_task(self._measure(), name="measure the room for files")
        if is_used or wanted + self._claimed >= self._measured // 2:
            await asyncio.shield(self._measuring)

    async def _measure(self) -> None:
        written = self._written
        try:
            spaces = await self._spaces() or [Space()]
        except (StorageFault, OSError):  # a write will report the cause
            spaces = [Space()]
        best = max(spaces, key=lambda space: space.free - space.kept)
        last = max(spaces, key=lambda space: space.free - space.least)
        self.kept = best.kept
        self._least = last.least
        self._measured, self._written = best.free - best.kept, self._written - written
        self._emergency_space = last.free - last.least - self._measured
        self._for_healing = healing_space(spaces)
        self._expires = monotonic() + MAX_AGE

    async def _spaces(self) -> list[Space]:
        """The disks that take files. If there is none, a write will report why."""
        if self._metadata_folder is None:
            return []
        if not (disks := await self._disk.disks()):
            measures = {measure.name: int(measure.value) for measure in await self._disk.measures()}
            size = measures.get("disk_bytes", 0)
            free = measures.get("disk_free_bytes", UNLIMITED)
            is_shared = size == shutil.disk_usage(self._metadata_folder).total  # most probably one disk
            return [self._space(size, free, has_metadata=is_shared)]
        of_metadata = self._metadata_folder.stat().st_dev
        spaces: dict[int, Space] = {}  # disks on one file system count once
        for disk in disks:
            if disk.state == "active" and disk.size and not disk.write_fault:
                space = self._space(disk.size, disk.free, has_metadata=disk.file_system == of_metadata)
                spaces[disk.file_system] = space
                self._disk.leave_free(disk.file_system, space.kept)
        return list(spaces.values())

    def _space(self, size: int, free: int, *, has_metadata: bool) -> Space:
        if not has_metadata:
            return Space(free, full_below(size), full_below(size), size)
        kept = kept_for_metadata(size, self._log_bytes)
        least = least_for_metadata(size, self._log_bytes)
        return Space(free, kept, least, size, has_metadata=True)

    async def stop(self) -> None:
        if self._measuring is not None:
            self._measuring.cancel()
            await asyncio.wait((self._measuring,))


class Claim:
    """The room that is reserved for one file."""

    def __init__(self, free_space: FreeSpace, size: int, *, is_emergency: bool) -> None:
        self.is_emergency = is_emergency
        """Whether the file may use the emergency space."""
        self._free_space = free_space
        self._left = size

    async def use(self, size: int) -> bool:
        """Whether the next piece may be written."""
        claimed = min(size, self._left)
        if not await self._free_space.use(size, claimed, is_emergency=self.is_emergency):
            return False
        self._left -= claimed
        self._free_space.release(claimed)
        return True

    def release(self) -> None:
        """Give up the rest. Idempotent."""
        self._free_space.release(self._left)
        self._left = 0
