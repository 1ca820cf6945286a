"""What the kit of storage backends says of one that breaks its promises: what is wrong, and where."""

from typing import Any

import pytest
from bleepstore.storage import Blob, BlobReader, Capabilities, Damaged, Layout, StagedBlob, StorageBackend
from bleepstore.testing.memory import Memory, MemoryBackend
from bleepstore.testing.storage import MIB, SIZE, STORE, OpaqueStorageKit, random_bytes

pytestmark = pytest.mark.anyio


class Kit(OpaqueStorageKit):
    """The kit, whose tests are called here one at a time."""

    __test__ = False
    capabilities = Capabilities(layout=Layout.OPAQUE, inline=True)

    def damage(self, storage: StorageBackend, blob: Blob) -> bool:
        assert isinstance(storage, MemoryBackend)
        data = bytearray(storage.memory.blobs[blob.name])
        data[-1] ^= 1
        storage.memory.blobs[blob.name] = bytes(data)
        return True


SPAN: Any = Kit.test_span_is_what_a_slice_is.hypothesis.inner_test  # type: ignore[attr-defined]
"""The test of one example. Taken before any test runs: anyio's plugin puts another in its place then."""


async def started(kind: type[MemoryBackend] = MemoryBackend) -> MemoryBackend:
    backend = kind()
    await backend.start(STORE, fresh=True)
    return backend


class OneByteMore(MemoryBackend):
    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        return await super().open(blob, start, None if length is None else length + 1)


class AnotherByte(MemoryBackend):
    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        Kit().damage(self, blob)
        return await super().open(blob, start, length)


@pytest.mark.parametrize(
    ("kind", "length", "said"),
    [
        (OneByteMore, 7, "read 8 bytes instead of 7"),
        (AnotherByte, None, f"byte {MIB - 6} of {MIB - 5} is wrong"),
    ],
)
async def test_a_wrong_span_is_named_and_not_printed(kind, length, said):
    storage = await started(kind)
    data = random_bytes(MIB)
    blob = await Kit().put(storage, data)
    with pytest.raises(AssertionError) as caught:
        await SPAN(Kit(), storage, (blob, data), 5, length)
    assert str(caught.value) == f"open(blob, 5, {length}) of {MIB} bytes: {said}"


async def test_hypothesis_prints_no_megabytes():
    large: Any = Kit.large
    _, data = await large.__wrapped__(Kit(), await started())
    assert len(data) == SIZE
    assert repr(data) == f"<{SIZE} bytes>"


async def test_blobs_that_come_back_are_found():
    storage = await started()
    kept = storage.memory.blobs.copy()

    def restored() -> MemoryBackend:
        """A backend from a copy that the deletions did not reach."""
        kept.update({name: bytes(MIB) for name in deleted})
        return MemoryBackend(Memory(store_id=STORE, blobs=kept))

    deleted: list[str] = []

    class Noting(Kit):
        async def stage(self, storage: StorageBackend, **how: Any) -> StagedBlob:
            staged = await super().stage(storage, **how)
            deleted.append(staged.name)
            return staged

    with pytest.raises(AssertionError, match="reappeared after reopening: deleted, discarded, cancelled"):
        await Noting().test_removed_blobs_stay_missing_after_reopening(restored, storage)


async def test_a_backend_that_reads_damaged_bytes_is_found():
    storage = await started()
    large = await Kit().put(storage, b"whole"), b"whole"
    with pytest.raises(pytest.fail.Exception, match="DID NOT RAISE"):
        await Kit().test_damaged_blob_is_not_read(storage, large)


class ChecksAtTheEnd(MemoryBackend):
    """Yields the damaged bytes, and raises afterwards."""

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        reader = await super().open(blob, start, length)

        class Late(BlobReader):
            async def __aiter__(self):
                async for piece in reader:
                    yield piece
                raise Damaged(blob.name)

            async def close(self) -> None:
                await reader.close()

        return Late()


@pytest.mark.parametrize(
    ("checks_ranges", "outcome", "said"),
    [
        (True, AssertionError, f"byte {SIZE - 1} of {SIZE} is wrong"),
        (False, pytest.skip.Exception, "ranges may"),
    ],
)
async def test_backend_that_finds_damage_too_late_does_not_pass_silently(checks_ranges, outcome, said):
    kit = Kit()
    storage = await started(ChecksAtTheEnd)
    data = random_bytes(SIZE)
    kit.checks_ranges = checks_ranges
    with pytest.raises(outcome, match=said):
        await kit.test_damaged_byte_is_not_yielded(storage, (await kit.put(storage, data), data))


async def test_kit_without_overrides_skips_what_it_cannot_test():
    kit = OpaqueStorageKit()
    storage = await started()
    with pytest.raises(pytest.skip.Exception, match="override damage"):
        await kit.test_damaged_blob_is_not_read(storage, (await kit.put(storage, b"whole"), b"whole"))
    with pytest.raises(pytest.skip.Exception, match="override traces"):
        await kit.test_leftovers_can_be_seen(storage)
    with pytest.raises(pytest.skip.Exception, match="inherit ScrubbedStorageKit"):
        kit.test_capability_scrub_has_its_tests(MemoryBackend)


def test_backend_without_check_is_listed_and_does_not_fail():
    class WithoutCheck(MemoryBackend):
        check = StorageBackend.check

    with pytest.raises(pytest.skip.Exception, match=r"implement check\(\)"):
        Kit().test_backend_has_a_health_check(WithoutCheck)
