"""Writes and reads encrypted blobs piece by piece, with any storage backend of opaque layout.

Both run on the event loop: a piece of 1 MiB takes about 0.2 ms.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from dataclasses import replace

from bleepstore.metadata.encryption import BLOCK, encrypted_size
from bleepstore.objects.encryption.ciphers import STORED_BLOCK, BlobCipher, ObjectKey, split
from bleepstore.storage import Blob, BlobReader, Buffer, Damaged, StagedBlob, StorageBackend, Target


class EncryptingBlob(StagedBlob):
    """Encrypts the bytes of a write. The published blob has the size of the plain bytes."""

    def __init__(self, staged: StagedBlob, cipher: BlobCipher) -> None:
        self.name = staged.name
        self._staged = staged
        self._cipher = cipher
        self._blocks = 0
        """Number of encrypted blocks."""
        self._rest = b""
        """At most one block, which is held back until it is known whether it is the last one."""

    @classmethod
    async def stage(
        cls,
        storage: StorageBackend,
        key: ObjectKey,
        name: str,
        size: int | None,
        target: Target | None = None,
    ) -> EncryptingBlob:
        """Begin a write of ``size`` plain bytes. Raises StorageFault."""
        cipher = key.cipher(name)
        return cls(await storage.stage(name, size=size and encrypted_size(size), target=target), cipher)

    async def write(self, data: Buffer) -> None:
        view = memoryview(data)
        missing = BLOCK - len(self._rest)
        self._rest += view[:missing]
        if len(view) <= missing:
            return
        *blocks, rest = self._rest, *split(view[missing:], BLOCK)
        encrypted = self._cipher.encrypt(blocks, self._blocks, ends=False)
        self._blocks, self._rest = self._blocks + len(blocks), bytes(rest)
        await self._staged.write(encrypted)

    async def publish(self, *, expect: str | None = None) -> Blob:
        if self._rest:
            await self._staged.write(self._cipher.encrypt([self._rest], self._blocks, ends=True))
        return replace(await self._staged.publish(), size=self._blocks * BLOCK + len(self._rest))

    async def publish_whole(self, data: bytes, verify: Callable[[], None]) -> Blob:
        blob = await self._staged.publish_whole(self._cipher.encrypt_all(data), verify)
        return replace(blob, size=len(data))

    async def settle(self) -> None:
        await self._staged.settle()

    async def discard(self) -> None:
        await self._staged.discard()


class DecryptingReader(BlobReader):
    """A span of the plain bytes of an encrypted blob. It reads and checks whole blocks."""

    def __init__(self, reader: BlobReader, cipher: BlobCipher, blob: Blob, start: int, end: int) -> None:
        self._reader = reader
        self._pieces = aiter(reader)
        self._cipher = cipher
        self._blob = blob
        self._start = start
        self._end = end
        self._next = start // BLOCK
        """Number of the next block."""
        self._rest = b""
        """The beginning of this block, if a piece of the backend ended in it."""
        self._first = b""

    @classmethod
    async def open(
        cls, storage: StorageBackend, cipher: BlobCipher, blob: Blob, start: int, length: int
    ) -> DecryptingReader:
        """Open ``length`` plain bytes from ``start``, and decrypt the first piece. Raises StorageFault."""
        first = start // BLOCK * STORED_BLOCK
        end = min(-(-(start + length) // BLOCK) * STORED_BLOCK, blob.size)
        reader = cls(await storage.open(blob, first, end - first), cipher, blob, start, start + length)
        try:
            reader._first = await reader._read()
        except BaseException:
            await reader.close()
            raise
        return reader

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield self._take_first()
        while self._next * BLOCK < self._end:
            yield await self._read()
        # Let the backend's generator end. Otherwise the event loop would start a task to close it.
        await anext(self._pieces, None)

    def _take_first(self) -> bytes:
        # A variable in the generator would keep this piece in memory until the end of the span.
        piece = self._first
        self._first = b""
        return piece

    async def _read(self) -> bytes:
        """The next plain piece, which is not empty. Raises StorageFault."""
        first = self._next
        blocks = list[Buffer]()
        async for piece in self._pieces:
            blocks += self._blocks(memoryview(piece))
            # The tags push the end of 1 MiB into another piece. That last block is not sent separately.
            if blocks and not 0 < self._end - self._next * BLOCK <= BLOCK:
                plain = self._cipher.decrypt(blocks, first, ends=self._next * STORED_BLOCK >= self._blob.size)
                return plain[max(self._start - first * BLOCK, 0) : self._end - first * BLOCK]
        raise Damaged(f"blob {self._blob.name} is truncated")

    def _blocks(self, view: memoryview) -> list[Buffer]:
        """The encrypted blocks that end in this piece."""
        blocks = list[Buffer]()
        if self._rest:
            missing = STORED_BLOCK - len(self._rest)
            blocks.append(self._rest + view[:missing])
            view = view[missing:]
        blocks += split(view, STORED_BLOCK)

        self._rest = b""
        if blocks:
            last_start = (self._next + len(blocks) - 1) * STORED_BLOCK
            if len(blocks[-1]) < min(self._blob.size - last_start, STORED_BLOCK):
                self._rest = bytes(blocks.pop())  # a view would keep the whole piece in memory
        self._next += len(blocks)
        return blocks

    async def close(self) -> None:
        await self._reader.close()
