"""Blobs on the local disk.

::

    root_dir/
      store-id          the id of the store that this root belongs to, and the format's version
      disks.json        the list of disks, if the store has had several (see ``disks``)
      disk-id-stamp     a number that shows an older image of the disk (see ``rollback``)
      scrubbed          an empty file, whose time is the end of the last complete scrub
      backed-up         an empty file, whose time is the start of the last complete backup
      lock              locked by all processes of the server that uses the folder
      journal/          names of blobs that are being written, one file for each process (see ``journal``)
      tmp/              blobs that are being written
      blobs/00..ff/     blobs, by the last two hex digits of their names (see ``format``)
      quarantine/       damaged blobs that ``scrub`` moved there
      trash/            files that ``scrub`` moved there because no object uses them

Names of blobs increase with time and end in random digits, so that the blobs are spread evenly over the
folders. File names never contain text from a client.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from bleepstore.interprocess import system
from bleepstore.sqlite.claims import check_unclaimed
from bleepstore.storage import (
    Aside,
    BackendFailed,
    Blob,
    BlobMissing,
    BlobReader,
    Capabilities,
    DiskStatus,
    DiskUnavailable,
    Layout,
    Measure,
    StagedBlob,
    StorageBackend,
    StorageFault,
    Target,
    disk_measures,
)
from bleepstore.storage.disk_files import make_folder, open_lock, sync_folder

from bleepstore_backend_local.blobs import inventory
from bleepstore_backend_local.blobs.blob_folder import DISK_TIMEOUT, BlobFolder
from bleepstore_backend_local.blobs.blob_paths import blob_path, is_blob_name
from bleepstore_backend_local.blobs.direct_writes import bypass_cache
from bleepstore_backend_local.blobs.faults import faults
from bleepstore_backend_local.blobs.journal import Journal
from bleepstore_backend_local.blobs.reading import LocalReader
from bleepstore_backend_local.blobs.root_files import DISK_LIST, LOCK, STOPPED, STORE_ID
from bleepstore_backend_local.blobs.root_opening import check_one_mount, identify_root, lock_root
from bleepstore_backend_local.blobs.staging import LocalStaged

if TYPE_CHECKING:
    from bleepstore_backend_local.disks.disk_set import DiskSet

SCRUBBED = "scrubbed"
BACKED_UP = "backed-up"
TIMES = {
    SCRUBBED: ("scrubbed", "When the last complete scrub ended"),
    BACKED_UP: ("backed_up", "When the last complete backup started"),
}
"""Files whose times are metrics, with name and description of the metric."""
TOKEN = "BLEEPSTORE_SERVER_TOKEN"  # noqa: S105 - the name of a variable
"""The environment variable by which the workers of one server recognize each other."""

FOLDERS = 256
"""Number of folders in ``blobs/``."""

SLOW_OPEN = 0.002
"""If opening a file on the event loop takes longer than this, in seconds, the next files are opened in
threads."""
THREADS_AFTER_SLOW_OPEN = 1.0
"""Seconds for which files are then opened in threads."""

T = TypeVar("T")


class LocalBackend(BlobFolder, StorageBackend):
    """Stores blobs in ``root_dir``, and on the further disks that it lists."""

    capabilities = Capabilities(layout=Layout.OPAQUE, inline=True, scrub=True)
    takes_uploads = False
    """This is true for a store's folder, but not for a backup's, whose files are not written to ``tmp``."""
    last_stop: bytes | None = None
    """The content of the file ``STOPPED``, if this process was the first to open the store after a stop."""

    def __init__(
        self,
        root: Path,
        *,
        durable: bool = True,
        token: str | None = None,
        labels: bool = True,
        disk_timeout: float = DISK_TIMEOUT,
    ) -> None:
        """``durable``: sync published blobs. ``token``: processes with the same token share the folder."""
        super().__init__(root, durable=durable, disk_timeout=disk_timeout)
        self.keeps_labels = labels and system.HAS_EXTENDED_ATTRIBUTES
        self._token = token or os.environ.get(TOKEN) or secrets.token_hex(16)
        self._lock: contextlib.ExitStack | None = None
        self._threads_until = 0.0
        self._blocks_read = 0
        self._store_id = ""
        self._disk_set: DiskSet | None = None

    async def start(self, store_id: str, *, fresh: bool) -> None:
        """Create or open the folder, and lock it."""
        await asyncio.get_running_loop().run_in_executor(None, self._start, store_id, fresh)

    async def attach(self, store_id: str) -> None:
        """Open the folder without the lock. A running server notices this process by its journal."""
        await asyncio.get_running_loop().run_in_executor(None, self._attach, store_id)

    def _start(self, store_id: str, fresh: bool) -> None:
        with self._closed_on_failure():
            make_folder(self._root, durable=self.durable)
            self._lock = lock_root(self._root, self._token)
            identify_root(self._root, store_id, fresh=fresh, durable=self.durable)
            for folder in ("journal", "tmp", "blobs"):
                (self._root / folder).mkdir(mode=0o700, exist_ok=True)
            if self.takes_uploads:
                check_one_mount(self._root)
            # A durable store creates all folders now, so that their names are synced only once. Otherwise
            # each folder is created with its first blob: test servers need few, and creating all of them
            # would take a tenth of the time of such a server.
            self.sparse = not self.durable
            if self.durable:
                for number in range(FOLDERS):
                    (self._root / "blobs" / f"{number:02x}").mkdir(mode=0o700, exist_ok=True)
                sync_folder(self._root / "blobs")
                sync_folder(self._root)
            self._open_journal(store_id)
        if self._disk_set is not None:
            from bleepstore_backend_local.disks.moved_root import update_marks_in_background

            update_marks_in_background(self._root, store_id, self._disk_set.listed[1:])

    def _attach(self, store_id: str) -> None:
        with self._closed_on_failure():
            check_unclaimed(self._root / LOCK, allow_this_process=True)
            identify_root(self._root, store_id, fresh=False, durable=self.durable)
            writable = os.access(self._root / "journal", os.W_OK)
            # Backups, and stores that do not sync, have only the folders that they need.
            self.sparse = len(list((self._root / "blobs").iterdir())) < FOLDERS
            self._open_journal(store_id, writable=writable)

    def _open_journal(self, store_id: str, *, writable: bool = True) -> None:
        self._store_id = store_id
        name = f"{os.getpid()}-{secrets.token_hex(4)}"
        self.journal = Journal(self._root / "journal", name, writable=writable)
        self.disk_set()
        if self.database is not None:
            with contextlib.suppress(OSError):
                self.last_stop = (stopped := self.database.parent / STOPPED).read_bytes()
                stopped.unlink()

    def disk_set(self) -> DiskSet | None:
        """The disks as they are listed now; ``None`` if there has been only one. Raises StorageFault."""
        if self._disk_set is not None:
            self._disk_set.refresh()
        elif os.access(f"{self.root}/{DISK_LIST}", os.F_OK):
            from bleepstore_backend_local.disks.disk_set import DiskSet

            with faults(self.root):
                self._disk_set = DiskSet(self, self._store_id)
        return self._disk_set

    async def visit(
        self, work: Callable[[BlobFolder], T], *, changes: bool = False
    ) -> tuple[list[T], list[StorageFault]]:
        """Call ``work`` for each disk in a thread. Returns the results, and the faults of further disks.

        Raises StorageFault if there is only one disk. See :meth:`DiskSet.visit`.
        """
        return await self._each(lambda disk: (disk.change if changes else disk.call)(work, disk))

    async def _each(self, step: Callable[[BlobFolder], Awaitable[T]]) -> tuple[list[T], list[StorageFault]]:
        results: list[T] = []
        if self._disk_set is None:
            with faults(self.root):
                results.append(await step(self))
            if self.disk_set() is None:
                return results, []
        assert self._disk_set is not None
        more, failures = await self._disk_set.each(step)
        return results + more, failures

    @contextlib.contextmanager
    def _closed_on_failure(self) -> Iterator[None]:
        """Raises BackendFailed for OSError."""
        try:
            yield
        except OSError as error:
            self._close()
            raise BackendFailed(f"{error.filename or self._root}: {error.strerror}") from error
        except BaseException:
            self._close()
            raise

    async def stop(self) -> None:
        """Wait for running writes, and release the journal and the lock."""
        await asyncio.get_running_loop().run_in_executor(None, self._close)

    def _close(self) -> None:
        if self._disk_set is not None:
            self._disk_set.close()
        self._end_writes()
        self.remover.close()
        if hasattr(self, "journal"):
            self.journal.close()
        if self._lock is not None:
            self._lock.close()
            self._lock = None

    async def stage(self, name: str, *, size: int | None = None, target: Target | None = None) -> StagedBlob:
        """Begin a write. The file is created with the first piece."""
        label = target.label if target and self.keeps_labels else None
        if (disks := self._disk_set) is not None:
            disks.refresh_if_replaced()
        elif (disks := self.disk_set()) is None:
            return LocalStaged(self, name, label, size)
        from bleepstore_backend_local.disks.writing import stage

        return await stage(disks, name, size, label)

    async def read_label(self, name: str) -> bytes | None:
        """The label in the extended attribute of a blob's file."""
        from bleepstore_backend_local.blobs.label_attribute import read_label

        if not is_blob_name(name):
            return None
        labels, _ = await self.visit(lambda disk: read_label(disk.path(name), name))
        return next(filter(None, labels), None)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        """Open a span of a blob. Its first piece is already read and checked."""
        try:
            return await self._open(blob, start, length)
        except BlobMissing:
            await self.check()  # an unmounted disk seems to have lost all files
            raise

    async def check(self) -> None:
        """Raises DiskUnavailable if the store's ``root_dir`` has vanished since the start."""
        if self.takes_uploads and not os.access(f"{self.root}/{STORE_ID}", os.F_OK):
            raise DiskUnavailable(f"{self.root}: has no file {STORE_ID}, so its disk seems not to be mounted")

    async def _open(self, blob: Blob, start: int, length: int | None) -> BlobReader:
        path = blob_path(self.root, blob.name)
        try:
            reader = self._open_cached(path, blob, start, length)
        except FileNotFoundError as error:
            if self._disk_set is None and self.disk_set() is None:
                # A thread would find the same. In a cluster, this happens for each file of another node.
                raise BlobMissing(blob.name) from error
            return await self._open_anywhere(blob, start, length, skip_first=True)
        if reader is None:
            return await self._open_anywhere(blob, start, length)
        return reader if self._disk_set is None else self._disk_set.resuming(reader, blob, start, length)

    async def _open_anywhere(
        self, blob: Blob, start: int, length: int | None, *, from_disk: bool = False, skip_first: bool = False
    ) -> BlobReader:
        if (disks := self._disk_set) is None:
            try:
                return await self.open_file(blob, start, length, from_disk=from_disk)
            except StorageFault:
                if (disks := self.disk_set()) is None:
                    raise
                skip_first = False
        reader = await disks.open(blob, start, length, from_disk=from_disk, skip_first=skip_first)
        return disks.resuming(reader, blob, start, length, from_disk=from_disk)

    def _open_cached(self, path: str, blob: Blob, start: int, length: int | None) -> LocalReader | None:
        """Raises FileNotFoundError."""
        began = time.monotonic()
        if began < self._threads_until:
            return None
        try:
            return LocalReader.open_cached(path, blob, start, length)
        finally:
            now = time.monotonic()
            if now - began > SLOW_OPEN and self._has_read_disk():
                # The directory entry was not in the cache. The next ones are probably not there either.
                self._threads_until = now + THREADS_AFTER_SLOW_OPEN

    def _has_read_disk(self) -> bool:
        """Whether this thread has read from a disk since the last call. Otherwise the processor was busy."""
        if (blocks := system.blocks_read()) is None:
            return True
        before, self._blocks_read = self._blocks_read, blocks
        return self._blocks_read > before

    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Remove a blob from all disks. The space of a large one is free a moment later.

        If a disk is missing, the others lose the blob, and this raises DiskUnavailable.
        """
        if not is_blob_name(name):
            return  # no file has it, and an error would keep its record of garbage forever
        _, failures = await self._each(lambda disk: disk.delete_file(name))
        if failures:
            raise failures[0]

    async def disks(self) -> Sequence[DiskStatus]:
        """The state of each disk, if the store has several."""
        disks = self.disk_set()
        return () if disks is None or len(disks.listed) == 1 else await disks.statuses()

    def leave_free(self, file_system: int, size: int) -> None:
        """New files take these bytes only if no other disk has free space."""
        if self._disk_set is not None:
            self._disk_set.left_free[file_system] = size

    async def measures(self) -> Sequence[Measure]:
        """Disk space, whether labels and direct writes work, and the times of the last scrub and backup."""
        text = "1 if new files record their bucket and key for `bleepstore salvage`, otherwise 0."
        found = [*await self._space(), Measure(name="labels", value=self._can_label(), help=text)]
        text = "1 if large uploads are written past the page cache, otherwise 0."
        found.append(Measure(name="direct_writes", value=self._can_write_directly(), help=text))
        for file, (name, text) in TIMES.items():
            with contextlib.suppress(FileNotFoundError):
                at = (self._root / file).stat().st_mtime
                text = f"{text}, in seconds since 1970."
                found.append(Measure(name=f"{name}_timestamp_seconds", value=at, help=text))
        return found

    async def _space(self) -> Sequence[Measure]:
        if not (disks := await self.disks()):
            return disk_measures(self._root)
        from bleepstore_backend_local.disks.total_space import space_measures

        return space_measures(disks)

    def _can_label(self) -> int:
        """Try it with the lock file: the process that answers may not have written a blob yet."""
        from bleepstore_backend_local.blobs.label_attribute import write_label

        if not self.keeps_labels or self._lock is None:
            return 0
        try:
            with open_lock(self._root / LOCK) as file:
                write_label(file.fileno(), LOCK, b"test")
        except OSError:
            return 0
        return 1

    def _can_write_directly(self) -> int:
        """Try it with the lock file, unless the file system has refused a write of this process."""
        if not self.direct_size or self._refused_direct_writes or self._prefers_page_cache:
            return 0
        try:
            with open_lock(self._root / LOCK) as file:
                return int(bypass_cache(file.fileno()))
        except OSError:
            return 0

    async def scrubbed(self) -> None:
        """Store the time of the scrub, which has read the whole store."""
        with contextlib.suppress(OSError):  # the disk may be full, but the scrub is complete
            (self._root / SCRUBBED).touch(mode=0o600)

    async def abandoned(self) -> Iterable[str]:
        """Names in the journals of dead processes. Their unfinished files are removed."""
        # In a cluster, an object may use such a blob, because other nodes have it completely. It must be
        # missing here, so that this node copies it.
        await self.visit(BlobFolder.remove_unfinished, changes=True)
        with faults(self.root):
            return await self.call(self.journal.dead)

    async def resolve(self, names: Iterable[str]) -> None:
        """Remove the journals of dead processes that contain only these names."""
        with faults(str(self._root)):
            await asyncio.get_running_loop().run_in_executor(None, self.journal.forget, list(names))

    # --- scrub ------------------------------------------------------------------------------------------

    async def verify(self, blob: Blob) -> None:
        """Read a whole blob from the disk, not from the cache, and check it."""
        if (disks := self.disk_set()) is not None:
            from bleepstore_backend_local.disks import scrubbing
            from bleepstore_backend_local.disks.moving.surplus import remove_surplus

            if len(intact := await scrubbing.verify(disks, blob)) > 1:
                await remove_surplus(disks, blob.name, intact)
            return
        reader = await self._open_anywhere(blob, 0, None, from_disk=True)
        try:
            async for _ in reader:
                pass
        finally:
            await reader.close()

    async def names(self, endings: range) -> Collection[str]:
        """Names of all files in ``blobs/`` and ``tmp/`` of the disks that answer. See ``inventory.names``."""
        if self._disk_set is None:
            with faults(self.root):
                listed = await self.call(inventory.names, self._root, endings, sparse=self.sparse)
            if self.disk_set() is None:
                return listed
        from bleepstore_backend_local.disks import scrubbing

        assert self._disk_set is not None
        return await scrubbing.names(self._disk_set, endings)

    async def in_flight(self) -> Collection[str]:
        """Names in all journals."""
        with faults(str(self._root)):
            return await asyncio.get_running_loop().run_in_executor(None, self.journal.all)

    async def set_aside(self, name: str, where: Aside) -> str | None:
        """Move a file to ``quarantine/`` or ``trash/`` of its disk."""
        if (disks := self.disk_set()) is not None:
            from bleepstore_backend_local.disks import scrubbing

            return await scrubbing.set_aside(disks, name, where)
        with faults(self.root):
            return await self.call(inventory.set_aside, self._root, name, where, durable=self.durable)
