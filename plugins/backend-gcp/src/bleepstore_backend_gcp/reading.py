"""Reads a span of an object in ranges.

The first request has the token as its precondition. Later requests ask for the generation of the token. A
bucket with versioning still has it after the object was replaced. If a whole object is read, its CRC-32C is
checked before the last range is sent.
"""

from __future__ import annotations

from bleepstore.storage import Blob, BlobMissing, Damaged, TokenMismatch
from bleepstore.storage.reading import RangeReader
from bleepstore.storage.threads import Block

from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.client import Attempts, at, numbers_of
from bleepstore_backend_gcp.faults import ERRORS, kind
from bleepstore_backend_gcp.objects import crc_of, decoded


class GcpReader(RangeReader):
    """An open span of one object."""

    def __init__(self, backend: GcpBucket, blob: Blob, start: int, length: int | None) -> None:
        super().__init__(backend.calls, blob, start, length)
        self._backend = backend
        self._whole = (start, self.end) == (0, blob.size)
        self._crc = 0
        self._begun = False

    def fetch_blocking(self, start: int, want: int) -> Block:
        if not want:
            size = self._backend.at_token(self.blob.name, self.blob.token, missing=False).size
            if size != self.blob.size:
                raise Damaged(f"{self.blob.name}: has {size} bytes upstream instead of {self.blob.size}")
            return self._backend.buffers.take(0)
        try:
            return self._range(start, want)
        except ERRORS as error:
            found = kind(error)
            if found is BlobMissing and self._begun:
                raise TokenMismatch(
                    f"{self.blob.name}: another program replaced the object during the read"
                ) from error
            if found is Damaged:  # the range does not exist: maybe the object was replaced by a shorter one
                self._backend.at_token(self.blob.name, self.blob.token, missing=False)
            if found is TokenMismatch and self._backend.look(self.blob.name) is None:
                raise BlobMissing(self.blob.name) from error  # a missing object also fails the precondition
            raise

    def _range(self, start: int, want: int) -> Block:
        token = self.blob.token
        name = self.blob.name
        if token is None or not self._begun:
            item = self._backend.item(name)
            conditions = at(token)
        else:
            item = self._backend.item(name, numbers_of(token)[0])
            conditions = {}
        attempts = Attempts(self._backend.section)
        block = self._backend.buffers.take(want)
        item.download_to_file(
            _Sink(block),
            start=start,
            end=start + want - 1,
            raw_download=True,
            checksum=None,
            **conditions,
            **attempts.arguments,
        )
        if token is not None and item.generation not in (None, numbers_of(token)[0]):
            raise TokenMismatch(
                f"{name}: upstream has changed; expected {token}, found generation {item.generation}"
            )  # an emulator that ignores preconditions
        if block.room:
            raise Damaged(f"{name}: the service sent fewer bytes than it stores")
        self._begun = True
        if self._whole:
            self._crc = crc_of(block, self._crc)
            if start + want == self.end and item.crc32c and decoded(item.crc32c) != self._crc:
                raise Damaged(f"{name}: the bytes do not match the CRC-32C")
        return block


class _Sink:
    """A buffer as a file for the SDK. Before a retry, the SDK seeks back to its begin."""

    def __init__(self, block: Block) -> None:
        self._block = block

    def write(self, data: bytes) -> None:
        self._block.append(memoryview(data))

    def seek(self, place: int) -> None:
        self._block.filled = place
