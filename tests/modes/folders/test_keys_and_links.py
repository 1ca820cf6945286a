"""No spelling of a key passes a deny or leaves the folder, and no link is followed."""

import os
from urllib.parse import quote

import pytest

from tests.access.iam.guarded_scene import add_user
from tests.modes.folders.folder_server import folder_server, new_folder, share_of, write
from tests.modes.folders.unscanned import started
from tests.support.iam_policies import allow, deny
from tests.support.wire.signed_wire import Wire

SECRET = b"secret content"
SPELLINGS = (
    *("secret/a", "/secret/a", "secret//a", "./secret/a", "open/../secret/a", "secret/./a", "secret/a/"),
    *("secret/a/.", "secret%2Fa", "secret\\a", "SECRET/a", "secret/a\0", "open/..", "..", "."),
    *("../outside", "../../outside", "open/../../../outside", "../.bleepstore/store"),
    *(
        ".bleepstore-escaped/secret%2Fa",
        ".bleepstore-escaped/secret%2F%2Fb",
        ".bleepstore-escaped/../secret/a",
    ),
    *(".bleepstore-tmp/../secret/a", "secret/.bleepstore-folder", "open/.bleepstore-folder/../../secret/a"),
)


@pytest.fixture(scope="module", params=["aws", pytest.param("minio", marks=pytest.mark.full)])
def server(tmp_path_factory, request):
    shared = folder_server(tmp_path_factory.mktemp("keys"), settings={"server": {"dialect": request.param}})
    yield started(shared)
    shared.kill()
    assert "Traceback" not in shared.log.read_text()


def attempts(wire, bucket, key):
    """Read, copy, replace and delete a key. Returns the statuses. None of them may show the secret."""
    path = f"/{bucket}/{quote(key)}"
    replies = [
        wire.ask("GET", path),
        wire.ask("HEAD", path),
        wire.ask("PUT", f"/{bucket}/copy", x_amz_copy_source=path),
        wire.ask("PUT", path, b"replaced"),
        wire.ask("DELETE", path),
    ]
    assert all(reply.status < 500 and SECRET not in reply.body for reply in replies), (key, replies)
    return [reply.status for reply in replies]


def test_no_spelling_reaches_denied_or_outside_file(server, folder):
    share = share_of(server)
    server.s3.put_object(Bucket=folder.name, Key="secret/", Body=b"")
    write(folder / ".bleepstore-escaped/secret%2F%2Fb", SECRET)
    write(folder / "open/a")
    for path in (folder / "secret/a", share / "outside", share.parent / "outside"):
        write(path, SECRET)
    guarded = [path for path in share.rglob("*") if path.is_file()] + [share.parent / "outside"]
    before = [path.read_bytes() for path in guarded]
    wire = Wire(server, add_user(server, allow("s3:*"), deny("s3:*", f"{folder.name}/secret/*"))[1])
    for key in SPELLINGS:
        assert attempts(wire, folder.name, key)[:3].count(200) == 0, key
    assert [path.read_bytes() for path in guarded] == before
    assert not (folder / "copy").exists()


def test_links_and_pipes_are_neither_read_nor_changed(server, folder, tmp_path):
    outside = write(tmp_path / "a", SECRET)
    (folder / "file").symlink_to(outside)
    os.mkfifo(folder / "pipe")
    server.s3.put_object(Bucket=folder.name, Key="swapped/a", Body=SECRET)
    (folder / "swapped").rename(tmp_path / "moved")
    (folder / "swapped").symlink_to(tmp_path / "moved")
    for key in ("file", "pipe", "swapped/a"):
        assert attempts(Wire(server), folder.name, key) == [404, 404, 404, 400, 204]
    assert {path.name for path in folder.glob("[!.]*")} == {"file", "pipe", "swapped"}
    assert outside.read_bytes() == (tmp_path / "moved/a").read_bytes() == SECRET


def test_link_in_place_of_bucket_is_not_followed(server, tmp_path):
    folder = new_folder(server)
    assert Wire(server).ask("HEAD", f"/{folder.name}").status == 200
    folder.rmdir()
    folder.symlink_to(write(tmp_path / "a", SECRET).parent)
    assert attempts(Wire(server), folder.name, "a") == [404, 404, 404, 400, 204]
    Wire(server).ask("DELETE", f"/{folder.name}")
    assert folder.is_symlink()
    assert [path.read_bytes() for path in tmp_path.iterdir() if path.is_file()] == [SECRET]


@pytest.mark.full
def test_key_of_dialect_finds_file_without_row(server, folder):
    write(folder / "a/b", b"new")
    expected = b"new" if server.settings["server"]["dialect"] == "minio" else None
    assert Wire(server).read(f"/{folder.name}//a/b") == expected
