"""Memory that all processes of a server share: one file, divided into named areas.

The first process that asks for an area appends it to the file. Pages that were never written need no memory.
An area is used in one of two ways:

- It has one JSON document (:meth:`Area.read`, :meth:`Area.write`), after its length and CRC32.
- It has a slot for each process (:meth:`Area.take_slot`), which that process writes without a lock. When it
  exits, the next process continues its slot, so no count is lost.

The first area is a document with the offsets of the others.

Closing any descriptor or mapping of a file releases all locks of the process on it. So only
:meth:`SharedMemory.close` does that.

On a system without workers there is no file, and each area is ordinary memory.
"""

from __future__ import annotations

import contextlib
import ctypes
import json
import mmap
import os
import struct
import sys
import tempfile
import threading
import time
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Protocol

from bleepstore._values import HashableValue
from bleepstore.interprocess import system

VARIABLE = "BLEEPSTORE_SERVER_MEMORY"
"""The environment variable with the file descriptor."""
PAGE = 64 * 1024
"""Sizes of areas and slots are multiples of this, which is a multiple of the page size of all systems."""
MFD_CLOEXEC = 1
"""The value is from sys/mman.h."""
_MAGIC = b"bleepstore memory"
_HEAD = struct.Struct("II")


class _Services(Protocol):
    """The part of :class:`bleepstore.exchange.Services` that is used here."""

    @property
    def shared(self) -> dict[Any, Any]: ...


def create_file() -> int:
    """Returns the descriptor of a new file in memory (on macOS, of a deleted file on the disk)."""
    if (file := _memory_file()) < 0:
        with tempfile.TemporaryFile() as temporary:
            file = os.dup(temporary.fileno())
    os.ftruncate(file, PAGE)
    os.pwrite(file, _MAGIC, 0)
    return file


def _memory_file() -> int:
    """A descriptor from memfd_create(2), or -1 if the system lacks that call."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create("bleepstore")
    # A Python that was built for an old C library, such as that of conda, lacks the function.
    create = getattr(ctypes.CDLL(None), "memfd_create", None) if sys.platform == "linux" else None
    return -1 if create is None else int(create(b"bleepstore", MFD_CLOEXEC))


def server_file() -> int | None:
    """The descriptor that the first process of the server has created, or ``None``."""
    with contextlib.suppress(KeyError, ValueError, OSError):
        file = int(os.environ[VARIABLE])
        if os.pread(file, len(_MAGIC), 0) == _MAGIC:
            return file
    return None


class SharedMemory:
    """The memory of the server, or new memory if there is none, as under ``create_app``."""

    def __init__(self) -> None:
        file = server_file() if system.HAS_WORKERS else -1
        self._is_private = file is None
        self.file = create_file() if file is None else file
        self.thread_lock = threading.RLock()
        """File locks do not exclude the threads of a process."""
        self.mappings: list[mmap.mmap] = []
        self._areas: dict[str, Area] = {}

    @classmethod
    def of(cls, services: _Services) -> SharedMemory:
        memory: SharedMemory = services.shared.get(cls) or services.shared.setdefault(cls, cls())
        return memory

    def area(self, name: str, size: int = PAGE, slots: int = 1) -> Area:
        """Find or create an area with slots of ``size`` bytes. All its users must ask for the same size."""
        if name not in self._areas and not system.HAS_WORKERS:
            self._areas[name] = _OwnArea(self, 0, size, slots, mmap.mmap(-1, slots * size))
        elif name not in self._areas:
            directory = Area(self, len(_MAGIC), PAGE - len(_MAGIC))
            with directory.locked():
                offsets = directory.read({})
                if name not in offsets:
                    offsets[name] = end = os.fstat(self.file).st_size
                    os.ftruncate(self.file, end + slots * size)
                    directory.write(offsets)
            self._areas[name] = Area(self, offsets[name], size, slots)
        return self._areas[name]

    def close(self) -> None:
        """Free the slots of this process, once their views are released. Idempotent."""
        self.mappings.clear()
        file, self.file = self.file, -1
        if self._is_private and file >= 0:
            os.close(file)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Area(HashableValue):
    memory: SharedMemory
    offset: int
    size: int
    """The size of each slot in bytes."""
    slots: int = 1

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Exclude other writers of the document. The block must not await."""
        with self.memory.thread_lock:
            self._lock_byte(self.offset, wait=True)
            try:
                yield
            finally:
                self._unlock_byte(self.offset)

    def read(self, default: Any) -> Any:
        """The document. It is ``default`` before the first write, or if its writer was killed in a write."""
        for _ in range(100):  # another process may be writing; a lock would wait for one that is stopped
            length, crc = _HEAD.unpack(self.read_bytes(0, _HEAD.size))
            data = self.read_bytes(_HEAD.size, min(length, self.size))
            if zlib.crc32(data) == crc:
                return json.loads(data) if data else default
            time.sleep(0)
        return default

    def write(self, document: Any) -> bool:
        """Replace the document. Returns ``False``, and changes nothing, if it is too large."""
        data = json.dumps(document).encode()
        if fits := _HEAD.size + len(data) <= self.size:
            self.write_bytes(0, _HEAD.pack(len(data), zlib.crc32(data)) + data)
        return fits

    def read_bytes(self, at: int, length: int, slot: int = 0) -> bytes:
        return os.pread(self.memory.file, length, self._start(slot) + at)

    def write_bytes(self, at: int, data: bytes) -> None:
        os.pwrite(self.memory.file, data, self.offset + at)

    def view(self, slot: int = 0) -> memoryview:
        self.memory.mappings.append(mmap.mmap(self.memory.file, self.size, offset=self._start(slot)))
        return memoryview(self.memory.mappings[-1])

    def take_slot(self, first: int = 0) -> int:
        """Lock the first free slot from ``first`` on, until the process exits. Raises OSError."""
        for slot in range(first, self.slots):
            if self._lock(slot):
                return slot
        raise OSError("all shared memory slots are in use")

    def is_taken(self, slot: int) -> bool:
        """Whether another living process has the slot. Do not ask for the slot of this process."""
        if is_free := self._lock(slot):
            self._unlock_byte(self._start(slot))
        return not is_free

    def _lock(self, slot: int) -> bool:
        try:
            self._lock_byte(self._start(slot), wait=False)
        except OSError:
            return False
        return True

    def _start(self, slot: int) -> int:
        return self.offset + slot * self.size

    def _lock_byte(self, at: int, *, wait: bool) -> None:
        import fcntl

        fcntl.lockf(self.memory.file, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB), 1, at)

    def _unlock_byte(self, at: int) -> None:
        import fcntl

        fcntl.lockf(self.memory.file, fcntl.LOCK_UN, 1, at)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class _OwnArea(Area):
    """An area of the only process of a server. There is no other process to lock out."""

    pages: Any = None

    def read_bytes(self, at: int, length: int, slot: int = 0) -> bytes:
        return bytes(self.pages[self._start(slot) + at : self._start(slot) + at + length])

    def write_bytes(self, at: int, data: bytes) -> None:
        self.pages[at : at + len(data)] = data

    def view(self, slot: int = 0) -> memoryview:
        return memoryview(self.pages)[self._start(slot) : self._start(slot + 1)]

    def _lock_byte(self, at: int, *, wait: bool) -> None:
        pass

    def _unlock_byte(self, at: int) -> None:
        pass
