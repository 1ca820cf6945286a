"""How much the daily check reads. Here a folder stands for a service, with a twentieth of the limit."""

import pytest
from bleepstore._time_units import DAY
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backup.targets import files
from bleepstore_backup.targets.upkeep import after_run

from tests.faults.backups.aging_store import blob_of

LIMIT = after_run.DAILY_LIMIT // 20


@pytest.fixture
def requested(aging, monkeypatch):
    """The bytes that were requested from the target, by day. A dropped response counts whole."""
    real = FilesBackend.open
    days = {}

    async def counted(backend, blob, start=0, length=None):
        day = aging.now // DAY
        days[day] = days.get(day, 0) + min(blob.size - start, length or blob.size)
        return await real(backend, blob, start, length)

    monkeypatch.setattr(FilesBackend, "open", counted)
    monkeypatch.setattr(after_run, "folder_of", lambda _: None)
    monkeypatch.setattr(after_run, "DAILY_LIMIT", LIMIT)
    monkeypatch.setattr(files, "MAX_STEP", 2 * files.STORED_BLOCK)
    return days


@pytest.mark.full
def test_base_above_the_limit_is_read_over_several_days_while_points_expire(aging, requested):
    aging.put({f"photos/{number}": blob_of(number)[:60_000] for number in range(100)})
    for hours in (0, 1, 23, 1, 23, 1, 23):
        aging.later(hours)
    assert aging.files("bases")[0].stat().st_size > LIMIT
    assert 1 not in aging.numbers()
    assert max(requested.values()) <= LIMIT
