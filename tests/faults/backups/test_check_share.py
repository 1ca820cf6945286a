"""How much the daily check reads. Here a folder stands for a service, with a twentieth of the limit."""

import pytest
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_local.backup.settings import DAY, BackupSettings
from bleepstore_backend_local.backup.target import files
from bleepstore_backend_local.backup.target.upkeep import after_run
from bleepstore_backend_local.backup.target.upkeep.daily_check import shares_since

from tests.faults.backups.aging_store import blob_of, change
from tests.support.encryption import content

pytestmark = pytest.mark.full
LIMIT = after_run.DAILY_LIMIT // 20


@pytest.fixture
def requested(aging, monkeypatch):
    """The bytes that were requested from the target, by day. A dropped response counts whole."""
    real, days = FilesBackend.open, {}

    async def counted(backend, blob, start=0, length=None):
        day = aging.now // DAY
        days[day] = days.get(day, 0) + min(blob.size - start, length or blob.size)
        return await real(backend, blob, start, length)

    monkeypatch.setattr(FilesBackend, "open", counted)
    monkeypatch.setattr(after_run, "folder_of", lambda _: None)
    monkeypatch.setattr(after_run, "DAILY_LIMIT", LIMIT)
    monkeypatch.setattr(files, "MAX_STEP", 2 * files.STORED_BLOCK)
    return days


def test_default_stays_below_the_limit_and_reaches_the_end_of_a_larger_blob(aging, requested):
    aging.put({"photos/film": content(2 * LIMIT)})
    aging.back_up()
    change(max(aging.files("blobs"), key=lambda path: path.stat().st_size), -200_000)
    aging.now += 30 * DAY
    for _ in range(6):
        if "again" in aging.back_up():
            break
        aging.back_up()
        assert LIMIT / 2 < max(requested.values()) <= LIMIT
        aging.now += DAY
    assert "was changed" in recorded_runs(aging.data)[-1].resent


def test_base_above_the_limit_is_read_over_several_days_while_points_expire(aging, requested):
    aging.put({f"photos/{number}": blob_of(number)[:60_000] for number in range(100)})
    for hours in (0, 1, 23, 1, 23, 1, 23):
        aging.later(hours)
    assert aging.files("bases")[0].stat().st_size > LIMIT
    assert (1 in aging.numbers(), max(requested.values()) <= LIMIT) == (False, True)


@pytest.mark.parametrize(("share", "reads_all"), [("0%", False), ("100%", True)])
def test_share_replaces_the_limit_and_the_listing_is_still_compared(aging, requested, share, reads_all):
    aging.section["check_share"] = share
    aging.put({"photos/film": content(2 * LIMIT)})
    aging.back_up()
    assert max(requested.values()) > 2 * LIMIT if reads_all else max(requested.values()) < 200_000
    aging.files("blobs")[0].unlink()
    assert "Sent 1 bad file again" in aging.later()


@pytest.mark.ci
@pytest.mark.parametrize(("share", "days"), [("1/30", 30), ("5%", 20), ("0.25 %", 400), ("100%", 1)])
def test_each_file_has_one_turn_in_the_days_of_a_share(share, days):
    fraction, start = BackupSettings(check_share=share).daily_share(), 20_000
    turns = [at for day in range(start, start + days) for at in shares_since(None, day * DAY, fraction)]
    assert sorted(turns) == [*range(256)]


@pytest.mark.ci
@pytest.mark.parametrize("share", ["5", "0.5", "-1%", "101%", "2/1", "1/0", "all", "5%\n"])
def test_invalid_share_is_refused(share):
    with pytest.raises(ValueError, match="check_share: expected a share"):
        BackupSettings(check_share=share)
