"""Concurrent small reads of files whose further disk is remembered."""

import asyncio

import pytest
from bleepstore.shares import ACCOUNT
from bleepstore.storage import Damaged, DiskUnavailable
from bleepstore_backend_local.disks import read_batches

from . import test_missing_disks
from .test_missing_disks import SHORT, damage, put_on

pytestmark = pytest.mark.anyio

storage = test_missing_disks.storage
timeout = test_missing_disks.timeout
second = test_missing_disks.second
asked = test_missing_disks.asked
CONTENTS = [b"first file", b"second file", b"third file"]


@pytest.fixture
async def blobs(second, read, asked, monkeypatch):
    monkeypatch.setattr(read_batches, "TIMEOUT", 60)
    monkeypatch.setattr(read_batches, "MAX_WORK", 60)
    blobs = [await put_on(second, content) for content in CONTENTS]
    await asyncio.gather(*map(read, blobs))
    return blobs


@pytest.fixture
def calls(second, blobs, monkeypatch):
    """The account of each call of a thread."""
    accounts = []
    submit = second._reads.submit
    monkeypatch.setattr(
        second._reads, "submit", lambda *args: accounts.append(ACCOUNT.get()) or submit(*args)
    )
    return accounts


async def test_concurrent_reads_share_one_call_for_each_account(blobs, read, calls):
    async def read_as(account, blob):
        ACCOUNT.set(account)
        return await read(blob, 1, 5)

    assert await asyncio.gather(*map(read_as, "aba", blobs)) == [content[1:6] for content in CONTENTS]
    assert calls == ["a", "b"]


async def test_slow_batch_leaves_its_other_reads_to_separate_calls(blobs, read, calls, monkeypatch):
    monkeypatch.setattr(read_batches, "MAX_WORK", 0)
    assert await asyncio.gather(*map(read, blobs)) == CONTENTS
    assert len(calls) == len(blobs)


async def test_damaged_file_fails_only_its_read(second, blobs, read):
    damage(second.path(blobs[0].name), 0)
    error, *contents = await asyncio.gather(*map(read, blobs), return_exceptions=True)
    assert type(error) is Damaged
    assert contents == CONTENTS[1:]


async def test_cancelled_read_does_not_affect_its_batch(second, blobs, read, gate):
    opening = gate(second, "_open_reader")
    cancelled, *others = (asyncio.create_task(read(blob)) for blob in blobs)
    await opening.wait()
    cancelled.cancel()
    opening.opened.set()
    assert await asyncio.gather(*others) == CONTENTS[1:]


@pytest.mark.parametrize("timeout", [SHORT])
async def test_batch_on_hanging_disk_fails_its_reads_and_later_ones(second, blobs, read, gate):
    gate(second, "_open_reader")
    for _ in range(2):
        errors = await asyncio.gather(*map(read, blobs), return_exceptions=True)
        assert all(isinstance(error, DiskUnavailable) for error in errors)
