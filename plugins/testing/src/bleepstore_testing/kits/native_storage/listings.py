"""Tests of listings, which can be continued after any object."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import pytest
from bleepstore.storage import Blob
from bleepstore.storage.native import RESERVED, NativeBackend

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit, is_folder_of

KEYS = ("a", "a/b", "a-b", "a/b/c", "b", "b/", "é", "z/1", "z/2", "z/3", "\uffee", "\N{GRINNING FACE}")
"""Keys whose order differs if a service compares bytes, UTF-16 code units or folders."""


class ListingTests(CloudKit):
    """A listing has every object of a bucket once, and nothing else."""

    @pytest.fixture
    async def stored(self, native: NativeBackend) -> dict[str, Blob]:
        """Objects of a bucket. There are also other buckets with similar names."""
        for bucket in ("kit-two", "ki", "kit2"):
            await self.put_target(native, self.target("a", bucket=bucket), b"other")
        keys = [key for key in KEYS if self.nests_keys or not is_folder_of(key, KEYS)]
        return {
            key: await self.put_target(native, self.target(key), key.encode() * n)
            for n, key in enumerate(keys)
        }

    async def listed(self, native: NativeBackend, **arguments: str) -> list[str]:
        """Keys in the order of the listing."""
        return [found.key async for found in native.objects(BUCKET, **arguments)]

    async def test_objects_are_told_with_size_and_token(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        found = {one.key: one async for one in native.objects(BUCKET)}
        assert set(found) == set(stored)
        for key, blob in stored.items():
            one = found[key]
            assert one.name == blob.name
            assert one.bucket == BUCKET
            assert one.size == blob.size
            assert one.token == blob.token
            whole = await self.held(native, blob.name)
            assert whole.token == one.token
            assert one.fingerprint in ("", whole.fingerprint)  # listings may lack it

    async def test_every_object_is_told_once_in_a_stable_order(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        first = await self.listed(native)
        assert sorted(first) == sorted(stored)
        assert await self.listed(native) == first

    async def test_listing_goes_on_after_any_object(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        order = await self.listed(native)
        for n, key in enumerate(order, 1):
            assert await self.listed(native, after=stored[key].name) == order[n:]

    async def test_listing_goes_on_after_an_object_that_is_gone(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        order = await self.listed(native)
        gone = stored[order[4]]
        await native.delete(gone.name, token=gone.token)
        assert await self.listed(native, after=gone.name) == order[5:]

    async def test_prefix_is_of_the_key(self, native: NativeBackend, stored: dict[str, Blob]) -> None:
        everything = await self.listed(native)
        for prefix in ("a", "a/", "a/b", "b/", "z/", "é", "none", "/"):
            order = [key for key in everything if key.startswith(prefix)]
            assert await self.listed(native, prefix=prefix) == order, prefix
            for n, key in enumerate(order, 1):
                found = await self.listed(native, prefix=prefix, after=stored[key].name)
                assert found == order[n:], (prefix, key)

    async def test_buckets_are_told_once_without_bookkeeping(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        found = [bucket async for bucket in native.buckets()]
        assert sorted(found) == sorted([BUCKET, "kit-two", "ki", "kit2"])
        assert RESERVED not in found

    async def test_bucket_without_objects_is_empty(
        self, native: NativeBackend, stored: dict[str, Blob]
    ) -> None:
        assert [found async for found in native.objects("nobody")] == []

    async def test_deleted_objects_are_not_told(self, native: NativeBackend, stored: dict[str, Blob]) -> None:
        for blob in stored.values():
            await native.delete(blob.name, token=blob.token)
        assert await self.listed(native) == []
