"""Excluded names are neither served nor entered nor written."""

import os

import pytest
from bleepstore.storage import BlobMissing, Target, Unsupported
from bleepstore_backend_files.settings import FilesSettings

pytestmark = pytest.mark.anyio
both_layouts = pytest.mark.parametrize("as_bucket", [None, "b"])


@pytest.mark.parametrize(
    ("exclude", "excluded", "served"),
    [
        ((), [".zfs", "#recycle", "$RECYCLE.BIN", ".Trash-1000", "lost+found"], [".ZFS", "a.zfs", "@eaDir"]),
        ((), [".nfs000000000189806400000085", ".nfs.20051025.00b1"], [".nfs", ".nfsmount.conf"]),
        (("venv", "*.tmp"), ["venv", "a.tmp", "a\n.tmp", ".snap"], ["venv2", "a.tmp.txt", "venv\n"]),
        (("!.snap", "!.Trash-0", "!.nfs*"), [".zfs", ".Trash-1"], [".snap", ".Trash-0", ".nfs0123"]),
        (("Zoë", "[old] a"), ["Zoë", "Zoe\u0308", "[old] a"], ["Zoe"]),
    ],
)
def test_setting_adds_to_the_default_and_lifts_names(tmp_path, exclude, excluded, served):
    settings = FilesSettings(path=tmp_path, exclude=exclude)
    assert [name for name in excluded + served if settings.is_excluded(name)] == excluded


@pytest.mark.parametrize("entry", ["", "a/b", "venv/", "..", "!", "!a/b"])
def test_entry_without_effect_is_refused(tmp_path, entry):
    with pytest.raises(ValueError, match="must be one name"):
        FilesSettings(path=tmp_path, exclude=(entry,))


@both_layouts
@pytest.mark.parametrize("key", [".zfs/snapshot/monday/private/pay.txt", "a/venv/x.pth", "a/b.tmp", "venv/"])
async def test_excluded_file_is_not_found_read_replaced_or_deleted(share, key):
    await share.start(exclude=("!.zfs",))
    blob = await share.put(key, b"kept")
    names = share.names()
    backend = await share.start(exclude=("venv", "*.tmp"))
    assert backend.is_excluded(blob.name)
    assert await share.scan() == []
    assert await backend.stat(blob.name) is None
    assert await backend.stat_many([blob.name], hashed=10) == {blob.name: None}
    assert not await backend.is_current(blob)
    with pytest.raises(BlobMissing):
        await share.read(blob)
    with pytest.raises(Unsupported, match=r"storage\.files\.exclude"):
        await share.put(key)
    await backend.delete(blob.name, token=blob.token)
    with pytest.raises(Unsupported, match=r"still contains 1 excluded name: |folder itself"):
        await backend.delete_bucket("b")
    await share.start(exclude=("!.zfs",))
    assert await share.read(blob) == b"kept"
    assert share.names() == names


@both_layouts
@pytest.mark.parametrize("key", [".snap/new", "new/folders/#recycle/x", "new/.snap", ".snap/"])
async def test_write_to_excluded_name_is_refused_before_its_body(share, key):
    target = Target(bucket="b", key=key)
    with pytest.raises(Unsupported, match=r"storage\.files\.exclude"):
        await share.backend.stage("0" * 32, target=target)
    with pytest.raises(Unsupported, match=r"storage\.files\.exclude"):
        await share.backend.begin_upload("0" * 32, target)
    assert share.names() == []


async def test_scan_does_not_enter_excluded_folder(share, monkeypatch):
    share.write(".snapshot/hourly/k")
    opened = []
    real_open = os.open
    monkeypatch.setattr(
        os, "open", lambda name, *rest, **more: opened.append(name) or real_open(name, *rest, **more)
    )
    assert await share.scan() == []
    assert "b" in opened
    assert ".snapshot" not in opened


async def test_excluded_name_at_the_top_is_no_bucket_and_no_finding(share):
    for name in ("venv", "lost+found"):
        (share.root / name).mkdir()
    backend = await share.start(exclude=("venv",))
    assert await backend.scan_buckets() == ["b"]
    assert await backend.has_bucket("venv") is False
    assert backend.is_excluded("venv/") is True
    for change in (backend.create_bucket, backend.delete_bucket):
        with pytest.raises(Unsupported, match=r"storage\.files\.exclude"):
            await change("venv")


@both_layouts
async def test_patterns_do_not_hide_the_names_of_the_server(share):
    await share.start(exclude=(".*", "*%*"))
    keys = ["a/", "a//b"]
    assert [await share.read(await share.put(key)) for key in keys] == [b"ours"] * 2
    assert await share.scan() == keys


@both_layouts
async def test_other_case_is_an_ordinary_name_if_the_file_system_tells_them_apart(share):
    share.write("k")
    if (share.bucket / "K").exists():
        pytest.skip("this file system ignores case, which test_spelling.py covers")
    assert await share.read(await share.put("1/.ZFS/k")) == b"ours"
    assert await share.scan() == ["1/.ZFS/k", "k"]


@both_layouts
@pytest.mark.parametrize(
    ("exclude", "advice"),
    [
        (("PRIVATE",), "--exclude=Private"),
        (("*.key",), "'--exclude=*.KEY'"),
        (("venv,Private",), "--exclude=venv --exclude=Private"),
        (("venv, private,",), "--exclude=venv --exclude=Private"),
        (("PRIVATE", "Private"), None),
        (("Private,old",), None),
        (("notes",), None),
        (("absent", "a,c", "!private", "HOURLY", "STORE"), None),
    ],
)
async def test_name_without_a_match_warns_if_it_nearly_matches(share, as_bucket, exclude, advice):
    for key in ("1/2/Private/id.KEY", "1/Private,old", "Notes", "1/2/notes", ".zfs/hourly"):
        share.write(key)
    if (share.bucket / "NOTES").exists() and "," not in exclude[0]:
        advice = None  # this file system ignores case, and so do the patterns
    warnings = FilesSettings(path=share.root, as_bucket=as_bucket, exclude=exclude).near_misses(60)
    assert [warning.split("`")[1] for warning in warnings] == ([advice] if advice else [])
