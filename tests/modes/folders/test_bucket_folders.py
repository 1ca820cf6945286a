"""Each bucket has a folder, which is created and removed with it."""

import secrets

import pytest

from tests.access.iam.guarded_scene import add_user
from tests.modes.folders.folder_server import new_folder, share_of, write
from tests.modes.folders.unscanned import server  # noqa: F401 - a fixture
from tests.support.accounts import SECOND
from tests.support.iam_policies import allow
from tests.support.wire.signed_wire import Unsigned, Wire

# ruff: noqa: F811 - the tests use the imported fixture


def buckets(server):
    return [name for (name,) in server.rows("SELECT name FROM buckets")]


@pytest.fixture
def unused(server):
    """The path for a new bucket."""
    return share_of(server) / f"new-{secrets.token_hex(4)}"


@pytest.mark.parametrize(("method", "path"), [("HEAD", ""), ("PUT", ""), ("GET", "/a"), ("PUT", "/b")])
def test_new_folder_is_bucket_at_once(server, method, path):
    folder = new_folder(server)
    write(folder / "a")
    for stranger in (Unsigned(server), Wire(server, SECOND)):
        assert stranger.ask(method, f"/{folder.name}{path}", b"").status in (403, 404)
    assert folder.name not in buckets(server)
    assert Wire(server).ask(method, f"/{folder.name}{path}", b"").status == 200
    assert folder.name in buckets(server)


def test_create_and_delete_bucket_make_and_remove_folder(server, unused):
    wire = Wire(server, add_user(server, allow(["s3:CreateBucket", "s3:DeleteBucket"]))[1])
    for _ in range(2):  # the second time, the bucket has lost its folder
        assert wire.ask("PUT", f"/{unused.name}").status == 200
        unused.rmdir()
    (unused / "empty/folders").mkdir(parents=True)
    assert wire.ask("DELETE", f"/{unused.name}").status == 204
    assert not unused.exists()
    assert unused.name not in buckets(server)


def test_other_account_cannot_create_bucket(server, unused):
    reply = Wire(server, SECOND).ask("PUT", f"/{unused.name}")
    assert reply.error() == (403, "AccessDenied")
    assert b"root account" in reply.body
    assert not unused.exists()


@pytest.mark.full
def test_create_bucket_with_name_of_file_or_link_is_refused(server, unused, tmp_path):
    for create in (unused.touch, lambda: unused.symlink_to(tmp_path)):
        create()
        reply = Wire(server).ask("PUT", f"/{unused.name}")
        assert reply.error() == (400, "InvalidRequest")
        assert f"{unused.name} is a ".encode() in reply.body
        assert unused.name not in buckets(server)
        unused.unlink()


def test_refused_delete_bucket_names_cause_and_keeps_upload(server, folder):
    place = {"Bucket": folder.name, "Key": "large"}
    place["UploadId"] = server.s3.create_multipart_upload(**place)["UploadId"]
    part = server.s3.upload_part(**place, PartNumber=1, Body=b"part")["ETag"]
    write(folder / "deep/file")
    reply = Wire(server).ask("DELETE", f"/{folder.name}")
    assert reply.error() == (409, "BucketNotEmpty")
    assert f"still contains {folder.name}/deep/file".encode() in reply.body
    server.s3.complete_multipart_upload(**place, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]})
    assert (folder / "large").read_bytes() == b"part"


def test_refused_delete_bucket_names_no_file_to_user_who_may_not_list(server, folder):
    write(folder / "secret")
    reply = Wire(server, add_user(server, allow("s3:DeleteBucket"))[1]).ask("DELETE", f"/{folder.name}")
    assert reply.error() == (409, "BucketNotEmpty")
    assert b"secret" not in reply.body


def test_delete_bucket_ignores_rows_of_removed_files(server, folder):
    server.s3.put_object(Bucket=folder.name, Key="a", Body=b"")
    assert Wire(server).ask("DELETE", f"/{folder.name}").error() == (409, "BucketNotEmpty")
    (folder / "a").unlink()
    assert Wire(server).ask("DELETE", f"/{folder.name}").status == 204


@pytest.mark.full
def test_configured_bucket_gets_folder(own_server):
    configured = own_server(settings={"buckets": ["photos"]}).start()
    assert (share_of(configured) / "photos").is_dir()


@pytest.mark.full
@pytest.mark.parametrize(
    ("name", "read_only", "cause"),
    [("photos", True, "served read-only"), (f"{SECOND.access_key}/photos", False, "only the root account")],
)
def test_configured_bucket_that_cannot_have_folder_stops_start(own_server, name, read_only, cause):
    configured = own_server(read_only=read_only, settings={"buckets": [name]})
    with pytest.raises(RuntimeError, match=cause):
        configured.start()
    assert not (share_of(configured) / "photos").exists()
