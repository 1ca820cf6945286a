"""Looks up the file of each row, and records the objects that have lost theirs."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.backups.found_damage import RecordedDamage, record_damaged_blobs
from bleepstore.exchange import Services
from bleepstore.pacer import Pacer
from bleepstore.storage import Blob, DiskUnavailable, StorageFault, Unavailable

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs.blob_paths import is_blob_name
from bleepstore_backend_local.rollbacks.absent_files import LOOKUPS, absent_files

BATCH = 20_000
"""Lost files whose objects are looked up together, because each lookup scans the rows."""


class LostFileSearch:
    def __init__(self, services: Services, store: LocalBackend) -> None:
        self._services = services
        self._store = store
        self._lost: list[str] = []
        self.checked = 0
        """Files that were looked up until now."""

    async def run(self) -> None:
        """Raises MetadataUnavailable, and StorageFault if a disk does not answer."""
        pacer = Pacer.of(self._services)
        batch = list[Blob]()
        async for blob in self._services.metadata.blobs():
            if is_blob_name(blob.name):
                batch.append(blob)
            if len(batch) == LOOKUPS:
                await self._look_up(batch)
                batch.clear()
                await pacer.pace()
            if len(self._lost) >= BATCH:
                await self._record()
        await self._look_up(batch)
        await self._record()

    async def _look_up(self, blobs: Sequence[Blob]) -> None:
        absent, failures = await absent_files(self._store, blobs)
        if failures:
            raise failures[0]
        for blob in absent:
            try:
                await (await self._store.open(blob, 0, 0)).close()
            except StorageFault as fault:
                # A bad sector is a plain DiskUnavailable. A missing disk raises a subclass.
                if isinstance(fault, Unavailable) and type(fault) is not DiskUnavailable:
                    raise
                self._lost.append(blob.name)
        self.checked += len(blobs)

    async def _record(self) -> None:
        """A file that was deleted with its object has no row by now, so it is not recorded."""
        lost, self._lost = self._lost, []
        if lost and (database := self._store.database) is not None:
            known = (await RecordedDamage.of(self._services, database)).blobs  # their texts may name a cause
            lost = [name for name in lost if name not in known]
        if lost:
            await record_damaged_blobs(self._services, lost, "its file is missing or damaged")
