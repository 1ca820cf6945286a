"""Multipart uploads. Parts are private objects, which the service joins with compose.

::

    .bleepstore/uploads/UPLOAD/NUMBER-NAME      a part; NAME is the name of its write
    .bleepstore/uploads/UPLOAD/TREE-LEVEL-N     up to 32 joined parts, during the completion

The blob of a part has no token, so the core deletes it by its name when it is not needed any more.
``abort_upload`` deletes all private objects of the upload, also those that a crash has left.

A compose joins at most 32 objects. More parts are joined in several levels. The last level creates the object
itself, and only this call has a precondition. The private objects of the other levels have new names in each
attempt, and are deleted after it. One listing returns the CRC-32C of all parts. From these, this module
computes the CRC-32C of the object, and compares it with the value of the service.

With a KMS key, listings omit the CRC-32C, so each part is looked up. The last level is then a private object
too, which is rewritten: the SDK has no parameter for the key of a compose, but it has one for a rewrite.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

from bleepstore.storage import Blob, BlobMissing, Unsupported
from bleepstore.storage.native import NativePart, NativeUpload
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp import names
from bleepstore_backend_gcp.bucket import AT_ONCE, GcpBucket
from bleepstore_backend_gcp.client import numbers_of
from bleepstore_backend_gcp.objects import combined, decoded, fingerprint, known_by
from bleepstore_backend_gcp.publishing import Publication, Published
from bleepstore_backend_gcp.staging import GcpBody, GcpStaged

MAX_COMPONENTS = 32
"""Maximum number of objects of one compose."""
LARGEST = 5 << 40


def folder(upload: NativeUpload) -> str:
    """The prefix of the private objects of an upload."""
    return f"{names.UPLOADS}{upload.name}/"


def part_name(upload: NativeUpload, number: int, name: str) -> str:
    """The name of the private object of a part."""
    return f"{folder(upload)}{number:05d}-{name}"


class GcpPart(GcpBody):
    """A write of a part."""

    def __init__(
        self, backend: GcpBucket, upload: NativeUpload, number: int, name: str, size: int | None
    ) -> None:
        super().__init__(backend, name, upload.target, size, part_name(upload, number, name))

    def seal_blocking(self) -> str:
        known = super().seal_blocking()
        if not self._staged:
            self._publication(known).put(self._body, self._crc)
            self._body = b""
        return known

    def _publication(self, known: str) -> Publication:
        self._staged = True
        return Publication(self.backend, self._private, None, known, "", kms_key=self._kms_key)

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Return the blob of the part. It is already complete."""
        await self.seal()
        return Blob(name=self._private, size=self.size)


class GcpPartCopy(GcpPart):
    """A copy of a whole object to a part. The service cannot copy ranges."""

    def __init__(
        self, backend: GcpBucket, upload: NativeUpload, number: int, name: str, source: Blob
    ) -> None:
        super().__init__(backend, upload, number, name, source.size)
        self._source = source

    def seal_blocking(self) -> str:
        existing = self.backend.at_token(self._source.name, self._source.token)
        self.size = existing.size or 0
        known = known_by(existing)
        self._publication(known).rewrite(self.backend.item(self._source.name), self._source.token)
        return known


class GcpAssembly(GcpStaged):
    """The completion of an upload."""

    def __init__(self, backend: GcpBucket, upload: NativeUpload, parts: Sequence[NativePart]) -> None:
        super().__init__(backend, upload.name, upload.target)
        self._upload = upload
        self._parts = [part.blob for part in parts]
        self.size = sum(part.size for part in self._parts)
        if self.size > LARGEST:
            raise Unsupported(f"{self.blob_name}: the object is larger than Cloud Storage allows")
        self._joined: list[Object] = []
        self._joints: dict[str, int | None] = {}
        """The name of each object of joined parts, and its generation once that is known."""
        self._crc = 0

    def seal_blocking(self) -> str:
        """Find the parts and compute the CRC-32C of the object."""
        pages = self.backend.pages(folder(self._upload))
        stored = {self.backend.short(item.name): item for page in pages for item in page}

        # A listing omits the CRC-32C of a part with a KMS key.
        listed = [part.name for part in self._parts if part.name in stored]
        without_crc = [name for name in listed if not stored[name].crc32c]
        with ThreadPoolExecutor(AT_ONCE, thread_name_prefix="bleepstore-gcp-parts") as threads:
            looked_up = threads.map(self.backend.look, without_crc)
            stored.update(zip(without_crc, looked_up, strict=True))
        spans = []
        for part in self._parts:
            existing = stored.get(part.name)
            if existing is None or existing.size != part.size:
                raise BlobMissing(f"{part.name}: the part does not exist")
            spans.append((decoded(existing.crc32c), part.size))
            if part.size:
                self._joined.append(self.backend.item(part.name, existing.generation))
        self._crc = combined(spans)
        return fingerprint(self.size, self._crc)

    async def seal(self) -> str:
        """Join the parts until one compose can join the rest."""
        if self.fingerprint is None:
            known = await self.run(self.seal_blocking)
            tree = secrets.token_hex(8)
            level = 0
            # With a KMS key, the last call is a rewrite, which takes only one source.
            max_sources = MAX_COMPONENTS if self._kms_key is None else 1
            while len(self._joined) > max_sources:
                await self.wait_for(self._join(f"{folder(self._upload)}{tree}-{level}"))
                level += 1
            self.fingerprint = known
        return self.fingerprint

    async def _join(self, level: str) -> None:
        groups = [self._joined[n : n + MAX_COMPONENTS] for n in range(0, len(self._joined), MAX_COMPONENTS)]
        named = {f"{level}-{n}": group for n, group in enumerate(groups)}
        self._joints |= dict.fromkeys(named)
        self._joined = await self.backend.run_for_each(named, lambda name: self._compose(name, named[name]))

    def _compose(self, name: str, group: list[Object]) -> Object:
        done = Publication(self.backend, name, None, None, "", kms_key=self._kms_key).compose(group)
        generation = numbers_of(done.token)[0]
        self._joints[name] = generation
        return self.backend.item(name, generation)

    def make(self, publication: Publication) -> Published:
        """Create the object with the last compose or a rewrite, under the precondition."""
        if not self._joined:
            published = publication.put(b"", 0)
        elif self._kms_key is None:
            published = publication.compose(self._joined)
        else:
            published = publication.rewrite(self._joined[0])
        self._drop_joints()
        return published

    def has_traces(self) -> bool:
        return bool(self._joints) or super().has_traces()

    def remove_blocking(self) -> None:
        """Delete the published object and the joined parts."""
        super().remove_blocking()
        self._drop_joints()

    def _drop_joints(self) -> None:
        joints = self._joints
        self._joints = {}
        for name, generation in joints.items():
            self.backend.drop(name, generation)
