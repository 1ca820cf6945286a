"""Multipart uploads. The parts of an upload are blocks of one private blob.

::

    .bleepstore/uploads/UPLOAD        the blocks of all parts, not committed before the completion

The id of a block consists of the name of the write and a number. So two uploads of a key, two parts, or two
writes of one part never change each other's blocks. All ids have the same length, as the service requires.
The token of a part is the number of its blocks. A part without bytes has none.

The completion commits the blocks of the chosen parts in their order, and copies the private blob over the
object under a precondition (see ``publishing``). The commit deletes the blocks of all other parts. So
``publish`` does it as late as possible, after it has checked the precondition. The private blob stays until
``abort_upload``, so that the same parts can be completed again.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence

from azure.core.exceptions import HttpResponseError
from azure.storage.blob import BlobClient
from bleepstore.storage import Blob, BlobMissing, StorageFault, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.native import NativePart, NativeUpload

from bleepstore_backend_azure import names
from bleepstore_backend_azure.client import MIB, SLOW_SECONDS, quoted, token_of
from bleepstore_backend_azure.container import AzureContainer
from bleepstore_backend_azure.encryption import check_size
from bleepstore_backend_azure.faults import kind
from bleepstore_backend_azure.objects import fingerprint, path_of
from bleepstore_backend_azure.publishing import remove
from bleepstore_backend_azure.staging import AzureBody, AzureStaged

COPIED_BLOCK = 256 * MIB
"""Bytes that the service copies to one block. It allows 4,000 MiB, but then the response takes long."""
LARGER = 5
"""Blocks of an upload may be this many times larger than other blocks."""


def block_size(smallest: int, number: int, size: int) -> int:
    """Size in bytes of the blocks of a part, so that 10,000 parts need at most :data:`MAX_BLOCKS`.

    Part number n has 1,700/n blocks, but at least four. All parts together have fewer than 50,000. So
    only large uploads have large blocks, which need more memory.
    """
    blocks = max(4, 1700 // number)
    return min(max(smallest, -(-size // blocks)), LARGER * smallest)


def private_name(upload: NativeUpload) -> str:
    """The name of the private blob of an upload."""
    return f"{names.UPLOADS}/{upload.name}"


def block_ids(part: Blob) -> list[str]:
    """The ids of a part's blocks, in order."""
    name = part.name.rpartition("/")[2]
    return [f"{name}{n:06d}" for n in range(int(part.token or 0))]


class AzurePart(AzureBody):
    """A write of a part. All its bytes are sent as blocks, even if they fit in memory."""

    def __init__(
        self, backend: AzureContainer, upload: NativeUpload, number: int, name: str, size: int | None
    ) -> None:
        block = block_size(backend.block, number, size or 0)
        super().__init__(backend, name, upload.target, size, block=block)
        self._upload = upload
        self._private = backend.blob(private_name(upload))

    def seal_blocking(self) -> str:
        """Send the last block."""
        rest = self.filling.rest()
        if rest is not None and rest.filled:
            self._stage_block(rest)
        return fingerprint(self.size, self._md5.digest(), None)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Return the blob of the part. All its blocks are already sent."""
        await self.seal()
        name = f"{private_name(self._upload)}/{self.name}"
        return Blob(name=name, size=self.size, token=str(len(self._ids)))

    def remove_blocking(self) -> None:
        """Delete nothing: the service deletes the blocks when the upload ends."""


class AzurePartCopy(AzurePart):
    """A copy to a part. The service copies it block by block."""

    def __init__(
        self,
        backend: AzureContainer,
        upload: NativeUpload,
        number: int,
        name: str,
        source: Blob,
        start: int,
        length: int,
    ) -> None:
        super().__init__(backend, upload, number, name, length)
        self._source = source
        self._start = start
        self._length = length

    def seal_blocking(self) -> str:
        """Let the service copy the blocks."""
        source = self.backend.blob(self._source.name)
        url, authorization = self.backend.readable(source)
        headers = {"x-ms-source-if-match": quoted(self._source.token)} if self._source.token else {}
        for at in range(self._start, self._start + self._length, COPIED_BLOCK):
            block_id = f"{self.name}{len(self._ids):06d}"
            length = min(COPIED_BLOCK, self._start + self._length - at)
            try:
                self._private.stage_block_from_url(
                    block_id,
                    url,
                    at,
                    length,
                    source_authorization=authorization,
                    headers=headers,
                    encryption_scope=self._scope,
                    read_timeout=SLOW_SECONDS,
                )
            except HttpResponseError as error:
                if kind(error) is TokenMismatch:
                    raise BlobMissing(f"{self._source.name}: the source was changed or deleted") from error
                raise
            self._ids.append(block_id)
        self.size = self._length
        return fingerprint(self.size, None, path_of(self._private.url))


class AzureAssembly(AzureStaged):
    """The completion of an upload."""

    def __init__(self, backend: AzureContainer, upload: NativeUpload, parts: Sequence[NativePart]) -> None:
        super().__init__(backend, upload.name, upload.target)
        self._private = backend.blob(private_name(upload))
        self.size = sum(part.blob.size for part in parts)
        check_size(self._scope, self.size)
        self._ids = [block_id for part in parts for block_id in block_ids(part.blob)]
        self.check_blocks(len(self._ids))

    def seal_blocking(self) -> str:
        """Return the fingerprint. A commit here would delete the other parts too early."""
        if self._scope is not None:
            return ""  # Put Blob From URL does not name its source
        return fingerprint(self.size, None, path_of(self._private.url))

    def publish_blocking(self, expect: str | None) -> str:
        """Commit the blocks, and copy the private blob over the object."""
        if expect is not None:
            self._look(expect)
        self.commit_private(self._ids, None)
        return self.publish_private(expect)

    def _look(self, expect: str) -> None:
        """Check the token before the commit deletes the other parts. Raises TokenMismatch."""
        properties = self.backend.look(self.blob_name)
        token = token_of(properties.etag) if properties is not None else ""
        if token != expect:
            text = f"expected {expect or 'no blob'}, found {token or 'none'}"
            raise TokenMismatch(f"{self.blob_name}: upstream has changed; {text}")

    async def settle(self) -> None:
        """Delete the private blob: the upload has ended."""
        with contextlib.suppress(StorageFault):
            await self.backend.calls.finish(self.blob_name, remove, self._private)


def can_copy_from_url(private: BlobClient) -> bool:
    """Whether the service can copy to a block, which emulators cannot. This call changes nothing.

    The source does not exist. A service that can copy answers with this error.
    """
    source = f"{private.url.partition('?')[0]}-no-such-blob"
    try:
        private.stage_block_from_url("none", source)
    except HttpResponseError as error:
        if kind(error) is Unavailable:
            raise
        return kind(error) is not Unsupported
    return True
