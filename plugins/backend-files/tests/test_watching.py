"""The watch that finds changed folders."""

import os
import re
import time
from types import SimpleNamespace

import pytest
from bleepstore.storage import Unsupported
from bleepstore_backend_files.lookups import watching

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]


@pytest.fixture(autouse=True)
def short_bucket_name(monkeypatch):
    monkeypatch.setattr(watching, "BUCKET_NAME", re.compile("b"))


async def changed(watch):
    return [seen.key async for page in watch.changes() for part in page for seen in part.objects]


async def begun(share):
    watch = share.backend.watch(limit=5)
    await changed(watch)
    return watch


async def test_only_changed_folder_is_listed_even_if_its_mtime_is_restored(share, monkeypatch):
    monkeypatch.setattr(watching, "time", SimpleNamespace(time=lambda: 0, thread_time=time.thread_time))
    share.write("other/old")
    before = (folder := share.write("a/old").parent).stat()
    watch = await begun(share)
    paths = []
    monkeypatch.setattr(watch, "_list", lambda path, call=watch._list: paths.append(path) or call(path))
    share.write("a/new")
    while (now := folder.stat()).st_ctime_ns == before.st_ctime_ns or now.st_mtime_ns != before.st_mtime_ns:
        os.utime(folder, ns=(0, before.st_mtime_ns))
    assert await changed(watch) == ["a/new", "a/old"]
    assert await changed(watch) == []
    assert paths == ["b/a/"]


async def test_change_in_the_same_tick_is_found(share, monkeypatch):
    monkeypatch.setattr(watching, "time", SimpleNamespace(time=lambda: 101.5, thread_time=time.thread_time))
    monkeypatch.setattr(watching.Watch, "_stamp", lambda *_: (1, 100 * 10**9))
    watch = await begun(share)
    share.write("new")
    assert await changed(watch) == ["new"]


async def test_large_folder_yields_only_the_changed_parts(share, monkeypatch):
    monkeypatch.setattr(watching, "PART", 4)
    for number in range(40):
        share.write(f"a/{number:02}")
    watch = await begun(share)
    share.write("a/05x")
    share.write("a/draft").rename(share.bucket / "a/21")
    assert await changed(watch) == [f"a/{name}" for name in ("04", "05", "05x", "06", "07", 20, 21, 22, 23)]


async def test_links_and_excluded_names_are_left_out(share):
    watch = await begun(share)
    for key in (".snapshot/old", ".fuse_hidden1", ".bleepstore-tmp/draft", "served"):
        share.write(key)
    (share.outside / "file").write_bytes(b"secret")
    (share.bucket / "link").symlink_to(share.outside)
    assert await changed(watch) == ["served"]


async def test_limit_counts_only_existing_folders(share):
    watch = await begun(share)
    folder = share.write("a/b/file").parent.parent
    for name in "cdef":
        folder = folder.rename(share.bucket / name)
        assert await changed(watch) == [f"{name}/b/file"]
    share.write("1/2/3/file")
    with pytest.raises(Unsupported, match="more than 5 folders"):
        await changed(watch)


async def test_file_with_the_name_and_inode_of_a_link_is_found_in_a_large_folder(share, monkeypatch):
    monkeypatch.setattr(watching, "PART", 1)
    (link := share.write("a").with_name("link")).symlink_to("a")
    watch = await begun(share)
    link.unlink()
    link.write_bytes(b"ext4 uses the inode again")
    assert "link" in await changed(watch)
