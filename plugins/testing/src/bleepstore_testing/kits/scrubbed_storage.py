"""The code of ``bleepstore.testing.scrubbed_storage``, which describes its use."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import asyncio

import pytest
from bleepstore.storage import ENDINGS, Aside, BlobMissing, StorageBackend

from bleepstore_testing.kits.storage import OpaqueStorageKit, StorageFactory, new_name


class ScrubbedStorageKit(OpaqueStorageKit):
    """The kit for backends with the capability ``scrub``: they can list their blobs and move them away."""

    def test_backend_has_the_capability_scrub(self, make_backend: StorageFactory) -> None:
        assert make_backend().capabilities.scrub

    async def test_everything_stored_is_named_by_slices(self, storage: StorageBackend) -> None:
        put = {(await self.put(storage, b"x")).name for _ in range(30)}
        gone = sorted(put)[0]
        await storage.delete(gone)
        assert sorted(await storage.names(ENDINGS)) == sorted(put - {gone})
        slices = (range(0x20), range(0x20, 0x21), range(0x21, 0xFF), range(0xFF, 0x100))
        found = [name for slice in slices for name in await storage.names(slice)]
        assert sorted(found) == sorted(put - {gone})
        assert all(0x21 <= int(name[-2:], 16) < 0xFF for name in await storage.names(slices[2]))

    async def test_write_is_in_flight_until_it_is_settled_or_discarded(self, storage: StorageBackend) -> None:
        settled = await self.stage(storage)
        discarded = await self.stage(storage)
        for staged in (settled, discarded):
            await staged.write(b"x")
            await staged.publish()
            assert staged.name in await storage.in_flight()
            assert staged.name in await storage.names(ENDINGS)
        await settled.settle()
        await discarded.discard()
        # The backend may forget a settled write later, in the background.
        async with asyncio.timeout(60):
            while settled.name in await storage.in_flight():  # noqa: ASYNC110
                await asyncio.sleep(0.001)
        assert discarded.name not in await storage.in_flight()
        assert list(await storage.names(ENDINGS)) == [settled.name]

    async def test_writes_of_dead_processes_stay_in_flight_until_they_are_resolved(
        self, make_backend: StorageFactory, storage: StorageBackend
    ) -> None:
        staged = await self.stage(storage)
        await staged.write(b"cut off")
        await staged.publish()
        async with self.reopened(make_backend, storage) as again:
            assert set(await again.abandoned()) <= set(await again.in_flight())

    @pytest.mark.parametrize("where", Aside)
    async def test_blob_that_was_set_aside_is_missing_and_kept(
        self, make_backend: StorageFactory, storage: StorageBackend, where: Aside
    ) -> None:
        """The blob stays after a restart, and after another blob with the same name was set aside."""
        name = new_name()
        other = await self.put(storage, b"other")
        places = []
        for data in (b"first", b"second"):
            blob = await self.put(storage, data, name=name)
            places.append(await storage.set_aside(name, where))
            with pytest.raises(BlobMissing):
                await storage.open(blob)
        assert len(set(places)) == 2
        assert all(place is not None and name in place for place in places)
        assert await storage.set_aside(name, where) is None
        assert list(await storage.names(ENDINGS)) == [other.name]
        await storage.delete(name)
        async with self.reopened(make_backend, storage) as again:
            assert list(await again.names(ENDINGS)) == [other.name]
            assert await self.read(again, other) == b"other"
