"""Empty folders refuse no write, and deep folders cost no more than others."""

import contextlib
import os

import anyio
import pytest
from bleepstore.storage import TokenMismatch, Unsupported
from bleepstore_backend_files.lookups import scanning
from bleepstore_backend_files.safe_access import empty_folders, tree

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]


async def test_empty_folders_give_way_only_when_the_file_is_published(share):
    for name in ("report/a/b", "report/c"):
        (share.bucket / name).mkdir(parents=True)
    before = share.names()
    with pytest.raises(TokenMismatch):
        async with share.sealed("report") as staged:
            await staged.publish(expect="another token")
    assert share.names() == before
    assert await share.read(await share.put("report")) == b"ours"


@pytest.mark.parametrize("content", ["file", "link", "excluded", "mount", "too many"])
async def test_tree_with_content_refuses_the_write_and_keeps_all_folders(share, monkeypatch, content):
    for name in ("report/a", "report/m/inner", "report/z"):
        (share.bucket / name).mkdir(parents=True)
    inner = share.bucket / "report/m/inner"
    if content == "file":
        (inner / "file").touch()
    elif content == "link":
        (inner / "link").symlink_to(share.outside)
    elif content == "excluded":
        (inner / ".zfs").mkdir()
    elif content == "mount":
        monkeypatch.setattr(tree, "mount_of", lambda fd: (os.path.samestat(os.fstat(fd), inner.stat()), b""))
    else:
        monkeypatch.setattr(empty_folders, "MAX_NAMES", 3)
    before = share.names()
    with pytest.raises(Unsupported, match="is a folder"):
        await share.put("report")
    assert share.names() == before


@pytest.mark.full
async def test_workers_that_create_and_remove_the_same_folders_do_not_fail(share):
    async def work(worker, key):
        for _ in range(30):
            blob = await worker.put(key)
            await worker.backend.delete(blob.name, token=blob.token)

    async with anyio.create_task_group() as group:
        for number in range(4):
            worker = object.__new__(type(share))
            vars(worker).update(vars(share))
            await worker.start()
            group.start_soon(work, worker, f"a/b/c/{number}")


async def test_scan_opens_each_folder_once_and_counts_it(share, monkeypatch):
    for top in "123":
        (share.bucket / top / ("a/" * 99)).mkdir(parents=True)
    names = []
    original = os.open
    monkeypatch.setattr(os, "open", lambda name, *a, **k: names.append(name) or original(name, *a, **k))
    monkeypatch.setattr(scanning, "PAGE", 50)
    pages = [(len(page), page.folders) async for page in share.backend.scan("b")]
    assert names.count("a") == 3 * 99
    assert pages == [(0, 101), (0, 100), (0, 99)]


async def test_scan_keeps_the_order_if_it_cannot_keep_all_folders_open(share, monkeypatch):
    keys = sorted(f"{'m/' * depth}{name}" for depth in range(12) for name in ("a", "x/k", "z"))
    for key in keys:
        share.write(key)
    monkeypatch.setattr(scanning, "MAX_OPEN", 2)
    assert await share.scan() == keys


async def test_scan_does_not_follow_a_folder_that_is_moved_out_between_pages(share, monkeypatch):
    for key in ("a/1", "a/2", "a/3/k", "z"):
        share.write(key)
    monkeypatch.setattr(scanning, "PAGE", 2)
    monkeypatch.setattr(scanning, "STEPS_PER_LEVEL", 0)
    async with contextlib.aclosing(share.backend.scan("b")) as pages:
        assert [seen.key for seen in await anext(pages)] == ["a/1"]
        (share.bucket / "a").symlink_to((share.bucket / "a").rename(share.state / "moved"))
        assert [seen.key async for page in pages for seen in page] == ["z"]
