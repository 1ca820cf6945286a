"""Renames of files, the copy between mounts, and the empty folders of a moved prefix."""

import errno
import os
import stat

import pytest
from bleepstore.storage import AccessRefused, ReadOnly, TokenMismatch, Unsupported
from bleepstore_backend_files.changes import exclusive_rename, renaming

from tests.support.linux_only import needs_xattr

pytestmark = pytest.mark.anyio


def refuse(number):
    def call(*_arguments, **_options):
        raise OSError(number, os.strerror(number))

    return call


@pytest.fixture(params=["flag", "links", "neither"])
def method(request, monkeypatch):
    """What the file system has for a rename that replaces nothing."""
    if request.param != "flag":
        monkeypatch.setattr(exclusive_rename, "_function", None)
    if request.param == "neither":
        monkeypatch.setattr(os, "link", refuse(errno.EPERM))


async def rename(share, source, key, expect=""):
    return await share.backend.rename(await share.blob(source), f"b/{key}", expect=expect)


@pytest.mark.parametrize("key", ["b", "a/b/c", "a/", "a//b"])
async def test_rename_and_back_keeps_the_file(share, method, key):
    inode = share.write("a").stat().st_ino
    assert await share.read(await rename(share, "a", key)) == b"theirs"
    assert await share.scan() == [key]
    await rename(share, key, "a")
    assert share.names() == ["a"]
    assert (share.bucket / "a").stat().st_ino == inode


async def test_file_that_appears_at_the_last_moment_is_not_replaced(share, method, monkeypatch):
    def create_first(*arguments):
        share.write("new", b"just saved")
        exclusive_rename.rename_exclusively(*arguments)

    share.write("old")
    monkeypatch.setattr(renaming, "rename_exclusively", create_first)
    with pytest.raises(TokenMismatch):
        await rename(share, "old", "new")
    assert [(share.bucket / key).read_bytes() for key in ("new", "old")] == [b"just saved", b"theirs"]


async def test_link_is_removed_if_the_old_name_must_stay(share, monkeypatch):
    share.write("old")
    unlink = os.unlink
    monkeypatch.setattr(exclusive_rename, "_function", None)
    monkeypatch.setattr(
        os, "unlink", lambda name, **more: (refuse(errno.EACCES) if name == "old" else unlink)(name, **more)
    )
    with pytest.raises(AccessRefused):
        await rename(share, "old", "folder/new")
    assert share.names() == ["old"]


async def test_rename_onto_a_hard_link_removes_the_source(share):
    os.link(share.write("old"), share.bucket / "new")
    blob = await rename(share, "old", "new", (await share.blob("new")).token)
    assert share.names() == ["new"]
    assert await share.read(blob) == b"theirs"


async def test_only_an_empty_folder_gives_way(share):
    share.write("a/old")
    share.write("a/other")
    (share.bucket / "empty/deep").mkdir(parents=True)
    for key in ("a", "a/other/new"):
        with pytest.raises(Unsupported, match="the name is already taken"):
            await rename(share, "a/old", key)
    await rename(share, "a/old", "empty")
    assert share.names() == ["a", "a/other", "empty"]


async def test_parked_file_returns_if_its_new_folder_cannot_be_created(share, method, monkeypatch):
    share.write("a")
    monkeypatch.setattr(os, "mkdir", refuse(errno.EACCES))
    with pytest.raises(AccessRefused):
        await rename(share, "a", "a/b")
    assert share.names() == ["a"]


@pytest.mark.system
@needs_xattr
async def test_new_folders_get_the_rights_of_the_old_ones(share):
    share.write("private/team/file").parent.chmod(0o2770)
    (share.bucket / "private").chmod(0o700)
    os.setxattr(share.bucket / "private/team", "user.xdg.tags", b"work")
    await rename(share, "private/team/file", "new/team/file")
    assert os.getxattr(share.bucket / "new/team", "user.xdg.tags") == b"work"
    modes = [stat.S_IMODE((share.bucket / name).stat().st_mode) for name in ("new", "new/team")]
    assert modes == [0o700, 0o2770]


async def test_read_only_folder_refuses_a_rename(share):
    share.write("old")
    await share.start(read_only=True)
    with pytest.raises(ReadOnly):
        await rename(share, "old", "new")


async def test_recovery_in_a_read_only_folder_succeeds_only_without_a_parked_file(share):
    share.write("a")
    await share.start(read_only=True)
    await share.backend.recover_rename("b/a", "b/a/b")
    assert share.names() == ["a"]

    parked = renaming._parked_name("b/a", "b/a/b")
    (share.bucket / "a").rename(share.bucket / parked)
    with pytest.raises(ReadOnly):
        await share.backend.recover_rename("b/a", "b/a/b")
    assert share.names() == [parked]


async def test_copy_between_mounts_keeps_date_mode_owner_and_headers(share, monkeypatch):
    await share.put("old", headers={"content-type": "a/b"})
    old = share.bucket / "old"
    if os.geteuid() == 0:
        os.chown(old, 1234, 2345)
    old.chmod(0o2750)
    monkeypatch.setattr(renaming, "rename_exclusively", refuse(errno.EXDEV))
    assert await rename(share, "old", "other/new") is None
    assert share.names() == ["old"]
    copy = await share.backend.stage_rename(await share.blob("old"), "b/other/new")
    assert await share.read(await copy.publish(expect="")) == b"ours"
    await copy.settle()
    states = [path.stat() for path in (old, share.bucket / "other/new")]
    assert len({(state.st_mtime_ns, state.st_mode, state.st_uid, state.st_gid) for state in states}) == 1
    assert (await share.backend.stat("b/other/new")).headers == (await share.backend.stat("b/old")).headers


async def test_copy_of_a_source_that_has_changed_is_not_published(share):
    share.write("old")
    copy = await share.backend.stage_rename(await share.blob("old"), "b/other/new")
    await copy.seal()
    share.write("old", b"longer than before")
    with pytest.raises(TokenMismatch):
        await copy.publish(expect="")
    await copy.discard()
    assert share.names() == ["old"]


async def test_empty_folders_move_and_all_else_stays(share):
    for name in ("a/empty/deep", "a/denied/below", "a/bin/.zfs", "a/target"):
        (share.bucket / name).mkdir(parents=True)
    share.write("a/full/file")
    (share.bucket / "a/link").symlink_to(share.outside)

    async def allows(rest):
        return rest != "denied/below/"

    remaining = await share.backend.remove_empty_folders("b/a/", allows, "b/a/target/")
    assert remaining == [" (1 excluded name)", "denied/below/", "full/file", "link"]
    assert [name for name in share.names() if "empty" in name] == ["a/target/empty", "a/target/empty/deep"]
    assert await share.backend.remove_empty_folders("b/", allows) == ()
