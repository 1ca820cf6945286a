"""Tests of ``claim``: a new store takes over the objects of a store whose metadata is lost."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import pytest
from bleepstore.storage import Blob, StoreMismatch, Unsupported
from bleepstore.storage.native import NativeBackend

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit
from bleepstore_testing.kits.storage import STORE, StorageFactory

HEIR = "fedcba9876543210fedcba9876543210"


class ClaimTests(CloudKit):
    """Tests that ``claim`` changes the store that owns the objects, and not the objects."""

    async def heir(self, make_backend: StorageFactory, *, claims: int = 1) -> NativeBackend | None:
        """Claim the objects for a new store and start it. ``None`` if the backend does not support this."""
        heir = make_backend()
        assert isinstance(heir, NativeBackend)
        if not self.claims:
            with pytest.raises(Unsupported):
                await heir.claim(HEIR)
            return None
        for _ in range(claims):
            await heir.claim(HEIR)
        await heir.start(HEIR, fresh=True)
        return heir

    async def left(self, native: NativeBackend) -> Blob:
        """Write an object, then stop the old store."""
        blob = await self.put_target(native, self.target(metadata={"a": "b"}), b"left")
        await native.stop()
        return blob

    @pytest.mark.parametrize("claims", [1, 2])
    async def test_claimed_objects_are_as_they_were(
        self, make_backend: StorageFactory, native: NativeBackend, claims: int
    ) -> None:
        """The objects stay even if the server stopped between the first claim and the start."""
        blob = await self.left(native)
        if (heir := await self.heir(make_backend, claims=claims)) is None:
            return
        assert [found.token async for found in heir.objects(BUCKET)] == [blob.token]
        found = await self.held(heir, blob.name)
        assert found.metadata == {"a": "b"}
        assert await self.read(heir, blob) == b"left"
        await heir.stop()

    async def test_store_before_is_refused_and_the_heir_stays(
        self, make_backend: StorageFactory, native: NativeBackend
    ) -> None:
        await self.left(native)
        if (heir := await self.heir(make_backend)) is None:
            return
        await heir.stop()
        for fresh in (False, True):
            before = make_backend()
            with pytest.raises(StoreMismatch):
                await before.start(STORE, fresh=fresh)
            await before.stop()
        again = make_backend()
        await again.start(HEIR, fresh=False)
        await again.stop()

    async def test_claim_where_no_store_was_is_a_first_start(self, make_backend: StorageFactory) -> None:
        if (heir := await self.heir(make_backend)) is None:
            return
        assert [bucket async for bucket in heir.buckets()] == []
        await heir.stop()
