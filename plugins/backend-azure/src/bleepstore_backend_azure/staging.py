"""Writes objects.

A body that fits in one block stays in memory, and ``publish`` sends it with one Put Blob. A larger body is
sent as blocks of a private blob, ``.bleepstore/staging/NAME``. The blocks are not sent to the blob of the
object itself: a commit deletes all blocks that are not in its list, so two writers of a key would delete each
other's blocks. ``seal`` commits the private blob with headers, metadata and Content-MD5. ``publish`` copies
it over the object under a precondition (see ``publishing``), and deletes it.
"""

from __future__ import annotations

import hashlib
from typing import cast

from azure.core.exceptions import HttpResponseError
from azure.storage.blob import BlobBlock
from bleepstore.storage import Blob, BlobMissing, Buffer, Target, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.staging import Filling, ThreadedStaged
from bleepstore.storage.threads import Block

from bleepstore_backend_azure import names
from bleepstore_backend_azure.client import SLOW_SECONDS, Retried, at, token_of
from bleepstore_backend_azure.container import DIRECTORY_STUB, AzureContainer
from bleepstore_backend_azure.encryption import check_size, encryption_of, scope_of
from bleepstore_backend_azure.faults import ARCHIVED, code, kind
from bleepstore_backend_azure.objects import fingerprint, md5_of, settings_of
from bleepstore_backend_azure.publishing import PENDING_SECONDS, copy, remove

MAX_BLOCKS = 50_000
"""Maximum number of blocks of a blob."""


class AzureStaged(ThreadedStaged[AzureContainer]):
    _staged = False
    """Whether the private blob may exist."""
    _reads_archive = False
    """Whether this is a copy of another blob, which is archived."""

    def __init__(self, backend: AzureContainer, name: str, target: Target) -> None:
        super().__init__(backend, name, backend.name_of(target.bucket, target.key))
        self._target = target
        self._to = backend.blob(self.blob_name)
        self._private = backend.blob(f"{names.STAGING}/{name}")
        self._scope = scope_of(target)
        self._metadata = backend.metadata_for(target)
        self.reported_encryption = encryption_of(None)  # Copy Blob reports no scope

    async def publish(self, *, expect: str | None = None) -> Blob:
        try:
            return await super().publish(expect=expect)
        except TokenMismatch:
            # The core sees no object in place of a stub, so it would repeat the same write.
            if expect == "" and self.backend.as_bucket is not None:
                await self.backend.calls.run(self.blob_name, self._refuse_directory_stub)
            raise
        except Unavailable as fault:
            # "Overwriting an archived blob will fail" ("Copy Blob"), so a retry would not help.
            cause = fault.__cause__
            if isinstance(cause, HttpResponseError) and code(cause) in ARCHIVED and not self._reads_archive:
                raise Unsupported("Azure cannot overwrite an archived blob: delete it first") from cause
            raise

    def _refuse_directory_stub(self) -> None:
        existing = self.backend.look(self.blob_name)
        if existing is None:
            return
        if self.backend.is_directory_stub(self.blob_name, existing.size, existing.metadata):
            raise Unsupported(DIRECTORY_STUB)

    def check_blocks(self, count: int) -> None:
        """Check that a blob can have this number of blocks. Raises Unsupported."""
        if count > MAX_BLOCKS:
            setting = f"{self.backend.section_name}.block_mib"
            raise Unsupported(f"{self.blob_name}: needs more than {MAX_BLOCKS} blocks; increase {setting}")

    def commit_private(self, ids: list[str], md5: bytes | None) -> None:
        """Commit blocks of the private blob, with headers and metadata. Runs in a thread."""
        self._private.commit_block_list(
            [BlobBlock(block_id) for block_id in ids],
            content_settings=settings_of(self._target, md5),
            metadata=self._metadata,
            encryption_scope=self._scope,
            read_timeout=SLOW_SECONDS,
        )

    def publish_private(self, expect: str | None) -> str:
        """Replace the object by the private blob, and return the token. Runs in a thread."""
        if self._scope is None:
            return copy(self._private, self._to, expect=expect)
        url, authorization = self.backend.readable(self._private)
        try:
            done = self._to.upload_blob_from_url(
                url,
                overwrite=True,
                metadata=self._metadata,
                content_settings=settings_of(self._target, None),
                encryption_scope=self._scope,
                source_authorization=authorization,
                retry_hook=Retried(),
                read_timeout=PENDING_SECONDS,
                **at(expect),
            )
        except HttpResponseError as error:
            if expect and code(error) == "BlobNotFound":
                raise TokenMismatch(f"{self.blob_name}: the blob was deleted") from error
            raise
        self.reported_encryption = encryption_of(done.get("encryption_scope"))
        return token_of(done["etag"])

    def has_traces(self) -> bool:
        return self._staged or super().has_traces()

    def remove_blocking(self) -> None:
        """Delete the published object and the private blob."""
        super().remove_blocking()
        if self._staged:
            remove(self._private)


class AzureBody(AzureStaged):
    """A write of a body."""

    def __init__(
        self, backend: AzureContainer, name: str, target: Target, size: int | None, *, block: int
    ) -> None:
        super().__init__(backend, name, target)
        check_size(self._scope, size or 0)
        self.filling = Filling(backend.buffers, size=block, expected=size)
        self._md5 = hashlib.md5(usedforsecurity=False)
        self._ids: list[str] = []
        self._body = b""

    async def write(self, data: Buffer) -> None:
        """Append. May return while a block is being sent; a later call raises its error."""
        await self.filling.append(data, self, self._stage_block)

    def _stage_block(self, block: Block) -> None:
        self.check_blocks(len(self._ids) + 1)
        check_size(self._scope, self.size + block.filled)
        block_id = f"{self.name}{len(self._ids):06d}"
        self._staged = True
        # Release both here: the SDK keeps references to the bytes until the next garbage collection.
        with block, memoryview(block.data)[: block.filled] as data:
            self._md5.update(data)
            # The SDK sends any buffer; only its type hints ask for ``bytes``.
            self._private.stage_block(
                block_id, cast(bytes, data), length=len(data), encryption_scope=self._scope
            )
        self.size += block.filled
        self._ids.append(block_id)

    def seal_blocking(self) -> str:
        """Commit the private blob, if the body has several blocks."""
        rest = self.filling.rest()
        if not self._ids:
            self._body = rest[:] if rest is not None else b""
            self._md5.update(self._body)
            self.size = len(self._body)
        else:
            if rest is not None:
                self._stage_block(rest)
            self.commit_private(self._ids, self._md5.digest())
            if self._scope is not None:
                return ""  # Put Blob From URL does not name its source, and may not keep Content-MD5
        return fingerprint(self.size, self._md5.digest(), None)

    def publish_blocking(self, expect: str | None) -> str:
        """Send the body, or copy the private blob."""
        if not self._ids:
            return self._put(expect)
        token = self.publish_private(expect)
        remove(self._private)
        self._staged = False
        return token

    def _put(self, expect: str | None) -> str:
        settings = settings_of(self._target, self._md5.digest())
        retried = Retried()
        try:
            done = self._to.upload_blob(
                self._body,
                length=len(self._body),
                overwrite=True,
                content_settings=settings,
                metadata=self._metadata,
                encryption_scope=self._scope,
                retry_hook=retried,
                **at(expect),
            )
        except HttpResponseError as error:
            if kind(error) not in (TokenMismatch, BlobMissing) or expect is None:
                raise
            own_token = self._own(expect) if retried.yes else None
            if own_token:
                return own_token
            raise TokenMismatch(
                f"{self.blob_name}: upstream has changed; expected {expect or 'no blob'}"
            ) from error
        self.reported_encryption = encryption_of(done.get("encryption_scope"))
        return token_of(done["etag"])

    def _own(self, expect: str) -> str | None:
        """The token of the object, if an attempt without a response has written it."""
        existing = self.backend.look(self.blob_name)
        if existing is None:
            return None
        token = token_of(existing.etag)
        self.reported_encryption = encryption_of(existing.encryption_scope)

        has_same_bytes = md5_of(existing) == self._md5.digest() and existing.size == self.size
        has_same_scope = self._scope in (None, existing.encryption_scope)
        has_same_metadata = existing.metadata == self._metadata
        is_wanted = has_same_bytes and has_same_scope and has_same_metadata
        return token if is_wanted and token != expect else None

    def release(self) -> None:
        self.filling.rest()
        self._body = b""
