"""The code of ``bleepstore.testing.memory``, which describes its use."""

from __future__ import annotations

import itertools
from collections.abc import AsyncIterator, Collection
from dataclasses import dataclass, field

from bleepstore.storage import (
    Aside,
    Blob,
    BlobMissing,
    BlobReader,
    Buffer,
    Capabilities,
    Layout,
    StagedBlob,
    StorageBackend,
    StoreMismatch,
    Target,
)

PIECE = 1024 * 1024
"""Maximum size of a piece that a reader yields, in bytes."""


@dataclass(slots=True)
class Memory:
    """The data of a backend, by the name of the blob."""

    store_id: str = ""
    blobs: dict[str, bytes] = field(default_factory=dict)
    aside: dict[str, bytes] = field(default_factory=dict)
    """Blobs that were moved to quarantine or trash, by their new names."""
    writing: set[str] = field(default_factory=set)
    """Opaque layout: names of writes that were neither settled nor discarded."""


class MemoryBackend(StorageBackend):
    """A backend that keeps blobs in memory."""

    capabilities = Capabilities(layout=Layout.OPAQUE, inline=True, scrub=True)

    def __init__(self, memory: Memory | None = None) -> None:
        self.memory = memory or Memory()

    async def start(self, store_id: str, *, fresh: bool) -> None:
        """Store or compare the id of the store."""
        memory = self.memory
        if memory.store_id != store_id and (memory.store_id or memory.blobs or not fresh):
            raise StoreMismatch(f"memory belongs to store {memory.store_id!r}, not to {store_id!r}")
        memory.store_id = store_id

    async def check(self) -> None:
        """Do nothing, because memory is always available."""

    async def stop(self) -> None:
        """Do nothing, because nothing is open."""

    async def stage(self, name: str, *, size: int | None = None, target: Target | None = None) -> StagedBlob:
        """Start a write."""
        return MemoryStaged(self.memory, name)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        """Open a range of a blob."""
        if blob.name not in self.memory.blobs:
            raise BlobMissing(blob.name)
        data = self.memory.blobs[blob.name]
        return MemoryReader(data[start:] if length is None else data[start : start + length])

    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Remove a blob."""
        self.memory.blobs.pop(name, None)

    async def names(self, endings: range) -> Collection[str]:
        """Names whose last two hex digits are in ``endings``."""
        return [name for name in self.memory.blobs if int(name[-2:], 16) in endings]

    async def in_flight(self) -> Collection[str]:
        """Names of writes that were neither settled nor discarded."""
        return set(self.memory.writing)

    async def set_aside(self, name: str, where: Aside) -> str | None:
        """Give a blob a name that no reader uses."""
        if name not in self.memory.blobs:
            return None
        places = (f"{where.value}/{name}" + (f".{n}" if n else "") for n in itertools.count())
        place = next(place for place in places if place not in self.memory.aside)
        self.memory.aside[place] = self.memory.blobs.pop(name)
        return place


class MemoryStaged(StagedBlob):
    """A write of one blob."""

    def __init__(self, memory: Memory, name: str) -> None:
        self.name = name
        self._memory = memory
        self._data = bytearray()
        self._published = False
        memory.writing.add(name)

    async def write(self, data: Buffer) -> None:
        """Append data."""
        self._data += data

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Make the blob readable."""
        self._memory.blobs[self.name] = bytes(self._data)
        self._published = True
        return Blob(name=self.name, size=len(self._data))

    async def settle(self) -> None:
        """End the tracking of the write."""
        self._memory.writing.discard(self.name)

    async def discard(self) -> None:
        """Remove the blob."""
        if self._published:
            self._memory.blobs.pop(self.name, None)
        self._memory.writing.discard(self.name)


class MemoryReader(BlobReader):
    """Reads a range of a blob."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the data in pieces."""
        for at in range(0, len(self._data), PIECE):
            yield self._data[at : at + PIECE]

    async def close(self) -> None:
        """Release the data."""
        self._data = b""
