"""Tests of reads for the kits of all storage backends, and the data of test blobs."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import random
from bisect import bisect_left
from collections.abc import Coroutine
from pathlib import Path
from typing import Any, TypeVar

from bleepstore.storage import Blob, Damaged, StorageBackend
from hypothesis import HealthCheck, example, given
from hypothesis import settings as examples
from hypothesis import strategies as st

T = TypeVar("T")
KIB = 1024
MIB = 1024 * KIB
MOST_AT_ONCE = MIB + 64 * KIB
"""Maximum size in bytes of a piece that a reader yields."""
SIZE = 2 * MIB + 12_345
"""Size of the blob whose spans are read. It is not a multiple of any usual block size."""

edges = st.builds(int.__add__, st.sampled_from((64 * KIB, MIB, 2 * MIB, SIZE)), st.integers(-2, 2))
"""Offsets at and next to the ends of buffers, of blocks and of the blob."""
_places = st.one_of(st.integers(0, SIZE + 10), edges, st.integers(0, 3))
_lengths = st.one_of(st.none(), _places)
patient = examples(
    deadline=None,
    max_examples=60,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)


_numbers = itertools.count(1)


def new_name() -> str:
    """A new name for a blob, as the core chooses them."""
    return f"{next(_numbers):012x}{random.randbytes(10).hex()}"  # noqa: S311


@functools.lru_cache(maxsize=16)  # many tests need the same large ones
def random_bytes(size: int, seed: int = 0) -> bytes:
    """Return ``size`` random bytes, always the same for a seed."""
    return random.Random(seed).randbytes(size)  # noqa: S311 - no secret


class Content(bytes):
    """Bytes that pytest does not print if a test fails."""

    def __repr__(self) -> str:
        return f"<{len(self)} bytes>"


def difference(found: bytes, wanted: bytes) -> str:
    """Describe the difference; ``""`` if both are equal."""
    if len(found) != len(wanted):
        return f"read {len(found)} bytes instead of {len(wanted)}"
    if found == wanted:
        return ""
    first = bisect_left(range(len(found)), True, key=lambda n: found[: n + 1] != wanted[: n + 1])
    return f"byte {first} of {len(found)} is wrong"


def open_files() -> int:
    """Number of open file descriptors of this process; 0 if the system does not tell."""
    folder = Path("/dev/fd")
    return len(list(folder.iterdir())) if folder.is_dir() else 0


async def read(storage: StorageBackend, blob: Blob, start: int = 0, length: int | None = None) -> bytes:
    """The bytes of a span."""
    reader = await storage.open(blob, start, length)
    try:
        return b"".join([piece async for piece in reader])
    finally:
        await reader.close()


async def read_until_damage(storage: StorageBackend, blob: Blob, start: int, length: int) -> bytes:
    """The bytes of a span that the reader yields before it ends or raises Damaged."""
    pieces = []
    with contextlib.suppress(Damaged):
        reader = await storage.open(blob, start, length)
        try:
            async for piece in reader:
                pieces.append(bytes(piece))
        finally:
            await reader.close()
    return b"".join(pieces)


def damage_file(path: Path) -> bool:
    """Change the byte in the middle of a file, and return ``True``: for ``StorageKit.damage``."""
    with path.open("r+b") as file:
        middle = file.seek(path.stat().st_size // 2)
        (byte,) = file.read(1)
        file.seek(middle)
        file.write(bytes([byte ^ 1]))
    return True


async def cancel_after(turns: int, call: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Cancel a call after this number of turns of the event loop. Returns its task, which has ended."""
    task = asyncio.create_task(call)
    for _ in range(turns):
        await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait((task,))
    return task


class ReadingTests:
    """Tests of reads. The fixture ``large`` of ``StorageKit`` is a published blob and its bytes."""

    async def connect(self, storage: StorageBackend) -> None:
        """Open all connections that the backend reuses. Then the kit counts the open files."""

    @patient
    @given(start=_places, length=_lengths)
    @example(start=0, length=None)
    @example(start=0, length=0)
    @example(start=SIZE - 1, length=1)
    @example(start=SIZE, length=None)
    @example(start=SIZE + 1, length=1)
    async def test_span_is_what_a_slice_is(
        self, storage: StorageBackend, large: tuple[Blob, bytes], start: int, length: int | None
    ) -> None:
        blob, data = large
        end = None if length is None else start + length
        wrong = difference(await read(storage, blob, start, length), data[start:end])
        if wrong:
            raise AssertionError(f"open(blob, {start}, {length}) of {len(data)} bytes: {wrong}")

    async def test_pieces_are_bounded(self, storage: StorageBackend, large: tuple[Blob, bytes]) -> None:
        reader = await storage.open(large[0])
        sizes = [len(piece) async for piece in reader]
        await reader.close()
        assert max(sizes) <= MOST_AT_ONCE
        assert min(sizes) > 0

    async def test_many_read_one_blob_at_once(
        self, storage: StorageBackend, large: tuple[Blob, bytes]
    ) -> None:
        blob, data = large
        spans = [(n * 50_021, 300_000) for n in range(32)]
        found = await asyncio.gather(*(read(storage, blob, start, length) for start, length in spans))
        assert found == [data[start : start + length] for start, length in spans]

    async def test_closing_is_idempotent_after_any_part_of_a_read(
        self, storage: StorageBackend, large: tuple[Blob, bytes]
    ) -> None:
        for taken in range(4):
            reader = await storage.open(large[0])
            pieces = aiter(reader)
            for _ in range(taken):
                await anext(pieces, b"")
            await asyncio.gather(reader.close(), reader.close())
            await reader.close()

    async def test_reads_that_are_cut_off_hold_nothing(
        self, storage: StorageBackend, large: tuple[Blob, bytes]
    ) -> None:

        await self.connect(storage)
        await cancel_after(3, read(storage, large[0]))
        before = open_files()
        for n in range(100):
            await cancel_after(n % 12, read(storage, large[0]))
        # If ``open`` was cancelled, the backend closes the reader a little later.
        async with asyncio.timeout(60):
            while open_files() > before:  # noqa: ASYNC110 - there is no event to wait for
                await asyncio.sleep(0.001)
