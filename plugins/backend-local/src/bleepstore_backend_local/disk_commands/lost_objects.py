"""Finds the objects that are lost without some disks, while these are still listed."""

from __future__ import annotations

import asyncio
import os
import sqlite3
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.metadata import Holder
from bleepstore.storage import Blob, BlobMissing, StorageFault, Unavailable
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.blobs.blob_paths import blob_path
from bleepstore_backend_local.disks.timed_calls import in_time

LOOKUPS = 200
"""Files that a disk must look up within one timeout."""
BATCH = 20_000
"""Absent files whose objects are looked up together, because each lookup scans the rows."""
AT_ONCE = 8
"""Parallel requests to other nodes."""


class LostObjects:
    """A sorted set in a temporary file, because it can have millions of entries. Raises sqlite3.Error."""

    def __init__(self) -> None:
        self._database = sqlite3.connect("")
        self._database.execute(
            "CREATE TABLE lost (bucket, key, version, upload, blob, "
            "PRIMARY KEY (bucket, key, version, upload)) WITHOUT ROWID"
        )

    def add(self, holder: Holder) -> None:
        # An object with several lost parts counts once.
        row = holder.bucket, holder.key, holder.version or "", holder.upload or "", holder.blob
        self._database.execute("INSERT OR IGNORE INTO lost VALUES (?, ?, ?, ?, ?)", row)

    def count(self, *, uploads: bool) -> int:
        """The number of unfinished uploads, or of versions of objects."""
        query = "SELECT count(*) FROM lost WHERE (upload != '') = ?"
        return int(self._database.execute(query, (uploads,)).fetchone()[0])

    def __iter__(self) -> Iterator[Holder]:
        for bucket, key, version, upload, blob in self._database.execute(
            "SELECT * FROM lost ORDER BY 1, 2, 3, 4"
        ):
            yield Holder(blob=blob, bucket=bucket, key=key, version=version or None, upload=upload or None)

    def close(self) -> None:
        self._database.close()


class LossSearch:
    def __init__(self, services: Services, remaining: Sequence[Path], lost: LostObjects) -> None:
        """Prepare a search of the ``remaining`` disks: those present, in the order in which files move."""
        self._services = services
        self._remaining = remaining
        self._lost = lost
        self.checked = 0
        """Files that were looked up until now."""

    async def run(self) -> None:
        """Fill ``lost``. Raises OSError, MetadataUnavailable, and CommandFailed if a node does not answer."""
        await self._services.metadata.current()
        unchecked = list[Blob]()
        suspects = list[Blob]()
        async for blob in self._services.metadata.blobs():
            if self._services.storage.keeps(blob.name):
                unchecked.append(blob)
            if len(unchecked) >= LOOKUPS:
                suspects += await self._absent(unchecked)
                self.checked += len(unchecked)
                unchecked = []
            if len(suspects) >= BATCH:
                await self._confirm(suspects)
                suspects = []
        await self._confirm(suspects + await self._absent(unchecked))

    async def _confirm(self, suspects: Sequence[Blob]) -> None:
        """Look for the files again after their rows were read: they may have been deleted or moved."""
        if not suspects:
            return
        metadata = self._services.metadata
        absent = set[str]()
        with metadata.reading():
            holders = await metadata.holders(sorted({blob.name for blob in suspects}))
            for start in range(0, len(suspects), LOOKUPS):
                absent.update(blob.name for blob in await self._absent(suspects[start : start + LOOKUPS]))
        for holder in holders:
            if holder.blob in absent:
                self._lost.add(holder)

    async def _absent(self, blobs: Sequence[Blob]) -> list[Blob]:
        absent = list(blobs)
        for disk in self._remaining:
            absent = await asyncio.to_thread(in_time, partial(_lacking, absent), disk)
        if absent and self._services.metadata.replicated:
            return await self._on_no_node(absent)
        return absent

    async def _on_no_node(self, blobs: Sequence[Blob]) -> list[Blob]:
        storage = self._services.storage
        waiting = iter(blobs)
        absent = list[Blob]()

        async def ask() -> None:
            for blob in waiting:
                try:
                    reader = await storage.open(blob, 0, 0)
                    await reader.close()
                except StorageFault:
                    absent.append(blob)

        await asyncio.gather(*(ask() for _ in range(AT_ONCE)))
        try:
            if absent:
                await storage.in_flight()  # called only because it fails unless all nodes answer
        except Unavailable as fault:
            raise CommandFailed(
                f"some files are not on any reachable node, and another node may have them ({fault}): start "
                "that node, or abandon it with `bleepstore cluster remove`"
            ) from fault
        return absent


def _lacking(blobs: Sequence[Blob], disk: Path) -> list[Blob]:
    """The blobs that a disk lacks.

    Raises OSError: a file that cannot be looked up is not known to be absent.
    """
    absent = []
    for blob in blobs:
        try:
            os.lstat(blob_path(str(disk), blob.name))
        except (FileNotFoundError, BlobMissing):
            absent.append(blob)
    return absent
