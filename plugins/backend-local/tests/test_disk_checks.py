"""The probe for writes, and the severity and text of the problems of disks."""

import errno
import os
import threading
from dataclasses import replace

import pytest
from bleepstore.storage import DiskStatus
from bleepstore_backend_local.disks import write_probe
from bleepstore_backend_local.disks.disk_checks import disk_problems
from bleepstore_backend_local.disks.records.disk_mark import COPY
from bleepstore_backend_local.disks.write_probe import WriteProbe

pytestmark = pytest.mark.anyio

ROOMY = DiskStatus(path="/roomy", size=2**30, free=2**29)
READ_ONLY = replace(ROOMY, path="/stuck", write_fault="is read-only")


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.mark.parametrize(("number", "reason"), [(errno.EIO, "Input/output error"), (errno.ENOSPC, "")])
async def test_probe_reports_errors_except_lack_of_space(tmp_path, monkeypatch, number, reason):
    def fail(**_):
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(write_probe.tempfile, "TemporaryFile", fail)
    monkeypatch.setattr(write_probe, "WAIT", 60)
    assert await WriteProbe(str(tmp_path)).why_unwritable() == reason


async def test_hanging_probe_is_not_awaited_or_repeated_and_is_reported_later(tmp_path, monkeypatch):
    thawed, calls = threading.Event(), []
    monkeypatch.setattr(WriteProbe, "_write", lambda _: (calls.append(1), thawed.wait()))
    monkeypatch.setattr(write_probe, "WAIT", 0)
    probe = WriteProbe(str(tmp_path))
    try:
        assert await probe.why_unwritable() == ""
        monkeypatch.setattr(write_probe, "TIMEOUT", -1)
        assert "has not ended" in await probe.why_unwritable()
        assert len(calls) <= 1
    finally:
        thawed.set()


@pytest.mark.parametrize(
    ("disks", "severity", "effect"),
    [
        ([ROOMY, READ_ONLY], "warning", "New files go to the other disks."),
        ([READ_ONLY, ROOMY], "critical", "so all writes can fail."),
        ([replace(ROOMY, state="drained"), READ_ONLY], "critical", "No other disk has room for new files."),
        ([replace(ROOMY, free=0), READ_ONLY], "critical", "No other disk has room for new files."),
    ],
)
def test_unwritable_disk_is_critical_if_writes_fail(disks, severity, effect):
    (problem,) = disk_problems(disks)
    assert (problem.id, problem.severity) == ("disk-unwritable:/stuck", severity)
    assert problem.text.endswith(effect)


def test_remedy_for_missing_disk_quotes_its_path():
    (problem,) = disk_problems([ROOMY, DiskStatus(path="/my disk", fault="is not mounted")])
    assert "`bleepstore disks forget '/my disk'`" in problem.remedy
    assert not problem.fails_requests


def test_remedy_for_disk_of_the_original_store_is_not_to_forget_it():
    (problem,) = disk_problems([ROOMY, DiskStatus(path="/disk", fault=f"belongs to the store in /a, {COPY}")])
    assert "rename or remove the original" in problem.remedy
    assert "forget" not in problem.remedy
