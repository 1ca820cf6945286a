"""Reads a blob from any node that has it, and continues at another node if one fails."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from urllib.parse import urlencode

from bleepstore.storage import Blob, BlobMissing, BlobReader, StorageFault, Unavailable

from bleepstore_metadata_raft.files.blob_names import checked_name
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Call, Client

Elsewhere = Callable[[Blob, int, int, StorageFault, Sequence[str]], Awaitable["RemoteReader"]]
"""Opens a range of a blob on another node after a fault. The last argument lists members to skip."""


class RemoteReader(BlobReader):
    """Reads a range of another node's copy. The transfer is only as fast as the reader."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self.member = call.member

    @classmethod
    async def open(cls, client: Client, member: Member, blob: Blob, start: int, end: int) -> RemoteReader:
        """Open a range of a member's copy. Raises StorageFault, and BlobMissing if the node has no copy."""
        span = urlencode({"size": blob.size, "start": start, "length": end - start})
        call = await client.call(member, "GET", f"/blobs/{checked_name(blob.name, BlobMissing)}?{span}")
        try:
            await call.answer()
        except BaseException:
            call.close()
            raise
        return cls(call)

    def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces. Raises Unavailable if the node ends the transfer early."""
        return aiter(self._call)

    async def close(self) -> None:
        """Cancel the transfer if it is not finished."""
        self._call.close()


class SpreadReader(BlobReader):
    """Reads a range, and continues at another node if a reader fails."""

    def __init__(
        self,
        blob: Blob,
        start: int,
        end: int,
        reader: BlobReader,
        *,
        elsewhere: Elsewhere,
        failed_here: Callable[[StorageFault, Blob], None],
    ) -> None:
        """Begin with ``reader``. ``failed_here`` is called if this node's own copy has a fault."""
        self._elsewhere = elsewhere
        self._failed_here = failed_here
        self._blob = blob
        self._at = start
        self._end = end
        self._reader = reader
        self._passed: list[str] = []
        """Members whose copies have failed."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while self._at < self._end:
            try:
                async for piece in self._reader:
                    self._at += len(piece)
                    yield piece
                if self._at < self._end:
                    raise Unavailable(f"blob {self._blob.name} is truncated")
            except StorageFault as fault:
                await self._continue_elsewhere(fault)

    async def _continue_elsewhere(self, fault: StorageFault) -> None:
        """Open the rest of the range on another node. Raises StorageFault if no node has it."""
        failed = self._reader
        await failed.close()
        if isinstance(failed, RemoteReader):
            self._passed.append(failed.member.id)
        else:
            self._failed_here(fault, self._blob)
        self._reader = await self._elsewhere(self._blob, self._at, self._end, fault, self._passed)

    async def close(self) -> None:
        await self._reader.close()


async def read_to_end(reader: BlobReader) -> None:
    """Read all pieces only to learn that they are intact, and close the reader. Raises StorageFault."""
    try:
        async for _ in reader:
            pass
    finally:
        await reader.close()
