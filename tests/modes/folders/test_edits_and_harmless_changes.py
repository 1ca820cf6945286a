"""Metadata belongs to bytes, and a change that touches no byte disturbs no client."""

import fcntl
import json
import os
import shutil
import signal
import threading

import pytest

from tests.modes.folders.folder_server import write
from tests.modes.folders.unscanned import server  # noqa: F401 - a fixture
from tests.support.wire.signed_wire import Wire

# ruff: noqa: F811 - the tests use the imported fixture

MIB = 1024 * 1024
UPLOADED = ({"price": "10"}, "identity")


def upload(server, path, *, is_old=False):
    place = {"Bucket": path.parent.name, "Key": path.name}
    server.s3.put_object(**place, Body=b"price=10", Metadata={"price": "10"}, ContentEncoding="identity")
    if is_old:
        fields = json.loads(os.getxattr(path, "user.bleepstore.object"))
        del fields["size"], fields["mtime"]
        os.setxattr(path, "user.bleepstore.object", json.dumps(fields).encode())
    assert described(server, path) == UPLOADED
    return path


def described(server, path):
    head = server.s3.head_object(Bucket=path.parent.name, Key=path.name)
    return head["Metadata"], head.get("ContentEncoding")


def edit(path, *, keeps_date):
    before = path.stat()
    with path.open("r+b") as file:
        file.write(b"price=99")
    if keeps_date:
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@pytest.mark.system
@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("keeps_date", [False, True])
def test_edit_drops_metadata_also_after_chmod_and_mv(server, folder, is_old, keeps_date):
    path = upload(server, folder / "a", is_old=is_old)
    edit(path, keeps_date=keeps_date)
    assert described(server, path) == ({}, None)
    path.chmod(0o600)
    assert described(server, path) == ({}, None)
    assert described(server, path.rename(folder / "b")) == ({}, None)


@pytest.mark.system
@pytest.mark.parametrize("is_old", [False, True])
def test_touch_and_copy_with_whole_seconds_keep_metadata(server, folder, is_old):
    path = upload(server, folder / "a", is_old=is_old)
    copy = shutil.copy2(path, folder / "b")
    os.utime(copy, (0, path.stat().st_mtime_ns // 10**9))
    os.utime(path, (1, 1))
    assert [described(server, file) for file in (path, copy)] == [UPLOADED] * 2


@pytest.mark.full
@pytest.mark.parametrize("change", ["chmod", "link", "mv", "edit"])
def test_only_edit_cuts_running_download(server, folder, change):
    path = write(folder / "a", bytes(40 * MIB))
    body = server.s3.get_object(Bucket=folder.name, Key="a")["Body"]
    if change == "edit":
        edit(path, keeps_date=True)
        with pytest.raises(Exception, match="IncompleteRead"):
            body.read()
        return
    if change == "chmod":
        path.chmod(0o600)
    else:
        (os.link if change == "link" else os.rename)(path, folder / "b")
    assert len(body.read()) == 40 * MIB


def test_chmod_and_links_keep_etag_of_large_file(server, folder):
    path = write(folder / "a", bytes(8 * MIB + 1))
    place = {"Bucket": folder.name, "Key": "a"}
    etag = server.s3.head_object(**place)["ETag"]
    for change in (lambda: path.chmod(0o600), lambda: os.link(path, folder / "b"), (folder / "b").unlink):
        change()
        assert server.s3.get_object(**place, IfMatch=etag, Range="bytes=0-0")["Body"].read() == b"\0"
    edit(path, keeps_date=True)
    assert server.s3.head_object(**place)["ETag"] != etag


@pytest.mark.full
def test_chmod_keeps_parts(server, folder):
    s3 = server.s3
    place = {"Bucket": folder.name, "Key": "a"}
    upload = {**place, "UploadId": s3.create_multipart_upload(**place)["UploadId"]}
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in ((1, bytes(5 * MIB)), (2, b"last"))
    ]
    etag = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ETag"]
    (folder / "a").chmod(0o600)
    assert s3.head_object(**place)["ETag"] == etag
    assert server.read(folder.name, "a", PartNumber=2) == b"last"


@pytest.mark.parametrize(("method", "body"), [("PUT", b"ours"), ("DELETE", None)])
def test_file_that_keeps_growing_is_replaced_and_deleted(server, folder, method, body):
    done = threading.Event()
    with (folder / "a").open("ab", buffering=0) as file:

        def append():
            while not done.is_set():
                file.write(b"x")

        (thread := threading.Thread(target=append)).start()
        try:
            assert Wire(server).ask(method, f"/{folder.name}/a", body).status in (200, 204)
        finally:
            done.set()
            thread.join()
    assert [path.read_bytes() for path in folder.glob("a")] == ([body] if body else [])


@pytest.mark.system
@pytest.mark.parametrize(("method", "body"), [("GET", None), ("PUT", b"ours"), ("DELETE", None)])
def test_lease_of_other_program_refuses_no_request(server, folder, method, body):
    with write(folder / "a").open("r+b") as file:

        def release(*_):
            if method == "GET":
                fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)

        previous = signal.signal(signal.SIGIO, release)
        try:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            assert Wire(server).ask(method, f"/{folder.name}/a", body).status in (200, 204)
        finally:
            file.close()
            signal.signal(signal.SIGIO, previous)
