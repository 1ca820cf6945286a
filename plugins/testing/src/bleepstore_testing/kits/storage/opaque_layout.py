"""Tests for storage backends of opaque layout."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import contextlib
from collections.abc import Collection

import pytest
from bleepstore.storage import (
    Blob,
    BlobMissing,
    Layout,
    StorageBackend,
)

from bleepstore_testing.kits.storage.all_layouts import StorageFactory, StorageKit
from bleepstore_testing.kits.storage.reading import (
    MIB,
    cancel_after,
    new_name,
    random_bytes,
)


class OpaqueStorageKit(StorageKit):
    """The kit of a backend of opaque layout."""

    def test_layout_is_opaque(self, make_backend: StorageFactory) -> None:
        assert make_backend().capabilities.layout is Layout.OPAQUE

    def test_capability_scrub_has_its_tests(self, make_backend: StorageFactory) -> None:
        if make_backend().capabilities.scrub and not hasattr(self, "test_backend_has_the_capability_scrub"):
            pytest.skip("the scrub methods may be wrong: inherit ScrubbedStorageKit")

    def test_new_names_are_new_and_hexadecimal(self, make_backend: StorageFactory) -> None:
        backend = make_backend()
        chosen = {backend.new_name(new_name()) for _ in range(100)}
        assert len(chosen) == 100
        assert all(len(name) == 32 and not set(name) - set("0123456789abcdef") for name in chosen)

    async def test_blob_has_the_name_it_was_given(self, storage: StorageBackend) -> None:
        name = new_name()
        assert await self.put(storage, b"named", name=name) == Blob(name=name, size=5)

    async def test_blob_is_written_and_published_in_one_call(self, storage: StorageBackend) -> None:
        data = random_bytes(300_000)
        verified = []
        staged = await self.stage(storage, size=len(data))
        blob = await staged.publish_whole(data, lambda: verified.append(data))
        await staged.settle()
        assert blob.size == len(data)
        assert verified == [data]
        assert await self.read(storage, blob) == data

    async def test_whole_blob_that_is_not_what_was_declared_leaves_nothing(
        self, storage: StorageBackend
    ) -> None:
        def refuse() -> None:
            raise ValueError("another digest")

        before = set(self.traces(storage))
        staged = await self.stage(storage)
        with pytest.raises(ValueError, match="another digest"):
            await staged.publish_whole(random_bytes(300_000), refuse)
        await staged.discard()
        await self.expect_nothing(storage, staged.name, before)

    @pytest.mark.parametrize("turns", range(6))
    async def test_cancelled_whole_blob_leaves_nothing(self, storage: StorageBackend, turns: int) -> None:
        before = set(self.traces(storage))
        staged = await self.stage(storage)
        await cancel_after(turns, staged.publish_whole(random_bytes(MIB), lambda: None))
        await staged.discard()
        await self.expect_nothing(storage, staged.name, before)

    async def test_nothing_is_visible_before_publish(self, storage: StorageBackend) -> None:
        staged = await self.stage(storage)
        for size in (0, MIB, 2 * MIB):
            with pytest.raises(BlobMissing):
                await storage.open(Blob(name=staged.name, size=size))
            await staged.write(random_bytes(MIB))
        await staged.discard()

    async def test_removed_blobs_stay_missing_after_reopening(
        self, make_backend: StorageFactory, storage: StorageBackend
    ) -> None:
        """Blobs that were deleted, discarded, or cancelled at some turn of the event loop in ``publish``."""
        before = set(self.traces(storage))
        data = random_bytes(MIB)
        gone = {"deleted": await self.put(storage, data)}
        await storage.delete(gone["deleted"].name)
        for turns in (None, *range(6)):
            staged = await self.stage(storage)
            await staged.write(data)
            if turns is None:
                await staged.publish()
            else:
                await cancel_after(turns, staged.publish())
            await staged.discard()
            how = "discarded" if turns is None else f"cancelled after {turns} turns"
            gone[how] = Blob(name=staged.name, size=MIB)
        found = []
        async with self.reopened(make_backend, storage) as again:
            for how, blob in gone.items():
                with contextlib.suppress(BlobMissing):
                    await (await again.open(blob)).close()
                    found.append(how)
            assert not found, f"reappeared after reopening: {', '.join(found)}"
            await self.expect_traces(again, before)

    async def test_blob_that_never_was_is_found_missing_when_opened(self, storage: StorageBackend) -> None:
        for size in (0, 100):
            with pytest.raises(BlobMissing):
                await storage.open(Blob(name=new_name(), size=size))
        await storage.delete(new_name())

    async def expect_nothing(self, storage: StorageBackend, name: str, before: Collection[str]) -> None:
        """Fail if anything of the write ``name`` is left."""
        await super().expect_nothing(storage, name, before)
        for size in (0, MIB, 3 * MIB):
            with pytest.raises(BlobMissing):
                await storage.open(Blob(name=name, size=size))
