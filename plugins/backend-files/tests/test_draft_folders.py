"""No other user can swap a draft or a part, and drafts reach their folder on mergerfs."""

import errno
import os

import anyio
import pytest
from bleepstore.storage import AccessRefused, Target, Unavailable
from bleepstore.storage.native import NativePart, NativeUpload
from bleepstore_backend_files import folder_problems
from bleepstore_backend_files.safe_access import draft_folders, drafts

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]

UPLOAD = NativeUpload(name="1" * 32, handle="", target=Target(bucket="b", key="a/parts"))
STRAY = ".bleepstore-tmp-" + "3" * 32


async def finished(staged, content=b""):
    try:
        if content:
            await staged.write(content)
        blob = await staged.publish()
    except BaseException:
        await staged.discard()
        raise
    await staged.settle()
    return blob


async def put_part(share):
    blob = await finished(await share.backend.stage_part(UPLOAD, 1, "2" * 32), b"part")
    return NativePart(number=1, blob=blob)


async def complete(share, part):
    return await finished(await share.backend.stage_upload(UPLOAD, [part]))


@pytest.mark.parametrize("change", ["mode", pytest.param("owner", marks=pytest.mark.full)])
async def test_open_folder_of_drafts_is_not_used_until_the_remedy_has_run(share, monkeypatch, change):
    part = await put_part(share)
    folder = share.bucket / ".bleepstore-tmp"
    if change == "mode":
        folder.chmod(0o777)
    else:
        inode = folder.stat().st_ino
        fstat = os.fstat

        def of_another_user(file):
            found = fstat(file)
            return os.stat_result((*found[:4], 4321, *found[5:])) if found.st_ino == inode else found

        monkeypatch.setattr(os, "fstat", of_another_user)
    for call in (share.put("k"), put_part(share), complete(share, part), share.backend.abort_upload(UPLOAD)):
        with pytest.raises(AccessRefused, match=r"b/\.bleepstore-tmp, which"):
            await call
    (problem,) = folder_problems.find(share.backend.folder)
    await anyio.run_process(problem.remedy.split("`")[1])
    monkeypatch.undo()  # the new folder may get the same inode
    await complete(share, await put_part(share))
    assert not folder_problems.find(share.backend.folder)


async def test_folder_of_drafts_is_mended_if_it_is_empty_or_was_only_readable(share):
    folder = share.bucket / ".bleepstore-tmp"
    folder.mkdir()
    folder.chmod(0o777)
    part = await put_part(share)
    assert folder.stat().st_mode & 0o777 == 0o700
    folder.chmod(0o755)
    assert await share.read(await complete(share, part)) == b"part"
    assert folder.stat().st_mode & 0o777 == 0o700


async def test_draft_is_not_published_if_its_folder_was_opened_during_the_write(share):
    with pytest.raises(AccessRefused):  # noqa: PT012 - the change must come between two steps
        async with share.sealed("k") as staged:
            (share.bucket / ".bleepstore-tmp").chmod(0o777)
            await staged.publish()
    assert share.names() == []


async def test_file_system_without_modes_causes_one_warning(share, monkeypatch, caplog):
    def open_to_all(file, fstat=os.fstat):
        found = fstat(file)
        times = {name: getattr(found, name) for name in dir(found) if name.endswith(("time", "time_ns"))}
        return os.stat_result((found.st_mode | 0o777, *found[1:]), times)

    monkeypatch.setattr(os, "fstat", open_to_all)
    monkeypatch.setattr(draft_folders, "_warned", set())
    monkeypatch.setattr(draft_folders, "_probes", {})
    await complete(share, await put_part(share))
    assert share.names() == ["a", "a/parts"]
    assert caplog.text.count("does not preserve the modes") == 1


@pytest.fixture
def branches(monkeypatch):
    """No file can be moved or linked to another folder."""
    for name, function in (("rename", os.rename), ("link", os.link)):

        def call(*names, original=function, **options):
            folders = [os.fstat(options[end]) for end in ("src_dir_fd", "dst_dir_fd") if end in options]
            if folders and not os.path.samestat(*folders):
                raise OSError(errno.EXDEV, "Invalid cross-device link")
            original(*names, **options)

        monkeypatch.setattr(os, name, call)


@pytest.mark.usefixtures("branches")
async def test_each_write_reaches_a_folder_on_another_branch(share):
    share.write("a/k").chmod(0o640)
    blob = await share.put("a/k", metadata={"m": "1"})
    await finished(await share.backend.stage_copy("0" * 32, blob, Target(bucket="b", key="c/copy")))
    await complete(share, await put_part(share))
    assert [await share.read(await share.blob(key)) for key in await share.scan()] == [
        b"ours",
        b"part",
        b"ours",
    ]
    assert (share.bucket / "a/k").stat().st_mode & 0o777 == 0o640
    async with share.sealed("d/given-up") as staged:
        assert len(await share.scan()) == 3
        await staged.discard()
    assert [name for name in share.names() if name != "d"] == ["a", "a/k", "a/parts", "c", "c/copy"]


@pytest.mark.usefixtures("branches")
async def test_stray_that_another_user_has_replaced_is_not_published(share):
    await share.put("k")
    with pytest.raises(Unavailable):  # noqa: PT012 - the change must come between two steps
        async with share.sealed("k", b"1234") as staged:
            share.write("other", b"4321").rename(next(share.bucket.glob(".bleepstore-tmp-*")))
            await staged.publish()
    assert (share.bucket / "k").read_bytes() == b"ours"


async def test_stray_of_a_killed_server_is_hidden_and_removed(share, monkeypatch):
    stray = share.write(f"a/{STRAY}")
    assert await share.scan() == []
    monkeypatch.setattr(drafts, "GRACE", -1)
    await share.backend.abandoned()
    assert not stray.exists()
    if share.as_bucket is None:
        share.write(f"a/{STRAY}")
        await share.backend.delete_bucket("b")


@pytest.mark.parametrize("mode", [0o500, 0o555])
async def test_folder_of_drafts_that_the_server_cannot_write_is_corrected(share, mode):
    (folder := share.bucket / ".bleepstore-tmp").mkdir(mode)
    await share.put("k")
    assert folder.stat().st_mode & 0o777 == 0o700


async def test_read_only_mount_of_a_writable_server_is_a_problem(share, monkeypatch):
    assert not folder_problems.find(share.backend.folder)
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((0,) * 8 + (os.ST_RDONLY, 255)))
    assert [problem.kind for problem in folder_problems.find(share.backend.folder)] == ["folder-read-only"]
