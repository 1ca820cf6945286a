"""The mode, owner and ACL of written files."""

import os
import stat
import struct

import pytest
from bleepstore_backend_files.single_files import attributes
from bleepstore_backend_files.single_files.permissions import ACL, DEFAULT_ACL

pytestmark = pytest.mark.anyio
as_root = pytest.mark.skipif(os.geteuid() != 0, reason="files of another user need root")

OTHER = 4321
ANY = 0xFFFFFFFF
ENTRIES = ((1, 6, ANY), (2, 6, OTHER), (4, 0, ANY), (16, 6, ANY), (32, 0, ANY))
SHARED = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in ENTRIES)
"""``user::rw-,user:4321:rw-,group::---,mask::rw-,other::---`` in the format of Linux."""
INHERITED = SHARED[:4] + struct.pack("<HHI", 1, 7, ANY) + SHARED[12:]
"""The default ACL has ``user::rwx``. Otherwise only root could enter a new folder."""


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def set_acl(path, name):
    try:
        os.setxattr(path, name, INHERITED if name == DEFAULT_ACL else SHARED)
    except (OSError, AttributeError):
        pytest.skip("the temporary folder does not support ACLs")


async def test_new_file_and_folder_follow_the_umask(share):
    before = os.umask(0o027)
    try:
        await share.start()
        await share.put("a/k")
    finally:
        assert os.umask(before) == 0o027
    assert [mode(share.bucket / name) for name in ("a", "a/k", ".bleepstore-tmp")] == [0o750, 0o640, 0o700]


async def test_replaced_file_keeps_its_mode_without_setuid(share):
    path = share.write("k")
    path.chmod(0o6751)
    await share.put("k")
    assert mode(path) == 0o751


async def test_mode_that_changes_during_a_write_is_kept(share):
    path = share.write("k")
    async with share.sealed("k") as staged:
        path.chmod(0o600)
        await staged.publish()
    assert mode(path) == 0o600
    assert path.read_bytes() == b"ours"


@as_root
async def test_replaced_file_keeps_its_owner_and_a_new_one_does_not_get_it(share):
    path = share.write("k")
    os.chown(path, OTHER, OTHER)
    await share.put("k")
    assert path.stat().st_uid == OTHER
    assert path.stat().st_gid == OTHER
    async with share.sealed("k") as staged:
        path.unlink()
        await staged.publish()
    assert path.stat().st_uid == 0
    assert path.stat().st_gid == share.bucket.stat().st_gid


@as_root
async def test_new_file_gets_the_group_of_a_folder_with_setgid(share):
    folder = share.write("team/old").parent
    os.chown(folder, -1, OTHER)
    folder.chmod(0o2775)
    await share.put("team/a/k")
    assert (folder / "a/k").stat().st_gid == OTHER


async def test_replaced_file_keeps_its_acl(share):
    path = share.write("k")
    set_acl(path, ACL)
    await share.put("k")
    assert os.getxattr(path, ACL) == SHARED


async def test_only_new_files_in_its_folder_get_a_default_acl(share):
    old = share.write("old")
    other = share.write("other/old")
    set_acl(share.bucket, DEFAULT_ACL)
    for key in ("a/new", "old", "other/new"):
        await share.put(key)
    assert os.getxattr(share.bucket / "a/new", ACL) == SHARED
    assert ACL not in os.listxattr(old) + os.listxattr(other.with_name("new"))


async def test_invalid_attribute_is_ignored(share):
    await share.put("k", headers={"content-type": "a/b"}, metadata={"name": "é"})
    found = await share.backend.stat("b/k")
    if not found.headers:
        pytest.skip("the temporary folder does not support extended attributes")
    assert found.headers == {"content-type": "a/b"}
    assert found.metadata == {"name": "é"}
    for value in (
        b"\xff",
        b"[]",
        b"[" * 3000,
        b'{"headers":{}}',
        b'{"headers":[],"metadata":{}}',
        b'{"headers":{"set-cookie":"a"},"metadata":{}}',
        b'{"headers":{"content-type":"a\\r\\nb: c"},"metadata":{}}',
        b'{"headers":{},"metadata":{"a":1}}',
        b'{"headers":{},"metadata":{"a b":"c"}}',
        b'{"headers":{},"metadata":{"a":"\\ud800"}}',
    ):
        with (share.bucket / "k").open() as file:
            assert attributes.write(file.fileno(), attributes.OBJECT, value)
        found = await share.backend.stat("b/k")
        assert found.headers == {}, value
        assert found.metadata == {}, value
