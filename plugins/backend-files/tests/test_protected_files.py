"""The backend replaces or deletes a file only in the state that its caller has seen."""

import errno
import os
from types import SimpleNamespace

import pytest
from bleepstore.storage import BlobMissing, Target, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.native import NativePart, NativeUpload
from bleepstore_backend_files.changes import exclusive_rename, renaming
from bleepstore_backend_files.safe_access import drafts
from bleepstore_backend_files.single_files.states import has_same_bytes

from .test_renames import refuse

pytestmark = pytest.mark.anyio

EDITED = b"edited by another program"


@pytest.mark.parametrize(
    ("recorded", "is_same"),
    [
        pytest.param("1-2-3-4+5.6.7.1", True, id="unchanged"),
        pytest.param("1-2-3-0+0.6.7.1", True, id="chmod"),
        pytest.param("1-2-3-0+5.6.7.1", False, id="edit with restored mtime"),
        pytest.param("1-2-0-0+0.6.7.1", False, id="edit and chmod"),
        pytest.param("0-2-3-0+0.6.7.1", False, id="other file"),
        pytest.param("1-2-3-4", True, id="unchanged since 0.5"),
        pytest.param("1-2-3-0", False, id="new ctime since 0.5"),
        pytest.param(None, False, id="no token"),
    ],
)
def test_token_matches_only_if_the_bytes_are_unchanged(recorded, is_same):
    assert has_same_bytes(recorded, "1-2-3-4+5.6.7.1") == is_same


@pytest.mark.parametrize(
    "operation", ["put", "small put", "copy", "delete", "rename from", "rename onto", "park"]
)
async def test_edited_file_is_not_replaced_moved_or_deleted(share, operation):
    outdated = await share.put("file")
    other = await share.put("other")
    path = share.write("file", EDITED)

    async def put(size):
        async with share.sealed("file", size=size) as staged:
            await staged.publish(expect=outdated.token)

    async def copy():
        staged = await share.backend.stage_copy("0" * 32, other, Target(bucket="b", key="file"))
        try:
            await staged.publish(expect=outdated.token)
        finally:
            await staged.discard()

    operations = {
        "copy": copy,
        "put": lambda: put(None),
        "small put": lambda: put(4),
        "delete": lambda: share.backend.delete("b/file", token=outdated.token),
        "rename from": lambda: share.backend.rename(outdated, "b/other", expect=other.token),
        "rename onto": lambda: share.backend.rename(other, "b/file", expect=outdated.token),
        "park": lambda: share.backend.rename(outdated, "b/file/below", expect=""),
    }
    with pytest.raises(TokenMismatch):
        await operations[operation]()
    assert share.names() == ["file", "other"]
    assert path.read_bytes() == EDITED


async def test_put_after_chmod_is_refused_once_because_it_can_hide_an_edit(share):
    blob = await share.put("file")
    (share.bucket / "file").chmod(0o700)
    async with share.sealed("file") as staged:
        with pytest.raises(TokenMismatch):
            await staged.publish(expect=blob.token)
        await staged.publish(expect=blob.token)


@pytest.mark.parametrize(("is_edited", "remaining"), [(False, []), (True, ["file"])])
async def test_discard_deletes_its_new_file_unless_it_was_edited(share, is_edited, remaining):
    async with share.sealed("file") as staged:
        await staged.publish()
        if is_edited:
            share.write("file", EDITED)
        await staged.discard()
    assert share.names() == remaining


@pytest.mark.parametrize("operation", ["put", "rename"])
async def test_token_does_not_match_a_file_that_was_edited_just_after_its_rename(
    share, monkeypatch, operation
):
    replaced = await share.put("file")
    source = await share.put("source")
    rename = os.rename

    def rename_and_edit(*arguments, **options):
        rename(*arguments, **options)
        share.write("file", EDITED)

    monkeypatch.setattr(os, "rename", rename_and_edit)
    if operation == "put":
        blob = await share.put("file")
    else:
        blob = await share.backend.rename(source, "b/file", expect=replaced.token)
    with pytest.raises(TokenMismatch):
        await share.backend.delete("b/file", token=blob.token)


async def test_rename_with_links_keeps_a_new_file_with_the_old_name(share, monkeypatch):
    source = await share.put("old")
    link = os.link

    def link_and_save(*arguments, **options):
        link(*arguments, **options)
        share.write("saved", EDITED).rename(share.bucket / "old")

    monkeypatch.setattr(exclusive_rename, "_function", None)
    monkeypatch.setattr(os, "link", link_and_save)
    await share.backend.rename(source, "b/new", expect="")
    assert (share.bucket / "old").read_bytes() == EDITED


@pytest.mark.parametrize(
    ("link", "remaining"), [(None, ["a"]), ("a", ["a"]), ("a/b", ["a", "a/b"]), ("other", ["a", "other"])]
)
async def test_recovery_removes_a_parked_name_only_if_the_object_has_another(share, link, remaining):
    parked = share.write(renaming._parked_name("b/a", "b/a/b"))
    if link:
        (share.bucket / link).parent.mkdir(exist_ok=True)
        (share.bucket / link).hardlink_to(parked)
    await share.backend.recover_rename("b/a", "b/a/b")
    assert share.names() == remaining


async def test_recovery_keeps_both_files_if_the_old_name_is_taken(share, monkeypatch):
    parked = share.write(renaming._parked_name("b/a", "b/a/b"))
    (share.bucket / "other").hardlink_to(parked)
    path = share.write("a", EDITED)
    await share.backend.recover_rename("b/a", "b/a/b")
    assert parked.exists()
    assert path.read_bytes() == EDITED

    # A file with one name stays even if the file system reports the same inode number for both files.
    (share.bucket / "other").unlink()
    monkeypatch.setattr(os.path, "samestat", lambda first, second: True)
    await share.backend.recover_rename("b/a", "b/a/b")
    assert parked.exists()


async def test_truncated_draft_is_not_published(share):
    async with share.sealed("file") as staged:
        share.write(f".bleepstore-tmp/{staged.draft.name}", b"")
        with pytest.raises(Unavailable):
            await staged.publish()
        await staged.discard()
    assert share.names() == []


async def begin_upload(share, name):
    """Return an upload, its only part, and the file of this part."""
    upload = NativeUpload(name=name, handle="", target=Target(bucket="b", key="file"))
    staged = await share.backend.stage_part(upload, 1, name)
    await staged.write(b"part")
    part = NativePart(number=1, blob=await staged.publish())
    await staged.settle()
    return upload, part, share.bucket / ".bleepstore-tmp" / name / name


@pytest.mark.parametrize("end", ["complete", "refused commit", "abort", "delete part"])
async def test_end_of_an_upload_removes_only_its_parts(share, end):
    upload, part, path = await begin_upload(share, "a" * 32)
    _, _, other_path = await begin_upload(share, "c" * 32)
    if end == "abort":
        await share.backend.abort_upload(upload)
    elif end == "delete part":
        await share.backend.delete(part.blob.name)
    else:
        staged = await share.backend.stage_upload(upload, [part])
        await staged.publish()
        await (staged.settle() if end == "complete" else staged.discard())
    assert path.exists() == (end == "refused commit")
    assert other_path.exists()


async def test_upload_with_a_truncated_part_is_not_completed(share):
    upload, part, path = await begin_upload(share, "a" * 32)
    path.write_bytes(b"pa")
    staged = await share.backend.stage_upload(upload, [part])
    with pytest.raises(BlobMissing):
        await staged.publish()
    await staged.discard()


@pytest.mark.parametrize(
    ("case", "age", "is_removed"),
    [
        ("unlocked", 10, False),
        ("unlocked", 11, True),
        ("of this process", 9000, False),
        ("lock is refused", 9000, False),
        ("no locks", 3600, False),
        ("no locks", 3601, True),
        ("no locks, older than the server", 11, True),
    ],
)
async def test_draft_is_removed_only_if_no_write_can_use_it(share, monkeypatch, case, age, is_removed):
    await share.put("file")
    draft = share.write(f".bleepstore-tmp/{'a' * 32}")
    changed = draft.stat().st_ctime
    monkeypatch.setattr(drafts, "time", SimpleNamespace(time=lambda: changed + age))
    monkeypatch.setattr(drafts, "_STARTED", changed + 1 if "older" in case else changed - 1)
    if case == "of this process":
        share.backend.drafts.add(draft.name)
    elif case == "lock is refused":
        monkeypatch.setattr(drafts, "lock", refuse(errno.EACCES))
    elif case.startswith("no locks"):
        monkeypatch.setattr("fcntl.flock", refuse(errno.ENOSYS))
    await share.backend.abandoned()
    assert draft.exists() != is_removed


async def test_delete_with_the_token_for_any_state_removes_the_file(share):
    share.write("file")
    await share.backend.delete("b/file", token=share.backend.any_token)
    assert share.names() == []


async def test_delete_is_not_acknowledged_if_the_folder_has_just_been_unmounted(share, monkeypatch):
    def unmount(_):
        share.root.rename(share.root.with_name("away"))
        share.root.mkdir()

    blob = await share.put("file")
    monkeypatch.setattr(share.backend.folder, "allow_change", unmount)
    with pytest.raises(Unavailable):
        await share.backend.delete(blob.name, token=blob.token)


async def test_copy_onto_itself_succeeds_if_the_file_is_unchanged(share):
    blob = await share.put("file", b"ours")
    staged = await share.backend.stage_copy("0" * 32, blob, Target(bucket="b", key="file"))
    assert await share.read(await staged.publish(expect=blob.token)) == b"ours"
    await staged.settle()


@pytest.mark.parametrize("has_other_link", [False, True])
async def test_rename_onto_the_same_entry_does_not_delete_it(share, has_other_link):
    """Two keys have one entry if a folder is mounted twice."""
    path = share.write("file")
    if has_other_link:
        (share.bucket / "other").hardlink_to(path)
    blob = await share.blob("file")
    with pytest.raises(Unsupported):
        await share.backend.rename(blob, blob.name, expect=blob.token)
    assert path.exists()


async def test_rename_onto_a_hard_link_in_another_folder_removes_the_source(share):
    (share.bucket / "file").hardlink_to(share.write("folder/file"))
    blob = await share.blob("file")
    await share.backend.rename(blob, "b/folder/file", expect=blob.token)
    assert share.names() == ["folder", "folder/file"]


async def test_refused_rename_onto_a_folder_keeps_its_empty_folders(share):
    share.write("folder/file")
    (share.bucket / "folder/empty").mkdir()
    with pytest.raises(Unsupported):
        await share.backend.rename(await share.put("source"), "b/folder", expect="")
    assert (share.bucket / "folder/empty").exists()


async def test_link_or_pipe_among_the_drafts_is_not_removed(share, monkeypatch):
    await share.put("file")
    link = share.bucket / ".bleepstore-tmp" / ("a" * 32)
    link.symlink_to("../file")
    pipe = link.with_name("c" * 32)
    os.mkfifo(pipe)
    monkeypatch.setattr(drafts, "GRACE", -1)
    await share.backend.abandoned()
    assert link.exists()
    assert pipe.exists()
