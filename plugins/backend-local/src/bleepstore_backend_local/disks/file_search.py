"""Opens the file of a blob on whichever further disk has it. A disk that hangs delays no other."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from functools import partial

from bleepstore.storage import BlobMissing, StorageFault, Unavailable

from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.disks.further_disk import FurtherDisk, abandon

HEAD_START = 0.05
"""Seconds for which only the disk that last had the file is asked."""


class FileSearch:
    """One search. Use it on the event loop."""

    def __init__(self, begin_open: Callable[[FurtherDisk], Future[LocalReader]], fault: StorageFault) -> None:
        """Prepare a search. It raises ``fault`` if no disk has the file or a more important fault."""
        self._begin_open = begin_open
        self._fault = fault
        self._loop = asyncio.get_running_loop()
        self._found: asyncio.Future[FurtherDisk] = self._loop.create_future()
        self._openings: dict[FurtherDisk, Future[LocalReader]] = {}
        self._disks: Sequence[FurtherDisk] = ()
        self._asked: set[FurtherDisk] = set()

    async def run(
        self, disks: Sequence[FurtherDisk], likely: FurtherDisk | None = None
    ) -> tuple[FurtherDisk, LocalReader]:
        """The first disk that opens the file, and its reader. Raises StorageFault."""
        self._disks = disks
        timer = None
        try:
            if likely is not None and likely in disks and self._ask(likely):
                timer = self._loop.call_later(HEAD_START, self._ask_all)
            else:
                self._ask_all()
            disk = await self._found
            return disk, self._openings.pop(disk).result()
        finally:
            if timer is not None:
                timer.cancel()
            for opening in self._openings.values():
                abandon(opening)

    def _ask(self, disk: FurtherDisk) -> bool:
        self._asked.add(disk)
        try:
            opening = self._begin_open(disk)
        except Unavailable as error:
            self._fault = max(self._fault, error, key=_importance)
            return False
        self._openings[disk] = opening
        opening.add_done_callback(partial(self._answered_in_thread, disk))
        return True

    def _ask_all(self) -> None:
        if self._found.done():
            return
        for disk in self._disks:
            if disk not in self._asked:
                self._ask(disk)
        if not self._openings:
            self._found.set_exception(self._fault)

    def _answered_in_thread(self, disk: FurtherDisk, _: object) -> None:
        if not self._found.done():
            self._loop.call_soon_threadsafe(self._answered, disk)

    def _answered(self, disk: FurtherDisk) -> None:
        if self._found.done():
            return
        error = self._openings[disk].exception()
        if error is None:
            self._found.set_result(disk)
        elif isinstance(error, StorageFault):
            del self._openings[disk]
            self._fault = max(self._fault, error, key=_importance)
            self._ask_all()
        else:
            self._found.set_exception(error)


def _importance(fault: StorageFault) -> int:
    """Rank a fault. An error of the file comes first, then a disk that may have the file."""
    if isinstance(fault, BlobMissing):
        return 0
    if isinstance(fault, Unavailable):
        return 1
    return 2
