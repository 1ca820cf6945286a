"""A file system that takes ``A`` for ``a``, as exFAT, SMB and macOS do. Its calls are simulated."""

import os

import pytest
from bleepstore.storage import Unsupported

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def ignore_case(share, monkeypatch):
    def entry(name, folder):
        if folder is None:
            return name
        with os.scandir(folder) as entries:
            return next((real.name for real in entries if real.name.lower() == name.lower()), name)

    def with_one_name(call):
        return lambda name, *rest, **more: call(entry(name, more.get("dir_fd")), *rest, **more)

    def with_two_names(call):
        return lambda old, new, **more: call(old, entry(new, more.get("dst_dir_fd")), **more)

    for name in ("open", "stat", "access", "mkdir", "unlink", "rmdir"):
        monkeypatch.setattr(os, name, with_one_name(getattr(os, name)))
    for name in ("rename", "link"):
        monkeypatch.setattr(os, name, with_two_names(getattr(os, name)))
    yield
    monkeypatch.undo()


@pytest.mark.parametrize("name", ["b/a/É", "b/A/é", "B/a/é"])
async def test_other_spelling_does_not_read_overwrite_or_delete(share, name):
    blob = await share.put("a/é")
    bucket, _, key = name.partition("/")
    assert await share.backend.stat(name) is None
    with pytest.raises(Unsupported, match="a different spelling"):
        await share.put(key, b"other", bucket=bucket)
    await share.backend.delete(name, token=blob.token)
    assert await share.read(blob) == b"ours"


async def test_other_spelling_of_a_bucket_is_not_found_created_or_removed(share):
    (share.root / "Photos").mkdir()
    await share.backend.delete_bucket("photos")
    (share.root / "Photos/k").touch()
    assert not await share.backend.has_bucket("photos")
    assert await share.scan("photos") == []
    with pytest.raises(Unsupported, match="a different spelling"):
        await share.backend.create_bucket("photos")


async def test_old_spelling_is_not_found_if_the_folder_keeps_its_dates(share, monkeypatch):
    path = share.write("k")
    folder = share.bucket.stat()
    fstat = os.fstat
    monkeypatch.setattr(
        os, "fstat", lambda file: folder if os.path.samestat(fstat(file), folder) else fstat(file)
    )
    assert await share.backend.stat("b/k")
    path.rename(path.with_name("K"))
    assert await share.backend.stat("b/k") is None


@pytest.mark.parametrize("as_bucket", [None, "b"])
async def test_excluded_name_is_excluded_in_each_spelling(share):
    share.write("$Recycle.Bin/k")
    assert await share.scan() == []
    assert await share.backend.stat("b/$Recycle.Bin/k") is None
    for key in (".ZFS/k", "1/2/.Zfs/k", "1/.zfs."):
        with pytest.raises(Unsupported, match="excluded"):
            await share.put(key)


@pytest.mark.parametrize(("old", "new"), [("photo", "Photo"), ("a/photo", "A/photo")])
async def test_rename_changes_only_the_case(share, old, new):
    await share.put("other")
    with pytest.raises(Unsupported, match="a different spelling"):
        await share.backend.rename(await share.put(old), "b/OTHER", expect="")
    await share.backend.rename(await share.blob(old), f"b/{new}", expect="")
    assert await share.scan() == [new, "other"]
