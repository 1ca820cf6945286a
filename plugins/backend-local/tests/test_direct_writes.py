"""Large blobs are written past the page cache, and their files equal those of other writes."""

import asyncio
import errno
import fcntl
import logging
import os
import secrets
import weakref

import pytest
from bleepstore.plugin import Context
from bleepstore.settings import MetadataSettings, Settings
from bleepstore.storage import BackendFailed, OutOfSpace
from bleepstore.testing.storage import MIB, random_bytes
from bleepstore_backend_local.blobs import direct_writes, mount_table, write_buffers
from bleepstore_backend_local.blobs.direct_writes import MIN_PIECE, PAGE
from bleepstore_backend_local.blobs.format import BlockSums
from bleepstore_backend_local.plugin import LocalSettings, build
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
DATA = random_bytes(3 * MIB + 77)
PIECES = [DATA[start : start + MIB + 5] for start in range(0, len(DATA), MIB + 5)]
WHOLE_PAGES = len(DATA) // PAGE * PAGE


class Writes:
    """Counts the bytes of direct writes, which still reach the file system."""

    def __init__(self, monkeypatch):
        self.direct = self.calls = 0
        self.fault = lambda view: view
        """Gets the bytes of each direct write. It returns those to write, or raises an error."""
        self._write = os.write
        monkeypatch.setattr(os, "write", self.write)

    def write(self, file, data):
        if not fcntl.fcntl(file, fcntl.F_GETFL) & direct_writes.O_DIRECT:
            return self._write(file, data)
        self.calls += 1
        written = self._write(file, self.fault(data))
        self.direct += written
        return written

    def fail(self, number, *, after=0):
        def fault(view):
            if self.calls > after:
                raise OSError(number, os.strerror(number))
            return view

        self.fault = fault


@pytest.fixture
def writes(storage, root, monkeypatch):
    if not direct_writes.O_DIRECT:
        pytest.skip("only Linux has O_DIRECT")
    with (root / "probe").open("wb") as file:
        if not direct_writes.bypass_cache(file.fileno()):
            pytest.skip("the temporary folder does not support direct writes")
    storage.direct_size = 2 * MIB
    storage.direct_on_btrfs = True
    return Writes(monkeypatch)


async def store(storage, pieces, *, is_known=True):
    """Write a blob, and compare its file with the format."""
    data = b"".join(pieces)
    sums = BlockSums()
    staged = await storage.stage(secrets.token_hex(16), size=len(data) if is_known else None)
    try:
        for piece in pieces:
            await staged.write_unverified(piece, lambda: None)
        blob = await staged.publish()
    except BaseException:
        await staged.discard()
        raise
    await staged.settle()
    sums.update(data)
    assert storage.path(blob.name).read_bytes() == data + sums.trailer(blob.name)


async def metric(storage):
    return next(measure.value for measure in await storage.measures() if measure.name == "direct_writes")


async def test_large_blob_writes_all_whole_pages_directly(storage, writes):
    await store(storage, PIECES)
    assert writes.direct == WHOLE_PAGES
    assert await metric(storage) == 1


async def test_blob_of_one_piece_is_written_directly(storage, writes, read):
    staged = await storage.stage(secrets.token_hex(16), size=len(DATA))
    assert await read(await staged.publish_whole(DATA, lambda: None)) == DATA
    assert writes.direct == WHOLE_PAGES


@pytest.mark.parametrize(("least", "is_direct"), [(len(DATA), True), (len(DATA) + 1, False), (0, False)])
async def test_blob_is_written_directly_from_the_size_of_the_setting(storage, writes, least, is_direct):
    storage.direct_size = least
    await store(storage, PIECES)
    assert (writes.direct > 0) == is_direct
    assert await metric(storage) == (least > 0)


async def test_blob_of_unknown_size_is_written_directly_once_it_is_large(storage, writes):
    await store(storage, PIECES[:1], is_known=False)
    assert writes.direct == 0
    await store(storage, PIECES, is_known=False)
    assert writes.direct == WHOLE_PAGES - MIB


async def test_write_to_the_page_cache_needs_no_buffer(storage, writes, monkeypatch):
    monkeypatch.setattr(storage.buffers, "borrowed", None)
    await store(storage, PIECES[:1], is_known=False)


async def test_small_pieces_use_the_page_cache(storage, writes):
    small = DATA[: MIN_PIECE // 2]
    await store(storage, [DATA[:MIB], small, small, DATA[:MIB]])
    assert writes.direct == 2 * MIB


@settings(suppress_health_check=WITH_FIXTURES, max_examples=15)
@given(st.lists(st.sampled_from((0, 1, PAGE - 1, PAGE, PAGE + 1, 3 * PAGE + 9, MIN_PIECE)), max_size=6))
async def test_pieces_of_any_size_give_the_same_file(storage, writes, sizes):
    storage.direct_size = 2 * PAGE
    await store(storage, [DATA[number : number + size] for number, size in enumerate(sizes)])


async def test_short_writes_are_continued(storage, writes):
    writes.fault = lambda view: view[: 64 * PAGE]
    await store(storage, PIECES)
    assert writes.direct == WHOLE_PAGES


async def test_uploads_share_few_buffers_that_are_freed_when_idle(storage, writes, monkeypatch):
    allocated = []
    allocate = write_buffers._allocate

    def counted():
        allocated.append(weakref.ref((buffer := allocate()).obj))
        return buffer

    async def are_freed():
        return not any(memory() for memory in allocated)

    monkeypatch.setattr(write_buffers, "_allocate", counted)
    monkeypatch.setattr(write_buffers, "IDLE_SECONDS", 600)
    await asyncio.gather(*(store(storage, [piece[number:] for piece in PIECES]) for number in range(8)))
    assert 0 < len(allocated) <= write_buffers.BUFFERS
    monkeypatch.setattr(write_buffers, "IDLE_SECONDS", 0)
    await store(storage, PIECES)
    await async_wait_for(are_freed, "no buffers")


@pytest.mark.parametrize("after", [0, 1])
async def test_refused_write_continues_in_the_page_cache(storage, writes, caplog, after):
    caplog.set_level(logging.INFO)
    writes.fail(errno.EINVAL, after=after)
    await store(storage, PIECES)
    await store(storage, PIECES)
    assert writes.calls == after + 2
    assert caplog.text.count("refuses direct writes") == 1
    assert await metric(storage) == 0


async def test_system_without_direct_writes_uses_the_page_cache(storage, writes, monkeypatch):
    monkeypatch.setattr(direct_writes, "O_DIRECT", 0)
    assert await metric(storage) == 0
    await store(storage, PIECES)


@pytest.mark.parametrize(("number", "fault"), [(errno.ENOSPC, OutOfSpace), (errno.EIO, BackendFailed)])
async def test_failed_write_is_not_repeated_and_leaves_nothing(storage, writes, files, number, fault):
    writes.fail(number, after=1)
    with pytest.raises(fault):
        await store(storage, PIECES)
    assert writes.calls == 2
    assert files() == []


@pytest.mark.parametrize(("durability", "size"), [("full", 5 * MIB), ("relaxed", 0)])
def test_setting_reaches_the_backend_unless_durability_is_relaxed(durability, size):
    configured = Settings(metadata=MetadataSettings(durability=durability))
    context = Context(settings=configured, section=LocalSettings(), log=logging.getLogger(), clock=lambda: 0)
    assert build(context).direct_size == (size if direct_writes.O_DIRECT else 0)


@pytest.mark.parametrize(("is_set", "direct"), [(False, 0), (True, WHOLE_PAGES)])
async def test_btrfs_gets_direct_writes_only_if_they_are_set(
    storage, root, writes, tmp_path, monkeypatch, is_set, direct
):
    monkeypatch.setattr(mount_table, "MOUNTS", mounts := tmp_path / "mountinfo")
    mounts.write_text(f"2 1 0:40 / {root.resolve()} rw - btrfs /dev/sdb rw,compress=zstd:3\n")
    storage.direct_on_btrfs = is_set
    await store(storage, PIECES)
    await store(storage, PIECES, is_known=is_set)
    assert writes.direct == 2 * direct
    assert await metric(storage) == is_set


@pytest.mark.parametrize(
    ("sources", "size", "is_set"),
    [({}, 5 * MIB, False), ({"storage.local.direct_write_size": "a.yaml:3"}, 5 * MIB, True), ({}, MIB, True)],
)
def test_setting_applies_to_btrfs_even_with_the_default_value(sources, size, is_set):
    section = LocalSettings(direct_write_size=size)
    context = Context(settings=Settings(sources=sources), section=section, log=logging.getLogger(), clock=int)
    assert build(context).direct_on_btrfs == is_set
