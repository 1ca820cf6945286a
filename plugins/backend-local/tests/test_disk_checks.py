"""Trial writes, and the severity and text of the problems of disks."""

import asyncio
import errno
import os
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.storage import DiskStatus
from bleepstore_backend_local.disk_commands import list_command
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks import free_space
from bleepstore_backend_local.disks.disk_checks import disk_problems
from bleepstore_backend_local.disks.disk_mark import COPY

pytestmark = pytest.mark.anyio

ROOMY = DiskStatus(path="/roomy", size=2**30, free=2**29)
READ_ONLY = replace(ROOMY, path="/stuck", write_fault="is read-only")


@pytest.fixture
def root(tmp_path, monkeypatch):
    """Relative, as by default. The status has the absolute path."""
    monkeypatch.chdir(tmp_path)
    return Path("objects")


@pytest.fixture
def disks(storage, root):
    root.with_name("second").mkdir()
    add_disk(root, root.with_name("second"))
    return storage.disk_set()


async def try_writing(disks):
    disks.begin_trial_writes([DiskStatus(path=str(Path(disk.root).absolute())) for disk in disks.active()])
    await asyncio.gather(*(task for task in asyncio.all_tasks() if task.get_name().startswith("try ")))


@pytest.mark.parametrize(
    ("number", "fault"), [(errno.EIO, f"cannot be written ({os.strerror(errno.EIO)})"), (errno.ENOSPC, "")]
)
async def test_trial_write_reports_errors_except_lack_of_space(disks, monkeypatch, number, fault):
    def fail(_):
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(free_space, "_write_unnamed_file", fail)
    await try_writing(disks)
    assert (await disks.statuses())[0].write_fault == fault


async def test_disks_are_tried_only_after_a_write(disks, root, monkeypatch):
    tried = []
    monkeypatch.setattr(free_space, "_write_unnamed_file", tried.append)
    for journal in (root / "journal").iterdir():
        os.utime(journal, (1, 1))
    for _ in range(3):
        await try_writing(disks)
    assert len(tried) == 2
    disks.first.journal.enter("0" * 32)
    await try_writing(disks)
    assert len(tried) == 4


@pytest.mark.parametrize(
    ("disks", "severity", "effect"),
    [
        ([ROOMY, READ_ONLY], "warning", "to the other disks"),
        ([READ_ONLY, ROOMY], "critical", "all writes"),
        ([replace(ROOMY, state="drained"), READ_ONLY], "critical", "No other disk"),
        ([replace(ROOMY, free=0), READ_ONLY], "critical", "No other disk"),
    ],
)
def test_unwritable_disk_is_critical_if_writes_fail(disks, severity, effect):
    (problem,) = disk_problems(disks)
    assert problem.id == "disk-unwritable:/stuck"
    assert problem.severity == severity
    assert effect in problem.text


def test_remedy_for_missing_disk_quotes_its_path():
    (problem,) = disk_problems([ROOMY, DiskStatus(path="/my disk", fault="is not mounted")])
    assert "`bleepstore disks forget '/my disk'`" in problem.remedy
    assert not problem.fails_requests


def test_remedy_for_disk_of_the_original_store_is_not_to_forget_it():
    (problem,) = disk_problems([ROOMY, DiskStatus(path="/disk", fault=f"belongs to the store in /a, {COPY}")])
    assert "rename or remove the original" in problem.remedy
    assert "forget" not in problem.remedy


def test_list_of_disks_shows_a_read_only_disk_as_status_does():
    assert list_command._state(READ_ONLY, [READ_ONLY]) == "active, but is read-only"
    assert list_command._as_json(READ_ONLY)["write_fault"] == "is read-only"
