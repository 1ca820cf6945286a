"""Writes, reads and deletes next to the files of other programs."""

import errno
import os
import shutil
import time

import pytest
from bleepstore.storage import BlobMissing, ReadOnly, Target, TokenMismatch, Unsupported
from bleepstore_backend_files.safe_access import drafts
from bleepstore_backend_files.safe_access.tree import Walk
from bleepstore_backend_files.single_files.reading import PIECE

pytestmark = pytest.mark.anyio

SECOND = 10**9


async def skip_without_attributes(share):
    await share.put("probe", headers={"content-type": "a/b"})
    if not (await share.backend.stat("b/probe")).headers:
        pytest.skip("the temporary folder does not support extended attributes")
    await share.delete("probe")


async def test_file_gets_a_later_date_unless_the_old_one_is_far_in_the_future(share):
    path = share.write("k")
    for ahead, is_later in ((30, True), (86400, False)):
        date = time.time_ns() + ahead * SECOND
        os.utime(path, ns=(date, date))
        await share.put("k")
        assert (path.stat().st_mtime_ns > date) == is_later


async def test_dates_rise_on_a_file_system_that_rounds_them_to_two_seconds(share, monkeypatch):
    utime = os.utime
    dates = []
    monkeypatch.setattr(os, "utime", lambda file, ns: utime(file, ns=(0, ns[1] - ns[1] % (2 * SECOND))))
    for _ in range(3):
        await share.put("k")
        dates.append((share.bucket / "k").stat().st_mtime_ns)
    assert dates == sorted(set(dates))


@pytest.mark.parametrize("has_links", [True, False])
async def test_file_that_appears_during_a_write_is_not_replaced(share, monkeypatch, has_links):
    def refuse(*_, **__):
        raise OSError(errno.EPERM, "no hard links")

    if not has_links:
        monkeypatch.setattr(os, "link", refuse)
    async with share.sealed("a/k") as staged:
        path = share.write("a/k")
        with pytest.raises(TokenMismatch):
            await staged.publish(expect="")
        assert path.read_bytes() == b"theirs"
        path.unlink()
        await staged.publish(expect="")
    assert share.names() == ["a", "a/k"]
    assert path.read_bytes() == b"ours"


async def test_file_that_appears_just_before_the_link_is_not_replaced(share, monkeypatch):
    link = os.link
    monkeypatch.setattr(os, "link", lambda *names, **more: (share.write("k"), link(*names, **more)))
    with pytest.raises(TokenMismatch):
        await share.put("k")
    assert share.names() == ["k"]
    assert (share.bucket / "k").read_bytes() == b"theirs"


@pytest.mark.parametrize("missed_looks", [0, 1])
async def test_folder_that_another_write_has_just_created_is_no_obstacle(share, monkeypatch, missed_looks):
    look = Walk.look
    missed = []

    def create_folder_late(walk, name):
        if name == "new":
            if len(missed) == missed_looks:
                (share.bucket / "new").mkdir()
            missed.append(name)
        return look(walk, name)

    await share.put("first")
    monkeypatch.setattr(Walk, "look", create_folder_late)
    await share.put("new/k")
    assert missed
    assert (share.bucket / "new" / "k").is_file()


async def test_name_that_the_file_system_does_not_accept_is_refused_for_good(share, monkeypatch):
    """exfat-fuse 1.3 answers ENOENT if a name has a question mark."""

    def refuse(*_, **__):
        raise OSError(errno.ENOENT, "invalid name")

    monkeypatch.setattr(os, "link", refuse)
    with pytest.raises(Unsupported, match="does not accept this name"):
        await share.put("k?")
    assert share.names() == []


async def test_file_with_another_inode_may_be_the_same_but_not_with_another_date(share):
    blob = await share.put("k")
    path = share.bucket / "k"
    shutil.copy2(path, share.bucket / "copy").rename(path)
    assert share.backend.may_be_same(blob, await share.backend.stat("b/k"))
    os.utime(path, (1, 1))
    assert not share.backend.may_be_same(blob, await share.backend.stat("b/k"))


async def test_discard_after_publish_does_not_delete_a_file_that_replaced_one(share):
    path = share.write("k")
    async with share.sealed("k") as staged:
        await staged.publish()
        await staged.discard()
    assert path.read_bytes() == b"ours"


async def test_copy_onto_itself_does_not_undo_a_change(share):
    path = share.write("k")
    staged = await share.backend.stage_copy("0" * 32, await share.blob("k"), Target(bucket="b", key="k"))
    await staged.seal()
    path.write_bytes(b"newer than the copy")
    with pytest.raises(BlobMissing):
        await staged.publish(expect=(await share.blob("k")).token)
    await staged.discard()
    assert share.names() == ["k"]
    assert path.read_bytes() == b"newer than the copy"


async def test_other_hard_link_keeps_the_old_bytes(share):
    (share.bucket / "other").hardlink_to(share.write("k"))
    await share.put("k")
    assert (share.bucket / "other").read_bytes() == b"theirs"


async def test_read_fails_after_a_change_in_place_but_not_after_a_replacement(share):
    path = share.write("k", bytes(PIECE + 1))
    pieces = aiter(await share.backend.open(await share.blob("k")))
    await anext(pieces)
    with path.open("ab") as file:
        file.write(b"more")
    with pytest.raises(TokenMismatch):
        await anext(pieces)
    pieces = aiter(await share.backend.open(await share.blob("k")))
    await anext(pieces)
    await share.put("k")
    assert [piece async for piece in pieces] == [b"\0more"]


async def test_reader_that_is_closed_early_closes_its_file(share):
    share.write("k", bytes(PIECE + 1))
    await (await share.backend.open(await share.blob("k"))).close()


async def test_file_and_folder_of_one_name_never_replace_each_other(share):
    share.write("file"), share.write("folder/k"), (share.bucket / "empty").mkdir()
    for key in ("file/k", "file/", "folder"):
        with pytest.raises(Unsupported, match="name is already taken"):
            await share.put(key)
    assert share.names() == ["empty", "file", "folder", "folder/k"]


async def test_delete_removes_only_empty_parents_that_the_server_made(share):
    await skip_without_attributes(share)
    (share.bucket / "theirs").mkdir()
    for key in ("theirs/a/b/k", "ours/", "ours/a/k"):
        await share.put(key)
    await share.delete("theirs/a/b/k")
    await share.delete("ours/a/k")
    assert share.names() == ["ours", "ours/.bleepstore-folder", "theirs"]


async def test_upkeep_removes_only_abandoned_drafts(share, monkeypatch):
    other = share.backend
    await share.start()
    async with share.sealed("k") as staged:
        abandoned = share.write(f".bleepstore-tmp/{'a' * 32}")
        foreign = share.write(".bleepstore-tmp/notes")
        part = share.write(f".bleepstore-tmp/{'b' * 32}/{'c' * 32}")
        (ended := abandoned.with_name("d" * 32)).mkdir()
        await other.abandoned()
        assert abandoned.exists()
        monkeypatch.setattr(drafts, "GRACE", -1)
        await other.abandoned()
        await staged.publish()
    assert [path.exists() for path in (abandoned, ended, foreign, part)] == [False, False, True, True]


async def test_read_only_backend_changes_nothing(share, monkeypatch):
    share.write("k"), share.write(f".bleepstore-tmp/{'a' * 32}")
    monkeypatch.setattr(drafts, "GRACE", -1)
    backend = await share.start(read_only=True)
    before = share.names()
    for change in (
        share.put("new"),
        share.delete("k"),
        backend.create_bucket("c"),
        backend.delete_bucket("b"),
    ):
        with pytest.raises(ReadOnly):
            await change
    await backend.abandoned()
    assert share.names() == before


# --- buckets ----------------------------------------------------------------------------------------


async def test_bucket_with_only_empty_folders_and_drafts_is_removed(share):
    share.write(f".bleepstore-tmp/{'b' * 32}/{'c' * 32}")
    share.write(f"moved-bucket/.bleepstore-tmp/{'d' * 32}")
    (share.bucket / "a/b").mkdir(parents=True)
    await share.backend.delete_bucket("b")
    assert not await share.backend.has_bucket("b")
    await share.backend.create_bucket("b")
    assert await share.backend.has_bucket("b")


@pytest.mark.parametrize("name", ["a/b/.hidden", ".bleepstore-tmp/notes"])
async def test_bucket_with_a_file_keeps_everything(share, name):
    share.write(f".bleepstore-tmp/{'b' * 32}/{'c' * 32}"), share.write(name), (share.bucket / "z").mkdir()
    before = share.names()
    with pytest.raises(Unsupported, match=f"still contains b/{name}"):
        await share.backend.delete_bucket("b")
    assert share.names() == before


async def test_bucket_that_gets_a_file_during_its_removal_keeps_it_and_its_parts(share, monkeypatch):
    part = share.write(f".bleepstore-tmp/{'b' * 32}/{'c' * 32}")
    (share.bucket / "a").mkdir()
    rmdir = os.rmdir
    monkeypatch.setattr(os, "rmdir", lambda *names, **more: (share.write("a/k"), rmdir(*names, **more)))
    with pytest.raises(Unsupported, match="not empty"):
        await share.backend.delete_bucket("b")
    assert part.exists()


async def test_bucket_cannot_take_the_name_of_a_file(share):
    (share.root / "c").write_bytes(b"theirs")
    with pytest.raises(Unsupported, match="c is a file"):
        await share.backend.create_bucket("c")
    await share.backend.delete_bucket("c")
    assert (share.root / "c").read_bytes() == b"theirs"
