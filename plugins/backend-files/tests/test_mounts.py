"""Folders that are not mounted. A mount is simulated here; ``tests/faults/file_systems`` has real ones."""

import errno
import functools
import json
import os
import re
import shutil
import threading

import anyio
import pytest
from bleepstore.storage import NotMounted, StoreMismatch
from bleepstore_backend_files.changes import writing
from bleepstore_backend_files.lookups import watching
from bleepstore_backend_files.safe_access import record, tree
from bleepstore_backend_files.safe_access.record import RECORD, Known, Record

pytestmark = pytest.mark.anyio


@pytest.fixture
def mount(share, monkeypatch):
    """``mount(path)`` makes a folder a mount. Its result swaps the folder with an empty one, and back."""
    inodes = set()

    def mount_of(folder):
        for depth in range(5):
            if (inode := os.stat("./" + "../" * depth, dir_fd=folder).st_ino) in inodes:
                return inode, b""
        return 0, b""

    def start(path):
        inodes.add(path.stat().st_ino)
        away = share.state.with_name("away")
        between = share.state.with_name("between")
        away.mkdir()
        return lambda: (path.rename(between), away.rename(path), between.rename(away))

    for module in (tree, writing):
        monkeypatch.setattr(module, "mount_of", mount_of)
    return start


@pytest.mark.parametrize("name", ["", "b", "b/m"])
async def test_unmounted_folder_refuses_all_calls_until_it_is_back(share, mount, name):
    (share.bucket / "m").mkdir()
    swap = mount(share.root / name)
    blob = await share.put("m/k")
    async with share.sealed("m/late") as staged:
        swap()
        backend = share.backend
        calls = (backend.stat(blob.name), share.read(blob), backend.delete(blob.name, token=blob.token))
        for call in (*calls, share.put("m/new"), staged.publish()):
            with pytest.raises(NotMounted):
                await call
        swap()
        await staged.discard()
    assert not list(share.state.with_name("away").iterdir())
    assert await share.read(blob) == b"ours"


async def test_mount_that_is_gone_at_the_start_is_reported_until_the_loss_is_accepted(share, mount):
    swap = mount(share.write("m/k").parent)
    await share.scan()
    swap()
    await share.start()
    assert [(entry.kind, entry.path) for entry in await share.scan()] == [("unmounted", "b/m/")]
    await share.backend.accept_losses()
    assert await share.scan() == []


async def test_watch_records_new_mount_and_leaves_it_out_while_it_is_gone(share, mount, monkeypatch):
    monkeypatch.setattr(watching, "BUCKET_NAME", re.compile("b"))
    watch = share.backend.watch(limit=5)
    swap = mount(share.write("m/sub/k").parent.parent)
    for expected in (["m/", "m/sub/"], [], ["m/", "m/sub/"]):
        assert [part.prefix async for page in watch.changes() for part in page if part.prefix] == expected
        swap()


async def test_start_needs_the_mark_of_this_store(share, mount):
    with pytest.raises(StoreMismatch, match="is served by the store store"):
        await share.start("another", fresh=True)
    mount(share.root)()
    with pytest.raises(StoreMismatch, match="has no marker for this store"):
        await share.start()
    assert not list(share.root.iterdir())


@pytest.mark.parametrize("change", ["empty", "remove", "replace"])
async def test_bucket_that_loses_its_files_is_unmounted_only_if_it_is_read_only(share, change):
    path = share.write("k")
    await share.scan()
    path.unlink()
    if change != "empty":
        share.bucket.rename(share.state / "old")  # so that a new folder gets another inode
    if change == "replace":
        share.bucket.mkdir()
    shutil.copy(share.state / RECORD, share.state / "copy")
    assert await share.scan() == []
    (share.state / "copy").rename(share.state / RECORD)
    shutil.rmtree(share.root / ".bleepstore")
    await share.start(read_only=True, fresh=True)
    with pytest.raises(NotMounted):
        await share.scan()


@pytest.mark.parametrize("other", ["unchanged", "empty", "replaced", "mount"])
async def test_missing_bucket_without_a_mark_is_removed_if_another_is_unchanged(share, mount, other):
    file = share.root / "other/file"
    file.parent.mkdir()
    file.touch()
    if other == "mount":
        mount(file.parent)
    share.write("k")
    shutil.rmtree(share.root / ".bleepstore")
    await share.start(read_only=True, fresh=True)
    assert await share.scan() == ["k"]
    assert await share.scan("other") == ["file"]
    shutil.rmtree(share.bucket)  # as `git checkout` does
    if other == "empty":
        file.unlink()
    elif other == "replaced":
        shutil.copytree(file.parent.rename(share.state / "old"), file.parent)
    if other == "unchanged":
        assert await share.scan() == []
    else:
        with pytest.raises(NotMounted):
            await share.scan()


async def test_printed_command_creates_deleted_mark_again(share):
    shutil.rmtree(share.root / ".bleepstore")
    with pytest.raises(StoreMismatch) as refusal:
        await share.start()
    await anyio.run_process(str(refusal.value).split("`")[1])
    await share.start()


async def test_git_ignores_the_mark(share):
    run = functools.partial(anyio.run_process, cwd=share.root, env={"PATH": os.environ["PATH"]})
    await run(["git", "init"])
    assert not (await run(["git", "status", "--porcelain"])).stdout


async def test_folder_without_a_mark_that_is_unmounted_gets_no_new_bucket(share, mount, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EACCES, "the top is not writable")

    share.write("k")
    shutil.rmtree(share.root / ".bleepstore")
    with monkeypatch.context() as patch:
        patch.setattr("bleepstore_backend_files.safe_access.mounts.Mounts._write_mark", refuse)
        await share.start(fresh=True)
    await share.scan()
    mount(share.root)()
    for _ in range(2):
        with pytest.raises(NotMounted):
            await share.backend.create_bucket("new")
        await share.start()
    assert not list(share.root.iterdir())


async def test_scan_continues_with_a_full_data_directory_and_records_later(share, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOSPC, "full")

    share.write("k")
    with monkeypatch.context() as patch:
        patch.setattr(record, "write_file", refuse)
        assert await share.scan() == ["k"]
    await share.scan()
    assert list(Record(share.state).folders()) == ["b"]


async def test_damaged_record_is_not_taken_for_an_empty_one(share):
    (share.state / RECORD).write_text(json.dumps({"folders": []}))
    with pytest.raises(StoreMismatch, match="is damaged"):
        await share.start()


def test_workers_do_not_lose_each_others_records(tmp_path):
    def work(worker):
        own = Record(tmp_path)
        for number in range(4):
            own.update({f"{worker}-{number}": Known(number, is_mount=True)})

    threads = [threading.Thread(target=work, args=(worker,)) for worker in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(Record(tmp_path).folders()) == 12


async def test_first_scan_of_many_buckets_writes_the_record_once(share, monkeypatch):
    for number in range(5):
        (share.root / f"bucket-{number}").mkdir()
        (share.root / f"bucket-{number}/file").touch()
    await share.start()
    writes = []
    write_file = record.write_file
    monkeypatch.setattr(record, "write_file", lambda *given: writes.append(write_file(*given)))
    for name in await share.backend.scan_buckets():
        async for _ in share.backend.scan(name):
            pass
    assert len(writes) == 1
    assert len(Record(share.state).folders()) == 5


async def test_missing_folder_has_no_measures_and_fails_only_its_check(share):
    assert await share.backend.measures()
    away = share.root.rename(share.state.with_name("away"))
    assert await share.backend.measures() == ()
    with pytest.raises(NotMounted):
        await share.backend.check()
    away.rename(share.root)
