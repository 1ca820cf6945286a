"""Stores objects in one bucket of Google Cloud Storage.

::

    gs://BUCKET/PREFIX/
      BUCKET/KEY                      an object, with its own type, headers and metadata
      .bleepstore/store               store id and format
      .bleepstore/staging/WRITE       a large write, until it is published (``staging``)
      .bleepstore/uploads/UPLOAD/     parts of a multipart upload (``multipart``)

A token consists of the generation and the metageneration of an object.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from bleepstore.storage import (
    Blob,
    BlobReader,
    StorageFault,
    Target,
    Unsupported,
    UpstreamEncryption,
)
from bleepstore.storage._cloud_bucket import Listed, Page, Unserved, if_served
from bleepstore.storage.native import (
    NativePart,
    NativeStaged,
    NativeUpload,
    UpstreamObject,
)
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp import names, objects
from bleepstore_backend_gcp.bucket import PAGE, GcpBucket
from bleepstore_backend_gcp.client import Attempts, at, connect
from bleepstore_backend_gcp.copying import GcpCopy
from bleepstore_backend_gcp.encryption import SSE_KMS, SSE_S3, kms_key_of
from bleepstore_backend_gcp.multipart import GcpAssembly, GcpPart, GcpPartCopy, folder
from bleepstore_backend_gcp.publishing import Publication
from bleepstore_backend_gcp.reading import GcpReader
from bleepstore_backend_gcp.staging import GcpBody

if TYPE_CHECKING:
    from bleepstore.storage._source_reader import SourceReader

log = logging.getLogger("bleepstore.gcp")

STALE_SECONDS = 24 * 3600
"""A staged object is published within seconds. After this time, its process has stopped."""


class GcpBackend(GcpBucket):
    encryption_algorithms = frozenset((SSE_S3, SSE_KMS))
    test_folder = names.STAGING

    # --- the store ------------------------------------------------------------------------------------

    def connect(self) -> None:
        if self._bucket is None:
            self._bucket, self.session = connect(self.section)

    def generation_of(self, token: str) -> str:
        return token.partition(".")[0]

    def read_marker(self) -> bytes:
        content: bytes = self.item(names.STORE).download_as_bytes(**Attempts(self.section).arguments)
        return content

    def write_marker(self, content: bytes, *, expect: str | None) -> None:
        marker = self.item(names.STORE)
        marker.upload_from_string(content, **at(expect), **Attempts(self.section).arguments)

    def write_test_object(self, name: str) -> None:
        self.item(name).upload_from_string(b"", **Attempts(self.section).arguments)

    def delete_test_object(self, name: str) -> None:
        self.remove(name)

    async def stop(self) -> None:
        """Wait for running calls, then close the connections."""
        await self.calls.stop()
        if self.session is not None:
            self.session.close()

    # --- names and single objects -----------------------------------------------------------------------

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        return await GcpReader(self, blob, start, length).begin()

    async def open_part(self, blob: Blob, start: int, length: int) -> BlobReader:
        # A part is a private object, which never changes.
        return await self.open(blob, start, length)

    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Delete an object with this token. Parts of uploads need no token."""
        if token is None and name.startswith(names.UPLOADS):
            await self.calls.run(name, self.remove, name)
        else:
            await self.calls.run(name, self.delete_at, name, token)

    def stat_blocking(self, name: str) -> UpstreamObject | None:
        existing = self.look(name)
        return objects.describe(name, self.key_of(name), existing) if existing is not None else None

    def source_reader(self) -> SourceReader:
        from bleepstore_backend_gcp.source_reader import GcpSourceReader

        return GcpSourceReader(self)

    # --- writes -----------------------------------------------------------------------------------------

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        """Begin a write. Nothing is sent before the first buffer is full."""
        if target is None:
            raise Unsupported(f"{name}: an object needs a bucket and a key")
        return GcpBody(self, name, target, size)

    async def stage_copy(self, name: str, source: Blob, target: Target) -> NativeStaged:
        if source.token is None:
            raise Unsupported(f"{source.name}: a copy needs the token of its source")
        return GcpCopy(self, name, source, target)

    async def begin_upload(self, name: str, target: Target) -> str:
        """Check the key and the metadata. An upload without parts needs nothing upstream."""
        self.name_of(target.bucket, target.key)
        names.metadata_out(target.metadata)
        return ""

    async def begin_encrypted_upload(
        self, name: str, target: Target
    ) -> tuple[str, UpstreamEncryption | None]:
        """Test a KMS key with an empty private object, so that a wrong key fails before the first part."""
        handle = await self.begin_upload(name, target)
        key = kms_key_of(target)
        if key is None:
            return handle, target.encryption
        return handle, await self.calls.run(name, self._test_key, f"{names.STAGING}{name}", key)

    def _test_key(self, private: str, key: str) -> UpstreamEncryption:
        published = Publication(self, private, None, None, "", kms_key=key).put(b"", 0)
        self.drop(private)
        return published.encryption

    async def stage_part(
        self, upload: NativeUpload, number: int, name: str, *, size: int | None = None
    ) -> NativeStaged:
        return GcpPart(self, upload, number, name, size)

    async def stage_part_copy(
        self, upload: NativeUpload, number: int, name: str, source: Blob, start: int, length: int
    ) -> NativeStaged:
        """Begin a copy of a whole object to a part. Raises Unsupported for a range."""
        if source.token is None or (start, length) != (0, source.size):
            raise Unsupported("the service copies whole objects only")
        return GcpPartCopy(self, upload, number, name, source)

    async def stage_upload(self, upload: NativeUpload, parts: Sequence[NativePart]) -> NativeStaged:
        return GcpAssembly(self, upload, parts)

    async def abort_upload(self, upload: NativeUpload) -> None:
        """Delete all private objects of the upload."""
        listing = self.paged(self.pages(folder(upload)))
        generations = {self.short(item.name): item.generation async for item in listing}
        await self.run_for_each(generations, lambda name: self.remove(name, generations[name]))

    # --- listings ---------------------------------------------------------------------------------------

    def first_level(self) -> Iterator[Iterable[str]]:
        # The SDK collects the folders of all pages in one set, so yield only the new ones.
        listing = self.bucket.list_blobs(
            prefix=self.prefix or None,
            delimiter="/",
            fields="items(name),prefixes,nextPageToken",
            page_size=PAGE,
            **Attempts(self.section).arguments,
        )
        listed: set[str] = set()
        for page in listing.pages:
            yield [*sorted(listing.prefixes - listed), *(item.name for item in page)]
            listed |= listing.prefixes

    def list_page(self, begins: str, start: str, marker: str | None, size: int, *, by_folder: bool) -> Page:
        listing = self.bucket.list_blobs(
            prefix=begins or None,
            delimiter="/" if by_folder else None,
            start_offset=start or None,
            page_token=marker,
            fields=f"{objects.FIELDS},prefixes",
            page_size=size,
            **Attempts(self.section).arguments,
        )
        reply = next(listing.pages)
        found = [(item.name, if_served(self._listed(item))) for item in reply]
        return Page(found, reply.prefixes, listing.next_page_token or None)

    def list_pages(self, begins: str, after: str) -> Iterator[list[Listed]]:
        """List objects in the order of the service, which compares UTF-8 bytes."""
        for page in self.pages(begins, after):
            entries: list[Listed] = []
            for item in page:
                name = self.short(item.name)
                if name.encode() > after.encode():
                    described = self._listed(item)
                    entries.append((described, 0) if described else (name, item.size or 0))
            yield entries

    def _listed(self, item: Object) -> UpstreamObject | Unserved | None:
        name = self.short(item.name)
        return self.describe_listed(name, lambda: objects.describe(name, self.key_of(name), item))

    # --- remains of stopped writes ------------------------------------------------------------------------

    async def abandoned(self) -> Iterable[str]:
        """Delete staged objects of stopped processes. The metadata has intents for all other writes."""
        oldest = time.time() - STALE_SECONDS
        async for item in self.paged(self.pages(names.STAGING)):
            if objects.is_older(item, oldest):
                name = self.short(item.name)
                try:
                    await self.calls.run(name, self.remove, name, item.generation)
                except StorageFault as fault:
                    log.warning("%s: cannot delete it now, upkeep will retry: %s", name, fault)
        return ()
