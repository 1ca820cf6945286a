"""The served folder itself is not mounted, and an old mark lies below its mount point."""

import contextlib
import json
import os
import shutil
from unittest import mock

import pytest
from bleepstore.storage import NotMounted
from bleepstore_backend_files.safe_access import folder_identity, record, tree
from bleepstore_backend_files.safe_access.record import RECORD

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]


def replace_by_copy(share, *without):
    """The folder gets another inode. Returns the place of the original."""
    away = share.root.rename(share.root.with_name("away"))
    shutil.copytree(away, share.root, ignore=shutil.ignore_patterns(*without))
    return away


@pytest.mark.parametrize("restart", ["no", "yes", "from 0.5"])
async def test_leftovers_below_the_mount_point_are_not_served(share, restart):
    blob = await share.put("a/k")
    await share.scan()
    away = replace_by_copy(share, "k", "lock")
    for name in ("lost+found/1", ".bleepstore-tmp/" + "0" * 32, ".DS_Store", "desktop.ini"):
        share.write(name)
    before = sorted(share.root.rglob("*"))
    if restart == "from 0.5":
        fields = json.loads((share.state / RECORD).read_text())
        del fields["identity"], fields["sample"]
        (share.state / RECORD).write_text(json.dumps(fields))
    if restart != "no":
        (await share.start()).folder.mounts.record_server()
    for call in (share.backend.stat(blob.name), share.put("new"), share.scan(), share.backend.scan_buckets()):
        with pytest.raises(NotMounted):
            await call
    assert sorted(share.root.rglob("*")) == before
    shutil.rmtree(share.root)
    away.rename(share.root)
    await share.put("new")
    assert await share.read(blob) == b"ours"


@pytest.mark.parametrize("emptied", ["no", "by a client", "before a scan", "and accepted"])
async def test_folder_with_another_inode_is_served_if_it_has_lost_no_files(share, emptied):
    await share.put("a/k")
    if emptied == "by a client":
        await share.delete("a/k")
    elif emptied != "no":
        (share.bucket / "a/k").unlink()
    if emptied == "before a scan":
        await share.backend.scan_buckets()
    replace_by_copy(share)
    await share.start()
    if emptied == "and accepted":
        with pytest.raises(NotMounted):
            await share.backend.check()
        await share.backend.accept_losses()
    await share.put("new")
    assert await share.scan() == ["a/k"] * (emptied == "no") + ["new"]


@pytest.mark.parametrize("has_files", [False, True])
async def test_folder_that_is_no_longer_a_mount_is_served_only_with_files(share, monkeypatch, has_files):
    if has_files:
        share.write("k")
    inode = share.root.stat().st_ino
    monkeypatch.setattr(tree.Walk, "is_mount", lambda walk: tree.os.fstat(walk.folder).st_ino == inode)
    await share.start()
    await share.scan()
    replace_by_copy(share)
    if has_files:
        assert await share.scan() == ["k"]
    else:
        share.write("backup.log")
        with pytest.raises(NotMounted, match="no longer mounted"):
            await share.put("k")


@pytest.mark.parametrize("stray", ["new.log", "backup.log"])
async def test_stray_file_below_the_mount_point_is_not_served_until_it_is_accepted(share, stray):
    await share.put("backup.log")
    share.write("a/k")
    await share.backend.scan_buckets()
    replace_by_copy(share, "k", "backup.log", "lock")
    share.write(stray, b"of a cron job")
    for _ in ("running", "restarted"):
        for call in (share.put("new"), share.scan(), share.backend.scan_buckets()):
            with pytest.raises(NotMounted):
                await call
        await share.start()
    await share.backend.accept_losses()
    assert await share.scan() == [stray]


@pytest.mark.parametrize(
    "change", ["new dates", "one branch left", "renewed by clients", "renewed by a round"]
)
async def test_copy_of_a_folder_whose_files_have_changed_is_served(share, change):
    keys = [f"{top}/{inner}/{name}" for top in "xyz" for inner in range(9) for name in "ab"]
    files = [share.write(key) for key in keys]
    await share.backend.scan_buckets()
    assert len(record.Record(share.state).current_identity().sample) == folder_identity.SAMPLE_SIZE
    if change == "new dates":
        for file in files:
            os.utime(file, (1, 1))
    elif change == "one branch left":
        for top in "xy":
            shutil.rmtree(share.bucket / top)
    elif change == "renewed by clients":
        await share.put("other")
        for key in keys:
            await share.delete(key)
    else:
        for top in "xyz":
            (share.bucket / top).rename(share.bucket / f"{top}2")
        await share.backend.scan_buckets()
    replace_by_copy(share)
    await share.put("new")


async def test_edits_do_not_rewrite_the_record(share, monkeypatch):
    await share.put("k")
    await share.backend.scan_buckets()
    monkeypatch.setattr(record, "write_file", None)
    await share.put("k", b"longer than before")
    await share.backend.scan_buckets()


async def test_folder_that_could_not_be_listed_keeps_its_sample(share):
    await share.put(".profile")
    with mock.patch("os.scandir", side_effect=PermissionError), contextlib.suppress(PermissionError):
        share.backend.folder.mounts.identity.compare()
    replace_by_copy(share, ".profile", "lock")
    with pytest.raises(NotMounted):
        await share.backend.check()
