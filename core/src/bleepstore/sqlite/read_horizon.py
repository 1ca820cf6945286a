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
import fcntl
import mmap
import os
import struct
from contextlib import AbstractContextManager
from pathlib import Path
from typing import IO

_U64 = struct.Struct("Q")  # native, which is one store and one load: no process sees half a number
NOBODY = (1 << 64) - 1
"""The number of a process that reads nothing."""
BACKUP = "backup-"
"""Prefix of the files of processes that only make a backup, and send no commands."""


class ReadHorizon:
    """Records the reads of this process, and finds the oldest state that any process reads."""

    def __init__(self, folder: Path, name: str) -> None:
        folder.mkdir(mode=0o700, exist_ok=True)
        self._folder = folder
        self._path = folder / name
        self._file, self._slot = self._take_slot()
        self._seq_file, self._seq = _open(folder / "seq", 0, 0, 0, 0, 0, 0, 0)
        self._committed = memoryview(self._seq).cast("Q")
        self._counts: dict[int, int] = {}

    def _take_slot(self) -> tuple[IO[bytes], mmap.mmap]:
        while True:
            file, slot = _open(self._path, NOBODY)
            fcntl.flock(file, fcntl.LOCK_EX)
            # Another process may have deleted the file before it was locked, as that of a dead process.
            if os.fstat(file.fileno()).st_nlink > 0:
                return file, slot
            slot.close()
            file.close()

    def close(self) -> None:
        """End all reads of this process. Idempotent."""
        if not self._file.closed:
            self._path.unlink(missing_ok=True)
            self._committed.release()
            for mapped, file in ((self._slot, self._file), (self._seq, self._seq_file)):
                mapped.close()
                file.close()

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

    def reading(self) -> AbstractContextManager[None]:
        """A context that keeps the current state readable."""
        return _Hold(self)

    def hold(self) -> int:
        """Keep the current state readable; returns its seq for :meth:`release`."""
        counts, seq = self._counts, self._committed[0]
        counts[seq] = counts.get(seq, 0) + 1
        if len(counts) == 1:
            _U64.pack_into(self._slot, 0, seq)
        return seq

    def release(self, seq: int) -> None:
        """End a :meth:`hold`."""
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
        with contextlib.suppress(FileNotFoundError), (self._folder / name).open("rb") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    def others(self) -> int:
        """Number of other processes of this server that have the store open."""
        names = (path.name for path in self._folder.iterdir() if not path.name.startswith(BACKUP))
        return sum(self.is_alive(name) for name in names if name not in ("seq", self._path.name))

    def oldest(self) -> int:
        """The oldest state that a process may be reading. Blobs deleted up to this seq can be removed."""
        found = min(self.seq, next(iter(self._counts), NOBODY))
        for path in self._folder.iterdir():
            if path.name == "seq" or path == self._path:
                continue
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                except BlockingIOError:
                    data = file.read(_U64.size)
                    found = min(found, _U64.unpack(data)[0] if len(data) == _U64.size else 0)
                else:
                    path.unlink(missing_ok=True)  # its process is dead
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


def _open(path: Path, *values: int) -> tuple[IO[bytes], mmap.mmap]:
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    file = os.fdopen(descriptor, "r+b", buffering=0)
    size = len(values) * _U64.size
    length = os.fstat(descriptor).st_size  # older versions wrote fewer numbers
    if length < size:
        os.pwrite(descriptor, b"".join(map(_U64.pack, values))[length:], length)
    return file, mmap.mmap(descriptor, size)
