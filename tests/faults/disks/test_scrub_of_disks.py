"""``scrub`` with several disks."""

import asyncio
import shutil
from pathlib import Path

import pytest
from bleepstore.app import create_app
from bleepstore.settings import Settings
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock
from bleepstore_upkeep.scrubbing import background_scrub

from tests.faults.disks.disk_server import content
from tests.faults.disks.stored_disks import damage, store_fixture, unmounted  # noqa: F401
from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

MOVE_BEFORE_READ = """
from pathlib import Path
from bleepstore_backend_local.disks import scrubbing
check = scrubbing.fault_of_copy
async def move_and_check(disk, blob):
    if disk.root != {target!r}:
        disk.path(blob.name).rename(Path({target!r}, "blobs", blob.name[-2:], blob.name))
    return await check(disk, blob)
scrubbing.fault_of_copy = move_and_check
"""


@pytest.mark.ci
def test_scrub_finds_faults_on_each_disk_and_moves_files_within_their_disk(store):
    second = store.disks["b"]
    third = store.disks["c"]
    damage(store.file("b", second))
    store.file("c", third).unlink()
    strangers = [disk / "blobs" / "00" / "notes.txt" for disk in (store.root, third)]
    for path in (*strangers, second / "blobs" / "00" / ("0" * 32)):
        path.write_text("text")
    findings, _ = store.scrub("--quarantine", "--trash")
    assert {(one["kind"], one["blob"], one["moved"]) for one in findings} == {
        ("damaged", store.blob("b"), f"{second}/quarantine/{store.blob('b')}"),
        ("missing", store.blob("c"), None),
        ("stranger", "0" * 32, f"{second}/trash/{'0' * 32}"),
        *(("stranger", str(path), f"{path.parents[2]}/trash/notes.txt") for path in strangers),
    }
    assert all(Path(one["moved"]).exists() for one in findings if one["moved"])
    assert any(f"on the disk {second}" in one["detail"] for one in findings)


@pytest.mark.ci
def test_scrub_reports_nothing_for_files_that_move(store):
    prelude = MOVE_BEFORE_READ.format(target=str(store.disks["c"]))
    assert "3 blobs" in store.run("scrub", "--quarantine", "--trash", prelude=prelude)


@pytest.mark.ci
def test_scrub_with_a_missing_disk_counts_its_files_and_is_not_complete(store):
    store.put("d", store.disks["b"])
    damage(store.file("b", store.disks["b"]))
    store.scrub()
    (store.root / "scrubbed").unlink()
    with unmounted(store.disks["b"]):
        (finding,), summary = store.scrub("--quarantine", "--trash")
        assert "1 missing-disk, 2 blobs not checked" in store.run("scrub", "--quick", code=1)
    assert finding["kind"] == "missing-disk"
    assert finding["blob"] == str(store.disks["b"])
    assert summary["blobs"] == 2
    assert summary["unchecked"] == 2
    assert summary["missing"] == 0
    assert not (store.root / "scrubbed").exists()
    assert store.problems() == {"photos/b"}


@pytest.mark.parametrize("damaged", "ac")
def test_quarantine_takes_only_the_damaged_one_of_two_copies(store, damaged):
    shutil.copy(store.file("a", store.root), store.file("a", store.disks["c"]))
    damage(store.file("a", store.disks[damaged]))
    (finding,), _ = store.scrub("--quarantine")
    assert finding["moved"] == f"{store.disks[damaged]}/quarantine/{store.blob('a')}"
    assert store.ask("GET", "/photos/a").body == content("a")
    assert not store.problems()
    store.scrub(code=0)


def test_scrub_removes_one_of_two_intact_copies_unless_files_are_being_moved(store):
    copies = [store.file("b", store.disks[key]) for key in "bc"]
    shutil.copy(*copies)
    store.server.stop()
    with mover_lock(store.root) as is_mover:
        assert is_mover
        store.scrub(code=0)
    assert all(map(Path.exists, copies))
    store.scrub(code=0)
    assert sum(map(Path.exists, copies)) == 1


@pytest.mark.anyio
async def test_background_scrub_reports_a_missing_disk_once_and_records_no_round(
    tmp_path, monkeypatch, caplog
):
    app = create_app(Settings(), data=tmp_path / "data")
    disk = tmp_path / "second"
    disk.mkdir()
    await app.start()
    try:
        add_disk(tmp_path / "data" / "objects", disk)
        (disk / "disk-id").unlink()
        monkeypatch.setattr(background_scrub, "DAY", 256)  # a slice each millisecond
        caplog.set_level("INFO", "bleepstore.scrub")
        task = asyncio.create_task(background_scrub.scrub_periodically(app.services, 1))
        await async_wait_for(lambda: "scrubbed 0 blobs" in caplog.text or task.done())
        assert not task.done()
        task.cancel()
        await asyncio.wait([task])
    finally:
        await app.stop()
    assert caplog.text.partition("scrubbed 0 blobs")[0].count(f"missing-disk {disk}") == 1
    assert not (tmp_path / "data" / "objects" / "scrubbed").exists()
