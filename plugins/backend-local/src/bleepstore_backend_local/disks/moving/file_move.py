"""Moves files: copy, sync, verify, rename, sync the folder, and only then remove the source.

A large file moves alone, in pieces. Small files move in batches, whose files take each step together.
"""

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
    """A write of the blob has not ended. If it fails, it removes the file at the path that it wrote."""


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
        """``advanced``: is called after each piece, with the number of bytes that were copied."""
        self.moved: list[str] = []
        """The names of the files that have moved. It stays empty if a source cannot be removed."""
        self._route = route
        self._names = names
        self._pacer = pacer
        self._advanced = advanced
        self._sources = FileGroup(route.source, (OpenFile(route.source, name) for name in names))
        self._groups: list[FileGroup[Any]] = [self._sources]

    async def run(self) -> None:
        """Raises the errors in :data:`MOVE_ERRORS`."""
        moving = self._route.disks.moving
        if not moving.isdisjoint(self._names):  # two moves in opposite directions could each remove a source
            raise FileInUse
        moving.update(self._names)
        try:
            self._sources = self._sources.only(await self._sources.run(OpenFile.open))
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
        elif failure.error.errno not in TOO_MANY_FILES:
            space.note_failure(str(failure.error.strerror))

    async def _open_earlier_copies(self) -> list[Copy]:
        earlier: list[Copy] = []
        for disk in self._route.targets():
            copies = FileGroup(disk, (Copy(disk, source.name) for source in self._sources.files))
            self._groups.append(copies)
            with contextlib.suppress(DiskMissing):
                earlier += copies.only(await copies.run(Copy.open)).files
        return earlier

    @contextlib.asynccontextmanager
    async def _in_journal(self) -> AsyncIterator[None]:
        """Enter it after the files are open: a write enters the journal before it creates its file."""
        first = self._route.disks.first
        names = [source.name for source in self._sources.files]
        if not (await first.call(first.journal.living)).isdisjoint(names):
            raise FileInUse
        with contextlib.ExitStack() as entries:
            for name in names:
                try:
                    first.journal.enter(name)
                    entries.callback(first.journal.leave, name)
                except OSError as error:
                    # A full root_dir gets room only by moves. A crash can then leave an unused file.
                    if error.errno not in FULL:
                        raise
            yield

    async def _move(self, earlier: Sequence[Copy]) -> None:
        sources = self._sources.files
        size = sum(source.size for source in sources)
        is_batch = len(sources) > 1
        if is_batch and (earlier or size > BUSY_PIECE):
            raise FileChanged
        for copy in earlier:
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
        # Not interrupted: between its two steps, only the journal can reveal the copy of a deleted blob.
        ending = asyncio.create_task(self._publish(copies), name=f"publish {sources[0].name}")
        try:
            await asyncio.shield(ending)
        finally:
            await asyncio.gather(ending, return_exceptions=True)

    async def _publish(self, copies: FileGroup[NewCopy]) -> None:
        async with _removed_on_failure(copies):
            await copies.change(NewCopy.publish, partial(NewCopy.sync_name, synced=set()))
        await self._remove_sources(copies, are_new=True)

    async def _adopt(self, copy: Copy, source: OpenFile) -> bool:
        """Whether a copy of an interrupted move can replace the source. If not, it is set aside."""
        await copy.change(copy.sync)
        await self._read(copy)
        if not copy.is_intact:
            await self._read(source)
            if (copy.size, copy.checksum) != (source.size, source.checksum):
                folder = Path(copy.disk.root)
                await copy.change(inventory.set_aside, folder, copy.name, Aside.QUARANTINE, durable=True)
                return False
        await copy.change(copy.sync_name, set())
        return True

    async def _write_whole(self, copies: FileGroup[NewCopy]) -> None:
        """All files are written before the first sync, so that the file system can commit them together."""
        sources = dict(zip(copies.files, self._sources.files, strict=True))
        contents = dict(zip(copies.files, await self._sources.run(OpenFile.read_whole), strict=True))
        await copies.change(
            lambda copy: copy.create(sources[copy]),
            lambda copy: copy.append(contents[copy]),
            NewCopy.sync,
            lambda copy: copy.compare(contents[copy]),
        )
        self._advanced(sum(map(len, contents.values())))
        await self._pacer.pace()

    async def _write_in_pieces(self, copy: NewCopy, source: OpenFile) -> None:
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
        written = source.checksum
        if not source.is_intact:  # damaged bytes move as they are, but an error of one read must not
            await self._read(source)
            if source.checksum != written:
                raise OSError(errno.EIO, UNSTEADY)
        await copy.change(copy.sync)
        await self._read(copy)
        if copy.checksum != written:
            raise TargetFailed(copy.disk, OSError(errno.EIO, MISWRITTEN))

    async def _read(self, file: OpenFile, use: Callable[[bytes], Awaitable[None]] | None = None) -> None:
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
            raise DiskRetired(f"files do not move from {self._route.source.root} to {target.root} now")

    async def _remove_sources(self, copies: FileGroup[Any], *, are_new: bool) -> None:
        """A delete that removes a source after this look at it visits the target later, and finds the copy.

        An earlier delete may have missed the copy. If the source does not answer, both files stay.
        """
        exists = await self._sources.run(OpenFile.is_published)
        if are_new:
            await copies.only(not source_exists for source_exists in exists).discard()
        sources, copies = self._sources.only(exists), copies.only(exists)
        if not self._route.leads_to(copies.disk):  # deletes have another direction now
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
