"""A running server lists the files that other programs add, change and remove."""

import mmap
import os
import random
import shutil
from contextlib import suppress

import pytest
from bleepstore_backend_files.single_files.states import token_of

from tests.modes.folders.folder_server import folder_server, new_folder, share_of, write
from tests.modes.folders.scanned import HELD_SCANS, QUICK_ROUNDS, WITHOUT_PRIVILEGES, listed, md5
from tests.modes.folders.unscanned import WITHOUT_SCANS, started
from tests.support.notifications import follow, set_webhook, webhook  # noqa: F401 - a fixture
from tests.support.status_client import (
    problems,
    status,
    status_command,
    wait_for_problem,
    wait_until_resolved,
)
from tests.support.waiting import wait_for

MIB = 1024 * 1024


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    shared = folder_server(
        tmp_path_factory.mktemp("scans"), prelude=QUICK_ROUNDS + WITHOUT_PRIVILEGES
    ).start()
    yield shared
    shared.kill()
    assert "Traceback" not in shared.log.read_text()


def wait_for_row(server, path):
    """Wait until the row of a file has its present token."""
    query = f"SELECT 1 FROM current WHERE token = '{token_of(path.stat())}'"
    wait_for(lambda: server.rows(query))


def change_mode(path, mode):
    """Repeats the change until the clock of the file system has ticked."""
    before = path.stat().st_ctime_ns
    wait_for(lambda: path.chmod(mode) or path.stat().st_ctime_ns != before)


def test_listing_follows_random_changes(server, folder):
    chance = random.Random(1)
    expected = {}
    names = [
        f"{parent}{name}" for parent in ("", "a/", "a-b/", "a/é/") for name in ("0", "z", "ü", "😀", "￮")
    ]
    for _ in range(5):
        for name in chance.sample(names, 12):
            if name in expected and chance.random() < 0.6:
                (folder / name).unlink()
                del expected[name]
            else:
                expected[name] = md5(write(folder / name, chance.randbytes(9)).read_bytes())
        wait_for(lambda: listed(server, folder.name) == expected)


def test_new_folder_becomes_bucket_which_stays_when_the_folder_is_removed(server):
    folder = new_folder(server)
    write(folder / "a/file")
    wait_for(lambda: folder.name in [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]])
    wait_for(lambda: listed(server, folder.name) == {"a/file": md5(b"content")})
    shutil.rmtree(folder)
    wait_for(lambda: listed(server, folder.name) == {})
    assert not folder.exists()


@pytest.mark.full
def test_deleted_buckets_do_not_return(server):
    names = set()
    for _ in range(15):
        names.add(name := server.bucket())
        server.s3.delete_bucket(Bucket=name)
    wait_for_row(server, write(new_folder(server) / "file"))
    assert not names & {bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]}


@pytest.mark.full
def test_large_file_has_multipart_etag_and_can_be_read_and_copied(server, folder, tmp_path):
    content = bytes(8 * MIB + 1)
    s3 = server.s3
    place = {"Bucket": folder.name, "Key": "large"}
    # A file gets no MD5 if it keeps changing while the scan reads it.
    write(tmp_path / "small", content[1:]).rename(folder / "small")
    wait_for_row(server, write(folder / "large", content))
    wait_for_row(server, folder / "small")
    etags = listed(server, folder.name)
    assert etags["small"] == md5(content[1:])
    assert etags["large"].endswith("-1")
    assert s3.get_object(**place, PartNumber=1, IfMatch=etags["large"])["Body"].read() == content
    attributes = s3.get_object_attributes(**place, ObjectAttributes=["ETag", "ObjectParts", "ObjectSize"])
    assert attributes["ETag"] == etags["large"]
    assert attributes["ObjectSize"] == len(content)
    s3.copy_object(Bucket=folder.name, Key="copy", CopySource=place)
    assert server.read(folder.name, "copy") == content


def test_types_are_guessed_and_dates_are_limited(server, folder):
    os.utime(write(folder / "old.html"), (0, -86400 * 400))
    os.utime(write(folder / "late"), (0, 2**40))
    for name in ("old.html", "late"):
        wait_for_row(server, folder / name)
    late, old = server.s3.list_objects_v2(Bucket=folder.name)["Contents"]
    assert old["LastModified"].timestamp() == 0
    assert late["LastModified"].year > 2037
    types = [
        server.s3.head_object(Bucket=folder.name, Key=key)["ContentType"] for key in ("old.html", "late")
    ]
    assert types == ["text/html", "binary/octet-stream"]


def test_chmod_keeps_etag_and_checksum_but_other_bytes_with_the_same_mtime_do_not(server, folder):
    s3 = server.s3
    place = {"Bucket": folder.name, "Key": "file"}
    path = folder / "file"
    upload = {**place, "UploadId": s3.create_multipart_upload(**place, ChecksumAlgorithm="CRC32")["UploadId"]}
    part = s3.upload_part(**upload, PartNumber=1, Body=b"first", ChecksumAlgorithm="CRC32")
    parts = [{"PartNumber": 1, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]}]
    etag = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ETag"]
    checksum = s3.head_object(**place, ChecksumMode="ENABLED")["ChecksumCRC32"]
    change_mode(path, 0o640)
    wait_for_row(server, path)
    head = s3.head_object(**place, ChecksumMode="ENABLED")
    assert head["ETag"] == etag
    assert head["ChecksumCRC32"] == checksum
    before = path.stat()
    write(path, b"other")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    change_mode(path, 0o644)
    wait_for(lambda: listed(server, folder.name) == {"file": md5(b"other")})
    assert "ChecksumCRC32" not in s3.head_object(**place, ChecksumMode="ENABLED")


@pytest.mark.parametrize("size", [10, MIB])
def test_change_that_keeps_the_token_is_no_lasting_damage(server, folder, size):
    """A page of a mapping that is already dirty can be changed without a new mtime."""
    with write(folder / "file", bytes(size)).open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
        mapped[0] = 1
        wait_for_row(server, folder / "file")
        mapped[0] = 2
        content = mapped[:]
    if size == MIB:
        with suppress(Exception):  # the download ends early
            server.read(folder.name, "file")
    assert server.read(folder.name, "file") == content
    assert listed(server, folder.name) == {"file": md5(content)}
    assert not problems(server, "damaged-object")


def test_unreadable_files_are_listed_and_reported_and_their_rows_stay(server, folder):
    wait_for_row(server, write(folder / "closed/file"))
    (folder / "closed").chmod(0)
    (folder / "secret").touch(0)
    wait_for_row(server, write(folder / "zebra"))
    wait_for(lambda: "secret" in str(problems(server, "files-unreadable")))
    assert f"{folder.name}/closed/: Permission denied" in problems(server, "files-unreadable")[0]["text"]
    wait_for(lambda: list(listed(server, folder.name)) == ["closed/file", "secret", "zebra"])
    (folder / "closed").chmod(0o755)
    (folder / "secret").unlink()
    wait_until_resolved(server, "files-unreadable")


@pytest.mark.full
def test_unusable_names_are_listed_with_their_causes_and_are_no_problem(server, folder):
    write(share_of(server) / "README")
    write(share_of(server) / ".git/config")
    (folder / "link").symlink_to("/")
    wait_for(lambda: status(server)["not_served"]["count"] == 3)
    assert status(server)["not_served"]["examples"][-1].startswith(".git/")
    assert not problems(server)
    for output in (status_command(server).stdout, server.run("rescan", status=1), server.log.read_text()):
        assert "README: it is not in a bucket" in output
        assert "a bucket name must have" in output
        assert f"{folder.name}/link: it is a symbolic link" in output
        assert "cloud" not in output


def test_lost_bucket_keeps_its_rows_until_rescan_accepts_that(own_server):
    server = own_server(read_only=True, prelude=QUICK_ROUNDS)
    files = [write(share_of(server) / name / "file") for name in ("first", "second")]
    server.start()
    assert listed(server, "first")
    for file in files:
        file.unlink()
    wait_for(lambda: len(problems(server, "folder-not-mounted")) == 2)
    assert "rescan --fix --bucket first" in str(wait_for_problem(server, "folder-not-mounted"))
    assert "unmounted first" in server.run("rescan", status=1)
    assert listed(server, "first") is None
    assert server.rows("SELECT count(*) FROM current") == [(2,)]
    assert "1 object will be removed" in server.run("rescan", then=("--fix", "--bucket", "first"), status=1)
    wait_for(lambda: listed(server, "first") == {})
    assert listed(server, "second") is None
    write(files[1])
    wait_for(lambda: listed(server, "second"))
    wait_until_resolved(server)


@pytest.mark.full
def test_import_and_rescan_work_without_a_server(own_server):
    server = own_server()
    folder = new_folder(server)
    write(folder / "removed")
    server.start()
    assert listed(server, folder.name)
    server.stop()
    (folder / "removed").unlink()
    write(folder / "added")
    assert "1 imported" in server.run("import")
    assert "removed: missing from the folder" in server.run("rescan", then=("--fix",), status=1)
    assert "1 object, 0.0 MiB read: clean" in server.run("rescan", then=("--verify",))


@pytest.mark.full
def test_foreign_file_exceeds_quota_and_sends_no_notification(own_server, webhook):  # noqa: F811 - the fixture
    server = own_server(prelude=QUICK_ROUNDS, settings={"buckets": [{"small": {"quota": 4000}}]})
    set_webhook(server, webhook)
    follow(server.start().s3, "small")
    path = write(server.directory / "file", bytes(5000)).rename(share_of(server) / "small/file")
    wait_for_row(server, path)
    assert status(server)["bytes"] == 5000
    path.unlink()
    wait_for(lambda: listed(server, "small") == {})
    server.s3.put_object(Bucket="small", Key="uploaded", Body=b"")
    assert wait_for(lambda: webhook.keys("small")) == ["uploaded"]


SAVE_BY_RENAME = """
import os
from bleepstore.objects.gateway.foreign_files import Reading

async def stat(self, name, original=Reading.stat):
    found, place = await original(self, name), self._storage.place
    if found is None:
        os.rename(f"{place}/../saved", f"{place}/notes/text")
    return found

Reading.stat = stat
"""
"""A prelude. The file ``saved`` gets its name back just after the server has missed it."""


@pytest.mark.parametrize("by", ["scan", pytest.param("request", marks=pytest.mark.full)])
def test_file_that_is_missing_for_a_moment_keeps_its_tags(own_server, tmp_path, by):
    rounds = QUICK_ROUNDS if by == "scan" else WITHOUT_SCANS
    server = started(own_server(prelude=rounds + SAVE_BY_RENAME))
    path = tmp_path / "share/notes/text"
    server.s3.create_bucket(Bucket="notes")
    server.s3.put_object(Bucket="notes", Key="text", Body=b"text", Tagging="secret=yes")
    wait_for_row(server, path)
    path.rename(tmp_path / "saved")
    if by == "request":
        assert server.read("notes", "text") == b"text"
    wait_for(path.exists)
    wait_for_row(server, path)
    assert server.tags("notes", "text") == {"secret": "yes"}


@pytest.mark.full
def test_scan_that_hangs_is_a_problem(own_server, tmp_path):
    server = started(own_server(prelude=QUICK_ROUNDS + HELD_SCANS + "scanner.STALL_TIMEOUT = 1"))
    hold = write(tmp_path / f"hold-{new_folder(server).name}")
    assert hold.name.removeprefix("hold-") in wait_for_problem(server, "scan-stalled")["text"]
    hold.unlink()
    wait_until_resolved(server, "scan-stalled")
