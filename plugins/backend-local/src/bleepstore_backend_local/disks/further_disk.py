"""A disk other than ``root_dir``. It may be unmounted, replaced or hang at any time.

So the event loop never touches it, it has threads of its own, and each operation checks its mark. No file of
it stays open between operations, so that it can be unmounted.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from pathlib import Path
from typing import ParamSpec, TypeVar

from bleepstore.shares import SharedThreads
from bleepstore.storage import Blob, DiskState, Unavailable

from bleepstore_backend_local.blob_folder import BlobFolder
from bleepstore_backend_local.disks.disk_list import ListedDisk, read_list
from bleepstore_backend_local.disks.disk_mark import Mark, why_missing
from bleepstore_backend_local.reading import LocalReader, released_if_cancelled

READERS = 8
"""Number of threads for everything except writes."""

P = ParamSpec("P")
T = TypeVar("T")


class DiskMissing(Unavailable):
    """A disk is not mounted, is another one, or does not answer."""

    def __init__(self, disk: str, reason: str) -> None:
        super().__init__(f"the disk {disk} {reason}")
        self.add_note(str(self))
        self.reason = reason


class DiskRetired(Unavailable):
    """A drain of the disk began after the write had chosen it. Nothing was written."""


class FurtherDisk(BlobFolder):
    def __init__(self, listed: ListedDisk, first: BlobFolder, store_id: str) -> None:
        super().__init__(Path(listed.path), durable=first.durable)
        self.id = listed.id
        self.state: DiskState = listed.state
        self.fault = ""
        """The last known reason why the disk is missing. Empty if it is present."""
        self.journal = first.journal
        self._mark = Mark(store=store_id, disk=listed.id, root=os.path.abspath(first.root))  # noqa: PTH100
        self._readers = SharedThreads(READERS, "bleepstore-disk", spare=1)

    def check_mark(self) -> None:
        """Raises DiskMissing. Call it in a thread."""
        self.fault = reason = why_missing(self.root, self._mark)
        if reason:
            raise DiskMissing(self.root, reason)

    async def call(self, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run file operations in a thread of this disk. Raises DiskMissing, and the errors of ``work``.

        The mark is also checked afterwards: a disk that was just unmounted seems to have no files.
        """

        def checked() -> T:
            self.check_mark()
            try:
                return work(*args, **kwargs)
            finally:
                self.check_mark()

        return await asyncio.wrap_future(self._readers.submit(checked))

    async def open_file(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False
    ) -> LocalReader:
        """Open the file of a blob on this disk. Raises BlobMissing, DiskMissing and other StorageFaults."""
        path = f"{self.root}/blobs/{blob.name[-2:]}/{blob.name}"
        opening = self.call(LocalReader.open, path, blob, start, length, from_disk=from_disk)
        return await released_if_cancelled(asyncio.ensure_future(opening))

    def create(self, path: str) -> int:
        """Create a file in ``tmp/``. Raises OSError, DiskMissing, DiskRetired.

        The list is read after the file exists. So a drain that begins later finds the file, and waits for it.
        """
        self.check_mark()
        file = super().create(path)
        try:
            if not any(disk.id == self.id and disk.state == "active" for disk in read_list(self._mark.root)):
                raise DiskRetired(f"the disk {self.root} gets no new files")
        except BaseException:
            os.close(file)
            Path(path).unlink(missing_ok=True)
            raise
        return file

    def close(self) -> None:
        """Wait for the running operations, and accept no more."""
        self._end_writes()
        self._readers.shutdown()
        self.remover.close()
