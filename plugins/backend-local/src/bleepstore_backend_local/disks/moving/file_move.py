"""Moves files of blobs to another disk: copy, sync, verify, rename, sync the folder, then remove the source.

A *source* is the file on the old disk, and its *copy* is the file on the *target* disk. A source is removed
only after its copy is verified and durable. A large file moves alone, in pieces. Small files move in a
*batch*, whose files take each step together.
"""

# The *route* says to which disks files may move, and the operator can change it at any time. The *journal*
# lists the blobs that living processes are writing. The *pacer* inserts pauses while clients are active.
# `run` and `change` of a file or group call a step in a thread of its disk: `run` reads, and `change` writes.
#
# A move gives up, and does not remove the source, if:
#
# - a write or another move is using the blob (FileInUse)
# - no disk can take the file (NoCapacity), or the copy fails or reads back differently (TargetFailed)
# - the source cannot be read, or two reads of it differ (OSError)
# - the blob or the route has changed during the move (FileChanged, DiskRetired)
#
# A copy that this move wrote is removed again if it cannot be published, if its blob was deleted, or if the
# route has changed while reads still search the source. An *earlier* copy, which an interrupted move left, is
# never removed here: it replaces the source if it is good, and goes to quarantine/ if not. A damaged source
# moves as it is.

from __future__ import annotations

import asyncio
import contextlib
import errno
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from bleepstore.pacer import Pacer
from bleepstore.storage import Aside, StorageFault
from bleepstore.turns import shielded

from bleepstore_backend_local.blobs import inventory
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.faults import TOO_MANY_FILES
from bleepstore_backend_local.blobs.format import BLOCK
from bleepstore_backend_local.disks.further_disk import DiskMissing, DiskRetired
from bleepstore_backend_local.disks.moving.open_files import (
    MISWRITTEN,
    UNSTEADY,
    Copy,
    FileChanged,
    FileGroup,
    NewCopy,
    OpenFile,
    TargetFailed,
)
from bleepstore_backend_local.disks.moving.route import NoCapacity, Route

PIECE = 16 * BLOCK
"""Bytes that one call reads or writes without clients: 1 MiB."""
BUSY_PIECE = 4 * PIECE
"""With clients, each call waits for the busy event loop. Small pieces would spend most of their time there.
Only one move runs then, so the larger pieces need no more memory."""
SYNC_BYTES = 16 * PIECE
"""Limits the unwritten bytes, for which a sync of a client may have to wait. The pacer scales it."""
FULL = frozenset({errno.ENOSPC, errno.EDQUOT})


class FileInUse(Exception):
    """A write or move of the blob is running. A failed write removes only its own path, and misses a copy."""


MOVE_ERRORS = (FileInUse, FileChanged, NoCapacity, TargetFailed, StorageFault, OSError)


def piece_size(pacer: Pacer) -> int:
    """The bytes that one call reads or writes now. It is also the limit of a batch."""
    return BUSY_PIECE if pacer.load else PIECE


class FileMove:
    """One attempt for one file or a batch. After any failure, each source or its durable copy exists.

    A batch fails if one of its files needs special treatment. Move its remaining files one by one then.
    """

    def __init__(
        self, route: Route, names: Sequence[str], pacer: Pacer, advanced: Callable[[int], None]
    ) -> None:
        """Prepare a move. ``advanced`` is called after each piece, with the number of copied bytes."""
        self.moved: list[str] = []
        """The names of the files that have moved. It stays empty if a source cannot be removed."""
        self._route = route
        self._names = names
        self._pacer = pacer
        self._advanced = advanced
        self._sources = FileGroup(route.source, (OpenFile(route.source, name) for name in names))
        self._groups: list[FileGroup[Any]] = [self._sources]
        """All files that must be closed at the end."""

    async def run(self) -> None:
        """Move the files that still exist. Raises the errors in :data:`MOVE_ERRORS`."""
        moving = self._route.disks.moving
        if not moving.isdisjoint(self._names):  # two moves in opposite directions could each remove a source
            raise FileInUse

        moving.update(self._names)
        try:
            exists = await self._sources.run(OpenFile.open)
            self._sources = self._sources.only(exists)
            if self._sources.files:
                earlier = await self._open_earlier_copies()
                async with self._in_journal():
                    await self._move(earlier)
        except TargetFailed as failure:
            self._avoid(failure)
            raise
        finally:
            moving.difference_update(self._names)
            for group in self._groups:
                group.release()

    def _avoid(self, failure: TargetFailed) -> None:
        """Let the next moves and writes prefer another disk."""
        space = self._route.disks.spaces[failure.disk]
        if failure.error.errno in FULL:
            space.note_full()
        elif failure.error.errno not in TOO_MANY_FILES:  # a lack of descriptors is no fault of the disk
            space.note_failure(str(failure.error.strerror))

    async def _open_earlier_copies(self) -> list[Copy]:
        earlier: list[Copy] = []
        for disk in self._route.targets():
            copies = FileGroup(disk, (Copy(disk, source.name) for source in self._sources.files))
            self._groups.append(copies)
            with contextlib.suppress(DiskMissing):
                exists = await copies.run(Copy.open)
                earlier += copies.only(exists).files
        return earlier

    @contextlib.asynccontextmanager
    async def _in_journal(self) -> AsyncIterator[None]:
        """Keep the names in the journal during the block. Raises FileInUse if they are being written."""
        first = self._route.disks.first  # root_dir has the journal for all disks
        names = [source.name for source in self._sources.files]

        # The files must be open by now. A write enters the journal before it creates its file, so the write
        # of an open file is either listed here or has ended.
        being_written = await first.call(first.journal.living)
        if not being_written.isdisjoint(names):
            raise FileInUse

        # After a crash, these entries let the server remove the copy of a blob that was deleted.
        entries = contextlib.ExitStack()

        def enter() -> None:
            for name in names:
                try:
                    first.journal.enter(name)
                    entries.callback(first.journal.leave, name)
                except OSError as error:
                    # Only moves free a full root_dir, so continue. A crash can then leave an unused file.
                    if error.errno not in FULL:
                        raise

        # Both threads run to their end even if the move is cancelled. Otherwise names could stay listed.
        entering = asyncio.create_task(first.change(enter))
        try:
            await shielded(entering)
            yield
        finally:
            await asyncio.wait((entering,))
            await shielded(first.change(entries.close))

    async def _move(self, earlier: Sequence[Copy]) -> None:
        sources = self._sources.files
        size = sum(source.size for source in sources)
        is_batch = len(sources) > 1
        if is_batch and (earlier or size > BUSY_PIECE):
            raise FileChanged  # the caller then moves the files one by one

        for copy in earlier:  # this is not a batch, so there is one source
            if await self._adopt(copy, sources[0]):
                await self._remove_sources(FileGroup(copy.disk, [copy]), are_new=False)
                return

        async with self._route.target_for(size, len(sources)) as target:
            copies = FileGroup(target, (NewCopy(target, source.name) for source in sources))
            self._groups.append(copies)
            async with _removed_on_failure(copies):
                if is_batch or size <= piece_size(self._pacer):
                    await self._write_whole(copies)
                else:
                    await self._write_in_pieces(copies.files[0], sources[0])
                self._check_direction(target)

        # The rest runs to its end even if the move is cancelled. If it stopped after the rename and left the
        # journal, nothing would reveal the copy of a blob that was deleted during the move.
        ending = asyncio.create_task(self._publish(copies), name=f"publish {sources[0].name}")
        try:
            await shielded(ending)
        finally:
            await asyncio.gather(ending, return_exceptions=True)

    async def _publish(self, copies: FileGroup[NewCopy]) -> None:
        """Rename the verified copies from ``tmp/`` into place, and then remove their sources."""
        async with _removed_on_failure(copies):
            await copies.change(NewCopy.publish, partial(NewCopy.sync_name, synced=set()))

        # Only after the folders are synced: otherwise a power failure could take both files. And outside the
        # block above: after an error in this step, a copy may be the only file of its blob.
        await self._remove_sources(copies, are_new=True)

    async def _adopt(self, copy: Copy, source: OpenFile) -> bool:
        """Sync an earlier copy. Returns whether it can replace the source. If not, it is set aside."""
        # The sync also drops the file from the page cache, so the read checks what is on the disk.
        await copy.change(copy.sync)
        await self._read(copy)

        if not copy.is_intact:
            # It is still good enough if the source has exactly the same damage.
            await self._read(source)
            if (copy.size, copy.checksum) != (source.size, source.checksum):
                folder = Path(copy.disk.root)
                await copy.change(inventory.set_aside, folder, copy.name, Aside.QUARANTINE, durable=True)
                return False

        await copy.change(copy.sync_name, synced=set())
        return True

    async def _write_whole(self, copies: FileGroup[NewCopy]) -> None:
        """Write, sync and verify the copies of files that fit in memory."""
        source_data = await self._sources.run(OpenFile.read_whole)
        sources = dict(zip(copies.files, self._sources.files, strict=True))
        contents = dict(zip(copies.files, source_data, strict=True))

        # All files are written before the first sync, so that the file system can commit them together.
        await copies.change(
            lambda copy: copy.create(sources[copy]),
            lambda copy: copy.append(contents[copy]),
            NewCopy.sync,
            lambda copy: copy.compare(contents[copy]),
        )
        self._advanced(sum(len(data) for data in source_data))
        await self._pacer.pace()

    async def _write_in_pieces(self, copy: NewCopy, source: OpenFile) -> None:
        """Write, sync and verify the copy of a large file."""
        unsynced = 0

        async def append(data: bytes) -> None:
            nonlocal unsynced
            await copy.change(copy.append, data)
            self._advanced(len(data))
            unsynced += len(data)
            if unsynced >= SYNC_BYTES * self._pacer.scale:
                unsynced = 0
                await copy.change(copy.sync)
                self._check_direction(copy.disk)

        await copy.change(copy.create, source)
        await self._read(source, append)
        written_checksum = source.checksum

        if not source.is_intact:
            # Damaged bytes move as they are. But if only this read was wrong, the source is the better file.
            await self._read(source)
            if source.checksum != written_checksum:
                raise OSError(errno.EIO, UNSTEADY)

        # The sync also drops the file from the page cache, so the read checks what is on the disk.
        await copy.change(copy.sync)
        await self._read(copy)
        if copy.checksum != written_checksum:
            raise TargetFailed(copy.disk, OSError(errno.EIO, MISWRITTEN))

    async def _read(self, file: OpenFile, use: Callable[[bytes], Awaitable[None]] | None = None) -> None:
        """Read a whole file, which sets its ``checksum`` and ``is_intact``. ``use`` gets each piece."""
        at = 0
        while at < file.size:
            data = await file.run(file.read, at, piece_size(self._pacer))
            at += len(data)
            if use is not None:
                await use(data)
            self._advanced(0)
            await self._pacer.pace()

    def _check_direction(self, target: BlobFolder) -> None:
        if not self._route.leads_to(target):
            raise DiskRetired(f"files cannot be moved from {self._route.source.root} to {target.root} now")

    async def _remove_sources(self, copies: FileGroup[Any], *, are_new: bool) -> None:
        """Remove the sources of durable copies. ``are_new``: this move wrote the copies."""
        # A delete visits the source's disk before the target. So one that removes a source after this check
        # also finds the copy. An earlier delete may have missed the copy, which is therefore removed here.
        # If the source's disk does not answer, both files stay.
        exists = await self._sources.run(OpenFile.is_published)
        if are_new:
            copies_of_deleted = copies.only(not source_exists for source_exists in exists)
            await copies_of_deleted.discard()
        sources = self._sources.only(exists)
        copies = copies.only(exists)

        if not self._route.leads_to(copies.disk):
            # Deletes now visit the disks in another order, so the sources stay. The copies must stay too if
            # reads no longer search the source's disk.
            if are_new and self._route.has_source():
                await copies.discard()
            raise FileChanged

        await sources.discard()
        self.moved = [source.name for source in sources.files]
        await copies.run(lambda copy: copy.close())
        if not all(exists):
            raise FileChanged


@contextlib.asynccontextmanager
async def _removed_on_failure(copies: FileGroup[NewCopy]) -> AsyncIterator[None]:
    try:
        yield
    except Exception:
        with contextlib.suppress(TargetFailed, StorageFault):
            await copies.discard()
        raise
