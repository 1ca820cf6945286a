"""Writes objects.

A body of one part waits here, and ``publish`` sends it with one PutObject. A larger body is sent part by part
to a multipart upload, and ``publish`` completes this upload. Readers see nothing before. Before its first
part, the upload is recorded under ``.bleepstore/writes/`` (see ``uploading``). If the process stops, upkeep
finds the record and aborts the upload.

A write holds one part that is being received and up to :data:`AHEAD` parts that are being sent.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
from collections.abc import Sequence

from bleepstore.storage import (
    BackendFailed,
    Buffer,
    OutOfSpace,
    Target,
    TokenMismatch,
    Unsupported,
)
from bleepstore.storage._key_aliases import ODD_SLASHES, has_odd_slashes
from bleepstore.storage.staging import ThreadedStaged

from bleepstore_backend_aws.bucket import AwsBucket
from bleepstore_backend_aws.client import MIB, token_of
from bleepstore_backend_aws.decompression import as_stored
from bleepstore_backend_aws.encryption import encryption_in
from bleepstore_backend_aws.objects import opaque, properties_out
from bleepstore_backend_aws.publishing import Wanted, change
from bleepstore_backend_aws.spooling import Spool
from bleepstore_backend_aws.uploading import Upload

AHEAD = 2
"""Number of parts of one write that are sent at the same time."""
MAX_PARTS = 10_000
MIN_THREAD_BYTES = 128 * 1024
"""A smaller body is hashed on the event loop, because a switch to a thread would cost more."""
_STEP = 1000
"""If the size is unknown, the part size doubles after each 1,000 parts, so that 10,000 parts hold 8 TiB."""


def part_size(smallest: int, size: int | None, number: int) -> int:
    """Size in bytes of the part ``number``, so that 10,000 parts hold the object."""
    if size is None:
        return smallest << ((number - 1) // _STEP)
    return max(smallest, -(-size // (MAX_PARTS * MIB)) * MIB)


def combined(digests: Sequence[bytes]) -> str:
    """The ETag of an object whose parts have these MD5 digests."""
    return f"{hashlib.md5(b''.join(digests), usedforsecurity=False).hexdigest()}-{len(digests)}"


def etag_of_parts(parts: Sequence[tuple[int, str]]) -> str:
    """The ETag of an object, from the numbers and tokens of its parts. Empty if the tokens are not MD5."""
    try:
        return combined([bytes.fromhex(token) for _, token in parts])
    except ValueError:
        return ""


class AwsStaged(ThreadedStaged[AwsBucket]):
    def __init__(self, backend: AwsBucket, name: str, blob_name: str) -> None:
        super().__init__(backend, name, blob_name)
        self._upstream = backend.upstream

    async def seal(self) -> str:
        """Refuse names that the service would confuse."""
        if self.size and self.blob_name.endswith("/") and not self.backend.honoured.folders:
            raise Unsupported(
                f"{self.blob_name}: the service cannot store data under a name that ends in a slash"
            )
        if not self.backend.honoured.slashes and has_odd_slashes(self.blob_name):
            raise Unsupported(f"{self.blob_name}: {ODD_SLASHES}, which would be overwritten")
        return await super().seal()


class AwsObject(AwsStaged):
    """A write of an object. A large one has a multipart upload."""

    def __init__(self, backend: AwsBucket, name: str, target: Target) -> None:
        super().__init__(backend, name, backend.name_of(target.bucket, target.key))
        self._target = target
        self._properties = properties_out(target)
        self._upload: Upload | None = None

    def _wanted(self, expect: str | None) -> Wanted:
        assert self.fingerprint is not None
        return Wanted(name=self.blob_name, fingerprint=self.fingerprint, target=self._target, expect=expect)

    def _complete(self, parts: Sequence[tuple[int, str]], wanted: Wanted) -> str:
        assert self._upload is not None
        self.reported_encryption = self._upload.encryption
        return self._upload.complete(parts, wanted)

    def has_traces(self) -> bool:
        return self._upload is not None or super().has_traces()

    def remove_blocking(self) -> None:
        """Delete the published object or abort the upload, and delete its record."""
        super().remove_blocking()
        if self._upload is not None:
            if self.published is None:
                self._upload.abort()
            self._upload.forget()

    async def settle(self) -> None:
        """Delete the record of the upload, in the background."""
        await super().settle()
        if self._upload is not None:
            self.backend.later(self.blob_name, self._upload.forget)


class AwsBody(AwsObject):
    """Uploads the body of a request, in parts if it is large."""

    def __init__(self, backend: AwsBucket, name: str, target: Target, size: int | None) -> None:
        super().__init__(backend, name, target)
        self._expected = size
        self._spool = Spool(backend.budget)
        self._sending: set[asyncio.Future[None]] = set()
        self._number = 0
        """Number of the last part that was sent."""
        self._digests: dict[int, bytes] = {}
        self._tokens: dict[int, str] = {}

    # --- pieces -----------------------------------------------------------------------------------------

    async def write(self, data: Buffer) -> None:
        """Append. May return while parts are being sent; a later call raises their errors."""
        await self.finish()
        self._look()
        view = memoryview(data)
        while view:
            limit = part_size(self.backend.part, self._expected, self._number + 1)
            capacity = limit - self._spool.size
            if not capacity:
                await self._flush()
                continue
            piece = bytes(view[:capacity])
            await keep(self, self._spool, piece)
            self.size += len(piece)
            view = view[capacity:]

    def _look(self) -> None:
        """Raise the error of a part that could not be sent."""
        for part in [part for part in self._sending if part.done()]:
            part.result()
            self._sending.discard(part)

    async def _flush(self) -> None:
        """Wait until fewer than :data:`AHEAD` parts are being sent, then send the full one."""
        if self._upload is None:
            self._upload = Upload(self.backend, self.name, self.blob_name, self._target)
            self.backend.writes.add(self.stop)
            await self.run(self._upload.begin)
        while len(self._sending) >= AHEAD:
            await asyncio.wait(self._sending, return_when=asyncio.FIRST_COMPLETED)
            self._look()
        if self._number >= MAX_PARTS:
            setting = f"{self.backend.section_name}.part_mib"
            raise Unsupported(f"{self.blob_name}: needs more than {MAX_PARTS} parts; increase {setting}")
        self._number += 1
        spool = self._spool
        self._spool = Spool(self.backend.budget)
        part = self.backend.calls.run(self.blob_name, self._send, self._number, spool)
        part.add_done_callback(lambda _: spool.close())
        self._sending.add(part)

    def _send(self, number: int, spool: Spool) -> None:
        assert self._upload is not None
        body, digest = spool.body()
        self._digests[number] = digest
        self._tokens[number] = self._upload.send(number, body, digest)

    # --- seal and publish -------------------------------------------------------------------------------

    async def seal(self) -> str:
        """Send the last part and wait for all."""
        if self.fingerprint is None and self._upload is not None:
            if self._spool.size:
                await self._flush()
            while self._sending:
                await asyncio.wait(self._sending, return_when=asyncio.FIRST_COMPLETED)
                self._look()
        elif self.size < MIN_THREAD_BYTES and self._spool.is_in_memory:
            await self.finish()  # raises the error of an earlier call
            self.fingerprint = self.seal_blocking()
        return await super().seal()

    def seal_blocking(self) -> str:
        if self._upload is None:
            return self._spool.body()[1].hex()
        return combined([digest for _, digest in sorted(self._digests.items())])

    def publish_blocking(self, expect: str | None) -> str:
        """Complete the upload, or send the body."""
        wanted = self._wanted(expect)
        if self._upload is not None:
            return self._complete(sorted(self._tokens.items()), wanted)
        return self._put(wanted)

    def _put(self, wanted: Wanted) -> str:
        body, digest = self._spool.body()
        arguments = {
            **self._upstream.at(self.blob_name),
            **self._properties,
            "Body": body,
            "ContentMD5": base64.b64encode(digest).decode(),
        }
        honoured = self.backend.honoured
        token, answer = change(
            self._upstream, wanted, self._upstream.client.put_object, arguments, honoured=honoured.put
        )
        if token != digest.hex() and honoured.etags and not opaque(answer):
            self._compare(token, digest)
        self.reported_encryption = encryption_in(answer)
        return token

    def _compare(self, token: str, digest: bytes) -> None:
        """Read back an object whose ETag is not the MD5 of the body, and delete it if the bytes differ."""
        answer = as_stored(self._upstream.client.get_object, self._upstream.at(self.blob_name))
        if token_of(answer["ETag"]) != token:
            return  # another write has replaced it
        held = hashlib.md5(usedforsecurity=False)
        with contextlib.closing(answer["Body"]) as body:
            while piece := body.read(MIB):
                held.update(piece)
        if held.digest() != digest:
            with contextlib.suppress(TokenMismatch):
                self.backend.delete_at(self.blob_name, token)
            raise BackendFailed(f"{self.blob_name}: the service stored data that differs from what was sent")

    # --- the end ----------------------------------------------------------------------------------------

    async def settle(self) -> None:
        """End the write, so that the backend need not clean it up when it stops."""
        await super().settle()
        self.backend.writes.discard(self.stop)

    async def stop(self) -> None:
        """Discard the write when the backend stops. A published object stays: upkeep settles it."""
        if self.published is None:
            await self.discard()

    async def end(self) -> None:
        """Wait for the parts that are being sent, then discard."""
        if self._sending:
            await asyncio.wait(self._sending)
            for part in self._sending:
                if not part.cancelled():
                    part.exception()
        await super().end()
        self.backend.writes.discard(self.stop)

    def release(self) -> None:
        self._spool.close()


async def keep(staged: AwsStaged, spool: Spool, data: bytes) -> None:
    """Append to a spool. If it writes to a file, do that in a thread. Raises OutOfSpace."""
    if spool.keep(data):
        return
    writing = asyncio.get_running_loop().run_in_executor(None, _spill, staged, spool, data)
    await staged.wait_for(writing)
    spool.release()


def _spill(staged: AwsStaged, spool: Spool, data: bytes) -> None:
    try:
        spool.spill(data)
    except OSError as error:
        folder = f"{staged.backend.section_name}.spool_dir"
        raise OutOfSpace(
            f"{staged.name}: cannot write a temporary file in {folder}: {error.strerror}"
        ) from error
