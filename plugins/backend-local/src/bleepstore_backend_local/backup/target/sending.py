"""Sends the blobs of a database that a target lacks."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

from bleepstore.storage import Blob, BlobMissing, Damaged, StorageBackend

from bleepstore_backend_local.backup.blobs import BATCH, fault_of_row, in_groups
from bleepstore_backend_local.backup.target.files import BLOBS, TargetFiles, blob_file
from bleepstore_backend_local.backup.target.local_record import LocalRecord, Names
from bleepstore_backend_local.backup.target.saved_blobs import send_blob
from bleepstore_backend_local.blobs.blob_paths import is_blob_name


async def list_sent_blobs(files: TargetFiles, record: LocalRecord) -> None:
    """Replace the record of the blobs at the target by its listing."""
    record.sent.clear()
    names: list[bytes] = []
    async for file in files.listing(BLOBS):
        if is_blob_name(name := file.name[-32:]) and file.name == blob_file(name):
            names.append(bytes.fromhex(name))
        if len(names) == 10 * BATCH:
            record.sent.add(names)
            names.clear()
    record.sent.add(names)


class Sending:
    """Its methods raise TargetFailed, and the StorageFaults of the store that are not those of one blob."""

    def __init__(self, files: TargetFiles, record: LocalRecord, source: StorageBackend) -> None:
        self._files, self._record, self._source = files, record, source
        self.blobs = self.bytes = 0
        """What was sent."""
        self.faults: dict[str, str] = {}
        """Why the last call of :meth:`send` could not read a blob, by name."""

    async def send(self, blobs: AsyncIterator[Blob], seen: Names | None = None) -> None:
        """``seen`` gets the names of all blobs, also of those that the target already has."""
        self.faults, batch = {}, dict[str, Blob]()  # by name, because copies of an object share a blob
        async for blob in blobs:
            if fault := fault_of_row(blob):
                self.faults[str(blob.name)] = fault
                continue
            batch[blob.name] = blob
            if len(batch) == BATCH:
                await self._send_batch([*batch.values()], seen)
                batch.clear()
        await self._send_batch([*batch.values()], seen)

    async def _send_batch(self, blobs: Sequence[Blob], seen: Names | None) -> None:
        sent: list[bytes] = []

        async def send(blob: Blob) -> None:
            try:
                await send_blob(self._files, self._source, blob)
            except (BlobMissing, Damaged) as fault:
                self.faults[blob.name] = str(fault)
            else:
                sent.append(bytes.fromhex(blob.name))
                self.blobs, self.bytes = self.blobs + 1, self.bytes + blob.size

        if seen is not None:
            seen.add(bytes.fromhex(blob.name) for blob in blobs)
        try:
            await in_groups(send, [one for one in blobs if bytes.fromhex(one.name) not in self._record.sent])
        finally:
            self._record.sent.add(sent)
