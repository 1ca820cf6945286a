"""Small files are read without a thread, unless a drive could make the event loop wait."""

import os
import subprocess
from pathlib import Path

import pytest
from bleepstore.storage import Blob
from bleepstore_backend_files.lookups import cached_files
from bleepstore_backend_files.lookups.cached_files import MAX_LENGTH, CachedFiles, is_local
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.single_files.states import token_of

from tests.support.waiting import wait_for


def blob_with(root: Path, content: bytes) -> Blob:
    path = root / "bucket/folder/file"
    path.parent.mkdir(parents=True)
    path.write_bytes(content)
    return Blob(name="bucket/folder/file", size=len(content), token=token_of(path.stat()))


def set_mounts(monkeypatch: pytest.MonkeyPatch, *mounts: str) -> None:
    table = Path("mounts").absolute()
    table.write_text("".join(f"device {mount} rw 0 0\n" for mount in mounts))
    monkeypatch.setattr(cached_files, "MOUNTS", table)


@pytest.fixture
def cached(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CachedFiles:
    set_mounts(monkeypatch, "/ ext4")
    return CachedFiles(Root(tmp_path))


@pytest.mark.parametrize(("start", "length"), [(0, None), (2, 3), (7, 100), (10, None), (0, 0)])
def test_span_of_cached_file_has_its_bytes(
    cached: CachedFiles, tmp_path: Path, start: int, length: int | None
) -> None:
    """Other systems and some file systems lack the calls. There, a thread reads the file."""
    span = cached.read(blob_with(tmp_path, b"0123456789"), start, length)
    assert span in (b"0123456789"[start:][:length], None)


@pytest.mark.system
def test_linux_finds_cached_file_without_thread(cached: CachedFiles, tmp_path: Path) -> None:
    """The call also fails while another program mounts something. tmpfs cannot read with RWF_NOWAIT."""
    blob = blob_with(tmp_path, b"content")
    wait_for(lambda: cached.is_current(blob), "a lookup in the cache")
    if subprocess.check_output(["stat", "-fc%T", tmp_path], text=True).strip() in ("ext2/ext3", "xfs"):
        wait_for(lambda: cached.read(blob, 1, None) == b"ontent", "a read from the cache")


def test_long_span_is_left_to_a_thread(cached: CachedFiles, tmp_path: Path) -> None:
    assert cached.read(blob_with(tmp_path, bytes(MAX_LENGTH + 1)), 0, None) is None


@pytest.mark.parametrize("change", ["append", "remove", "pipe", "link"])
def test_changed_file_is_left_to_a_thread(cached: CachedFiles, tmp_path: Path, change: str) -> None:
    blob = blob_with(tmp_path, b"content")
    path = tmp_path / blob.name
    if change == "append":
        path.write_bytes(b"content, and more")
    elif change == "link":  # the file keeps its token
        path.parent.rename(tmp_path / "outside")
        path.parent.symlink_to(tmp_path / "outside")
    else:
        path.unlink()
    if change == "pipe":
        os.mkfifo(path)
    assert cached.read(blob, 0, None) is None
    assert cached.is_current(blob) is False


def test_new_network_mount_ends_reads_without_thread(
    cached: CachedFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cached_files, "MOUNTS_INTERVAL", -1)
    blob = blob_with(tmp_path, b"content")
    cached.is_current(blob)
    set_mounts(monkeypatch, "/ ext4", f"{tmp_path}/bucket nfs4")
    assert cached.read(blob, 0, None) is None
    assert cached.is_current(blob) is False


@pytest.mark.parametrize(
    ("mounts", "expected"),
    [
        (["/ ext4", r"/srv/my\040share2 nfs4"], True),
        (["/ overlay", r"/srv/my\040share xfs"], True),
        (["/ overlay"], False),
        (["/ ext4", r"/srv/my\040share fuse.sshfs"], False),
        (["/ ext4", r"/srv/my\040share/bucket/deep cifs"], False),
        (["/ ext4", r"/srv/my\040share ext4", "/srv nfs4"], False),
        ([], False),
    ],
)
def test_folder_is_local_only_if_all_its_mounts_are(
    monkeypatch: pytest.MonkeyPatch, mounts: list[str], expected: bool
) -> None:
    set_mounts(monkeypatch, *mounts)
    assert is_local("/srv/my share") is expected
