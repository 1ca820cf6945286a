"""Tests of preconditions: ``publish``, ``delete`` and reads with a token."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Any

import pytest
from bleepstore.storage import Blob, BlobMissing, Layout, StorageBackend, StorageFault, TokenMismatch
from bleepstore.storage.native import NativeBackend

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit
from bleepstore_testing.kits.storage import MIB, StorageFactory, new_name, random_bytes


class PublishingTests(CloudKit):
    """Objects are changed and read only if they have the expected token."""

    def test_layout_is_native(self, make_backend: StorageFactory) -> None:
        assert make_backend().capabilities.layout is Layout.NATIVE

    async def test_write_without_a_target_is_a_fault(self, storage: StorageBackend) -> None:
        with pytest.raises(StorageFault):
            await storage.stage(new_name())

    async def test_publishing_names_the_object_and_gives_a_token(self, storage: StorageBackend) -> None:
        blobs = [await self.put(storage, b"the same", key="a key") for _ in range(3)]
        assert {blob.name for blob in blobs} == {blobs[0].name}
        assert None not in {blob.token for blob in blobs}

    async def test_old_object_is_whole_until_the_new_one_is_published(self, storage: StorageBackend) -> None:
        old = await self.put(storage, b"old", key="a key")
        staged = await self.stage(storage, key="a key")
        await staged.write(random_bytes(MIB))
        assert await self.read(storage, old) == b"old"
        await staged.discard()
        assert await self.read(storage, old) == b"old"

    async def test_read_of_a_replaced_state_is_refused(self, storage: StorageBackend) -> None:
        old = await self.put(storage, b"old", key="a key")
        new = await self.put(storage, b"new", key="a key")
        with pytest.raises(TokenMismatch):
            await storage.open(old)
        assert await self.read(storage, new) == b"new"

    @pytest.mark.parametrize("expect", ["", "a token of nobody"])
    async def test_publishing_over_another_state_is_refused_and_changes_nothing(
        self, storage: StorageBackend, expect: str
    ) -> None:
        old = await self.put(storage, b"old", key="a key")
        staged = await self.stage(storage, key="a key")
        await staged.write(b"new")
        with pytest.raises(TokenMismatch):
            await self.publish(staged, expect=expect)
        await staged.discard()
        assert await self.read(storage, old) == b"old"

    async def test_publishing_where_something_was_expected_is_refused(self, storage: StorageBackend) -> None:
        before = set(self.traces(storage))
        old = await self.put(storage, b"old", key="a key")
        await storage.delete(old.name, token=old.token)
        staged = await self.stage(storage, key="a key")
        await staged.write(b"new")
        with pytest.raises(TokenMismatch):
            await self.publish(staged, expect=old.token)
        await staged.discard()
        assert set(self.traces(storage)) == before

    async def test_publishing_at_the_expected_state_succeeds(self, storage: StorageBackend) -> None:
        expect: str | None = ""
        for n in range(3):
            staged = await self.stage(storage, key="a key")
            await staged.write(bytes([n]))
            blob = await self.publish(staged, expect=expect)
            await staged.settle()
            assert await self.read(storage, blob) == bytes([n])
            expect = blob.token

    async def test_publishing_is_asked_again_after_it_was_refused(self, storage: StorageBackend) -> None:
        staged = await self.stage(storage, key="a key")
        await staged.write(b"new")
        old = await self.put(storage, b"old", key="a key")
        with pytest.raises(TokenMismatch):
            await self.publish(staged, expect="")
        blob = await staged.publish(expect=old.token)
        await staged.settle()
        assert await self.read(storage, blob) == b"new"

    async def expect_cut_off(
        self, storage: StorageBackend, name: str, before: Collection[str], data: bytes
    ) -> None:
        """Check what an interrupted write has left.

        Only the whole object may be left: ``discard`` must not delete what the core may need.
        """
        assert isinstance(storage, NativeBackend)
        place = storage.name_of(BUCKET, f"blobs/{name}")
        found = await storage.stat(place)
        if found is not None:
            blob = Blob(name=place, size=found.size, token=found.token)
            assert await self.read(storage, blob) == data
            await storage.delete(place, token=found.token)
        await self.expect_nothing(storage, name, before)

    async def test_one_of_two_publishing_on_the_same_state_wins(self, storage: StorageBackend) -> None:
        staged = [await self.stage(storage, key="a key") for _ in range(2)]
        for n, one in enumerate(staged):
            await one.write(bytes([n]))
        results: list[Any] = await asyncio.gather(
            *(self.publish(one, expect="") for one in staged), return_exceptions=True
        )
        (won,) = [n for n, result in enumerate(results) if isinstance(result, Blob)]
        (lost,) = [n for n, result in enumerate(results) if isinstance(result, TokenMismatch)]
        await staged[lost].discard()
        assert await self.read(storage, results[won]) == bytes([won])

    async def test_discarding_leaves_what_another_has_published_since(self, storage: StorageBackend) -> None:
        staged = await self.stage(storage, key="a key")
        await staged.write(b"old")
        await self.publish(staged)
        new = await self.put(storage, b"new", key="a key")
        await staged.discard()
        assert await self.read(storage, new) == b"new"

    async def test_deleting_another_state_is_refused(self, storage: StorageBackend) -> None:
        old = await self.put(storage, b"old", key="a key")
        new = await self.put(storage, b"new", key="a key")
        with pytest.raises(TokenMismatch):
            await storage.delete(old.name, token=old.token)
        assert await self.read(storage, new) == b"new"

    async def test_deleting_without_a_token_is_refused(self, storage: StorageBackend) -> None:
        blob = await self.put(storage, b"kept", key="a key")
        with pytest.raises(TokenMismatch):
            await storage.delete(blob.name)
        assert await self.read(storage, blob) == b"kept"

    @pytest.mark.parametrize("removed", [False, True])
    async def test_read_under_way_never_goes_on_with_another_state(
        self, storage: StorageBackend, *, removed: bool
    ) -> None:
        data = random_bytes(12 * MIB)
        old = await self.put(storage, data, key="a key")
        reader = await storage.open(old)
        pieces = aiter(reader)
        read = await anext(pieces)
        if removed:
            await storage.delete(old.name, token=old.token)
        else:
            await self.put(storage, random_bytes(12 * MIB, 1), key="a key")
        try:
            async for piece in pieces:
                read += piece
        except (TokenMismatch, BlobMissing):
            assert data.startswith(read)
        else:
            assert read == data
        finally:
            await reader.close()
