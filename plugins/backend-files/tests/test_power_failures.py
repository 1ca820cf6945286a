"""An acknowledged change of a served folder survives a power failure."""

import errno
import os
from pathlib import Path

import pytest
from bleepstore.storage import StorageFault, Target
from bleepstore.storage.native import NativePart, NativeUpload
from bleepstore_backend_files.changes import exclusive_rename

from tests.support.synced_files import SyncedFiles
from tests.support.syncs import fail_syncs

pytestmark = pytest.mark.anyio

UPLOAD = NativeUpload(name="a" * 32, handle="", target=Target(bucket="b", key="new/file"))
PART = "c" * 32


@pytest.fixture
def synced(share, monkeypatch):
    share.write("old/file")
    share.write("other/file", b"replaced")
    return SyncedFiles(monkeypatch, share.root)


async def publish(staged):
    blob = await staged.publish()
    await staged.settle()
    return blob


async def upload_part(share):
    staged = await share.backend.stage_part(UPLOAD, 1, PART)
    await staged.write(b"theirs")
    return NativePart(number=1, blob=await publish(staged))


@pytest.mark.parametrize("as_bucket", [None, "b"])
@pytest.mark.parametrize("size", [None, 4])
@pytest.mark.parametrize("key", ["old/file", "new/deep/file"])
async def test_put_is_durable(share, synced, key, size):
    await share.put(key, b"ours", size=size)
    assert synced.read(share.bucket / key) == b"ours"


async def test_put_is_durable_if_another_program_has_just_moved_its_folder(share, synced, monkeypatch):
    link = os.link

    def link_and_move(*arguments, **options):
        link(*arguments, **options)
        (share.bucket / "new").rename(share.bucket / "moved")

    monkeypatch.setattr(os, "link", link_and_move)
    await share.put("new/deep/file", b"ours")
    assert synced.read(share.bucket / "moved/deep/file") == b"ours"


@pytest.mark.parametrize("size", [None, 4])
@pytest.mark.parametrize(("failing", "content"), [(Path.is_file, b"theirs"), (Path.is_dir, b"ours")])
async def test_put_with_failed_sync_fails_and_leaves_a_whole_file(share, monkeypatch, size, failing, content):
    path = share.write("file", b"theirs")
    fail_syncs(monkeypatch, share.bucket, only=failing)
    with pytest.raises(StorageFault):
        await share.put("file", b"ours", size=size)
    assert share.names() == ["file"]
    assert path.read_bytes() == content


@pytest.mark.parametrize("kind", ["copy", "rename between mounts", "multipart upload"])
async def test_file_that_the_server_assembles_is_durable(share, synced, kind):
    source = await share.blob("old/file")
    if kind == "copy":
        staged = await share.backend.stage_copy("0" * 32, source, UPLOAD.target)
    elif kind == "rename between mounts":
        staged = await share.backend.stage_rename(source, "b/new/file")
    else:
        staged = await share.backend.stage_upload(UPLOAD, [await upload_part(share)])
    await publish(staged)
    assert synced.read(share.bucket / "new/file") == b"theirs"


@pytest.mark.parametrize("is_on_other_drive", [False, True])
async def test_part_is_durable(share, synced, monkeypatch, is_on_other_drive):
    rename = os.rename

    def rename_only_within_folder(old, new, *, src_dir_fd, dst_dir_fd):
        if not os.path.sameopenfile(src_dir_fd, dst_dir_fd):
            raise OSError(errno.EXDEV, os.strerror(errno.EXDEV))
        rename(old, new, src_dir_fd=src_dir_fd, dst_dir_fd=dst_dir_fd)

    if is_on_other_drive:
        monkeypatch.setattr(os, "rename", rename_only_within_folder)
    await upload_part(share)
    assert synced.read(share.bucket / ".bleepstore-tmp" / UPLOAD.name / PART) == b"theirs"


async def test_delete_is_durable(share, synced):
    await share.delete("old/file")
    assert not synced.exists(share.bucket / "old/file")


@pytest.mark.parametrize("key", ["new/deep/file", "other/file", "old/file/below", "old"])
async def test_rename_is_durable(share, synced, key):
    replaced = await share.backend.stat(f"b/{key}")
    expected_token = replaced.token if replaced else ""
    await share.backend.rename(await share.blob("old/file"), f"b/{key}", expect=expected_token)
    assert synced.read(share.bucket / key) == b"theirs"
    assert not synced.read(share.bucket / "old/file")


async def test_rename_with_links_removes_the_old_name_after_the_new_is_durable(share, synced, monkeypatch):
    contents = []
    unlink = os.unlink

    def read_and_unlink(name, **options):
        if name == "file":
            contents.append(synced.read(share.bucket / "new/file"))
        unlink(name, **options)

    monkeypatch.setattr(exclusive_rename, "_function", None)
    monkeypatch.setattr(os, "unlink", read_and_unlink)
    await share.backend.rename(await share.blob("old/file"), "b/new/file", expect="")
    assert contents == [b"theirs"]


async def test_move_of_empty_folders_is_durable(share, monkeypatch):
    async def allows(_):
        return True

    (share.bucket / "top/old/empty").mkdir(parents=True)
    synced = SyncedFiles(monkeypatch, share.root)
    await share.backend.remove_empty_folders("b/top/old/", allows, "b/new/")
    assert synced.exists(share.bucket / "new/empty")
    assert not synced.exists(share.bucket / "top/old/empty")


async def test_creation_and_removal_of_a_bucket_are_durable(share, synced):
    await share.backend.create_bucket("new")
    assert synced.exists(share.root / "new")
    await share.backend.delete_bucket("new")
    assert not synced.exists(share.root / "new")


async def test_put_also_syncs_the_date_and_the_permissions(share, monkeypatch):
    """fdatasync(2) may leave them out. After a power failure, the file would then seem to be edited."""
    await share.put("first")
    data_syncs = []
    monkeypatch.setattr(os, "fdatasync", data_syncs.append, raising=False)
    monkeypatch.setattr(share.backend.folder.mounts.identity, "note_change", lambda: None)
    await share.put("second")
    assert not data_syncs
