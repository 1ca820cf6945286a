"""The files of a move. Their methods are short, raise OSError, and run in threads of their disks."""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
import threading
from array import array
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Generic, ParamSpec, TypeVar

from bleepstore.storage import Damaged
from bleepstore.storage.disk_files import sync_file, sync_folder, write_all

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.blob_paths import blob_path, temporary_path
from bleepstore_backend_local.blobs.format import (
    BLOCK,
    FOOTER,
    check_blocks,
    crc32c,
    read_trailer,
    trailer_size,
)
from bleepstore_backend_local.blobs.label_attribute import read_label
from bleepstore_backend_local.blobs.reading import uncache
from bleepstore_backend_local.blobs.system_calls import begin_writing
from bleepstore_backend_local.disks.moving.mover_lock import keeping_lock

UNCACHE_BEHIND = 4 * 1024 * 1024
"""Bytes before a piece that leave the page cache with it. Linux keeps large pages that a range cuts."""
CALL_SHARE = 0.02
"""The part of the timeout of a disk after which a call begins no further step. A slow disk must not seem to
hang because a batch is long."""
UNSTEADY = "two reads returned different bytes"
MISWRITTEN = "the data read back differs from the data written"

P = ParamSpec("P")
T = TypeVar("T")
F = TypeVar("F", bound="OpenFile")


class FileChanged(Exception):
    """A write or a delete has changed the blob during its move. Try again later if it still exists."""


class TargetFailed(Exception):
    """An error of the disk to which a file moves. The source may be intact."""

    def __init__(self, disk: BlobFolder, error: OSError) -> None:
        super().__init__(f"the disk {disk.root} cannot store a file ({error.strerror})")
        self.disk = disk
        self.error = error


class OpenFile:
    """The file of a blob on one disk. It stays open, so that no other file can get its inode number."""

    def __init__(self, disk: BlobFolder, name: str) -> None:
        self.disk = disk
        self.name = name
        self._path = Path(blob_path(disk.root, name))
        self._folder_path = f"{disk.root}/blobs/{name[-2:]}"
        self.size = 0
        self.checksum = 0
        """The CRC of all bytes that :meth:`read` has returned since the start of the file."""
        self.is_intact = False
        """Whether these bytes match the checksums in the trailer."""
        self.label: bytes | None = None
        self.times = (0, 0)
        self._file = self._folder = -1
        self._sums: array[int] = array("I")
        self._data_size = 0
        self._lock = threading.Lock()
        self._is_closed = False

    async def run(self, step: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Call a method in a thread of the disk. Raises OSError, DiskMissing."""
        return await self.disk.call(self._locked, partial(step, *args, **kwargs))

    async def change(self, step: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run a method that writes, like :meth:`run`."""
        return await self.disk.change(self._locked, partial(step, *args, **kwargs))

    def _locked(self, step: Callable[[], T]) -> T:
        with self._lock:
            if self._is_closed:
                raise OSError(errno.EBADF, "the move has ended")
            return step()

    def open(self) -> bool:
        """Open the published file. Returns whether it exists."""
        try:
            self._folder = os.open(self._folder_path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            self._file = os.open(self.name, os.O_RDONLY | os.O_CLOEXEC, dir_fd=self._folder)
        except FileNotFoundError:
            self.close()
            if self._path.is_symlink():
                raise
            return False
        status = os.fstat(self._file)
        self.size = status.st_size
        self.times = (status.st_atime_ns, status.st_mtime_ns)
        self.label = read_label(self._path, self.name)
        return True

    def read(self, at: int, length: int) -> bytes:
        """Read and check the next piece, which has whole blocks. It does not stay in the page cache."""
        if at == 0:
            self.is_intact = self._read_trailer()
            self.checksum = 0
        data = os.pread(self._file, length, at)
        if len(data) != min(length, self.size - at):
            raise OSError(errno.EIO, "its size has changed")
        self.checksum = crc32c(data, self.checksum)
        if self.is_intact and at < self._data_size:
            try:
                check_blocks(memoryview(data)[: self._data_size - at], at // BLOCK, self._sums, self.name)
            except Damaged:
                self.is_intact = False
        start = max(at - UNCACHE_BEHIND, 0)
        uncache(self._file, start, at + length - start)
        return data

    def read_whole(self) -> bytes:
        """Read a small file. Damaged bytes move as they are, but an error of one read must not."""
        length = (self.size // BLOCK + 1) * BLOCK
        data = self.read(0, length)
        if not self.is_intact and self.read(0, length) != data:
            raise OSError(errno.EIO, UNSTEADY)
        return data

    def _read_trailer(self) -> bool:
        if self.size < FOOTER.size:
            return False
        footer = os.pread(self._file, FOOTER.size, self.size - FOOTER.size)
        size = FOOTER.unpack(footer)[0]
        self._data_size = size
        if size + trailer_size(size) != self.size:
            return False
        try:
            trailer = os.pread(self._file, trailer_size(size), size)
            self._sums = read_trailer(trailer, size, self.name)
        except Damaged:
            return False
        return True

    def sync(self) -> None:
        """Write the content to the disk, and remove it from the page cache: a read then checks the disk."""
        sync_file(self._file)
        uncache(self._file)

    def sync_name(self, synced: set[str]) -> None:
        """Make the name durable. Raises FileChanged if it does not belong to this file any more.

        ``synced``: the folders that were synced after the file got its name. The call adds to them.
        """
        folders = [self._folder_path]
        if self.disk.sparse or not self.disk.durable:  # the folders may be new
            folders += [f"{self.disk.root}/blobs", self.disk.root]
        for folder in folders:
            if folder not in synced:
                sync_folder(folder)
                synced.add(folder)
        self._expect_at(self._path)

    def is_published(self) -> bool:
        """Whether the name still belongs to this file. The answer is right even after a lazy unmount."""
        try:
            return os.path.samestat(os.stat(self.name, dir_fd=self._folder), os.fstat(self._file))
        except FileNotFoundError:
            return False

    def remove(self) -> None:
        """Remove and close this file. If its name belongs to another file by now, that file stays."""
        for path in (self._path, temporary_path(self.disk.root, self.name)):
            if self._is_at(path):
                self.disk.remover.remove(Path(path))
        self.close()

    def _is_at(self, path: Path | str) -> bool:
        try:
            return self._file >= 0 and os.path.samestat(os.stat(path), os.fstat(self._file))  # noqa: PTH116
        except FileNotFoundError:
            return False

    def _expect_at(self, path: Path | str) -> None:
        if not self._is_at(path):
            raise FileChanged(self.name)

    def close(self) -> None:
        descriptors = (self._file, self._folder)
        self._file = -1
        self._folder = -1
        self._is_closed = True
        for descriptor in descriptors:
            if descriptor >= 0:
                with contextlib.suppress(OSError):
                    os.close(descriptor)


class Copy(OpenFile):
    """A file on the disk to which a blob moves. Its steps raise TargetFailed instead of OSError."""

    def _locked(self, step: Callable[[], T]) -> T:
        try:
            return super()._locked(step)
        except FileExistsError as error:  # from a write of the same blob, or left by an interrupted move
            raise FileChanged(self.name) from error
        except OSError as error:
            raise TargetFailed(self.disk, error) from error


class NewCopy(Copy):
    """A file that a move writes."""

    _writing = -1

    def create(self, source: OpenFile) -> None:
        """Create the file in ``tmp/``. Raises DiskRetired."""
        path = temporary_path(self.disk.root, self.name)
        self._writing = self.disk.create(path)
        self._file = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self.times = source.times
        if source.label is not None:
            self.disk.label(self._writing, self.name, source.label)

    def append(self, data: bytes) -> None:
        write_all(self._writing, data)
        begin_writing(self._writing, self.size, len(data))
        self.size += len(data)

    def sync(self) -> None:
        os.utime(self._writing, ns=self.times)
        sync_file(self._writing)
        uncache(self._file)

    def compare(self, data: bytes) -> None:
        """Read a small file after :meth:`sync`, and expect these bytes."""
        if os.pread(self._file, len(data) + 1, 0) != data:
            raise OSError(errno.EIO, MISWRITTEN)
        uncache(self._file)

    def publish(self) -> None:
        """Rename the synced file. Call :meth:`sync_name` next."""
        temporary = temporary_path(self.disk.root, self.name)
        self._expect_at(temporary)
        if os.path.lexists(self._path):  # repair in a cluster has stored the blob
            raise FileChanged(self.name)
        if not os.path.isdir(self._folder_path):  # noqa: PTH112 - pathlib takes longer than the system call
            self._path.parent.mkdir(mode=0o700, exist_ok=True)
            sync_folder(self._path.parent.parent)
        os.rename(temporary, self._path)  # noqa: PTH104

    def close(self) -> None:
        writing = self._writing
        self._writing = -1
        if writing >= 0:
            with contextlib.suppress(OSError):
                os.close(writing)
        super().close()


class FileGroup(Generic[F]):
    """Files of one disk that take their steps together. A switch to a thread costs more than a step."""

    def __init__(self, disk: BlobFolder, files: Iterable[F]) -> None:
        self.disk = disk
        self.files = list(files)

    def only(self, chosen: Iterable[bool]) -> FileGroup[F]:
        return FileGroup(self.disk, itertools.compress(self.files, chosen))

    async def run(self, step: Callable[[F], T]) -> list[T]:
        """Call ``step`` for each file, in a thread of the disk. The first error ends the work."""
        return await self._take(self.disk.call, [step])

    async def change(self, *steps: Callable[[F], object]) -> None:
        """Run steps that write. A step begins after all files have taken the previous one."""
        await self._take(self.disk.change, steps)

    async def discard(self) -> None:
        """Remove the files. Call it under the lock of the mover."""
        removals = {file: keeping_lock(file.remove) for file in self.files}
        await self.change(lambda file: removals[file]())

    async def _take(
        self, call: Callable[[Callable[[], None]], Awaitable[None]], steps: Iterable[Callable[[F], T]]
    ) -> list[T]:
        waiting = deque(itertools.product(steps, self.files))
        results: list[T] = []

        def take_some() -> None:
            end = monotonic() + CALL_SHARE * self.disk.disk_timeout
            while waiting:
                step, file = waiting.popleft()
                results.append(file._locked(partial(step, file)))
                if monotonic() >= end:
                    return

        while waiting:
            await call(take_some)
        return results

    def release(self) -> None:
        """Close the files after the running step, which may hang. No further step begins."""
        files = [file for file in self.files if not file._is_closed]
        for file in files:
            file._is_closed = True

        def close() -> None:
            for file in files:
                with file._lock:
                    file.close()

        if files:
            threading.Thread(target=close, name="bleepstore-move", daemon=True).start()
