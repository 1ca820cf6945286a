"""Readers of a backend whose SDK blocks."""

import asyncio
import gc
import threading

import pytest
from bleepstore.storage import BackendFailed, Blob
from bleepstore.storage.reading import FIRST, PIECE, RANGE, TOGETHER, RangeReader
from bleepstore.storage.threads import Calls

from core.tests.storage.blocking_service import Refusal, faults

pytestmark = pytest.mark.anyio

SIZE = FIRST + 2 * RANGE + 5


class Reader(RangeReader):
    def __init__(self, calls: Calls, start: int = 0, length: int | None = None, size: int = SIZE) -> None:
        super().__init__(calls, Blob(name="bucket/key", size=size, token="t"), start, length)
        self.fetched: list[tuple[int, int]] = []
        self.begun = threading.Semaphore(0)
        self.free = threading.Semaphore(1000)
        self.failing_fetch: int | None = None
        """The number of the fetch that fails, counted from 1."""

    def fetch_blocking(self, start: int, want: int) -> bytes:
        self.fetched.append((start, want))
        self.begun.release()
        assert self.free.acquire(timeout=30)
        if len(self.fetched) == self.failing_fetch:
            raise Refusal("no")
        if want >= 100:
            return bytes(want)
        return bytes(offset % 256 for offset in range(start, start + want))


@pytest.fixture
async def calls():
    calls = Calls("test", 2, faults)
    yield calls
    await calls.stop()


async def test_span_is_read_in_ranges_the_first_of_them_small(calls):
    reader = await Reader(calls).begin()
    pieces = [piece async for piece in reader]
    assert sum(map(len, pieces)) == SIZE
    assert max(map(len, pieces)) == PIECE
    assert reader.fetched == [
        (0, FIRST),
        (FIRST, RANGE),
        (FIRST + RANGE, RANGE),
        (FIRST + 2 * RANGE, 5),
    ]
    await reader.close()


@pytest.mark.parametrize(
    ("start", "length", "fetched", "data"),
    [
        pytest.param(2, 3, (2, 3), b"\2\3\4", id="middle"),
        pytest.param(8, None, (8, 2), b"\x08\x09", id="to the end"),
        pytest.param(8, 50, (8, 2), b"\x08\x09", id="ends after the end"),
        pytest.param(10, None, (10, 0), b"", id="starts at the end"),
        pytest.param(50, 1, (50, 0), b"", id="starts after the end"),
        pytest.param(3, 0, (3, 0), b"", id="no length"),
    ],
)
async def test_span_is_cut_to_the_blob_and_fetched_even_if_empty(calls, start, length, fetched, data):
    reader = await Reader(calls, start, length, size=10).begin()
    pieces = [piece async for piece in reader]
    assert b"".join(pieces) == data
    assert reader.fetched == [fetched]


async def test_unreadable_blob_fails_when_opened(calls):
    reader = Reader(calls)
    reader.failing_fetch = 1
    with pytest.raises(BackendFailed):
        await reader.begin()


async def test_fault_in_the_middle_is_raised_after_the_bytes_before(calls):
    reader = Reader(calls)
    reader.failing_fetch = 2
    pieces = aiter(await reader.begin())
    first_piece = await anext(pieces)
    assert len(first_piece) == FIRST
    with pytest.raises(BackendFailed):
        await anext(pieces)
    await reader.close()


async def test_one_range_is_prefetched(calls):
    reader = await Reader(calls).begin()
    pieces = aiter(reader)
    await anext(pieces)
    for _ in range(2):
        assert await asyncio.to_thread(reader.begun.acquire, timeout=30)
    assert len(reader.fetched) == 2
    await reader.close()


async def test_concurrent_readers_share_the_memory_limit(calls):
    """Slow clients keep the ranges in memory that were fetched for them."""
    readers = [await Reader(calls).begin() for _ in range(100)]
    for reader in readers:
        await anext(aiter(reader))
    held = sum(want for reader in readers for _, want in reader.fetched)
    assert held < 2 * TOGETHER

    for reader in readers:
        await reader.close()
    alone = await Reader(calls).begin()
    sizes = [len(piece) async for piece in alone]
    assert sum(sizes) == SIZE
    assert (FIRST, RANGE) in alone.fetched


@pytest.mark.parametrize("failing_fetch", [None, 2])
async def test_close_does_not_wait_for_a_running_fetch(calls, failing_fetch):
    reader = Reader(calls)
    reader.failing_fetch = failing_fetch
    await reader.begin()
    reader.free = threading.Semaphore(0)
    pieces = aiter(reader)
    await anext(pieces)
    await reader.close()
    await reader.close()
    reader.free.release()
    await calls.stop()
    assert len(reader.fetched) == 2


async def test_cancelled_open_lets_its_fetch_end_without_an_unhandled_error(calls):
    unhandled = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: unhandled.append(context))
    reader = Reader(calls)
    reader.failing_fetch = 1
    reader.free = threading.Semaphore(0)
    beginning = asyncio.create_task(reader.begin())
    assert await asyncio.to_thread(reader.begun.acquire, timeout=30)
    running = reader._running

    beginning.cancel()
    await asyncio.wait((beginning,))
    assert beginning.cancelled()
    assert not running.done()

    reader.free.release()
    await asyncio.wait((running,))
    del reader, running, beginning
    gc.collect()
    assert unhandled == []
