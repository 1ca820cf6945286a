"""The routine reads of blobs are parallel, and stay within the daily limit."""

import asyncio

import pytest
from bleepstore_backup.targets.encryption import encrypted_size
from bleepstore_backup.targets.files import blob_file, whole
from bleepstore_backup.targets.local_record import locked_record
from bleepstore_backup.targets.upkeep.check_reads import CheckReads

from tests.support.memory_backups import URL
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.anyio

SIZE = 100_000
SIZES = {blob_file(f"{number:032x}"): encrypted_size(SIZE) for number in range(8)}
TOTAL = sum(SIZES.values())


@pytest.fixture
async def files(store):
    files = store.files()
    for name in SIZES:
        await files.write(name, whole(bytes(SIZE)), SIZE)
    return files


@pytest.fixture
def record(tmp_path):
    (tmp_path / "record").mkdir()
    with locked_record(tmp_path / "record", URL) as record:
        yield record


async def test_blobs_that_fit_into_the_limit_are_read_in_parallel(files, target, record, monkeypatch):
    together = asyncio.Barrier(len(SIZES))
    stat = files.backend.stat

    async def stat_together(name):
        await asyncio.wait_for(together.wait(), PATIENCE)
        return await stat(name)

    monkeypatch.setattr(files.backend, "stat", stat_together)
    damaged = list(SIZES)[2]
    target.damage(damaged)
    faults = await CheckReads(files, record, 0, limit=2 * TOTAL).read_blobs(SIZES)
    assert [name for name, fault in zip(SIZES, faults, strict=True) if fault] == [damaged]


async def test_blobs_above_the_limit_are_read_only_up_to_it(files, record):
    limit = TOTAL / 2
    faults = await CheckReads(files, record, 0, limit).read_blobs(SIZES)
    assert 0 < len(faults) < len(SIZES)
    assert files.received_bytes <= limit


async def test_blobs_that_have_grown_since_the_listing_do_not_count_as_read(files, record):
    faults = await CheckReads(files, record, 0, limit=SIZE / 2).read_blobs(dict.fromkeys(SIZES, 1))
    assert not faults
    assert files.received_bytes < TOTAL
