"""Deletes remove the server's folders and no others, with each kind of extended attributes and with none."""

import errno
import shutil
import struct
from unittest import mock

import pytest
from bleepstore_backend_files.single_files import attributes, macos_attributes

from tests.support.waiting import wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]


@pytest.fixture(params=["this system", "APFS", "exFAT"], autouse=True)
def volume(request, monkeypatch):
    """Use the calls of macOS, on a volume with or without native attributes."""

    def fgetattrlist(_descriptor, _request, reply, _size, _options):
        interfaces = 0x4000 if request.param == "APFS" else 0
        reply.raw = struct.pack("9I", 36, 0xFFFF, interfaces, 0, 0, 0xFFFF, 0xFFFF, 0, 0)
        return 0

    if request.param != "this system":
        monkeypatch.setattr(attributes, "_calls", macos_attributes)
        monkeypatch.setattr(macos_attributes, "_fgetattrlist", fgetattrlist)
    return request.param


def notes(share):
    return list(share.state.glob("made-folders/*"))


async def test_delete_after_restart_removes_only_folders_of_the_server(share):
    (share.bucket / "theirs").mkdir()
    await share.put("theirs/a/b/k")
    await share.start()
    await share.backend.abandoned()
    await share.delete("theirs/a/b/k")
    assert share.names() == ["theirs"]
    assert notes(share) == []


async def test_folder_that_the_user_created_again_stays(share):
    await share.put("a/k")
    folder = share.bucket / "a"
    old = folder.stat()

    def is_created_later():
        shutil.rmtree(folder)
        folder.mkdir()
        return folder.stat().st_ctime_ns > old.st_ctime_ns

    wait_for(is_created_later)
    for note in notes(share):  # as if the file system had reused the inode
        note.write_text(note.read_text().replace(str(old.st_ino), str(folder.stat().st_ino), 1))
    share.write("a/k")
    await share.delete("a/k")
    assert share.names() == ["a"]


async def test_file_of_finder_keeps_its_folder_until_a_client_deletes_it(share):
    await share.put("a/k")
    share.write("a/.DS_Store")
    await share.delete("a/k")
    assert await share.scan() == ["a/.DS_Store"]
    await share.delete("a/.DS_Store")
    assert share.names() == []


async def test_rename_removes_the_old_folder_and_keeps_the_attribute(share, volume):
    headers = {"content-type": "a/b"}
    await share.backend.rename(await share.put("old/k", headers=headers), "b/new/k", expect="")
    assert (await share.backend.stat("b/new/k")).headers == ({} if volume == "exFAT" else headers)
    await share.delete("new/k")
    assert share.names() == []


async def test_upkeep_forgets_folders_that_another_program_removed(share):
    await share.put("a/b/k")
    shutil.rmtree(share.bucket / "a")
    await share.backend.abandoned()
    assert notes(share) == []


async def test_broken_mount_keeps_its_notes_and_does_not_fail_upkeep(share):
    await share.put("a/k")
    await share.scan()
    before = notes(share)
    shutil.rmtree(share.bucket / "a")
    stale = OSError(errno.ESTALE, "Stale file handle")
    with mock.patch.object(share.backend.folder.mounts, "_loss_at", side_effect=stale):
        await share.backend.abandoned()
    assert notes(share) == before
