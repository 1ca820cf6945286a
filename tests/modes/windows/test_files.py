"""`storage.disk_files` on Windows, and the rights of the files of a store."""

import _winapi
import ctypes
import os

import pytest
from bleepstore.interprocess.system import make_private, why_not_private
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import key_file_text
from bleepstore.storage.disk_files import file_calls, is_locked, lock, lock_folder, open_locked, write_file
from botocore.exceptions import ClientError

from tests.support.waiting import wait_for


def share(path):
    """Give all rights to everyone, also for the files in a folder. Wine has no `icacls`."""
    security = ctypes.WinDLL("advapi32")
    descriptor = ctypes.c_void_p()
    dacl = 4
    text = "D:(A;OICI;FA;;;WD)"
    security.ConvertStringSecurityDescriptorToSecurityDescriptorW(text, 1, ctypes.byref(descriptor), None)
    assert security.SetFileSecurityW(str(path), dacl, descriptor)


def test_lock_excludes_others_who_can_still_read_the_file(tmp_path):
    with open_locked(path := tmp_path / "lock") as first, path.open("rb") as second:
        first.write(b"content")
        assert is_locked(second)
        assert second.read() == b"content"
        assert lock(first, shared=True)
        assert not is_locked(second)
        assert not lock(first)
    with open_locked(path):
        pass
    folder = lock_folder(tmp_path)
    assert lock_folder(tmp_path) is None
    os.close(folder)


def test_open_file_is_binary_and_can_be_renamed_and_deleted(tmp_path):
    file = file_calls.open(tmp_path / "a", os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
    os.write(file, b"\n\x1a")
    assert file_calls.pwrite(file, b"\r\n", 3) == 2
    with pytest.raises(FileExistsError):
        file_calls.open(tmp_path / "a", os.O_RDWR | os.O_CREAT | os.O_EXCL)
    (tmp_path / "b").touch()
    file_calls.rename(tmp_path / "a", tmp_path / "b")
    (tmp_path / "b").unlink()
    assert [file_calls.pread(file, 9, at) for at in (0, 5, 1 << 33)] == [b"\n\x1a\0\r\n", b"", b""]
    os.close(file)
    assert not [*tmp_path.iterdir()]


def test_device_is_not_taken_for_a_new_file():
    with pytest.raises(OSError, match="for a device"):
        file_calls.open("NUL", os.O_WRONLY | os.O_CREAT | os.O_EXCL)


def test_file_is_replaced_when_its_reader_has_closed_it(tmp_path, monkeypatch):
    write_file(path := tmp_path / "note", b"old")
    with pytest.raises(FileExistsError):
        write_file(path, b"other", replace=False)
    with path.open("rb") as reader:
        monkeypatch.setattr("time.sleep", lambda _: reader.close())
        write_file(path, b"new")
        assert reader.closed
    assert path.read_bytes() == b"new"


def test_key_file_that_others_can_read_is_refused(tmp_path):
    write_file(path := tmp_path / "key", b"secret")
    assert key_file_text(path) == "secret"
    share(path)
    with pytest.raises(KeyUnavailable, match=r"others can read.*`icacls"):
        key_file_text(path)
    make_private(path)
    assert key_file_text(path) == "secret"


def test_store_in_a_shared_folder_is_private(store):
    store.directory.mkdir()
    share(store.directory)
    (other := store.directory.parent / "other").touch()
    share(other)
    assert why_not_private(other, other.stat())
    store.start().s3.create_bucket(Bucket="notes")
    store.s3.put_object(Bucket="notes", Key="large", Body=bytes(100_000))
    files = [
        path
        for pattern in ("*", "objects/blobs/*/*")
        for path in store.directory.glob(pattern)
        if path.is_file()
    ]
    assert {"metadata.db", "metadata.db-wal", "metadata.db-port"} < {path.name for path in files}
    assert [path for path in files if why_not_private(path, path.stat())] == []


def test_files_that_another_program_keeps_do_not_stop_the_server(store):
    """``open`` lets nobody delete a file. A blob that is opened exclusively is busy, and not damaged."""
    (dead := store.directory / "metadata.db-readers/1-0").parent.mkdir(parents=True)
    with dead.open("wb"):
        store.start(env={**os.environ, "BLEEPSTORE_UPKEEP_INTERVAL": "1"}).s3.create_bucket(Bucket="notes")
        store.s3.put_object(Bucket="notes", Key="large", Body=bytes(100_000))
        (blob,) = store.directory.glob("objects/blobs/*/*")
        scanner = _winapi.CreateFile(str(blob), _winapi.GENERIC_READ, 0, 0, _winapi.OPEN_EXISTING, 0, 0)
        with pytest.raises(ClientError) as busy:
            store.s3.get_object(Bucket="notes", Key="large")
        _winapi.CloseHandle(scanner)
        assert busy.value.response["ResponseMetadata"]["HTTPStatusCode"] == 503
        store.s3.delete_object(Bucket="notes", Key="large")
        wait_for(lambda: not blob.exists(), "that the garbage is removed")
        with (store.directory / "metadata.db-port").open("rb"):
            store.stop()
