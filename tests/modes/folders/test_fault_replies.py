"""The faults of a folder get replies that name the cause, and no path of the machine."""

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.modes.folders.unscanned import WITHOUT_SCANS, row_keys, started
from tests.support.wire.signed_wire import Wire

FAULTY = """
import ctypes, errno, os
from bleepstore_backend_files import folder
from bleepstore_backend_files.changes import writing

if os.geteuid() == 0:  # without capabilities, the modes of files also apply to root
    assert ctypes.CDLL(None).capset((ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()) == 0

def fail_if_asked(owner, name):
    original = getattr(owner, name)
    def call(*arguments, **options):
        if os.path.exists(path := {directory!r} + "/fail-" + name):
            with open(path) as file:
                number = getattr(errno, file.read())
            raise OSError(number, os.strerror(number), path)
        return original(*arguments, **options)
    setattr(owner, name, call)

fail_if_asked(writing, "write_all")
fail_if_asked(writing, "sync_open_folder")
fail_if_asked(folder, "sync_open_folder")
"""
"""A prelude. A function fails while the file ``fail-NAME`` has the name of an error."""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("faults")
    shared = folder_server(directory, prelude=WITHOUT_SCANS + FAULTY.format(directory=str(directory)))
    yield started(shared)
    shared.kill()
    assert "Traceback" not in shared.log.read_text()
    assert shared.log_lines("cloud") == []


@pytest.fixture
def fail(server):
    yield lambda function, error: (server.directory / f"fail-{function}").write_text(error)
    for path in server.directory.glob("fail-*"):
        path.unlink()


def refusal(server, method, target, body=None, **headers):
    """Status, code and text of an error."""
    reply = Wire(server).ask(method, target, body, **headers)
    assert str(server.directory).encode() not in reply.body
    return *reply.error(), reply.body.decode()


def test_folder_that_is_not_mounted_gets_503_and_one_log_line(server, folder):
    bucket = folder.name
    share = share_of(server)
    server.s3.put_object(Bucket=bucket, Key="a", Body=b"ours")
    mounted = share.rename(share.with_name("mounted"))
    share.mkdir()
    try:
        for key in ("a", "missing"):
            assert Wire(server).ask("HEAD", f"/{bucket}/{key}").status == 503
            for method, body in (("GET", None), ("PUT", b"new"), ("DELETE", None)):
                status, _, text = refusal(server, method, f"/{bucket}/{key}", body)
                assert status == 503
                assert "not appear to be mounted" in text
        assert Wire(server).ask("HEAD", f"/{bucket}").status == 503
        for method, name in (("DELETE", bucket), ("PUT", "new-bucket")):
            assert refusal(server, method, f"/{name}")[0] == 503
        with pytest.raises(ClientError, match="not appear to be mounted"):
            server.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}]})
    finally:
        share.rmdir()
        mounted.rename(share)
    assert len([line for line in server.log_lines("is not mounted") if "request" in line]) == 1
    assert server.log_lines("cannot tell") == []
    assert server.read(bucket, "a") == b"ours"


def test_key_that_cannot_be_file_gets_400_with_cause(server, folder):
    bucket = folder.name
    place = {"Bucket": bucket, "Key": "file/below"}
    place["UploadId"] = server.s3.create_multipart_upload(**place)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": server.s3.upload_part(**place, PartNumber=1, Body=b"part")["ETag"]}]
    write(folder / "file")
    write(folder / "folder/a")
    for key, cause in (
        ("file/below", f"{bucket}/file is a file"),
        ("folder", f"{bucket}/folder is a folder"),
    ):
        for status, _, text in (
            refusal(server, "PUT", f"/{bucket}/{key}", b"new"),
            refusal(server, "POST", f"/{bucket}/{key}?uploads"),
            refusal(server, "PUT", f"/{bucket}/{key}", x_amz_copy_source=f"{bucket}/file"),
        ):
            assert status == 400, text
            assert cause in text, text
    with pytest.raises(ClientError, match=f"InvalidRequest.*{bucket}/file is a file"):
        server.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
    (folder / "file").unlink()
    server.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})


def test_file_without_rights_gets_403_about_file_system(server, folder):
    bucket = folder.name
    write(folder / "secret").chmod(0)
    write(folder / "free")
    write(folder / "fixed/a").parent.chmod(0o555)
    for method, key, body in (
        ("GET", "secret", None),
        ("PUT", "fixed/b", b"new"),
        ("DELETE", "fixed/a", None),
    ):
        status, _, text = refusal(server, method, f"/{bucket}/{key}", body)
        assert status == 403, text
        assert f"denies the server access to {bucket}/{key}" in text, text
    reply = server.s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "fixed/a"}, {"Key": "free"}]})
    assert [[one["Key"] for one in reply[name]] for name in ("Errors", "Deleted")] == [["fixed/a"], ["free"]]
    (folder / "fixed").chmod(0o755)


@pytest.mark.parametrize(("error", "status", "text"), [("ENOSPC", 507, "space"), ("EROFS", 403, "read-only")])
def test_failed_write_leaves_old_file(server, folder, fail, error, status, text):
    write(folder / "a", b"old")
    fail("write_all", error)
    reply = refusal(server, "PUT", f"/{folder.name}/a", b"new")
    assert reply[0] == status
    assert text in reply[2]
    assert (folder / "a").read_bytes() == b"old"


def test_failed_sync_after_change_is_recorded_and_gets_500(server, folder, fail):
    fail("sync_open_folder", "EIO")
    assert refusal(server, "PUT", f"/{folder.name}/a", b"new")[0] == 500
    assert row_keys(server, folder) == ["a"]
    assert (folder / "a").read_bytes() == b"new"
    assert refusal(server, "DELETE", f"/{folder.name}/a")[0] == 500
    assert row_keys(server, folder) == []
    assert server.rows("SELECT * FROM intents") == []


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_encryption_is_refused(server, folder, algorithm):
    status, _, text = refusal(server, "PUT", f"/{folder.name}/a", b"", x_amz_server_side_encryption=algorithm)
    assert status == 501
    assert "ordinary files" in text
    assert not (folder / "a").exists()
