"""Only one data directory may change a folder at a time."""

import errno
import fcntl
import shutil

import pytest
from bleepstore.storage import NotMounted, ReadOnly
from bleepstore_backend_files import folder_problems
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_files.safe_access.mounts import Mounts
from bleepstore_backend_files.settings import FilesSettings

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("as_bucket", [None, "b"])]


async def serve(share, state, **settings):
    if not state.exists():
        shutil.copytree(share.state, state)
    settings = {"path": share.root, "as_bucket": share.as_bucket, **settings}
    share.backends.append(backend := FilesBackend(FilesSettings(**settings), state))
    await backend.start("store", fresh=False)
    backend.folder.mounts.record_server()
    return backend


async def test_copy_of_the_data_directory_only_reads_while_the_original_runs(share, tmp_path):
    workers = [await serve(share, share.state) for _ in range(2)]
    mark = (share.root / ".bleepstore/store").read_text()
    (tmp_path / "link").symlink_to(share.root)
    for settings in ({}, {"path": tmp_path / "link"}, {"as_bucket": None if share.as_bucket else "b"}):
        with pytest.raises(ReadOnly, match=f"another writable server.* {share.state}"):
            await serve(share, tmp_path / "copy", **settings)
    assert (share.root / ".bleepstore/store").read_text() == mark
    assert not (share.root / ".bleepstore/lock").stat().st_mode & 0o044
    await serve(share, tmp_path / "trial", read_only=True)
    for worker in workers:
        await worker.stop()
    await serve(share, tmp_path / "restored")


async def test_folder_that_is_unmounted_after_the_check_gets_no_lock_file(share, tmp_path):
    await share.put("k")
    mounts = share.backend.folder.mounts
    mounts.require()
    share.root.rename(tmp_path / "away")
    (share.root / "empty").mkdir(parents=True)
    with pytest.raises(NotMounted):
        mounts.hold_lock()
    assert list(share.root.rglob("*")) == [share.root / "empty"]


async def test_server_refuses_writes_if_another_has_the_folder_after_a_remount(share, tmp_path):
    await share.put("k")
    shutil.copytree(share.root.rename(tmp_path / "away"), share.root)
    other = await serve(share, tmp_path / "copy")
    with pytest.raises(ReadOnly):
        await share.put("new")
    assert [problem.kind for problem in folder_problems.find(share.backend.folder)] == ["folder-in-use"]
    await other.stop()
    await share.put("new")


async def test_folder_without_a_mark_is_locked_in_a_bucket(share, tmp_path, monkeypatch):
    share.bucket = share.root if share.as_bucket else share.bucket.rename(share.root / "bucket")
    share.write("k")
    shutil.rmtree(share.root / ".bleepstore")
    (share.state / "served-folders.json").write_text("{}")
    with monkeypatch.context() as patch:
        patch.setattr(Mounts, "_write_mark", lambda *_: None)
        await serve(share, share.state)
        with pytest.raises(ReadOnly):
            await serve(share, tmp_path / "copy")
    with pytest.raises(ReadOnly):
        await serve(share, tmp_path / "copy")
    assert not (share.root / ".bleepstore").exists()


@pytest.mark.parametrize("code", [errno.ENOLCK, errno.ENOTSUP])
async def test_file_system_without_locks_causes_one_warning(share, monkeypatch, caplog, code):
    def flock(file, kind, original=fcntl.flock):
        if isinstance(file, int):  # the record is locked as an object
            raise OSError(code, "no locks")
        original(file, kind)

    monkeypatch.setattr(fcntl, "flock", flock)
    for key in "ab":
        await share.put(key)
    assert caplog.text.count("cannot be locked") == 1
