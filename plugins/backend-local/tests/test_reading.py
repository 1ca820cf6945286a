"""Reading: the bytes that were written, or an error; and a reader that goes leaves nothing open."""

import asyncio
import ctypes
import errno
import os
import threading
from pathlib import Path
from typing import Any

import pytest
from bleepstore.storage import BackendFailed, Blob, BlobMissing, Damaged
from bleepstore.testing.storage import MIB, open_files, random_bytes
from bleepstore_backend_local import backend
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs import reading, system_calls
from bleepstore_backend_local.blobs.format import BLOCK
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES
from tests.support.waiting import async_wait_for, wait_for

pytestmark = pytest.mark.anyio
SIZE = MIB + 2 * BLOCK + 77
"""More than one piece, and not a whole number of blocks."""
DATA = random_bytes(SIZE)
RWF_NOWAIT = 8

places = st.one_of(
    st.integers(0, SIZE),
    st.builds(int.__add__, st.sampled_from((BLOCK, MIB, MIB + BLOCK, SIZE - 10)), st.integers(-2, 2)),
)
many = settings(suppress_health_check=WITH_FIXTURES)


@pytest.fixture
async def blob(put) -> Blob:
    return await put(DATA)


@pytest.fixture
def threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """All reads are done in threads, as where the system's cache has nothing."""
    monkeypatch.setattr(reading, "read_cached", None)


@pytest.fixture
def library(monkeypatch: pytest.MonkeyPatch) -> None:
    """What is cached is read by the C library, as on Pythons that lack ``os.RWF_NOWAIT``."""
    if system_calls._preadv2 is None:
        pytest.skip("only Linux has preadv2")
    monkeypatch.setattr(reading, "read_cached", system_calls.read_by_library)


@pytest.fixture(params=["cached", "library", "threads"])
def way(request: pytest.FixtureRequest) -> None:
    """Reads on the event loop by Python and by the C library, and in threads."""
    if request.param != "cached":
        request.getfixturevalue(request.param)


@pytest.fixture
def page_cache(tmp_path: Path) -> None:
    """Linux tells a reader whether a file is cached, but not on tmpfs, where some systems keep ``/tmp``."""
    preadv2 = getattr(ctypes.CDLL(None), "preadv2", None)  # some builds of Python cannot pass the flag
    if preadv2 is None or reading.read_cached is None:
        pytest.skip("only Linux has preadv2")
    buffer = ctypes.create_string_buffer(1)
    vector = (ctypes.c_size_t * 2)(ctypes.addressof(buffer), 1)
    with (tmp_path / "probe").open("w+b", buffering=0) as file:
        file.write(b"x")
        if preadv2(file.fileno(), vector, 1, ctypes.c_long(0), RWF_NOWAIT) != 1:
            pytest.skip("the temporary folder does not support reads from the cache alone")


class Calls:
    """Which reads are asked for."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.threads: list[int] = []
        pread = os.pread
        monkeypatch.setattr(os, "pread", lambda *args: (self.threads.append(args[2]), pread(*args))[1])


async def whole(storage: LocalBackend, blob: Blob) -> bytes:
    reader = await storage.open(blob)
    data = b"".join([piece async for piece in reader])
    await reader.close()
    return data


def uncache(path: Path) -> None:
    if not hasattr(os, "posix_fadvise"):
        return  # on macOS, the backend reads all files as if they were not cached
    with path.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


async def taken(storage: LocalBackend, blob: Blob, start: int = 0, length: int | None = None) -> bytes | None:
    """What a read gives until it ends or the damage is found; ``None`` when that is at once."""
    try:
        reader = await storage.open(blob, start, length)
    except Damaged:
        return None
    found = b""
    try:
        async for piece in reader:
            found += piece
    except Damaged:
        assert len(found) < (SIZE - start if length is None else length)
    finally:
        await reader.close()
    return found


def change(path: Path, place: int, mask: int) -> None:
    with path.open("r+b") as file:
        file.seek(place)
        (byte,) = file.read(1)
        file.seek(place)
        file.write(bytes([byte ^ mask]))


@many
@given(
    place=st.one_of(places, st.integers(SIZE, SIZE + 95)),
    mask=st.integers(1, 255),
    start=places,
    length=places,
)
async def test_any_changed_byte_is_found_or_outside_of_the_span(
    way, storage, blob, place: int, mask: int, start: int, length: int
):
    """Wherever it is, in bytes or trailer, no wrong byte is ever handed out."""
    end = min(start + length, SIZE)
    path = storage.path(blob.name)
    place = min(place, path.stat().st_size - 1)
    change(path, place, mask)
    try:
        found = await taken(storage, blob, start, length)
    finally:
        change(path, place, mask)
    if start <= place < end or place >= SIZE:
        assert found is None or len(found) < end - start
    if found is not None:
        assert DATA[start:end].startswith(found)
        if not start - BLOCK < place < end + BLOCK:
            assert found == DATA[start:end]


@many
@given(size=st.one_of(places, st.integers(SIZE, SIZE + 95)))
async def test_file_of_another_length_is_found_when_opened(way, storage, blob, size: int):
    path = storage.path(blob.name)
    whole = path.read_bytes()
    size = min(size, len(whole) - 1)
    try:
        for wrong in (whole[:size], whole + whole[size:]):
            path.write_bytes(wrong)
            with pytest.raises(Damaged):
                await storage.open(blob, 0, 1)
    finally:
        path.write_bytes(whole)


async def test_empty_file_is_damage_and_not_an_empty_object(way, storage, put):
    """What a file system may leave of a file that was never synced."""
    blob = await put(b"")
    storage.path(blob.name).write_bytes(b"")
    with pytest.raises(Damaged):
        await storage.open(blob)


async def test_blob_of_another_name_is_found_though_it_is_whole(way, storage, put):
    """One with as many bytes cannot be told apart: names are the metadata's to know."""
    long = await put(b"x" * 100)
    short = await put(b"x" * 99)
    storage.path(short.name).rename(storage.path(long.name))
    with pytest.raises(Damaged):
        await storage.open(long)


async def test_another_blob_in_its_place_is_found(way, storage, put):
    one = await put(b"1" * 1000)
    other = await put(b"2" * 1000)
    first = storage.path(one.name).read_bytes()
    second = storage.path(other.name).read_bytes()
    for wrong in (first[:1000] + second[1000:], second):
        storage.path(one.name).write_bytes(wrong)
        with pytest.raises(Damaged, match=f"trailer of blob {one.name}"):
            await storage.open(one)


async def test_damage_after_the_first_piece_comes_after_the_right_bytes(way, storage, blob):
    change(storage.path(blob.name), MIB + 5, 1)
    assert await taken(storage, blob) == DATA[:MIB]


@pytest.mark.usefixtures("page_cache")
async def test_missing_blob_is_reported_without_a_thread(storage, monkeypatch):
    monkeypatch.delattr(reading.LocalReader, "open")
    with pytest.raises(BlobMissing):
        await storage.open(Blob(name="0" * 32, size=1))


@pytest.mark.usefixtures("page_cache")
async def test_cached_blob_is_read_without_a_thread(storage, blob, monkeypatch):
    calls = Calls(monkeypatch)
    assert await whole(storage, blob) == DATA
    assert calls.threads == []


@pytest.mark.usefixtures("page_cache")
async def test_uncached_blob_is_read_by_threads(storage, blob, monkeypatch):
    """The kernel may keep the pages, or read them ahead before it answers. Then the read is repeated."""
    calls = Calls(monkeypatch)

    async def starts_in_a_thread() -> bool:
        uncache(storage.path(blob.name))
        assert await whole(storage, blob) == DATA
        return 0 in calls.threads

    await async_wait_for(starts_in_a_thread, "a read in a thread")


@pytest.mark.usefixtures("page_cache")
async def test_rest_that_is_not_cached_is_read_by_threads(storage, blob, monkeypatch):
    """The file's end with the trailer is cached, and its first megabyte."""
    calls = Calls(monkeypatch)
    read_cached = reading.read_cached
    monkeypatch.setattr(
        reading, "read_cached", lambda file, room, at: 0 if MIB <= at < SIZE else read_cached(file, room, at)
    )
    assert await whole(storage, blob) == DATA
    assert calls.threads == [MIB]


@pytest.mark.usefixtures("page_cache")
@pytest.mark.parametrize(("missing", "in_threads"), [(1, 1), (reading.MAX_MISSES, 6)])
async def test_reader_returns_to_the_cache_unless_it_misses_often(
    storage, put, monkeypatch, missing, in_threads
):
    data = random_bytes(7 * MIB)
    blob = await put(data)
    calls = Calls(monkeypatch)
    read_cached = reading.read_cached

    def without_a_part(file, room, at):
        return 0 if MIB <= at < (1 + missing) * MIB else read_cached(file, room, at)

    monkeypatch.setattr(reading, "read_cached", without_a_part)
    assert await whole(storage, blob) == data
    assert calls.threads == [(1 + number) * MIB for number in range(in_threads)]


@pytest.mark.parametrize(("length", "count"), [(None, 1), (MIB, 0)])
async def test_long_read_from_the_disk_reads_further_ahead(threads, read, blob, monkeypatch, length, count):
    advice = []
    monkeypatch.setattr(os, "posix_fadvise", lambda *arguments: advice.append(arguments[3]), raising=False)
    monkeypatch.setattr(os, "POSIX_FADV_SEQUENTIAL", "sequential", raising=False)
    assert await read(blob, 0, length) == DATA[:length]
    assert advice == ["sequential"] * count


@pytest.mark.usefixtures("page_cache")
async def test_threads_open_blobs_after_a_slow_open(storage, blob, monkeypatch):
    monkeypatch.setattr(backend, "SLOW_OPEN", -1.0)
    monkeypatch.setattr(storage, "_has_read_disk", lambda: True)
    calls = Calls(monkeypatch)
    assert await whole(storage, blob) == DATA
    assert calls.threads == []
    assert await whole(storage, blob) == DATA
    assert 0 in calls.threads
    monkeypatch.setattr(storage, "_threads_until", 0.0)
    calls.threads.clear()
    assert await whole(storage, blob) == DATA
    assert calls.threads == []


@pytest.mark.usefixtures("page_cache")
async def test_opening_that_waited_for_the_processor_alone_was_not_slow(storage, blob, monkeypatch):
    monkeypatch.setattr(backend, "SLOW_OPEN", -1.0)
    monkeypatch.setattr(storage, "_has_read_disk", lambda: False)
    calls = Calls(monkeypatch)
    for _ in range(2):
        assert await whole(storage, blob) == DATA
    assert calls.threads == []


@pytest.mark.usefixtures("page_cache")
async def test_reading_the_disk_is_noticed(storage, blob):
    storage._has_read_disk()
    assert not storage._has_read_disk()
    path = storage.path(blob.name)

    def is_noticed() -> bool:
        uncache(path)  # the kernel may keep the pages
        path.read_bytes()
        return storage._has_read_disk()

    wait_for(is_noticed, "a read from the disk")


async def test_disk_that_cannot_be_read_is_a_failure(threads, storage, blob, monkeypatch):
    def fail(*_: Any) -> bytes:
        raise OSError(errno.EIO, "Input/output error")

    before = open_files()
    monkeypatch.setattr(os, "pread", fail)
    with pytest.raises(BackendFailed, match="Input/output error"):
        await storage.open(blob)
    assert open_files() <= before


async def test_reader_outlives_the_removal_of_its_blob(way, storage, blob):
    reader = await storage.open(blob)
    await storage.delete(blob.name)
    assert b"".join([piece async for piece in reader]) == DATA
    await reader.close()


async def test_second_close_does_not_close_what_has_its_number_now(storage, blob, tmp_path):
    reader = await storage.open(blob)
    await reader.close()
    with (tmp_path / "another").open("wb") as another:
        await reader.close()
        os.fstat(another.fileno())


async def test_reading_on_after_close_is_no_silent_end(threads, storage, put):
    reader = await storage.open(await put(random_bytes(3 * MIB)))
    pieces = aiter(reader)
    await anext(pieces)
    await reader.close()
    with pytest.raises(BackendFailed):
        [piece async for piece in pieces]


class Held:
    """Holds reads in their threads, and notes which descriptors they use."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.opened = threading.Event()
        self.files: list[int] = []
        read = os.pread

        def held(file: int, size: int, at: int) -> bytes:
            self.files.append(file)
            assert self.opened.wait(30)
            return read(file, size, at)

        monkeypatch.setattr(os, "pread", held)

    async def wait(self) -> None:
        while not self.files:
            await asyncio.sleep(0)


async def test_close_waits_for_the_read_under_way(threads, storage, blob, monkeypatch):
    before = open_files()
    reader = await storage.open(blob)
    held = Held(monkeypatch)
    pieces = aiter(reader)
    await anext(pieces)
    await held.wait()
    closing = asyncio.create_task(reader.close())
    for _ in range(10):
        await asyncio.sleep(0)
    assert not closing.done()
    os.fstat(held.files[0])  # still open under the read
    held.opened.set()
    await closing
    assert open_files() <= before


async def test_close_that_is_cancelled_closes_when_the_read_is_over(threads, storage, blob, monkeypatch):
    before = open_files()
    reader = await storage.open(blob)
    held = Held(monkeypatch)
    pieces = aiter(reader)
    await anext(pieces)
    await held.wait()
    closing = asyncio.create_task(reader.close())
    await asyncio.sleep(0)
    closing.cancel()
    await asyncio.wait((closing,))
    assert closing.cancelled()
    held.opened.set()
    await reader.close()
    assert open_files() <= before


async def test_cancelled_read_leaves_its_file_open_until_it_is_over(threads, storage, blob, monkeypatch):
    before = open_files()
    reader = await storage.open(blob)
    pieces = aiter(reader)
    await anext(pieces)
    held = Held(monkeypatch)
    reading = asyncio.create_task(anext(pieces, b""))
    await asyncio.sleep(0)
    reading.cancel()
    await asyncio.wait((reading,))
    held.opened.set()
    await reader.close()
    assert open_files() <= before


async def test_open_that_is_cancelled_closes_what_it_opens(threads, storage, blob, monkeypatch):
    before = open_files()
    held = Held(monkeypatch)
    opening = asyncio.create_task(storage.open(blob))
    await held.wait()
    opening.cancel()
    await asyncio.wait((opening,))
    assert opening.cancelled()
    held.opened.set()
    async with asyncio.timeout(60):
        while open_files() > before:
            await asyncio.sleep(0)


@pytest.mark.parametrize("cached_pieces", [1, 2, 3])
async def test_blob_that_leaves_the_cache_during_a_read_is_read_completely(
    put, read, monkeypatch, cached_pieces
):
    data = os.urandom(3 * reading.PIECE + 5)
    start = 70_000
    blob = await put(data)

    def read_cached(file, room, at):
        is_cached = at == len(data) or at < cached_pieces * reading.CACHED_PIECE
        return os.preadv(file, (room,), at) if is_cached else 0

    monkeypatch.setattr(reading, "read_cached", read_cached)
    assert await read(blob, start) == data[start:]


async def test_rest_of_less_than_a_block_is_part_of_the_last_piece(way, storage, put):
    data = DATA[: MIB + 256]
    reader = await storage.open(await put(data))
    pieces = [piece async for piece in reader]
    await reader.close()

    assert b"".join(pieces) == data
    assert len(pieces[-1]) > BLOCK
