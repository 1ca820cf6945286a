"""Finds the damaged inline blobs of a store, and takes their bytes from the database of a backup."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator
from pathlib import Path

from zlib_ng.zlib_ng import crc32

from bleepstore.exchange import Services
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect
from bleepstore.storage import ENDINGS

BATCH_BYTES = 256 * 1024
"""A command is sent when it has this size. It must fit into an entry of a cluster's log."""
_ROW = "SELECT crc, CAST(data AS BLOB) FROM inline WHERE blob = ?"


def intact_inline(database: Path, names: Collection[str]) -> Iterator[tuple[str, bytes]]:
    """Yields each of the blobs that a backup has with a matching checksum. Raises sqlite3.Error."""
    with contextlib.closing(connect(database, read_only=True)) as connection:
        for name in names:
            for crc, data in connection.execute(_ROW, (name,)).fetchall():
                if data is not None and crc32(data) == crc:
                    yield name, data


class InlineMending:
    def __init__(self, services: Services, database: Path) -> None:
        """Prepare the repair of the store's ``database``, which a server may be using."""
        self._services = services
        self._scan = Scan(database)
        self.lacking: set[str] = set()
        self.mended: set[str] = set()

    async def find_damage(self) -> None:
        """Read all inline blobs. Raises MetadataUnavailable."""
        self.lacking = {
            blob.name async for blob in self._services.metadata.inline_blobs(ENDINGS) if not blob.whole
        }

    async def take_from(self, backup: Path) -> None:
        """Repair the lacking blobs from a backup. Raises sqlite3.Error, MetadataUnavailable, MetadataBusy."""
        batch = dict[str, bytes]()
        size = 0
        for name, data in intact_inline(backup, sorted(self.lacking)):
            if await self._is_original(name, data):
                batch[name], size = data, size + len(data) + len(name)
            if size >= BATCH_BYTES:
                await self._repair(batch)
                batch = {}
                size = 0
        if batch:
            await self._repair(batch)

    async def _is_original(self, name: str, data: bytes) -> bool:
        """Whether the data matches the store's bytes or its checksum. Only one of the two may be damaged."""
        return all(crc == crc32(data) or own == data for crc, own in await self._scan.rows(_ROW, (name,)))

    async def _repair(self, blobs: dict[str, bytes]) -> None:
        await self._services.metadata.apply(MendInline(**self._services.stamp(), blobs=blobs))
        self.lacking -= blobs.keys()
        self.mended |= blobs.keys()
