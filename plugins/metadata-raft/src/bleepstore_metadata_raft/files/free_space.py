"""Decides whether a file fits on this node.

Metadata and log usually share a disk with the files, and they grow with every write in the cluster. So the
node refuses files while some space is still free, and stays in service. There are three limits:

- An ordinary file must leave the *kept* bytes free.
- A write that would otherwise be refused may use a part of the kept bytes, the *emergency space*. It must
  leave only the *least* bytes free. Requests between nodes call this space ``last``.
- *Healing*, which replaces the copies of a dead node, stops first: before ``disk-nearly-full`` is reported.

A write takes a *claim*, which reserves the size of its file if that is known, and then asks before each
piece. With several disks, the one with the most available space counts. After the disk has refused a write,
no new file fits for a few seconds. If the space cannot be measured, all files fit.

Each process measures for itself, and does not know the claims of the others.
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
from bleepstore.turns import shielded

MAX_AGE = 0.5
"""Seconds after which the free space is measured again."""
REMEASURE_DIVISOR = 8
"""It is also measured after this process has used 1/n of it, because other processes write too."""
REFUSAL_SECONDS = 5.0
"""Seconds for which the node counts as full after its disk has refused a write, for example by a quota."""
METADATA_GROWTH = 256 * 1024 * 1024
"""Bytes that are kept for the growth of the database, in addition to those for the log."""
SMALL_FILE = 1024 * 1024
"""A node is full if it has no space for this many bytes. It is also the estimate for an unknown size."""
UNLIMITED = 1 << 62


def kept_for_metadata(disk_bytes: int, log_bytes: int) -> int:
    """The bytes that ordinary files leave free on the disk of the metadata."""
    wanted = log_bytes + METADATA_GROWTH
    maximum = nearly_full_below(disk_bytes) * 3 // 4  # so that ``disk-nearly-full`` is reported first
    minimum = 2 * full_below(disk_bytes)
    return max(minimum, min(wanted, maximum))


def least_for_metadata(disk_bytes: int, log_bytes: int) -> int:
    """The bytes that files leave free on the disk of the metadata even in an emergency."""
    wanted = kept_for_metadata(disk_bytes, log_bytes) // 4
    minimum = 2 * full_below(disk_bytes)
    return max(minimum, min(wanted, METADATA_GROWTH))


@dataclass(frozen=True, slots=True)
class Space:
    """The bytes of one disk."""

    free: int = UNLIMITED
    kept: int = 0
    """Ordinary files leave this much free."""
    least: int = 0
    """Files leave this much free even in an emergency."""
    size: int = 0
    has_metadata: bool = False


def healing_space(spaces: Sequence[Space]) -> int:
    """The bytes that ``healing`` may write to these disks without causing ``disk-nearly-full``."""

    def limit(size: int) -> int:
        # The margin is for the writes of other processes since the last measurement.
        return nearly_full_below(size) * 9 // 8

    # The problem is reported for all disks of the objects together, and for the disk of the metadata alone.
    total_free = sum(space.free for space in spaces)
    total_size = sum(space.size for space in spaces)
    on_all_disks = total_free - limit(total_size)
    metadata = next((space for space in spaces if space.has_metadata), None)
    if metadata is None:
        return on_all_disks
    on_metadata_disk = metadata.free - limit(metadata.size)

    # A file goes to the emptiest disk. So another disk helps only until it is as full as this one.
    free_share = metadata.free / max(metadata.size, 1)
    until_equally_full = max(space.free - int(free_share * space.size) for space in spaces)
    # For that choice, the backend may count running writes twice.
    on_other_disk = until_equally_full // 2
    return min(on_all_disks, max(on_metadata_disk, on_other_disk))


class FreeSpace:
    """The free space as one process knows it. While there is plenty, no write waits for a measurement."""

    def __init__(self, disk: StorageBackend, metadata_folder: Path | None, log_bytes: int = 0) -> None:
        """Track ``disk``. Without ``metadata_folder`` it is not a node's disk, and files may fill it."""
        self._disk = disk
        self._metadata_folder = metadata_folder
        self._log_bytes = log_bytes
        self.kept = 0
        """Bytes that files must leave free."""
        self._least = 0
        self._measured = 0
        """Bytes for ordinary files at the last measurement. Negative if some kept bytes are in use."""
        self._emergency_space = 0
        self._for_healing = 0
        self._written = 0
        """Bytes that this process has written since that measurement began."""
        self._claimed = 0
        """Bytes that are reserved and not written yet."""
        self._expires = 0.0
        self._refuses_until = 0.0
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
        for_any_file = await self.available()
        for_healing = self._for_healing - self._written - self._claimed
        return max(min(for_any_file, for_healing), 0)

    def _left(self, *, is_emergency: bool) -> int:
        """The bytes up to the limit, including those that are reserved."""
        left = self._measured - self._written
        if is_emergency:
            left += self._emergency_space
        return left

    async def fits(self, size: int | None, *, is_emergency: bool = False) -> bool:
        """Whether there is space for a file. ``size`` is ``None`` if it is unknown."""
        if size is None:
            size = SMALL_FILE
        return await self.available(size, is_emergency=is_emergency) > size

    async def claim(
        self, size: int | None, *, is_emergency: bool = False, is_healing: bool = False
    ) -> Claim | None:
        """Reserve space for a file. Returns ``None`` if it does not fit."""
        if not await self.fits(size, is_emergency=is_emergency):
            return None
        reserved = size or 0
        if is_healing and await self.available_for_healing() <= reserved:
            return None

        self._claimed += reserved
        return Claim(self, reserved, is_emergency=is_emergency)

    async def use(self, size: int, claimed: int, *, is_emergency: bool) -> bool:
        """Take space for a piece, of which ``claimed`` bytes were reserved. Returns whether it fits."""
        await self._update(size)
        if claimed >= size:
            # Other processes do not know the claim, and may have used its space. So a reserved piece may
            # exceed the limit by a quarter of the bytes that stay free.
            kept = self._least if is_emergency else self.kept
            floor = -kept // 4
        else:
            # Any other piece must leave the claims of other files alone.
            floor = self._claimed - claimed

        if self._left(is_emergency=is_emergency) - size < floor:
            return False
        self._written += size
        return True

    def release(self, claimed: int) -> None:
        self._claimed -= claimed

    def note_refusal(self) -> None:
        """Count as full for a while, because the disk has refused a write that seemed to fit."""
        self._refuses_until = monotonic() + REFUSAL_SECONDS
        self._expires = 0.0

    async def _update(self, wanted: int) -> None:
        """Start a measurement if one is due, and wait for it unless there is plenty of space."""
        is_old = monotonic() >= self._expires
        has_written_much = self._written > max(self._measured // REMEASURE_DIVISOR, 0)
        if not (is_old or has_written_much):
            return

        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.create_task(self._measure(), name="measure the room for files")
        is_tight = wanted + self._claimed >= self._measured // 2
        if has_written_much or is_tight:
            await shielded(self._measuring)  # other writes wait for the same task

    async def _measure(self) -> None:
        # The measurement may miss bytes that are written while it runs, so these stay in ``_written``.
        written_before = self._written
        try:
            spaces = await self._spaces()
        except (StorageFault, OSError):  # a write will report the cause
            spaces = []
        if not spaces:
            spaces = [Space(free=UNLIMITED)]

        best = max(spaces, key=lambda space: space.free - space.kept)
        self.kept = best.kept
        self._measured = best.free - best.kept
        self._written -= written_before

        best_in_emergency = max(spaces, key=lambda space: space.free - space.least)
        self._least = best_in_emergency.least
        self._emergency_space = best_in_emergency.free - best_in_emergency.least - self._measured

        self._for_healing = healing_space(spaces)
        self._expires = monotonic() + MAX_AGE

    async def _spaces(self) -> list[Space]:
        """Measure the disks that take files, and tell the backend how much to leave free on each.

        If there is no such disk, a write will report why.
        """
        if self._metadata_folder is None:
            return []

        disks = await self._disk.disks()
        if not disks:  # the backend does not list its disks
            measures = {measure.name: int(measure.value) for measure in await self._disk.measures()}
            size = measures.get("disk_bytes", 0)
            free = measures.get("disk_free_bytes", UNLIMITED)
            is_shared = size == shutil.disk_usage(self._metadata_folder).total  # most probably one disk
            return [self._space(size, free, has_metadata=is_shared)]

        metadata_device = self._metadata_folder.stat().st_dev
        spaces: dict[int, Space] = {}  # disks on one file system count once
        for disk in disks:
            if disk.state == "active" and disk.size and not disk.write_fault:
                space = self._space(disk.size, disk.free, has_metadata=disk.file_system == metadata_device)
                spaces[disk.file_system] = space
                self._disk.leave_free(disk.file_system, space.kept)
        return list(spaces.values())

    def _space(self, size: int, free: int, *, has_metadata: bool) -> Space:
        if not has_metadata:
            return Space(free, kept=full_below(size), least=full_below(size), size=size)
        kept = kept_for_metadata(size, self._log_bytes)
        least = least_for_metadata(size, self._log_bytes)
        return Space(free, kept, least, size, has_metadata=True)

    async def stop(self) -> None:
        if self._measuring is not None:
            self._measuring.cancel()
            await asyncio.wait((self._measuring,))


class Claim:
    """The space that is reserved for one file."""

    def __init__(self, free_space: FreeSpace, size: int, *, is_emergency: bool) -> None:
        self.is_emergency = is_emergency
        """Whether the file may use the emergency space."""
        self._free_space = free_space
        self._left = size

    async def use(self, size: int) -> bool:
        """Take space for the next piece. Returns whether it fits."""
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
