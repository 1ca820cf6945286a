"""Sends the blobs of a database that a target lacks."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import shutil
from collections.abc import AsyncIterator, Iterator, Sequence
from itertools import islice

from bleepstore.storage import BackendFailed, Blob, BlobMissing, Damaged, OutOfSpace, StorageBackend
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import counted, format_bar, format_bytes

from bleepstore_backend_local.backup.blobs import AT_ONCE, BATCH, fault_of_row
from bleepstore_backend_local.backup.notes import MAX_DAMAGED
from bleepstore_backend_local.backup.small_blobs import WINDOW, batches_of, is_small
from bleepstore_backend_local.backup.targets.files import TargetFiles, folder_of_blob
from bleepstore_backend_local.backup.targets.local_record import LocalRecord, Names
from bleepstore_backend_local.backup.targets.saved_blobs import listed_blobs, send_batch, send_blob
from bleepstore_backend_local.disks.database_space import file_system_of, kept_for_database

LARGE, LARGE_AT_ONCE = 4 * 1024 * 1024, 3
"""Fewer blobs above this size are sent at the same time, because each has several buffers in its backend."""


async def list_sent_blobs(files: TargetFiles, record: LocalRecord) -> None:
    """Replace the record of the blobs at the target by its listing."""
    record.vanished.add(record.sent)
    record.sent.clear()
    async for rows in listed_blobs(files):
        record.sent.add(name for name, _, _ in rows)
        record.vanished.remove(name for name, _, _ in rows)


class Sending:
    """The methods raise TargetFailed, and the store's StorageFaults except those of a single blob."""

    def __init__(self, files: TargetFiles, record: LocalRecord, source: StorageBackend) -> None:
        self._files = files
        self._record = record
        self._source = source
        self._large = asyncio.Semaphore(LARGE_AT_ONCE)
        self._unrecorded: list[bytes] = []
        self._before = self._unfinished = 0
        folder = folder_of(files.url)
        self._shares_disk = folder is not None and file_system_of(folder) == file_system_of(record.folder)
        self.blobs = self.all_blobs = self.all_bytes = 0
        """The number of blobs that were sent, and what all calls of :meth:`send` have found to send."""
        self._sample: dict[str, tuple[Blob, int]] = {}
        self.faults: dict[str, str] = {}
        """Why the last :meth:`send` could not read each blob, by name. It has at most ``MAX_DAMAGED`` + 1
        entries."""

    def take_sample(self) -> dict[bytes, int]:
        """The stored sizes of the first, the largest and the last blob since the last call, by name."""
        sample, self._sample = self._sample, {}
        return {bytes.fromhex(blob.name): size for blob, size in sample.values()}

    def progress(self) -> str:
        done = min(self._files.written_bytes - self._before, self.all_bytes)
        return (
            f"{format_bar(done, self.all_bytes)}  {format_bytes(done)} of {format_bytes(self.all_bytes)}, "
            f"{self.blobs:,} of {counted(self.all_blobs, 'file')}"
        )

    async def find(self, blobs: AsyncIterator[Blob], seen: Names | None = None) -> int:
        """Note the blobs that the target lacks, and return their size. ``seen`` gets the names of all."""
        self.faults, batch = {}, list[tuple[bytes, int]]()

        def flush() -> None:
            self._record.unsent.add(batch)
            if seen is not None:
                seen.add(name for name, _ in batch)
            batch.clear()

        self._record.unsent.clear()
        async for blob in blobs:
            if fault := fault_of_row(blob):
                self._note_fault(str(blob.name), fault)
                continue
            batch.append((bytes.fromhex(blob.name), blob.size))
            if len(batch) == 10 * BATCH:
                flush()
        flush()
        count, size = self._record.unsent.totals()
        self._before = self._files.written_bytes - self.all_bytes
        self.all_blobs, self.all_bytes = self.blobs + count, self.all_bytes + size
        return size

    async def send(self) -> None:
        """Send what :meth:`find` has noted. The first error ends all writes."""
        batches = self._batches()

        async def work() -> None:
            for batch in batches:
                for blob in await self._send_together(batch):
                    async with self._large if blob.size > LARGE else contextlib.nullcontext():
                        await self._send(blob)

        workers = [asyncio.create_task(work(), name="sending") for _ in range(AT_ONCE)]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
            await asyncio.gather(*workers, return_exceptions=True)
        self._record_sent()

    def _batches(self) -> Iterator[Sequence[Blob]]:
        blobs = (Blob(name=name.hex(), size=size) for name, size in self._record.unsent)
        if not self._files.writes_batches:
            yield from ([blob] for blob in blobs)
            return
        while window := [*islice(blobs, WINDOW)]:
            by_folder: dict[str, list[Blob]] = {}
            for blob in window:
                by_folder.setdefault(folder_of_blob(blob.name), []).append(blob)
            for in_folder in by_folder.values():
                yield from batches_of(in_folder)

    async def _send_together(self, blobs: Sequence[Blob]) -> Sequence[Blob]:
        """Returns the blobs that must still be sent one by one."""
        if not (self._files.writes_batches and is_small(blobs[0])):
            return blobs
        size = sum(blob.size for blob in blobs)
        self._unfinished += size
        try:
            self._check_room()
            stored_sizes = await send_batch(self._files, self._source, blobs)
        finally:
            self._unfinished -= size
        for blob in blobs:
            if blob.name in stored_sizes:
                self._note_sent(blob, stored_sizes[blob.name])
        return [blob for blob in blobs if blob.name not in stored_sizes]

    async def _send(self, blob: Blob) -> None:
        self._unfinished += blob.size
        try:
            self._check_room()
            size = await send_blob(self._files, self._source, blob)
        except BlobMissing:
            self._note_fault(blob.name, f"blob {blob.name} is missing")
        except (Damaged, BackendFailed) as fault:
            if isinstance(fault, BackendFailed) and getattr(fault.__cause__, "errno", 0) != errno.EIO:
                raise
            self._note_fault(blob.name, str(fault))
        else:
            self._note_sent(blob, size)
        finally:
            self._unfinished -= blob.size

    def _note_sent(self, blob: Blob, size: int) -> None:
        self.blobs += 1
        self._note_sample(blob, size)
        self._unrecorded.append(bytes.fromhex(blob.name))
        if len(self._unrecorded) == BATCH:
            self._record_sent()

    def _note_sample(self, blob: Blob, size: int) -> None:
        sample = self._sample
        sample.setdefault("first", (blob, size))
        sample["last"] = blob, size
        if blob.size >= sample.get("largest", sample["last"])[0].size:
            sample["largest"] = blob, size

    def _check_room(self) -> None:
        """A target on the disk of the database counts as full before the writes of clients would fail."""
        if self._shares_disk:
            disk = shutil.disk_usage(self._record.folder)
            if disk.free - self._unfinished < kept_for_database(disk.total):
                with self._files.failures():
                    raise OutOfSpace("the store needs the rest of this disk")

    def _record_sent(self) -> None:
        self._record.sent.add(self._unrecorded)
        self._unrecorded.clear()

    def _note_fault(self, name: str, fault: str) -> None:
        if len(self.faults) <= MAX_DAMAGED:
            self.faults[name] = fault
