"""``scrub`` exits with 0 only without findings, and counts as a check only if it has read everything."""

from argparse import Namespace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from bleepstore_upkeep.scrubbing import scrub_command
from bleepstore_upkeep.scrubbing.scrub import Finding, Kind, Totals

pytestmark = pytest.mark.anyio


@pytest.fixture
def scrub(monkeypatch):
    """Runs the command with these results. Returns its exit code, and whether the check was recorded."""

    async def scrub(totals, *, quick=False, keys=()):
        finished = SimpleNamespace(run=AsyncMock(), totals=totals, progress=1.0)
        key_finding = Finding(kind=Kind.DAMAGED, blob="key", detail="")
        monkeypatch.setattr(scrub_command, "Scrub", lambda *_, **__: finished)
        monkeypatch.setattr(scrub_command, "check_data_keys", AsyncMock(return_value=keys))
        monkeypatch.setattr(scrub_command, "unchecked_keys", lambda keys: ())
        monkeypatch.setattr(scrub_command, "_key_finding", lambda *_: key_finding)
        storage = SimpleNamespace(scrubbed=AsyncMock())
        options = Namespace(quick=quick, quarantine=False, trash=False, json=True)
        code = await scrub_command._scrub(options, SimpleNamespace(storage=storage, directory=None))
        return SimpleNamespace(code=code, is_recorded=storage.scrubbed.called)

    return scrub


async def test_full_scrub_without_findings_exits_with_0_and_is_recorded(scrub):
    result = await scrub(Totals())
    assert result.code == 0
    assert result.is_recorded


@pytest.mark.parametrize("kind", Kind)
async def test_one_finding_of_any_kind_exits_with_1(scrub, kind):
    totals = Totals()
    totals.findings[kind] = 1
    result = await scrub(totals)
    assert result.code == 1


async def test_damaged_data_key_exits_with_1(scrub):
    keys = [SimpleNamespace(is_fault=False), SimpleNamespace(is_fault=True)]
    result = await scrub(Totals(), keys=keys)
    assert result.code == 1


async def test_quick_scrub_is_not_recorded(scrub):
    result = await scrub(Totals(), quick=True)
    assert not result.is_recorded


async def test_scrub_without_one_disk_is_not_recorded(scrub):
    result = await scrub(Totals(missing_disks={"/mnt/b"}))
    assert not result.is_recorded
