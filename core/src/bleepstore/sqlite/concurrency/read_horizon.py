"""Records which states the processes of a server are reading, so that the blobs of these states are kept.

The folder ``metadata.db-readers/`` has one file per process, which is locked while the process runs. It
contains the oldest sequence number that the process is reading from. The writer maintains the file ``seq``
there, with the last committed sequence number, that of the last change of a bucket, and the state of the
writer.

A reader writes its number before it reads a row. The number may be older than the state that it then reads,
which only keeps blobs for longer. The process that removes garbage reads the last committed number before it
reads the numbers of the readers: a reader that writes its number later sees at least that state.
"""

from __future__ import annotations

import contextlib
import errno
import mmap
import os
import struct
from contextlib import AbstractContextManager
from pathlib import Path
from typing import IO

from bleepstore.storage.disk_files import file_calls, is_locked, open_lock, open_locked

_U64 = struct.Struct("Q")  # native, which is one store and one load: no process sees half a number
NOBODY = (1 << 64) - 1
"""The number of a process that reads nothing."""
NO_SHARED_MEMORY = (
    "this file system has no shared mmap, which the database needs: set metadata.sqlite.path (in a cluster, "
    "metadata.raft.path) to a file on a local disk, or mount mergerfs with cache.files=auto-full"
)
"""mmap(2) fails with ENODEV there. mergerfs describes the option in its README, "page caching"."""
BACKUP = "backup-"
"""Prefix of the files of processes that only make a backup, and send no commands."""


class ReadHorizon:
    """Records the reads of this process, and finds the oldest state that any process reads."""

    def __init__(self, folder: Path, name: str) -> None:
        folder.mkdir(mode=0o700, exist_ok=True)
        self._folder = folder
        self._path = folder / name
        with contextlib.ExitStack() as stack:
            self._file = stack.enter_context(open_locked(self._path))
            stack.callback(self._path.unlink, missing_ok=True)
            self._slot = stack.enter_context(_mapped(self._file, NOBODY))
            self._seq_file = stack.enter_context(open_lock(folder / "seq", create=True))
            self._seq = _mapped(self._seq_file, 0, 0, 0, 0, 0, 0, 0, 0)
            stack.pop_all()
        self._committed = memoryview(self._seq).cast("Q")
        self._counts: dict[int, int] = {}

    def close(self) -> None:
        """End all reads of this process. Idempotent."""
        if not self._file.closed:
            self._slot.close()  # Windows cannot delete a mapped file
            self._path.unlink(missing_ok=True)
            self._committed.release()
            for opened in (self._file, self._seq, self._seq_file):
                opened.close()

    @property
    def seq(self) -> int:
        """The last sequence number that the writer committed."""
        return self._committed[0]

    @seq.setter
    def seq(self, seq: int) -> None:
        self._committed[0] = seq

    @property
    def bucket_seq(self) -> int:
        """The seq of the last command that changed a bucket or a user. Until it changes, caches are valid."""
        return self._committed[1]

    @bucket_seq.setter
    def bucket_seq(self, seq: int) -> None:
        self._committed[1] = seq

    @property
    def writer_failed(self) -> bool:
        """Whether a commit has failed, so that it is unknown how much of the log is on the disk."""
        return bool(self._committed[2])

    @writer_failed.setter
    def writer_failed(self, failed: bool) -> None:
        self._committed[2] = int(failed)

    @property
    def is_apart(self) -> bool:
        """Whether this node of a cluster is out of service while others are not."""
        return bool(self._committed[3])

    @is_apart.setter
    def is_apart(self, apart: bool) -> None:
        self._committed[3] = int(apart)

    @property
    def queued(self) -> int:
        """Number of commands without an answer. The writer updates it every second."""
        return self._committed[4]

    @queued.setter
    def queued(self, commands: int) -> None:
        self._committed[4] = commands

    @property
    def lag(self) -> int:
        """Number of entries in a cluster's log that other nodes have applied and this node has not."""
        return self._committed[5]

    @lag.setter
    def lag(self, entries: int) -> None:
        self._committed[5] = entries

    @property
    def current_at(self) -> int:
        """When this node of a cluster last had all writes of the other nodes, by the engine's own clock."""
        return self._committed[6]

    @current_at.setter
    def current_at(self, time: int) -> None:
        self._committed[6] = time

    @property
    def lease_end(self) -> int:
        """Until when this node of a cluster has all acknowledged writes, by the engine's own clock."""
        return self._committed[7]

    @lease_end.setter
    def lease_end(self, time: int) -> None:
        self._committed[7] = time

    def reading(self) -> AbstractContextManager[None]:
        """A context that keeps the current state readable."""
        return _Hold(self)

    def hold(self) -> int:
        """Keep the current state readable; returns its seq for :meth:`release`."""
        counts = self._counts
        seq = self._committed[0]
        counts[seq] = counts.get(seq, 0) + 1
        if len(counts) == 1:
            _U64.pack_into(self._slot, 0, seq)
        return seq

    def release(self, seq: int) -> None:
        counts = self._counts
        if counts[seq] > 1:
            counts[seq] -= 1
            return
        del counts[seq]
        if not self._file.closed:  # a body may end after its engine
            # Sequence numbers only rise, so the first key of the dict is the oldest.
            _U64.pack_into(self._slot, 0, next(iter(counts), NOBODY))

    def is_alive(self, name: str) -> bool:
        """Whether the process whose file has (or had) this name is running."""
        if name == self._path.name:
            return not self._file.closed
        with (
            contextlib.suppress(FileNotFoundError),
            open(self._folder / name, "rb", opener=file_calls.open) as file,
        ):
            return is_locked(file)
        return False

    def others(self) -> int:
        """Number of other processes of this server that have the store open."""
        return sum(self.is_alive(path.name) for path in self._files() if not path.name.startswith(BACKUP))

    def _files(self) -> list[Path]:
        """The files of other processes. NFS and FUSE give removed files names that begin with a dot."""
        own = ("seq", self._path.name)
        return [path for path in self._folder.iterdir() if path.name not in own and path.name[0] != "."]

    def oldest(self) -> int:
        """The oldest state that a process may be reading. Blobs deleted up to this seq can be removed."""
        found = min(self.seq, next(iter(self._counts), NOBODY))
        for path in self._files():
            with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
                if is_locked(file):
                    data = file.read(_U64.size)
                    found = min(found, _U64.unpack(data)[0] if len(data) == _U64.size else 0)
                else:  # its process is dead
                    with contextlib.suppress(PermissionError):  # on Windows, another program can keep it
                        path.unlink(missing_ok=True)
        return found


class _Hold:
    """The context of :meth:`ReadHorizon.reading`. A class, because it is faster and every GET enters one."""

    __slots__ = ("_horizon", "_seq")

    def __init__(self, horizon: ReadHorizon) -> None:
        self._horizon = horizon

    def __enter__(self) -> None:
        self._seq = self._horizon.hold()

    def __exit__(self, *_: object) -> None:
        self._horizon.release(self._seq)


def _mapped(file: IO[bytes], *values: int) -> mmap.mmap:
    """Share the numbers in a file. ``values``: those of a new file."""
    size = len(values) * _U64.size
    length = os.fstat(file.fileno()).st_size  # older versions wrote fewer numbers
    try:
        if length < size:
            file_calls.pwrite(file.fileno(), b"".join(map(_U64.pack, values))[length:], length)
        return mmap.mmap(file.fileno(), size)
    except OSError as error:
        text = NO_SHARED_MEMORY if error.errno == errno.ENODEV else error.strerror
        raise OSError(error.errno, text, str(file.name)) from error
