"""Tests of writes, deletions and scrub for storage backends of all layouts."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Collection
from typing import ClassVar, TypeAlias

import pytest
from bleepstore.storage import (
    Blob,
    BlobMissing,
    Capabilities,
    Damaged,
    Layout,
    StagedBlob,
    StorageBackend,
    StoreMismatch,
    Target,
    TokenMismatch,
)
from hypothesis import given
from hypothesis import strategies as st

from bleepstore_testing.kits import kit_plugin
from bleepstore_testing.kits.storage.reading import (
    KIB,
    MIB,
    SIZE,
    Content,
    ReadingTests,
    cancel_after,
    difference,
    edges,
    new_name,
    open_files,
    patient,
    random_bytes,
    read,
    read_until_damage,
)

StorageFactory: TypeAlias = Callable[[], StorageBackend]
STORE = "0123456789abcdef0123456789abcdef"
_NO_DAMAGE = "the backend may serve damaged bytes with status 200: override damage()"


class StorageKit(ReadingTests):
    """Tests for backends of all layouts. Inherit the class for your layout instead."""

    capabilities: ClassVar[Capabilities]
    """The expected capabilities. A test fails if the backend has others."""

    checks_ranges: ClassVar[bool] = False
    """The backend finds damage before it yields a wrong byte, also in a range."""

    pytestmark = pytest.mark.anyio

    @pytest.fixture
    def make_backend(self) -> StorageFactory:
        """Return a function that creates a backend; all these backends have the same stored data."""
        raise NotImplementedError("override the make_backend fixture in your test class")

    def traces(self, storage: StorageBackend) -> Collection[str]:
        """Names of everything that is stored now, published or not; empty if tests cannot list it."""
        return ()

    def damage(self, storage: StorageBackend, blob: Blob) -> bool:
        """Change a stored byte of ``blob``. Return ``False`` if tests cannot do this.

        If the blob is a file, ``return damage_file(path)``.
        """
        return False

    # --- fixtures and helpers ---------------------------------------------------------------------

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Report skipped tests, and let anyio run the tests. An override should call this method."""
        kit_plugin.register(metafunc)

    @pytest.fixture
    def anyio_backend(self) -> str:
        """The tests run on asyncio, like the server."""
        return "asyncio"

    @pytest.fixture
    async def storage(self, make_backend: StorageFactory) -> AsyncIterator[StorageBackend]:
        """A started backend."""
        storage = make_backend()
        await storage.start(STORE, fresh=True)
        yield storage
        await storage.stop()

    @contextlib.asynccontextmanager
    async def reopened(
        self, make_backend: StorageFactory, storage: StorageBackend
    ) -> AsyncIterator[StorageBackend]:
        """Stop a backend, and start another one with the same stored data."""
        await storage.stop()
        again = make_backend()
        await again.start(STORE, fresh=False)
        yield again
        await again.stop()

    async def stage(
        self,
        storage: StorageBackend,
        name: str | None = None,
        *,
        key: str | None = None,
        size: int | None = None,
    ) -> StagedBlob:
        """Begin a write, as the core does for this layout."""
        name = name or new_name()
        target = None
        if storage.capabilities.layout is Layout.NATIVE:
            headers = {"content-type": "text/plain"}
            target = Target(bucket="kit", key=key or f"blobs/{name}", headers=headers, metadata={"a": "b"})
        return await storage.stage(name, size=size, target=target)

    async def publish(self, staged: StagedBlob, *, expect: str | None = None) -> Blob:
        """Publish a write, as the core does for this layout."""
        return await staged.publish(expect=expect)

    async def put(
        self, storage: StorageBackend, *pieces: bytes, name: str | None = None, key: str | None = None
    ) -> Blob:
        """Write and publish a blob, as the core does."""
        staged = await self.stage(storage, name=name, key=key, size=sum(map(len, pieces)))
        try:
            for piece in pieces:
                await staged.write(piece)
            blob = await self.publish(staged)
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()
        return blob

    async def read(
        self, storage: StorageBackend, blob: Blob, start: int = 0, length: int | None = None
    ) -> bytes:
        """The bytes of a span."""
        return await read(storage, blob, start, length)

    # --- capabilities and identity ----------------------------------------------------------------

    def test_capabilities_are_those_expected(self, make_backend: StorageFactory) -> None:
        assert make_backend().capabilities == self.capabilities

    async def test_store_id_is_kept(self, make_backend: StorageFactory, storage: StorageBackend) -> None:
        for _ in range(2):
            async with self.reopened(make_backend, storage):
                pass

    @pytest.mark.parametrize("fresh", [True, False])
    async def test_another_store_is_refused_and_nothing_is_lost(
        self, make_backend: StorageFactory, storage: StorageBackend, fresh: bool
    ) -> None:
        blob = await self.put(storage, b"kept")
        await storage.stop()
        other_backend = make_backend()
        with pytest.raises(StoreMismatch):
            await other_backend.start("f" * 32, fresh=fresh)
        async with self.reopened(make_backend, other_backend) as again:
            assert await self.read(again, blob) == b"kept"

    async def test_an_empty_place_beside_other_metadata_is_refused(
        self, make_backend: StorageFactory
    ) -> None:
        backend = make_backend()
        with pytest.raises(StoreMismatch):
            await backend.start(STORE, fresh=False)
        await backend.stop()

    async def test_stop_is_idempotent(self, storage: StorageBackend) -> None:
        await storage.stop()
        await storage.stop()

    def test_backend_has_a_health_check(self, make_backend: StorageFactory) -> None:
        """The kit cannot stop the storage, so test the method yourself."""
        if type(make_backend()).check is StorageBackend.check:
            pytest.skip("the server stays ready while the storage is down: implement check() in the backend")

    # --- writing ----------------------------------------------------------------------------------

    @pytest.mark.parametrize("size", [0, 1, 64 * KIB - 1, 64 * KIB, 64 * KIB + 1, MIB, 3 * MIB + 1])
    async def test_bytes_are_those_written_and_stay_after_reopening(
        self, make_backend: StorageFactory, storage: StorageBackend, size: int
    ) -> None:
        data = random_bytes(size)
        blob = await self.put(storage, *([data] if data else []))
        assert blob.size == size
        assert await self.read(storage, blob) == data
        async with self.reopened(make_backend, storage) as again:
            assert await self.read(again, blob) == data

    @patient
    @given(sizes=st.lists(st.one_of(st.integers(0, 100), edges.map(lambda n: n // 4)), max_size=6))
    async def test_pieces_of_any_size_make_one_blob(self, storage: StorageBackend, sizes: list[int]) -> None:
        pieces = [random_bytes(size, seed) for seed, size in enumerate(sizes)]
        blob = await self.put(storage, *pieces)
        assert await self.read(storage, blob) == b"".join(pieces)
        await storage.delete(blob.name, token=blob.token)

    async def test_buffer_may_be_reused_after_write(self, storage: StorageBackend) -> None:
        staged = await self.stage(storage)
        buffer = bytearray(64 * KIB)
        for n in range(1, 5):
            buffer[:] = bytes([n]) * len(buffer)
            await staged.write(memoryview(buffer) if n % 2 else buffer)
        buffer[:] = bytes(len(buffer))
        blob = await self.publish(staged)
        await staged.settle()
        assert await self.read(storage, blob) == b"".join(bytes([n]) * len(buffer) for n in range(1, 5))

    async def test_writes_under_way_at_once_do_not_mix(self, storage: StorageBackend) -> None:
        async def write(n: int) -> tuple[Blob, bytes]:
            pieces = [random_bytes(1000 + n, 10 * n + k) for k in range(4)]
            return await self.put(storage, *pieces), b"".join(pieces)

        for blob, data in await asyncio.gather(*map(write, range(40))):
            assert await self.read(storage, blob) == data

    # --- writes that fail or are cancelled --------------------------------------------------------

    @pytest.mark.parametrize("pieces", [0, 1, 3])
    async def test_failed_body_leaves_nothing(self, storage: StorageBackend, pieces: int) -> None:
        before = set(self.traces(storage))
        staged = await self.stage(storage)
        for n in range(pieces):
            await staged.write(random_bytes(200_000, n))
        await staged.discard()
        await self.expect_nothing(storage, staged.name, before)

    async def test_leftovers_can_be_seen(self, storage: StorageBackend) -> None:
        """If :meth:`traces` is not overridden, the other tests find only leftovers that can be read."""
        await self.put(storage, b"stored")
        if not self.traces(storage):
            pytest.skip("failed writes and deletions may leave data behind: override traces()")

    async def test_discard_is_idempotent(self, storage: StorageBackend) -> None:
        staged = await self.stage(storage)
        await staged.write(b"gone")
        await asyncio.gather(staged.discard(), staged.discard())
        await staged.discard()

    async def test_published_blob_can_be_discarded(self, storage: StorageBackend) -> None:
        before = set(self.traces(storage))
        staged = await self.stage(storage)
        await staged.write(b"no row will name this")
        blob = await self.publish(staged)
        await staged.discard()
        with pytest.raises((BlobMissing, TokenMismatch)):
            await storage.open(blob)
        await self.expect_nothing(storage, staged.name, before)

    @pytest.mark.parametrize("steps", [0, 1, 2, 3, 5, 8, 13, 21, 34, 55])
    async def test_cancelled_body_leaves_nothing_wherever_it_is_cut(
        self, storage: StorageBackend, steps: int
    ) -> None:
        """Cancel the write after this number of turns of the event loop."""
        name = new_name()
        before = set(self.traces(storage))
        writing = await cancel_after(steps, self.put(storage, *[random_bytes(MIB)] * 3, name=name))
        if writing.cancelled():
            await self.expect_cut_off(storage, name, before, random_bytes(MIB) * 3)
        else:
            assert await self.read(storage, writing.result()) == random_bytes(MIB) * 3

    async def test_cancelled_publish_leaves_nothing_half_done(self, storage: StorageBackend) -> None:
        for turns in range(6):
            before = set(self.traces(storage))
            staged = await self.stage(storage)
            await staged.write(random_bytes(MIB))
            publishing = await cancel_after(turns, self.publish(staged))
            await staged.discard()
            if publishing.cancelled():
                await self.expect_cut_off(storage, staged.name, before, random_bytes(MIB))
            else:
                await self.expect_nothing(storage, staged.name, before)

    async def test_discard_that_is_cancelled_goes_on(self, storage: StorageBackend) -> None:
        before = set(self.traces(storage))
        staged = await self.stage(storage)
        await staged.write(random_bytes(MIB))
        await cancel_after(1, staged.discard())
        await staged.discard()
        await self.expect_nothing(storage, staged.name, before)

    async def expect_nothing(self, storage: StorageBackend, name: str, before: Collection[str]) -> None:
        """Fail if anything of the write ``name`` is left."""
        assert set(self.traces(storage)) == set(before)

    async def expect_traces(self, storage: StorageBackend, before: Collection[str]) -> None:
        """Wait until only ``before`` is stored. A backend may delete records of a write after ``settle``."""
        for _ in range(600):
            if set(self.traces(storage)) == set(before):
                return
            await asyncio.sleep(0.1)
        assert set(self.traces(storage)) == set(before)

    async def expect_cut_off(
        self, storage: StorageBackend, name: str, before: Collection[str], data: bytes
    ) -> None:
        """Fail if anything of the write ``name`` is left, which was cancelled and discarded."""
        await self.expect_nothing(storage, name, before)

    async def test_settled_and_discarded_writes_are_not_abandoned(
        self, make_backend: StorageFactory, storage: StorageBackend
    ) -> None:
        kept = await self.stage(storage)
        dropped = await self.stage(storage)
        for staged in (kept, dropped):
            await staged.write(b"x")
        await self.publish(kept)
        await kept.settle()
        await dropped.discard()
        async with self.reopened(make_backend, storage) as again:
            assert not {kept.name, dropped.name} & set(await again.abandoned())

    async def test_abandoned_names_are_forgotten_once_resolved(
        self, make_backend: StorageFactory, storage: StorageBackend
    ) -> None:
        staged = await self.stage(storage)
        await staged.write(b"cut off")
        blob = await self.publish(staged)
        async with self.reopened(make_backend, storage) as again:
            abandoned = list(await again.abandoned())
            await again.delete(blob.name, token=blob.token)
            await again.resolve(abandoned)
            assert list(await again.abandoned()) == []

    # --- reading ----------------------------------------------------------------------------------

    @pytest.fixture
    async def large(self, storage: StorageBackend) -> tuple[Blob, bytes]:
        """A published blob of :data:`SIZE` bytes, and these."""
        data = Content(random_bytes(SIZE))
        return await self.put(storage, data[:MIB], data[MIB:]), data

    async def test_damaged_blob_is_not_read(self, storage: StorageBackend, large: tuple[Blob, bytes]) -> None:
        if not self.damage(storage, large[0]):
            pytest.skip(_NO_DAMAGE)
        with pytest.raises(Damaged):
            await self.read(storage, large[0])
        with pytest.raises(Damaged):
            await storage.verify(large[0])

    async def test_damaged_byte_is_not_yielded(
        self, storage: StorageBackend, large: tuple[Blob, bytes]
    ) -> None:
        """A checksum of the whole blob is not enough: a range of it would get 206 and a wrong byte."""
        blob, data = large
        if not self.damage(storage, blob):
            pytest.skip(_NO_DAMAGE)
        if not self.checks_ranges:
            pytest.skip("ranges may have damaged bytes: check each block, and set checks_ranges = True")
        for start, length in ((0, SIZE), *((at, 300_000) for at in range(0, SIZE, 300_000))):
            received = await read_until_damage(storage, blob, start, length)
            if wrong := difference(received, data[start : start + len(received)]):
                raise AssertionError(f"open(blob, {start}, {length}) of a damaged blob: {wrong}")

    # --- missing blobs ----------------------------------------------------------------------------

    async def test_deleted_blob_is_found_missing_when_opened(self, storage: StorageBackend) -> None:
        before = set(self.traces(storage))
        blob = await self.put(storage, b"deleted")
        await storage.delete(blob.name, token=blob.token)
        with pytest.raises(BlobMissing):
            await storage.open(blob)
        await self.expect_traces(storage, before)

    async def test_deleting_what_is_not_there_succeeds(self, storage: StorageBackend) -> None:
        blob = await self.put(storage, b"deleted twice")
        await storage.delete(blob.name, token=blob.token)
        await storage.delete(blob.name, token=blob.token)

    async def test_deleting_leaves_other_blobs(self, storage: StorageBackend) -> None:
        gone, kept = [await self.put(storage, text) for text in (b"gone", b"kept")]
        await storage.delete(gone.name, token=gone.token)
        assert await self.read(storage, kept) == b"kept"

    # --- scrub ------------------------------------------------------------------------------------

    async def test_whole_blob_passes_verify(self, storage: StorageBackend, large: tuple[Blob, bytes]) -> None:
        await self.connect(storage)
        before = open_files()
        for blob in (large[0], await self.put(storage)):
            await storage.verify(blob)
        assert open_files() <= before

    async def test_missing_blob_fails_verify(self, storage: StorageBackend) -> None:
        blob = await self.put(storage, b"deleted")
        await storage.delete(blob.name, token=blob.token)
        with pytest.raises(BlobMissing):
            await storage.verify(blob)
