"""Compares and raises the stamps of the disks in each round of checks, and starts the search for lost files.

It runs in the process with the writer role. A cluster does not need it, because each node counts its files.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
from collections.abc import Collection, Sequence
from pathlib import Path
from time import monotonic

from bleepstore.backups.found_damage import RecordedDamage, record_damaged_blobs
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.pacer import Pacer
from bleepstore.problems import Problem
from bleepstore.storage import Blob, DiskStatus, DiskUnavailable, StorageFault, Unavailable
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import counted, printable
from bleepstore.turns import cancel_all

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.blob_paths import is_blob_name
from bleepstore_backend_local.blobs.root_files import STOPPED, STORE_ID
from bleepstore_backend_local.rollbacks.absent_files import LOOKUPS, absent_files
from bleepstore_backend_local.rollbacks.stamps import Stamp, StampRecord, read_stamp, save_record, write_stamp

ROOT = "root_dir"
"""The id of the first disk in the record."""
PATIENCE = 2.5
"""Seconds for which a check or a stop waits for the disks, and a check for a search that has just begun."""
_LOST_FILES_BATCH = 20_000
"""Lost files whose objects are looked up together, because each lookup scans the rows."""

log = logging.getLogger("bleepstore.local")


class DiskWatch:
    def __init__(self, services: Services, store: LocalBackend, directory: Path) -> None:
        """Load the recorded stamps. ``directory`` contains the database. Raises StorageFault."""
        self._services = services
        self._store = store
        self._directory = directory
        self._record = StampRecord.load(directory)
        self._saved = self._record.encode()
        self._is_search_due = store.last_stop != self._layout() or bool(self._record.unchecked)
        """A search is also due without an unchecked disk, if the stamps may not cover all writes."""
        self._seen: dict[str, Stamp] = {}
        self._stamped_writes: object = None
        """The state of the journals when the stamps were last raised."""
        self._are_all_stamped = False
        self._is_closed = False
        self._missing: Collection[str] = ()
        self._unwritable: Collection[str] = ()
        """The ids of such disks at the last check."""
        self._round: asyncio.Task[None] | None = None
        self._searching: asyncio.Task[None] | None = None
        self._search = _LostFileSearch(services, store)
        self._search_began = 0.0
        self._search_fault = ""
        with contextlib.suppress(OSError):  # another process of this server may have had the writer role
            (directory / STOPPED).unlink()

    def _disks(self) -> dict[str, BlobFolder]:
        """The disks that may have files, by id. Raises StorageFault."""
        disks = self._store.disk_set()
        return {ROOT: self._store} | {disk.id: disk for disk in (disks.further if disks else ())}

    def _layout(self) -> bytes:
        """A value that changes when a disk is added or drained. Raises StorageFault."""
        disks = self._store.disk_set()
        return " ".join(f"{disk.id}:{disk.state}" for disk in (disks.listed if disks else ())).encode()

    async def problems(self, statuses: Sequence[DiskStatus]) -> list[Problem]:
        """The disks that ``statuses`` show as present, and whose files are not checked yet.

        Raises StorageFault.
        """
        disks = self._disks()
        paths = {id: os.path.abspath(disk.root) for id, disk in disks.items()}  # noqa: PTH100, ASYNC240
        ids = {path: id for id, path in paths.items()}
        listed = [(ids[status.path], status) for status in statuses if status.path in ids]
        missing = [id for id, status in listed if status.fault]
        self._missing = missing
        self._unwritable = [id for id, status in listed if status.write_fault]
        for id in missing:
            self._suspect(id)
        await self._run_round()
        progress = f"The server has checked {counted(self._search.checked, 'file')}."
        if missing:
            progress = "The file check is waiting for a missing disk."
        elif self._search_fault:
            progress = f"The file check failed and will be retried: {self._search_fault}"
        return [
            _unchecked_disk_problem(paths[id], is_older=is_older, progress=progress)
            for id, is_older in self._record.unchecked.items()
            if id in paths and id not in missing
        ]

    async def _run_round(self) -> None:
        # Slow work continues in the background, so that it does not delay the other problems of disks.
        if self._is_closed:
            return
        deadline = monotonic() + PATIENCE
        if self._round is None:
            self._round = asyncio.create_task(self._compare_and_raise(), name="disk-stamps")
        running = self._round
        await asyncio.wait([running], timeout=PATIENCE)
        if running.done() and running is self._round and not self._is_closed:
            self._round = None
            running.result()
        if self._searching is not None:
            deadline = min(deadline, self._search_began + PATIENCE)
            await asyncio.wait([self._searching], timeout=max(0, deadline - monotonic()))

    def _suspect(self, id: str, *, is_older: bool = False) -> None:
        """Report a disk as a problem until a new search for lost files has ended."""
        self._record.unchecked[id] = is_older or self._record.unchecked.get(id, False)
        self._restart_search()

    def _restart_search(self) -> None:
        self._is_search_due = True
        if self._searching is not None:
            self._searching.cancel()

    async def _compare_and_raise(self) -> None:
        disks = self._disks()
        record = self._record
        record.stamps = {id: number for id, number in record.stamps.items() if id in disks}
        record.unchecked = {id: is_older for id, is_older in record.unchecked.items() if id in disks}
        present = {id: disk for id, disk in disks.items() if id not in self._missing}
        stamps = await asyncio.gather(*(self._read(id, disk) for id, disk in present.items()))
        read = {id: stamp for id, stamp in zip(present, stamps, strict=True) if stamp is not None}
        issued = record.issued
        for id, stamp in read.items():
            if id in record.stamps and stamp.number > issued:
                self._services.problems.record(_older_metadata_problem(self._directory, disks[id].root))
            self._compare(id, stamp, is_newer=stamp.number > issued)

        have_all_answered = len(read) == len(disks)
        if self._is_search_due and have_all_answered and not self._is_closed:
            await self._begin_search()
        try:
            writes = await self._store.call(self._journal_state)
            if writes != self._stamped_writes:
                self._are_all_stamped = False
                writable = {id: disks[id] for id in read if id not in self._unwritable}
                stamped = await self._raise(writable)
                self._stamped_writes = writes
                self._are_all_stamped = stamped == len(disks)
            await self._save()
        except OSError as error:  # a full or failing disk is a problem of its own
            self._are_all_stamped = False
            log.debug("the disk stamps cannot be recorded now: %s", error)

    async def _read(self, id: str, disk: BlobFolder) -> Stamp | None:
        """The stamp of a disk, or ``None`` if the disk does not answer."""
        try:
            if disk is self._store:  # it has no mark that would show an empty mount point
                await disk.call(Path(disk.root, STORE_ID).stat)
            return await disk.call(read_stamp, disk.root)
        except (OSError, StorageFault) as error:
            if isinstance(error, FileNotFoundError | DiskUnavailable):
                self._suspect(id)
            self._search_fault = str(error)
            return None

    def _compare(self, id: str, stamp: Stamp, *, is_newer: bool) -> None:
        record = self._record
        was_replaced = id in self._seen and stamp != self._seen[id]
        if stamp.number < record.stamps.get(id, 0):
            self._suspect(id, is_older=True)
        elif is_newer or id not in record.stamps or was_replaced:
            self._restart_search()
        if stamp.number != record.stamps.get(id):
            self._stamped_writes = None

        record.stamps[id] = stamp.number
        record.issued = max(record.issued, stamp.number)
        self._seen[id] = stamp

    def _journal_state(self) -> object:
        """A value that changes when any process writes or moves a file. Raises OSError."""
        return self._store.journal.last_change(), Path(self._store.root, "journal").stat().st_mtime_ns

    async def _raise(self, disks: dict[str, BlobFolder]) -> int:
        """Write the next stamp to the disks, and return how many have it. Raises OSError."""
        number = self._record.issued + 1
        # Record the number first. A disk with a higher stamp than the record means that metadata was lost.
        self._record.issued = number
        await self._save()

        async def write(id: str, disk: BlobFolder) -> bool:
            self._seen.pop(id, None)
            try:
                self._seen[id] = await disk.change(write_stamp, disk.root, number, durable=disk.durable)
            except (OSError, StorageFault) as error:
                log.debug("cannot write a new stamp to the disk %s: %s", disk.root, error)
                return False
            self._record.stamps[id] = number
            return True

        return sum(await asyncio.gather(*(write(id, disk) for id, disk in disks.items())))

    async def _save(self) -> None:
        """Save the record if it has changed. Raises OSError."""
        content = self._record.encode()
        if content != self._saved:
            await asyncio.to_thread(save_record, self._directory, content)
            self._saved = content

    async def _begin_search(self) -> None:
        if self._searching is not None and self._searching.cancelling():
            await asyncio.wait([self._searching])
        if self._searching is None or self._searching.done():
            self._search = _LostFileSearch(self._services, self._store)
            self._search_began = monotonic()
            self._searching = asyncio.create_task(self._find_lost_files(), name="lost-files")

    async def _find_lost_files(self) -> None:
        try:
            await self._search.run()
        except Exception as error:
            is_outage = isinstance(error, Unavailable | MetadataBusy | MetadataUnavailable)
            log.debug("the search for lost files failed", exc_info=True)
            self._search_fault = str(error)
            if not (is_outage or self._record.unchecked):
                self._record.unchecked[ROOT] = False
        else:
            self._is_search_due = False
            self._search_fault = ""
            self._record.unchecked.clear()

    async def close(self) -> None:
        """Stamp the last writes. If that works, the next start needs no search."""
        self._is_closed = True
        try:
            with contextlib.suppress(TimeoutError, OSError, StorageFault):
                async with asyncio.timeout(PATIENCE):
                    if self._round is not None:
                        await self._round
                    await self._compare_and_raise()
                if self._are_all_stamped and not self._is_search_due:
                    await asyncio.to_thread(
                        write_file, self._directory / STOPPED, self._layout(), durable=False
                    )
        finally:
            await cancel_all([task for task in (self._round, self._searching) if task is not None])


class _LostFileSearch:
    """Looks up the file of each row, and records the objects that have lost theirs."""

    def __init__(self, services: Services, store: LocalBackend) -> None:
        self._services = services
        self._store = store
        self._lost: list[str] = []
        self.checked = 0
        """Files that were looked up until now."""

    async def run(self) -> None:
        """Look up all files. Raises MetadataUnavailable, and StorageFault if a disk does not answer."""
        pacer = Pacer.of(self._services)
        batch = list[Blob]()
        async for blob in self._services.metadata.blobs():
            if is_blob_name(blob.name):
                batch.append(blob)
            if len(batch) == LOOKUPS:
                await self._look_up(batch)
                batch.clear()
                await pacer.pace()
            if len(self._lost) >= _LOST_FILES_BATCH:
                await self._record()
        await self._look_up(batch)
        await self._record()

    async def _look_up(self, blobs: Sequence[Blob]) -> None:
        absent, failures = await absent_files(self._store, blobs)
        if failures:
            raise failures[0]
        for blob in absent:
            try:
                reader = await self._store.open(blob, 0, 0)
                await reader.close()
            except StorageFault as fault:
                # A bad sector is a plain DiskUnavailable. A missing disk raises a subclass.
                if isinstance(fault, Unavailable) and type(fault) is not DiskUnavailable:
                    raise
                self._lost.append(blob.name)
        self.checked += len(blobs)

    async def _record(self) -> None:
        # A file that was deleted with its object has no row by now, so it is not recorded.
        lost = self._lost
        self._lost = []
        database = self._store.database
        if lost and database is not None:
            # Keep the existing records, because their texts may name a cause.
            damage = await RecordedDamage.of(self._services, database)
            recorded = damage.blobs
            lost = [name for name in lost if name not in recorded]
        if lost:
            await record_damaged_blobs(self._services, lost, "its file is missing or damaged")


def _unchecked_disk_problem(path: str, *, is_older: bool, progress: str) -> Problem:
    path = printable(path)
    cause = (
        "has an older state than the server last saw, so objects may have lost their files"
        if is_older
        else "may have lost files while the server could not see it"
    )
    return Problem(
        kind="disk-unchecked",
        subject=path,
        severity="critical" if is_older else "warning",
        text=f"The disk {path} {cause}. {printable(progress)}",
        remedy="Keep the server running with all its disks. This problem clears when the server has checked "
        "all files. Objects without a file are then listed as `damaged-object`.",
    )


def _older_metadata_problem(directory: Path, disk: str) -> Problem:
    folder = printable(str(directory.absolute()))
    return Problem(
        kind="metadata-rolled-back",
        severity="critical",
        is_loss=True,
        text=f"The directory {folder} has an older state than the disk {printable(disk)}. The store has lost "
        "all later changes, including changes to users and policies.",
        remedy="If you still have the current directory, stop the server and put it back. Otherwise stop the "
        "server, and restore a newer backup or run `bleepstore salvage DIR NEW`, which finds the newer "
        "files on the other disks. To keep the older state, run `bleepstore status --acknowledge "
        "metadata-rolled-back`.",
    )
