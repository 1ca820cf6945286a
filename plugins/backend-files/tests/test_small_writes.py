"""A small upload needs few calls, and keeps all checks and syncs."""

import asyncio
import contextlib
import errno
import os
from functools import partial
from unittest.mock import Mock

import pytest
from bleepstore.storage import BackendFailed, Blob, NotMounted, OutOfSpace, Target, TokenMismatch, Unsupported
from bleepstore_backend_files.changes import writing
from bleepstore_backend_files.changes.small_writes import MAX_SMALL
from bleepstore_backend_files.grouped_calls import MAX_GROUP
from bleepstore_backend_files.lookups.cached_files import CachedFiles
from bleepstore_backend_files.safe_access import mounts, tree

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def local_folder_with_old_mark(monkeypatch):
    monkeypatch.setattr(CachedFiles, "is_usable", lambda _: True)
    monkeypatch.setattr(CachedFiles, "_open", lambda *_: -1)
    monkeypatch.setattr(mounts, "COARSEST_CLOCK", -1)


def counted(monkeypatch, owner, name):
    monkeypatch.setattr(owner, name, spy := Mock(wraps=getattr(owner, name)))
    return spy


@pytest.mark.parametrize("is_local", [True, False])
async def test_small_put_needs_two_thread_calls_and_syncs_its_whole_path(share, monkeypatch, is_local):
    monkeypatch.setattr(CachedFiles, "is_usable", lambda _: is_local)
    await share.put("a/first", size=4)
    await share.scan()
    calls = counted(monkeypatch, share.backend.calls, "run")
    opens = counted(monkeypatch, os, "open")
    syncs = counted(monkeypatch, writing, "sync_folders")
    await share.put("a/k", size=4)
    assert calls.call_count == 2
    assert syncs.call_count == 1
    assert opens.call_count <= 15


async def test_body_larger_than_announced_does_not_stay_in_memory(share):
    staged = await share.backend.stage("0" * 32, size=1, target=Target(bucket="b", key="k"))
    pieces = (b"a", bytes(MAX_SMALL), b"z")
    for piece in pieces:
        await staged.write(piece)
    assert share.backend.drafts
    blob = await staged.publish()
    await staged.settle()
    assert await share.read(blob) == b"".join(pieces)


@pytest.mark.parametrize("key", ["link", "link/k", "file/k", "new/.zfs/k"])
async def test_small_put_to_an_impossible_name_leaves_nothing(share, key):
    share.write("file").with_name("link").symlink_to(share.outside)
    with pytest.raises(Unsupported):
        await share.put(key, size=4)
    assert share.names() == ["file", "link"]


@pytest.mark.parametrize("change", ["edit", "remove", "link"])
async def test_put_is_refused_after_a_change_of_an_accepted_mark(share, change):
    await share.put("k", size=4)
    mark = share.root / ".bleepstore/store"
    if change == "edit":
        mark.write_text("another 1")
    elif change == "remove":
        mark.unlink()
    else:
        mark.parent.symlink_to(mark.parent.rename(share.root / ".moved"))
    with pytest.raises(NotMounted):
        await share.put("k", size=4)


def put_all(share, keys):
    return asyncio.gather(
        *(share.put(key, key.encode(), size=len(key)) for key in keys), return_exceptions=True
    )


async def publish_together(share, keys, change=lambda: None, expect=None):
    """Seal a write for each key, call ``change``, and publish the writes as one group."""
    async with contextlib.AsyncExitStack() as stack:
        writes = [await stack.enter_async_context(share.sealed(key, size=4)) for key in keys]
        change()
        results = await asyncio.gather(*(w.publish(expect=expect) for w in writes), return_exceptions=True)
        for write, result in zip(writes, results, strict=True):
            if isinstance(result, Exception):
                await write.discard()
    return [type(result) for result in results]


@pytest.mark.parametrize("as_bucket", [None, "b"])
@pytest.mark.parametrize("folder", ["old", "new/inner"])
async def test_concurrent_puts_get_their_own_bytes_rights_and_sync(share, monkeypatch, folder):
    share.write("old/1").chmod(0o604)
    keys = [f"{folder}/{n}" for n in range(MAX_GROUP + 2)]
    syncs = counted(monkeypatch, writing, "sync_file")
    assert [(await share.read(blob)).decode() for blob in await put_all(share, keys)] == keys
    assert [name for name in share.names() if (share.bucket / name).stat().st_mode == 0o100604] == ["old/1"]
    assert syncs.call_count == len(keys)


async def test_group_syncs_each_folder_once_after_all_files_have_their_names(share, monkeypatch):
    (folder := share.bucket / "a").mkdir()
    synced = []
    for module in (tree, writing):
        monkeypatch.setattr(
            module, "sync_open_folder", lambda fd: synced.append((os.fstat(fd).st_ino, share.names()))
        )
    assert await publish_together(share, ["a/1", "a/2"]) == [Blob] * 2
    assert synced == [
        (path.stat().st_ino, ["a", "a/1", "a/2"]) for path in (folder, share.root, share.bucket)
    ]


async def test_failed_sync_fails_each_write_of_its_group(share, monkeypatch):
    monkeypatch.setattr(writing, "sync_open_folder", Mock(side_effect=OSError(errno.ENOSPC, "")))
    assert await publish_together(share, "12") == [BackendFailed] * 2


@pytest.mark.parametrize("keys", [("link", "1", "2"), ("1", "link", "2")])
async def test_refused_name_fails_only_its_own_write(share, keys):
    (share.bucket / "link").symlink_to(share.outside / "file")
    results = dict(zip(keys, map(type, await put_all(share, keys)), strict=True))
    assert share.names() == ["1", "2", "link"]
    assert results == {"1": Blob, "2": Blob, "link": Unsupported}


async def test_full_disk_fails_each_draft_of_a_group_and_leaves_none(share, monkeypatch):
    monkeypatch.setattr(writing, "write_all", Mock(side_effect=OSError(errno.ENOSPC, "")))
    assert [*map(type, await put_all(share, "12"))] == [OutOfSpace] * 2
    assert share.names() == []


@pytest.mark.parametrize(
    ("expect", "result", "content"), [("", TokenMismatch, b"theirs"), (None, Blob, b"ours")]
)
async def test_group_compares_the_token_of_each_file(share, expect, result, content):
    assert await publish_together(share, "123", lambda: share.write("2"), expect) == [Blob, result, Blob]
    assert (share.bucket / "2").read_bytes() == content


async def test_group_is_refused_after_a_new_link_or_an_unmount(share):
    link = partial((share.bucket / "a").symlink_to, share.outside)
    assert await publish_together(share, ["a/1", "a/2"], link) == [Unsupported] * 2
    assert await publish_together(share, "12", (share.root / ".bleepstore/store").unlink) == [NotMounted] * 2


async def test_cancelled_write_leaves_no_draft_and_its_group_continues(share):
    first, second = (asyncio.create_task(share.put(key, size=4)) for key in "12")
    asyncio.get_running_loop().call_soon(first.cancel)
    await asyncio.wait((first, second))
    assert share.names() == ["2"]
