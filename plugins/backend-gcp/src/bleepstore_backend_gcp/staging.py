"""Writes objects.

A body that fits in one buffer stays in memory, and ``publish`` sends it with one upload. A larger body is
sent in whole buffers to a private object, ``.bleepstore/staging/NAME``, with a resumable upload (see
``resumable_upload``). ``seal`` finishes this upload, and the service checks its CRC-32C. ``publish`` rewrites
the private object over the object under a precondition (see ``publishing``), which copies no bytes, and
deletes it.
"""

from __future__ import annotations

from abc import abstractmethod

import google_crc32c
from bleepstore.storage import Buffer, Target
from bleepstore.storage.staging import Filling, ThreadedStaged
from bleepstore.storage.threads import Block

from bleepstore_backend_gcp import names
from bleepstore_backend_gcp.bucket import GcpBucket
from bleepstore_backend_gcp.client import MIB
from bleepstore_backend_gcp.encryption import kms_key_of
from bleepstore_backend_gcp.objects import GRAIN, crc_of, dress, fingerprint
from bleepstore_backend_gcp.publishing import Publication, Published
from bleepstore_backend_gcp.resumable_upload import Session

MAX_REQUEST_BYTES = 8 * MIB
"""Maximum number of bytes that the SDK uploads in one request."""


class GcpStaged(ThreadedStaged[GcpBucket]):
    _certain = False
    """Whether this write created the published object, and no other program."""

    def __init__(self, backend: GcpBucket, name: str, target: Target) -> None:
        super().__init__(backend, name, backend.name_of(target.bucket, target.key))
        self._target = target
        self._kms_key = kms_key_of(target)
        names.metadata_out(target.metadata)

    @abstractmethod
    def make(self, publication: Publication) -> Published:
        """Create the object under its precondition. Runs in a thread."""

    def publish_blocking(self, expect: str | None) -> str:
        """Create the object, and record whether this write certainly created it."""
        publication = Publication(self.backend, self.blob_name, self._target, self.fingerprint, expect)
        published = self.make(publication)
        self._certain = published.certain
        self.reported_encryption = published.encryption
        return published.token

    def remove_blocking(self) -> None:
        """Delete the published object, if this write certainly created it."""
        if self._certain:
            super().remove_blocking()


class GcpBody(GcpStaged):
    """A write of a body."""

    _crc = 0
    _body = b""
    _staged = False
    """Whether the private object may exist."""

    def __init__(
        self, backend: GcpBucket, name: str, target: Target, size: int | None, private: str = ""
    ) -> None:
        super().__init__(backend, name, target)
        self._filling = Filling(backend.buffers, size=backend.buffer, expected=size, grain=GRAIN)
        self._private = private or f"{names.STAGING}{name}"
        self._session = Session(backend, dress(backend.item(self._private), target))

    async def write(self, data: Buffer) -> None:
        """Append. May return while a buffer is being sent; a later call raises its error."""
        await self._filling.append(data, self, self._send)

    def _send(self, block: Block, *, last: bool = False) -> None:
        self._staged = True
        self._crc = crc_of(block, self._crc)
        with block, memoryview(block.data)[: block.filled] as data:
            start = self.size
            self.size += len(data)
            self._session.send(data, start, crc=self._crc if last else None)

    def seal_blocking(self) -> str:
        """Send the last buffer, or compute the digest of a small body."""
        rest = self._filling.rest()
        if rest is not None and (self._staged or rest.filled > MAX_REQUEST_BYTES):
            self._send(rest, last=True)
        else:
            self._body = rest[:] if rest is not None else b""
            self.size = len(self._body)
            self._crc = google_crc32c.value(self._body)
        return fingerprint(self.size, self._crc)

    def make(self, publication: Publication) -> Published:
        """Send the body, or rewrite the private object."""
        if not self._staged:
            return publication.put(self._body, self._crc)
        source = self.backend.item(self._private, self._session.generation)
        published = publication.rewrite(source)
        self.backend.drop(self._private, self._session.generation)
        self._staged = False
        return published

    def has_traces(self) -> bool:
        return self._staged or super().has_traces()

    def remove_blocking(self) -> None:
        """Delete the published and the private object."""
        super().remove_blocking()
        if self._staged:
            self._session.cancel()
            self.backend.remove(self._private)

    def release(self) -> None:
        self._filling.rest()
