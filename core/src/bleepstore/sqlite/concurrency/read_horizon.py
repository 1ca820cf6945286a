"""Records which states of the store are being read, so that the blobs of these states are not removed yet.

A *state* is named by its *seq*, the sequence number of its last command. A request *holds* the current state
while it reads. The *horizon* is the oldest state that any process holds. A blob that a command has deleted
may be removed once the horizon has reached the seq of that command. This module removes no blob itself.

A read that can take long holds no state. It *keeps* the blobs that it needs (``kept_blobs``).
"""

# The processes share the folder `metadata.db-readers/`:
#
#   a file for each process   The oldest seq that the process holds. The file is locked while its process
#                             runs. An unlocked file holds nothing, and is deleted.
#   .NAME.kept                The blobs that the process NAME keeps.
#   seq                       The last committed seq and the status of the writer, which maintains the file.
#
# Two orders make this safe without a common lock:
#
# - A reader publishes its seq before it reads a row. The seq may be older than the state that it then reads,
#   which only keeps blobs for longer.
# - `oldest` reads the last committed seq before it reads the seqs of the readers. A reader that publishes its
#   seq too late for this sees at least that state, and so needs no blob that was deleted up to it.

from __future__ import annotations

import contextlib
import errno
import mmap
import os
import struct
from collections.abc import Collection
from contextlib import AbstractContextManager
from pathlib import Path
from typing import IO

from bleepstore.sqlite.concurrency.kept_blobs import SUFFIX, Keeping, KeptBlobs, list_path, listed_among
from bleepstore.sqlite.system_files import content_of
from bleepstore.storage.disk_files import file_calls, is_locked, open_lock, open_locked

_U64 = struct.Struct("Q")  # native, which is one store and one load: no process sees half a number
NOBODY = (1 << 64) - 1
"""The seq that a process publishes while it reads nothing. It is higher than any real seq."""
NO_SHARED_MEMORY = (
    "this file system does not support shared mmap, which the database needs: set metadata.sqlite.path (in a "
    "cluster, metadata.raft.path) to a file on a local disk, or mount mergerfs with cache.files=auto-full"
)
"""mmap(2) fails with ENODEV there. mergerfs describes the option in its README, "page caching"."""
BACKUP = "backup-"
"""Prefix of the files of processes that only make a backup, and send no commands."""

# The positions of the numbers in the file `seq`. Each has a property below.
_SEQ = 0
_BUCKET_SEQ = 1
_WRITER_FAILED = 2
_IS_APART = 3
_QUEUED = 4
_LAG = 5
_CURRENT_AT = 6
_LEASE_END = 7
_IS_CATCHING_UP = 8
_ABSENT_AT = 9
_INITIAL_STATUS = (0,) * 10


class ReadHorizon:
    """Records the reads of this process, and finds the oldest state that any process reads."""

    def __init__(self, folder: Path, name: str) -> None:
        folder.mkdir(mode=0o700, exist_ok=True)
        self._folder = folder
        self._path = folder / name

        with contextlib.ExitStack() as undo_on_error:
            self._file = undo_on_error.enter_context(open_locked(self._path))
            undo_on_error.callback(self._path.unlink, missing_ok=True)
            self._published_map = undo_on_error.enter_context(_mapped(self._file, NOBODY))
            self._status_file = undo_on_error.enter_context(open_lock(folder / "seq", create=True))
            self._status_map = _mapped(self._status_file, *_INITIAL_STATUS)
            undo_on_error.pop_all()

        self._published = memoryview(self._published_map).cast("Q")
        self._status = memoryview(self._status_map).cast("Q")
        self._holds: dict[int, int] = {}
        """The number of holds in this process, by seq. Seqs only rise, so the first key is the oldest."""
        self.list_path = list_path(self._path)
        self._kept = KeptBlobs(self.list_path, self._hold_oldest, self.release)

    def close(self) -> None:
        """End all reads of this process. Idempotent."""
        if self._file.closed:
            return
        self._kept.close()
        self._published.release()  # a map cannot be closed while a view of it exists
        self._published_map.close()  # first, because Windows cannot delete a mapped file
        self._path.unlink(missing_ok=True)
        self._status.release()
        self._file.close()
        self._status_map.close()
        self._status_file.close()

    @property
    def seq(self) -> int:
        """The last sequence number that the writer committed."""
        return self._status[_SEQ]

    @seq.setter
    def seq(self, seq: int) -> None:
        self._status[_SEQ] = seq

    @property
    def bucket_seq(self) -> int:
        """The seq of the last command that changed a bucket or a user. Until it changes, caches are valid."""
        return self._status[_BUCKET_SEQ]

    @bucket_seq.setter
    def bucket_seq(self, seq: int) -> None:
        self._status[_BUCKET_SEQ] = seq

    @property
    def writer_failed(self) -> bool:
        """Whether a commit has failed, so that it is unknown how much of the log is on the disk."""
        return bool(self._status[_WRITER_FAILED])

    @writer_failed.setter
    def writer_failed(self, failed: bool) -> None:
        self._status[_WRITER_FAILED] = int(failed)

    @property
    def is_apart(self) -> bool:
        """Whether this node of a cluster is out of service while others are not."""
        return bool(self._status[_IS_APART])

    @is_apart.setter
    def is_apart(self, apart: bool) -> None:
        self._status[_IS_APART] = int(apart)

    @property
    def queued(self) -> int:
        """Number of commands without an answer. The writer updates it every second."""
        return self._status[_QUEUED]

    @queued.setter
    def queued(self, commands: int) -> None:
        self._status[_QUEUED] = commands

    @property
    def lag(self) -> int:
        """Number of entries in a cluster's log that other nodes have applied and this node has not."""
        return self._status[_LAG]

    @lag.setter
    def lag(self, entries: int) -> None:
        self._status[_LAG] = entries

    @property
    def current_at(self) -> int:
        """The time when this node of a cluster last had all writes of the others, by the engine's clock."""
        return self._status[_CURRENT_AT]

    @current_at.setter
    def current_at(self, time: int) -> None:
        self._status[_CURRENT_AT] = time

    @property
    def lease_end(self) -> int:
        """The time until which this node of a cluster has all acknowledged writes, by the engine's clock."""
        return self._status[_LEASE_END]

    @lease_end.setter
    def lease_end(self, time: int) -> None:
        self._status[_LEASE_END] = time

    @property
    def absent_at(self) -> float:
        """When this node last found that its cluster had gone on without it, by ``time.monotonic``."""
        return self._status[_ABSENT_AT] / 1e9

    @absent_at.setter
    def absent_at(self, time: float) -> None:
        self._status[_ABSENT_AT] = round(time * 1e9)

    @property
    def is_catching_up(self) -> bool:
        """Whether this node of a cluster has not been in service since its start."""
        return bool(self._status[_IS_CATCHING_UP])

    @is_catching_up.setter
    def is_catching_up(self, catching_up: bool) -> None:
        self._status[_IS_CATCHING_UP] = int(catching_up)

    def reading(self) -> AbstractContextManager[None]:
        """A context that keeps the current state readable."""
        return _Hold(self)

    def keeping(self, blobs: Collection[str]) -> AbstractContextManager[None]:
        """A context that keeps these blobs. Enter it before the :meth:`reading` that found them ends."""
        return Keeping(self._kept, blobs)

    def _hold_oldest(self) -> int:
        # The blobs may have been deleted since the caller's own hold began, which can be any of them.
        for seq in self._holds:
            self._holds[seq] += 1
            return seq
        return self.hold()

    def hold(self) -> int:
        """Keep the current state readable; returns its seq for :meth:`release`."""
        holds = self._holds
        seq = self._status[_SEQ]
        holds[seq] = holds.get(seq, 0) + 1
        if len(holds) == 1:  # otherwise an older seq is published, which protects this state too
            self._published[0] = seq
        return seq

    def release(self, seq: int) -> None:
        """End one :meth:`hold`."""
        holds = self._holds
        if holds[seq] > 1:
            holds[seq] -= 1
            return

        del holds[seq]
        if not self._file.closed:  # the body of a response may end after the engine has stopped
            self._published[0] = next(iter(holds)) if holds else NOBODY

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
        names = [path.name for path in self._files_of_others() if not path.name.startswith(BACKUP)]
        return sum(1 for name in names if self.is_alive(name))

    def _files_of_others(self) -> list[Path]:
        ignored = ("seq", self._path.name)
        # NFS and FUSE give removed files names that begin with a dot.
        paths = content_of(self._folder)
        return [path for path in paths if path.name not in ignored and not path.name.startswith(".")]

    def oldest(self) -> int:
        """The oldest state that a process may be reading.

        Blobs deleted up to this seq can be removed, unless a later call of :meth:`kept_among` returns them.
        """
        self._kept.publish()
        last_committed = self.seq  # before the seqs of the readers: see the top of this file
        oldest_held_here = next(iter(self._holds), NOBODY)
        horizon = min(last_committed, oldest_held_here)

        for path in self._files_of_others():
            with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
                if not is_locked(file):  # its process is dead
                    with contextlib.suppress(PermissionError):  # on Windows, another program can keep it
                        path.unlink(missing_ok=True)
                    continue

                if path.name.startswith(BACKUP) and list_path(path).exists():
                    continue  # the list replaces its state, which it holds for a server of an earlier release

                data = file.read(_U64.size)
                if len(data) == _U64.size:
                    (held,) = _U64.unpack(data)
                else:
                    held = 0  # its process is starting and has written no seq yet, so keep all blobs
                horizon = min(horizon, held)
        return horizon

    def kept_among(self, blobs: Collection[str]) -> set[str]:
        """Select the blobs that any process keeps."""
        return {blob for path in self._lists() for blob in listed_among(path, blobs)}

    def has_kept_blobs(self) -> bool:
        return bool(self._lists())

    def _lists(self) -> list[Path]:
        """The lists of the running processes. It deletes those of the others, and their drafts."""
        lists = []
        for path in content_of(self._folder):
            process, suffix, draft = path.name.removeprefix(".").partition(SUFFIX)
            if not suffix:
                continue
            if not self.is_alive(process):
                with contextlib.suppress(PermissionError):  # on Windows, another program can keep it
                    path.unlink(missing_ok=True)
            elif not draft:
                lists.append(path)
        return lists


class _Hold:
    """The context of :meth:`ReadHorizon.reading`. A class, because it is faster and every GET enters one."""

    __slots__ = ("_horizon", "_seq")

    def __init__(self, horizon: ReadHorizon) -> None:
        self._horizon = horizon

    def __enter__(self) -> None:
        self._seq = self._horizon.hold()

    def __exit__(self, *_: object) -> None:
        self._horizon.release(self._seq)


def _mapped(file: IO[bytes], *initial: int) -> mmap.mmap:
    """Map a file of numbers into shared memory. Numbers that it lacks get their ``initial`` values."""
    size = len(initial) * _U64.size
    existing_size = os.fstat(file.fileno()).st_size
    try:
        if existing_size < size:  # the file is new, or is the shorter one of an earlier release
            content = b"".join(map(_U64.pack, initial))
            file_calls.pwrite(file.fileno(), content[existing_size:], existing_size)
        return mmap.mmap(file.fileno(), size)
    except OSError as error:
        text = NO_SHARED_MEMORY if error.errno == errno.ENODEV else error.strerror
        raise OSError(error.errno, text, str(file.name)) from error
