"""The base of all tests of native layout: fixtures, helpers, and declarations of a backend."""

from __future__ import annotations

import contextlib
import hashlib
import tracemalloc
from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

import pytest
from bleepstore.storage import Blob, StagedBlob, StorageBackend, Target, Unsupported
from bleepstore.storage.native import NativeBackend, NativePart, NativeStaged, NativeUpload, UpstreamObject

from bleepstore_testing.kits.storage import MIB, StorageKit, new_name

BUCKET = "kit"
HEADERS: Mapping[str, str] = {
    "content-type": "text/plain; charset=utf-8",
    "cache-control": "max-age=60, no-transform",
    "content-disposition": 'attachment; filename="a b.txt"',
    "content-encoding": "gzip",
    "content-language": "de, en-GB",
    "expires": "Wed, 21 Oct 2099 07:28:00 GMT",
}
"""All system headers of an S3 object, with values that a backend could easily change by mistake."""


class CloudKit(StorageKit):
    """What a backend declares about itself, and calls in the order in which the core makes them."""

    kept_headers: ClassVar[frozenset[str]] = frozenset(HEADERS)
    """Headers that upstream stores. BleepStore's own metadata has the others."""
    keeps_case: ClassVar[bool] = True
    """Whether upstream preserves the case of names of user metadata."""
    fingerprints: ClassVar[bool] = True
    """Whether ``seal`` and ``stat`` return equal fingerprints.

    If not, the core does not recognise its own write after a crash, and treats it as one by another program.
    """
    copies: ClassVar[bool] = True
    """Whether upstream can copy objects. If not, ``stage_copy`` may raise Unsupported."""
    copies_parts: ClassVar[bool] = True
    """Whether upstream can copy ranges to parts. If not, ``stage_part_copy`` may raise Unsupported."""
    claims: ClassVar[bool] = True
    """Whether a new store can take over existing objects. If not, ``claim`` raises Unsupported."""
    nests_keys: ClassVar[bool] = True
    """Whether ``a`` and ``a/b`` can both be objects. If not, the second write raises Unsupported."""
    part_size: ClassVar[int] = 5 * MIB
    """Size in bytes of all parts except the last: the minimum of upstream."""
    most_memory: ClassVar[int | None] = 48 * MIB
    """Maximum memory in bytes for one write or read; ``None`` if the backend stores objects in memory."""

    def may_refuse(self, key: str) -> bool:
        """Whether the backend may refuse this key. It must store all others. Override it."""
        return False

    # --- fixtures and helpers ---------------------------------------------------------------------

    @pytest.fixture
    def native(self, storage: StorageBackend) -> NativeBackend:
        """A started backend."""
        assert isinstance(storage, NativeBackend)
        return storage

    def target(
        self, key: str = "a key", *, bucket: str = BUCKET, metadata: Mapping[str, str] | None = None
    ) -> Target:
        """The target of a write."""
        headers = {"content-type": "text/plain"}
        return Target(bucket=bucket, key=key, headers=headers, metadata=metadata or {})

    async def held(self, native: NativeBackend, name: str) -> UpstreamObject:
        """The object with this name, which must exist."""
        found = await native.stat(name)
        assert found is not None
        return found

    async def publish(self, staged: StagedBlob, *, expect: str | None = None) -> Blob:
        """Seal, and publish."""
        assert isinstance(staged, NativeStaged)
        await staged.seal()
        return await staged.publish(expect=expect)

    async def write(self, staged: NativeStaged, *pieces: bytes, expect: str | None = None) -> Blob:
        """Write, seal, publish and settle."""
        try:
            for piece in pieces:
                await staged.write(piece)
            blob = await self.publish(staged, expect=expect)
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()
        return blob

    async def put_target(self, native: NativeBackend, target: Target, *pieces: bytes) -> Blob:
        """Write an object."""
        staged = await native.stage(new_name(), size=sum(map(len, pieces)), target=target)
        return await self.write(staged, *pieces)

    async def begin(self, native: NativeBackend, target: Target | None = None) -> NativeUpload:
        """Begin a multipart upload."""
        name = new_name()
        target = target or self.target()
        return NativeUpload(name=name, handle=await native.begin_upload(name, target), target=target)

    async def put_part(
        self, native: NativeBackend, upload: NativeUpload, number: int, data: bytes
    ) -> NativePart:
        """Write a part, in two pieces."""
        staged = await native.stage_part(upload, number, new_name(), size=len(data))
        half = len(data) // 2
        pieces = [piece for piece in (data[:half], data[half:]) if piece]
        return NativePart(number=number, blob=await self.write(staged, *pieces))

    async def complete(
        self,
        native: NativeBackend,
        upload: NativeUpload,
        parts: Sequence[NativePart],
        *,
        expect: str | None = None,
    ) -> Blob:
        """Complete an upload. If it fails, the upload stays unchanged."""
        return await self.write(await native.stage_upload(upload, parts), expect=expect)

    async def forget(
        self, native: NativeBackend, upload: NativeUpload, written: Sequence[NativePart]
    ) -> None:
        """End an upload as the core does: delete parts without a token, then abort it."""
        for part in written:
            if part.blob.token is None:
                await native.delete(part.blob.name)
        await native.abort_upload(upload)

    @contextlib.contextmanager
    def bounded(self) -> Iterator[None]:
        """Fail if the code needs more memory than :attr:`most_memory`."""
        if self.most_memory is None:
            yield
            return
        tracemalloc.start()
        try:
            before = tracemalloc.get_traced_memory()[0]
            yield
            peak = tracemalloc.get_traced_memory()[1] - before
        finally:
            tracemalloc.stop()
        assert peak <= self.most_memory


def unless_refused(*, possible: bool) -> contextlib.AbstractContextManager[None]:
    """Ignore Unsupported if the backend declares that it cannot do something."""
    return contextlib.nullcontext() if possible else contextlib.suppress(Unsupported)


def is_folder_of(key: str, others: Sequence[str]) -> bool:
    """Whether one of the other keys begins with this key and a slash."""
    return any(other.startswith(f"{key}/") for other in others)


def md5(data: bytes) -> str:
    """The S3 ETag of an object that was not uploaded in parts."""
    return hashlib.md5(data).hexdigest()  # noqa: S324 - that is what an ETag is
