"""Stores objects as blobs in one container of Azure Blob Storage.

::

    CONTAINER/PREFIX/
      BUCKET/KEY                        an object, with its own type, headers and metadata
      .bleepstore/store                 store id and format
      .bleepstore/staging/WRITE         a large write or a copy, until it is published (``staging``)
      .bleepstore/uploads/UPLOAD        a multipart upload (``multipart``)

A token is a blob's ETag without quotes.
"""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from azure.core.exceptions import ResourceNotFoundError
from azure.storage.blob import (
    BlobProperties,
)
from bleepstore.storage import (
    Blob,
    BlobReader,
    Damaged,
    Target,
    TokenMismatch,
    Unsupported,
    UpstreamEncryption,
)
from bleepstore.storage._cloud_bucket import Listed, Page, Unserved, if_served
from bleepstore.storage.native import (
    RESERVED,
    NativePart,
    NativeStaged,
    NativeUpload,
    UpstreamObject,
)

from bleepstore_backend_azure import names, objects
from bleepstore_backend_azure.client import at, token_of
from bleepstore_backend_azure.container import DIRECTORY_STUB, AzureContainer
from bleepstore_backend_azure.copying import AzureCopy
from bleepstore_backend_azure.encryption import SSE_KMS, SSE_S3, encryption_of, scope_of
from bleepstore_backend_azure.multipart import (
    AzureAssembly,
    AzurePart,
    AzurePartCopy,
    can_copy_from_url,
    private_name,
)
from bleepstore_backend_azure.namespace import is_hierarchical
from bleepstore_backend_azure.publishing import drop, is_dropped, remove
from bleepstore_backend_azure.reading import AzureReader
from bleepstore_backend_azure.staging import AzureBody

if TYPE_CHECKING:
    from bleepstore.storage._source_reader import SourceReader

PAGE = 5000
"""Blobs per page of a listing: the maximum of the service."""
STALE_SECONDS = 24 * 3600
"""A staged blob is published within seconds. After this time, its process has stopped."""


class AzureBackend(AzureContainer):
    encryption_algorithms = frozenset((SSE_S3, SSE_KMS))
    test_folder = f"{names.STAGING}/"

    # --- the store ------------------------------------------------------------------------------------

    def read_marker(self) -> bytes:
        return self.blob(names.STORE).download_blob(0, 1024).readall()

    def write_marker(self, content: bytes, *, expect: str | None) -> None:
        self.blob(names.STORE).upload_blob(content, overwrite=True, **at(expect))

    def write_test_object(self, name: str) -> None:
        self.blob(name).upload_blob(b"", overwrite=True)

    def delete_test_object(self, name: str) -> None:
        with contextlib.suppress(ResourceNotFoundError):
            self.blob(name).delete_blob()

    async def check_service(self) -> None:
        if await self.calls.run(self.place, is_hierarchical, self):
            raise Unsupported(
                f"{self.place}: the account has a hierarchical namespace, in which different keys such as "
                "a/b and a//b reach the same blob, so a gateway cannot write there: use an account with a "
                "flat namespace, or serve the container with --files and --read-only. To move the data, use "
                "the import command with an az:// URL, or export an existing gateway"
            )

    async def stop(self) -> None:
        """Wait for running calls, then close the connections."""
        await self.calls.stop()
        if self._container is not None:
            credential = self._container.credential
            self._container.close()
            if hasattr(credential, "close"):
                credential.close()

    # --- names and single blobs -------------------------------------------------------------------------

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        return await AzureReader(self, blob, start, length).begin()

    async def verify(self, blob: Blob) -> None:
        """Read the blob, and compare its bytes with Content-MD5 if it has one."""
        reader = await self.open(blob)
        digest = hashlib.md5(usedforsecurity=False)
        try:
            async for piece in reader:
                digest.update(piece)
        finally:
            await reader.close()

        properties = await self.calls.run(blob.name, self.look, blob.name)
        if not properties or not properties.etag:
            return
        md5 = objects.md5_of(properties)
        is_blob_that_was_read = token_of(properties.etag) == blob.token
        if md5 and md5 != digest.digest() and is_blob_that_was_read:
            raise Damaged(f"{blob.name}: the bytes do not match Content-MD5")

    async def delete(self, name: str, *, token: str | None = None) -> None:
        await self.calls.run(name, self.delete_at, name, token)

    def stat_blocking(self, name: str) -> UpstreamObject | None:
        properties = self.look(name)
        if properties is None or self.is_directory_stub(name, properties.size, properties.metadata):
            return None
        return objects.describe(name, self.key_of(name), properties)

    def source_reader(self) -> SourceReader:
        from bleepstore_backend_azure.source_reader import AzureSourceReader

        return AzureSourceReader(self)

    # --- writes -----------------------------------------------------------------------------------------

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        """Begin a write. Nothing is sent before the first block is full."""
        if target is None:
            raise Unsupported(f"{name}: an object needs a bucket and a key")
        return AzureBody(self, name, target, size, block=self.block)

    async def stage_copy(self, name: str, source: Blob, target: Target) -> NativeStaged:
        if source.token is None:
            raise Unsupported(f"{source.name}: a copy needs the token of its source")
        if scope_of(target) is not None:
            raise Unsupported("Copy Blob does not accept an encryption scope")
        return AzureCopy(self, name, source, target)

    async def begin_upload(self, name: str, target: Target) -> str:
        """Check the key and the metadata. An upload without parts needs nothing upstream."""
        self.name_of(target.bucket, target.key)
        self.metadata_for(target)
        return ""

    async def begin_encrypted_upload(
        self, name: str, target: Target
    ) -> tuple[str, UpstreamEncryption | None]:
        """Test a scope with an empty private blob, so that a wrong scope fails before the first part."""
        handle = await self.begin_upload(name, target)
        scope = scope_of(target)
        if scope is None:
            return handle, target.encryption
        return handle, await self.calls.run(name, self._test_scope, f"{names.STAGING}/{name}", scope)

    def _test_scope(self, name: str, scope: str) -> UpstreamEncryption:
        private = self.blob(name)
        done = private.upload_blob(b"", overwrite=True, encryption_scope=scope)
        remove(private)
        return encryption_of(done.get("encryption_scope"))

    async def stage_part(
        self, upload: NativeUpload, number: int, name: str, *, size: int | None = None
    ) -> NativeStaged:
        return AzurePart(self, upload, number, name, size)

    async def stage_part_copy(
        self, upload: NativeUpload, number: int, name: str, source: Blob, start: int, length: int
    ) -> NativeStaged:
        """Begin a copy to a part. Raises Unsupported if the service cannot do it."""
        if self._copies_parts is None:
            private = self.blob(private_name(upload))
            self._copies_parts = await self.calls.run(source.name, can_copy_from_url, private)
        if not self._copies_parts:
            raise Unsupported("the service does not support Put Block From URL")
        return AzurePartCopy(self, upload, number, name, source, start, length)

    async def stage_upload(self, upload: NativeUpload, parts: Sequence[NativePart]) -> NativeStaged:
        return AzureAssembly(self, upload, parts)

    async def abort_upload(self, upload: NativeUpload) -> None:
        """Delete the private blob with all its blocks."""
        private = self.blob(private_name(upload))
        await self.calls.finish(private_name(upload), drop, private)

    # --- listings ---------------------------------------------------------------------------------------

    def first_level(self) -> Iterator[Iterable[str]]:
        for page in self.container.walk_blobs(self.prefix or None, delimiter="/").by_page():
            yield [item.name for item in page]

    def list_page(self, begins: str, start: str, marker: str | None, size: int, *, by_folder: bool) -> Page:
        more: dict[str, Any] = {"start_from": start} if start else {}
        read = self.container.walk_blobs if by_folder else self.container.list_blobs
        listing = read(begins or None, include=["metadata", "copy"], results_per_page=size, **more)
        replies: Any = listing.by_page(marker)
        found = []
        folders = []
        for item in next(replies):
            if isinstance(item, BlobProperties):
                found.append((item.name, if_served(self._listed(item))))
            else:
                folders.append(item.name)
        return Page(found, folders, replies.continuation_token or None)

    def list_pages(self, begins: str, after: str) -> Iterator[Sequence[Listed]]:
        """List objects in the order of the service, which compares UTF-16 code units."""
        for page in self._pages(begins, after):
            entries: list[Listed] = []
            for item in page:
                name = self.short(item.name)
                if names.order(name) <= names.order(after):  # some services ignore ``start_from``
                    continue
                entries.append((self._listed(item) or name, item.size))
            yield entries

    def _listed(self, item: BlobProperties) -> UpstreamObject | Unserved | None:
        name = self.short(item.name)
        if self.is_directory_stub(name, item.size, item.metadata):
            return Unserved(name, DIRECTORY_STUB, is_folder=True)
        return self.describe_listed(name, lambda: objects.describe(name, self.key_of(name), item))

    def _pages(self, begins: str, after: str = "") -> Iterator[Iterable[BlobProperties]]:
        more: dict[str, Any] = {"start_from": self.full(after)} if after else {}
        listing = self.container.list_blobs(
            self.full(begins) or None, include=["metadata", "copy"], results_per_page=PAGE, **more
        )
        return listing.by_page()

    # --- remains of stopped writes ------------------------------------------------------------------------

    async def abandoned(self) -> Iterable[str]:
        """Delete staged blobs of stopped processes. The metadata has intents for all other writes."""
        oldest = time.time() - STALE_SECONDS
        async for item in self.paged(self._pages(f"{RESERVED}/")):
            name = item.name.removeprefix(self.prefix)
            if not (item.last_modified and item.etag):
                continue
            stale = name.startswith(f"{names.STAGING}/") and item.last_modified.timestamp() < oldest
            if stale or is_dropped(item):
                with contextlib.suppress(TokenMismatch):  # another process changes it: upkeep tries again
                    await self.calls.run(name, self.delete_at, name, token_of(item.etag))
        return ()
