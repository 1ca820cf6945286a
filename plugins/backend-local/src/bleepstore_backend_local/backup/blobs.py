"""Copies the blobs that a database uses from one folder to another, except those that exist there."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import stat
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import TypeVar

from bleepstore.metadata import Holder
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, Blob, BlobMissing, StorageBackend, StorageFault, Target
from bleepstore.storage.disk_files import file_calls, is_present, sync_folder
from bleepstore.terminal import DONE, FOUND, Line, counted, format_bytes

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.backup.folder import copy_file
from bleepstore_backend_local.backup.read_retries import retried
from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.blob_paths import invalid_name, is_blob_name
from bleepstore_backend_local.blobs.file_removal import FileRemover
from bleepstore_backend_local.blobs.format import trailer_size

AT_ONCE = 8
"""Number of files that are copied in parallel, because each copy waits for its sync."""
BATCH = 1000
LOOKUP_BATCH = 100_000
"""Number of files that are looked up in the database together, because each lookup scans all rows."""
MAX_SIZE = 1 << 43
"""No blob has 8 TiB. The checksums of a blob are read into memory."""
MAX_SURPLUS = 1024 * 1024
"""A file that is longer than its row states is copied only if the difference is at most this."""

T = TypeVar("T")
Item = TypeVar("Item")


class BlobCopy:
    """Copies all blobs once."""

    _restores = False
    """Whether the source is a backup."""
    _window = BATCH
    """Number of blobs that are taken from the database at a time."""

    def __init__(
        self,
        database: Path,
        source: LocalBackend,
        target: LocalBackend,
        *,
        verify: bool,
        is_update: bool = False,
        suspects: Collection[str] = (),
        elsewhere: StorageBackend | None = None,
        as_json: bool = False,
    ) -> None:
        """``verify``: read all blobs in ``target``, and copy damaged ones again.

        ``is_update``: the copy replaces an earlier one, so verify new files and the data in the database.
        ``suspects``: names of blobs to verify in any case.
        ``elsewhere``: the backend of a cluster, for blobs that are missing in ``source``.
        ``as_json``: standard output is for JSON, so damaged objects are printed on standard error.
        """
        self._database = database
        self._scan = Scan(database)
        self._source = source
        self._target = target
        self._elsewhere = elsewhere
        self._as_json = as_json
        self._verify = verify
        self._is_update = is_update
        self._suspects = set(suspects)
        self.damaged: Sequence[Holder] = ()
        """The objects with damaged or missing data, after :meth:`run`."""
        self.faulty_inline: list[str] = []
        """The faulty blobs that are in the database."""
        self._blobs = self._new = self._new_bytes = self._repaired = 0
        self._faults: dict[str, str] = {}
        """The error of each damaged or missing blob, by name."""

    @property
    def faulty_blobs(self) -> Collection[str]:
        """The names of the blobs that were found damaged or missing until now."""
        return self._faults.keys()

    @property
    def changes(self) -> str:
        """A summary of the copied files. Small objects are in the database and have no files."""
        new = f"; {counted(self._new, 'new file')}" if self._new else ""
        return f"{new}; {counted(self._repaired, 'damaged file')} replaced" if self._repaired else new

    def _progress(self) -> str:
        return (
            f"{counted(self._blobs, 'file')} checked, {self._new:,} copied ({format_bytes(self._new_bytes)})"
        )

    async def run(self) -> int:
        """Copy all blobs, print the objects with missing or damaged data, and return the exit code.

        Raises OSError, StorageFault, MetadataUnavailable.
        """
        line = Line(as_json=self._as_json)
        batch = list[Blob]()
        with ThreadPoolExecutor(AT_ONCE) as pool:
            async with line.ticking(self._progress):
                async for blob in self._scan.blobs(ENDINGS):
                    if fault := fault_of_row(blob):
                        self._faults[str(blob.name)] = fault
                        continue
                    batch.append(blob)
                    if len(batch) == self._window:
                        await self._take(pool, batch)
                        batch.clear()
                await self._take(pool, batch)
        if self._restores or self._verify or self._is_update or self._suspects:
            async for inline in self._scan.inline_blobs(ENDINGS):
                if not inline.whole:
                    self._faults[inline.name] = "the inline bytes are not what was written"
                    self.faulty_inline.append(inline.name)
        await sync_blob_folders(self._target)
        await self._check_complete()
        if not self._faults:
            return DONE
        self.damaged = await self._scan.holders(list(self._faults))
        for holder in self.damaged:
            line.say(f"{holder.bucket}/{holder.key}: {self._faults[holder.blob]}")
        for name in self._faults.keys() - {holder.blob for holder in self.damaged}:
            line.say(self._faults[name])
        return FOUND

    async def _check_complete(self) -> None:
        """Raises CommandFailed if it is unknown whether the blobs that were not copied are lost."""

    async def _take(self, pool: ThreadPoolExecutor, blobs: Sequence[Blob]) -> None:
        # Copies of an object share a blob, and two threads would use the same temporary file for it.
        blobs = [*{blob.name: blob for blob in blobs}.values()]
        taken = await self._bring_all(pool, blobs)
        self._blobs += len(blobs)
        self._new += sum(size > 0 for size in taken)
        self._new_bytes += sum(taken)
        if self._elsewhere is not None:
            await in_groups(self._fetch, [blob for blob in blobs if blob.name in self._faults])
        for blob, size in zip(blobs, taken, strict=True):
            if self._verify or (self._is_update and size > 0) or blob.name in self._suspects:
                await self._check(blob)

    async def _bring_all(self, pool: ThreadPoolExecutor, blobs: Sequence[Blob]) -> list[int]:
        """The number of bytes that were copied for each blob."""
        return await asyncio.to_thread(lambda: list(pool.map(self._bring, blobs)))

    def _bring(self, blob: Blob, *, overwrite: bool = False) -> int:
        """Link or copy a blob. Returns the number of bytes.

        Errors of a single source file are recorded in ``_faults``. Raises OSError for others.
        """
        source = self._source.path(blob.name)
        target = self._target.path(blob.name)
        size = blob.size + trailer_size(blob.size)
        if not overwrite and is_present(target) and target.stat().st_size == size:
            return 0
        try:
            if fault := fault_of_file(source, blob):
                self._faults[blob.name] = fault
                return 0
            if not is_present(target) or source.stat().st_size == size:
                link_or_copy(source, target)
        except OSError as error:
            if not self._is_lost(error):
                raise
            self._faults[blob.name] = f"blob {blob.name}: {error.strerror}"
            return 0
        if target.stat().st_size != size:
            self._faults[blob.name] = f"blob {blob.name} is cut short"
        return size

    def _is_lost(self, error: OSError) -> bool:
        return error.errno in (errno.ENOENT, errno.EIO)

    async def _fetch(self, blob: Blob) -> None:
        """Copy a blob from another node of the cluster."""
        if self._elsewhere is None:
            return
        try:
            await copy_blob(self._elsewhere, self._target, blob)
        except StorageFault as fault:
            text = "is on no node" if isinstance(fault, BlobMissing) else f"cannot be read: {fault}"
            self._faults[blob.name] = f"blob {blob.name} {text}"
        else:
            del self._faults[blob.name]
            self._new += 1
            self._new_bytes += blob.size

    async def _check(self, blob: Blob) -> None:
        try:
            await self._target.verify(blob)
        except StorageFault as fault:
            self._faults.setdefault(blob.name, str(fault))
            await self._repair(blob)

    async def _repair(self, blob: Blob) -> None:
        """Replace a damaged copy. The source must be intact, or it could bring damage to other blocks."""
        if not await self._bring_again(blob):
            await self._fetch(blob)
        if blob.name not in self._faults:
            try:
                await self._target.verify(blob)
                self._repaired += 1
            except StorageFault as fault:
                self._faults[blob.name] = str(fault)

    async def _bring_again(self, blob: Blob) -> bool:
        """Copy a blob if the source has it intact. Returns whether it has."""
        try:
            if fault_of_file(self._source.path(blob.name), blob):
                return False
            await self._source.verify(blob)
        except (StorageFault, OSError):
            return False
        del self._faults[blob.name]
        await asyncio.to_thread(self._bring, blob, overwrite=True)
        return True


class RestoringCopy(BlobCopy):
    """Links or copies the blobs of a backup in a plain folder. :meth:`run` also raises CommandFailed."""

    _restores = True

    def _bring(self, blob: Blob, *, overwrite: bool = False) -> int:
        return retried(partial(super()._bring, blob, overwrite=overwrite), self._source.path(blob.name))

    def _is_lost(self, error: OSError) -> bool:
        return error.errno == errno.ENOENT and is_present(Path(self._source.root))  # it may be unmounted


async def sync_blob_folders(store: LocalBackend) -> None:
    """Sync the names of all blobs on all disks, including those that a killed command has left.

    Raises StorageFault.
    """

    def sync(ending: int, disk: BlobFolder) -> None:
        folder = Path(disk.root, "blobs", f"{ending:02x}")
        if not disk.sparse or is_present(folder):
            sync_folder(folder)

    async def sync_on_each_disk(ending: int) -> None:
        # Each folder has its own call, because a long call makes a further disk count as missing.
        _, failures = await store.visit(partial(sync, ending), changes=True)
        if failures:
            raise failures[0]

    await in_groups(sync_on_each_disk, ENDINGS)


def fault_of_row(blob: Blob) -> str:
    """Why no file can belong to the values of a row, or an empty text."""
    if not is_blob_name(blob.name):
        return invalid_name(blob.name)
    is_valid = isinstance(blob.size, int) and 0 <= blob.size < MAX_SIZE
    return "" if is_valid else f"blob {blob.name} has the invalid size {blob.size!r:.40}"


def fault_of_file(path: Path, blob: Blob) -> str:
    """Why the file of a blob must not be opened or copied, or an empty text. Raises OSError."""
    status = path.lstat()
    if not stat.S_ISREG(status.st_mode):  # a read would block on a pipe, and follow a link
        return f"{path} is not a regular file"
    size = blob.size + trailer_size(blob.size)
    return (
        f"{path} has {status.st_size:,} bytes instead of {size:,}"
        if status.st_size > size + MAX_SURPLUS
        else ""
    )


async def in_groups(work: Callable[[Item], Awaitable[T]], blobs: Sequence[Item]) -> list[T]:
    """The results for all blobs, :data:`AT_ONCE` at a time. After an error, no further work begins."""
    results = dict[int, T]()
    errors = list[BaseException]()
    waiting = enumerate(blobs)

    async def take_turns() -> None:
        try:
            while not errors and (turn := next(waiting, None)):
                results[turn[0]] = await work(turn[1])
        except BaseException as error:  # it is raised when the other work has ended
            errors.append(error)

    await asyncio.gather(*(take_turns() for _ in blobs[:AT_ONCE]))
    if errors:
        raise errors[0]
    return [results[at] for at in range(len(blobs))]


async def copy_blob(source: StorageBackend, target: StorageBackend, blob: Blob) -> None:
    """Copy a blob with its label, and check each block. Raises StorageFault."""
    reader = await source.open(blob)
    try:
        place = Target(bucket="", key="", label=await source.read_label(blob.name))
        staged = await target.stage(blob.name, size=blob.size, target=place)
        try:
            async for piece in reader:
                await staged.write(piece)
            await staged.publish()
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()
    finally:
        await reader.close()


@contextlib.asynccontextmanager
async def started(root: Path, store: str) -> AsyncIterator[LocalBackend]:
    """A started backend for the blobs of a store in the folder ``root``.

    Raises BackendFailed, StoreMismatch.
    """
    backend = LocalBackend(root)
    await backend.start(store, fresh=True)
    try:
        yield backend
    finally:
        await backend.stop()


def unshare_lock(objects: Path) -> None:
    """Call this before a backend starts in a backup, because it writes its lock file. Raises OSError.

    That file may be a hard link to any other, and is one in a copy from ``cp -al``.
    """
    with contextlib.suppress(FileNotFoundError):
        if (objects / "lock").lstat().st_nlink > 1:
            (objects / "lock").unlink()


async def remove_unused_blobs(database: Path, objects: Path) -> None:
    """Remove blobs from a backup that its database does not use, because their objects were deleted."""
    scan = Scan(database)
    remover = FileRemover()  # the backup may have the last link to a file on the disk of a running server

    async def judge(paths: Sequence[Path]) -> None:
        known = await scan.known([path.name for path in paths])
        for path in paths:
            if path.name not in known:
                await remover.wait_for_backlog()
                remover.remove(path)

    paths: list[Path] = []
    for number in ENDINGS:
        paths += files_in(objects / "blobs" / f"{number:02x}")
        if len(paths) >= LOOKUP_BATCH:
            await judge(paths)
            paths.clear()
    await judge(paths)
    await remover.wait_until_freed()


def files_in(folder: Path) -> list[Path]:
    """Raises OSError if the folder has become a symbolic link while the blobs were copied."""
    if any(path.is_symlink() for path in (folder, *folder.parents[:2])):
        raise OSError(errno.ELOOP, "is behind a symbolic link", str(folder))
    with os.scandir(folder) as entries:
        return [Path(entry) for entry in entries if not entry.is_dir(follow_symlinks=False)]


def link_or_copy(source: Path, target: Path) -> None:
    """Create ``target`` atomically as a hard link to ``source``, or as a copy. Raises OSError."""
    new = target.with_name(f"{target.name}.new")
    new.unlink(missing_ok=True)
    try:
        new.hardlink_to(source)
    except FileNotFoundError:
        raise
    except OSError:  # another file system, or no support for hard links
        try:
            copy_file(source, new)
        except OSError as error:
            new.unlink(missing_ok=True)  # the disk may be full
            raise OSError(error.errno, error.strerror, str(target)) from error
    file_calls.replace(new, target)
    new.unlink(missing_ok=True)  # rename(2) does nothing if both names are links to the same file
