"""Locks, syncs and atomic writes. ``tests/faults/file_systems`` runs servers with changed system calls."""

import ast
import errno
import fcntl
import os
import stat
from pathlib import Path

import pytest
from bleepstore.storage import disk_files
from bleepstore.storage.disk_files import (
    is_locked,
    lock,
    lock_folder,
    locks_exclude,
    open_lock,
    open_locked,
    sync_folder,
    write_file,
)

from tests.support.repository import ROOT
from tests.support.synced_files import SyncedFiles


def failing(number):
    def call(*_, **__):
        raise OSError(number, os.strerror(number))

    return call


@pytest.fixture
def nfs(monkeypatch):
    """As on NFS, an exclusive lock needs a file that is open for writing."""
    flock = fcntl.flock

    def for_writers(file, operation):
        is_read_only = fcntl.fcntl(file, fcntl.F_GETFL) & os.O_ACCMODE == os.O_RDONLY
        if operation & fcntl.LOCK_EX and is_read_only:
            failing(errno.EBADF)()
        flock(file, operation)

    monkeypatch.setattr(fcntl, "flock", for_writers)


def test_no_other_module_locks_or_syncs():
    names = {"flock", "fsync", "fdatasync", "F_FULLFSYNC"}
    users = set()
    for path in (*ROOT.glob("core/src/**/*.py"), *ROOT.glob("plugins/*/src/**/*.py")):
        text = path.read_text(encoding="utf-8")
        if not any(name in text for name in names):
            continue  # parsing every file would be slow
        attributes = {node.attr for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Attribute)}
        if attributes & names:
            users.add(path.name)
    assert users == {"disk_files.py"}


def test_lock_excludes_until_its_file_is_closed(tmp_path, nfs):
    with open_locked(tmp_path / "lock"), (tmp_path / "lock").open("rb") as reader:
        assert is_locked(reader)
        assert not lock(reader)
    with open_lock(tmp_path / "lock") as later:
        assert lock(later)


def test_folder_is_locked_by_a_file_only_on_nfs(tmp_path, request):
    descriptor = lock_folder(tmp_path)
    assert lock_folder(tmp_path) is None
    os.close(descriptor)
    assert list(tmp_path.iterdir()) == []

    request.getfixturevalue("nfs")
    descriptor = lock_folder(tmp_path)
    assert lock_folder(tmp_path) is None
    os.close(descriptor)
    assert list(tmp_path.iterdir()) == [tmp_path / ".lock"]


@pytest.mark.parametrize(
    "flock",
    [lambda *_: None, failing(errno.ENOSYS), failing(errno.EOPNOTSUPP)],
    ids=["always succeeds", "ENOSYS", "EOPNOTSUPP"],
)
def test_file_system_without_working_locks_is_detected(tmp_path, monkeypatch, flock):
    path = tmp_path / "lock"
    path.touch()
    assert locks_exclude(path)

    monkeypatch.setattr(fcntl, "flock", flock)
    assert not locks_exclude(path)


def test_failed_lock_names_its_file(tmp_path, monkeypatch):
    monkeypatch.setattr(fcntl, "flock", failing(errno.ENOLCK))
    with pytest.raises(OSError, match=f"No locks available: '{tmp_path}/lock'"):
        open_locked(tmp_path / "lock")


@pytest.mark.parametrize(
    ("refusal", "expected_syncs"),
    [
        pytest.param(None, ["full", "full"], id="supported"),
        pytest.param(errno.ENOTSUP, ["full", "file", "full", "folder"], id="not supported"),
    ],
)
def test_sync_on_macos_flushes_the_drive_or_falls_back(tmp_path, monkeypatch, refusal, expected_syncs):
    syncs = []

    def full_sync(file, command):
        syncs.append("full")
        if refusal:
            raise OSError(refusal, os.strerror(refusal))

    def fsync(file):
        is_folder = stat.S_ISDIR(os.fstat(file).st_mode)
        syncs.append("folder" if is_folder else "file")

    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", full_sync)
    monkeypatch.delattr(os, "fdatasync", raising=False)
    monkeypatch.setattr(os, "fsync", fsync)

    write_file(tmp_path / "key", b"secret")

    assert syncs == expected_syncs


def test_failed_flush_of_the_drive_is_not_hidden(tmp_path, monkeypatch):
    path = tmp_path / "key"
    path.write_bytes(b"old")
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", failing(errno.EIO))

    with pytest.raises(OSError, match=f"Input/output error: '{path}'$"):
        write_file(path, b"new")

    assert path.read_bytes() == b"old"
    assert list(tmp_path.iterdir()) == [path]


def test_folder_sync_ignores_only_a_missing_function(tmp_path, monkeypatch):
    monkeypatch.setattr(disk_files, "_flush_drive", lambda _: False)
    monkeypatch.setattr(os, "fsync", failing(errno.EINVAL))
    sync_folder(tmp_path)

    monkeypatch.setattr(os, "fsync", failing(errno.EIO))
    with pytest.raises(OSError, match=str(tmp_path)):
        sync_folder(tmp_path)


@pytest.mark.parametrize("has_links", [True, False])
def test_write_without_replace_keeps_an_existing_file(tmp_path, monkeypatch, has_links):
    if not has_links:
        monkeypatch.setattr(Path, "hardlink_to", failing(errno.EPERM))
    path = tmp_path / "key"
    write_file(path, b"first", replace=False)

    with pytest.raises(FileExistsError):
        write_file(path, b"second", replace=False)

    assert path.read_bytes() == b"first"
    assert list(tmp_path.iterdir()) == [path]


def test_written_file_is_private_or_like_the_old_one(tmp_path):
    path = tmp_path / "key"
    write_file(path, b"first")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600

    path.chmod(0o640)
    write_file(path, b"second", like=path.stat())
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert path.read_bytes() == b"second"


@pytest.mark.parametrize("replace", [True, False])
def test_written_file_and_its_new_folders_survive_a_power_failure(tmp_path, monkeypatch, replace):
    synced = SyncedFiles(monkeypatch, tmp_path)
    path = tmp_path / "existing/new/deep/key"
    (tmp_path / "existing").mkdir()  # by a start that was interrupted before its sync
    disk_files.make_folder(path.parent)
    write_file(path, b"content", replace=replace)
    assert synced.read(path) == b"content"


def test_write_replaces_a_file_completely_despite_short_writes(tmp_path, monkeypatch):
    path = tmp_path / "key"
    path.write_bytes(b"old")
    write = os.write
    monkeypatch.setattr(os, "write", lambda file, data: write(file, data[:2]))
    write_file(path, b"new content")
    assert path.read_bytes() == b"new content"


def test_sync_with_attributes_does_not_use_fdatasync(monkeypatch):
    synced = []
    monkeypatch.delattr(fcntl, "F_FULLFSYNC", raising=False)
    monkeypatch.setattr(os, "fsync", synced.append)
    disk_files.sync_file(-1, attributes=True)
    assert synced == [-1]
