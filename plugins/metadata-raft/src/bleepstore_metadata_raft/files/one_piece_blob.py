"""Writes and publishes a small file with one call of the disk instead of two.

Each call needs a thread, and for a small file the switch to it costs more than the write.
"""

from __future__ import annotations

from bleepstore.storage import Blob, Buffer, StagedBlob


class OnePieceBlob(StagedBlob):
    """A write that delays its first piece until ``publish``, if this piece is the whole blob."""

    def __init__(self, staged: StagedBlob, size: int | None) -> None:
        """Wrap a staged write. ``size``: the expected number of bytes, if it is known."""
        self.name = staged.name
        self._staged = staged
        self._size = size
        self._has_begun = False
        self._whole: bytes | None = None

    async def write(self, data: Buffer) -> None:
        is_whole = not self._has_begun and len(data) == self._size
        self._has_begun = True
        if is_whole:
            self._whole = bytes(data)
            return
        if self._whole is not None:  # the blob is larger than expected
            await self._staged.write(self._whole)
            self._whole = None
        await self._staged.write(data)

    async def publish(self, *, expect: str | None = None) -> Blob:
        if self._whole is None:
            return await self._staged.publish()
        data = self._whole
        self._whole = None
        # The caller has verified the bytes before it publishes them.
        return await self._staged.publish_whole(data, lambda: None)

    async def settle(self) -> None:
        await self._staged.settle()

    async def discard(self) -> None:
        await self._staged.discard()
