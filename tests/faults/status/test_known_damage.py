"""No copy, rename, undo or upload gives a key bytes that are known to be damaged."""

import json
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from bleepstore.problems import MAX_RECORDS
from botocore.exceptions import BotoCoreError, ClientError

from tests.support.commands import run_command
from tests.support.encryption import MIB, MODES, content, encrypting_server, refused, to_read
from tests.support.status_client import problems
from tests.support.waiting import wait_for

DATA = content(MIB)
PART = content(5 * MIB)
SMALL = b"a small object"
TARGET = {"Bucket": "bucket", "Key": "target"}


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path, buckets=["bucket"])
    try:
        server.start().s3.put_object(**TARGET, Body=b"intact")
        yield server
    finally:
        server.kill()


def written_file(server, write, **arguments):
    """Call ``write``, and return the file that it creates."""
    before = set(server.data.glob("objects/blobs/*/*"))
    write(**arguments)
    (file,) = set(server.data.glob("objects/blobs/*/*")) - before
    return file


def put(server, key, mode="plain"):
    # With another checksum than that of uploads, a copy to a part would have to read the object.
    arguments = {"Key": key, "Body": DATA, "ChecksumAlgorithm": "CRC64NVME", **MODES[mode]}
    return written_file(server, server.s3.put_object, Bucket="bucket", **arguments)


def flip(file):
    """Flip a bit in the first block. A second call repairs the file."""
    data = bytearray(file.read_bytes())
    data[10] ^= 1
    file.write_bytes(data)


def command(server, *arguments):
    return run_command(*arguments, "--config", server.configure(), "--endpoint", server.url)


def scrub(server):
    assert run_command("scrub", server.data, "--config", server.configure()).returncode == 1


def fail_to_read(server, key, **options):
    with pytest.raises((ClientError, BotoCoreError)):
        server.read("bucket", key, **options)


def change_database(server, statement):
    server.stop()
    with closing(sqlite3.connect(server.data / "metadata.db")) as database, database:
        database.execute(statement)
    server.start()


class Upload:
    def __init__(self, server, mode="plain"):
        self.server = server
        self.key = to_read(mode)
        created = server.s3.create_multipart_upload(**TARGET, **MODES[mode])
        self.at = TARGET | {"UploadId": created["UploadId"]}

    def put_part(self, number, body):
        arguments = self.at | self.key | {"PartNumber": number, "Body": body}
        return written_file(self.server, self.server.s3.upload_part, **arguments)

    def complete(self):
        listed = self.server.s3.list_parts(**self.at)["Parts"]
        parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in listed]
        self.server.s3.complete_multipart_upload(**self.at, MultipartUpload={"Parts": parts})


def copy(server):
    server.s3.copy_object(**TARGET, CopySource="bucket/source")


def copy_as_part(server):
    upload = Upload(server)
    server.s3.upload_part_copy(**upload.at, PartNumber=1, CopySource="bucket/source")
    upload.complete()


def rename(server, key="target"):
    server.s3.rename_object(Bucket="bucket", Key=key, RenameSource="source")


LINKS = pytest.mark.parametrize("link", [copy, copy_as_part, rename])


@pytest.mark.parametrize("mode", ["plain", "s3", "customer"])
def test_upload_completes_only_after_each_damaged_part_is_replaced(server, mode):
    upload = Upload(server, mode)
    flip(upload.put_part(1, PART))
    flip(upload.put_part(2, DATA))
    scrub(server)

    with refused(400, "InvalidPart", "part 1"):
        upload.complete()
    upload.put_part(1, PART)
    with refused(400, "InvalidPart", "part 2"):
        upload.complete()
    assert server.read("bucket", "target") == b"intact"

    upload.put_part(2, DATA)
    upload.complete()
    assert server.read("bucket", "target", **to_read(mode)) == PART + DATA


def test_part_that_was_copied_before_a_read_found_the_damage_is_refused(server):
    file = put(server, "source")
    upload = Upload(server)
    server.s3.upload_part_copy(**upload.at, PartNumber=1, CopySource="bucket/source")
    flip(file)
    fail_to_read(server, "source")

    with refused(400, "InvalidPart", "part 1"):
        upload.complete()
    assert server.read("bucket", "target") == b"intact"


@LINKS
def test_damaged_source_is_refused_until_its_file_is_repaired(server, link):
    file = put(server, "source")
    flip(file)
    scrub(server)

    with refused(500, "InternalError"):
        link(server)
    assert server.read("bucket", "target") == b"intact"
    assert [problem["subject"] for problem in problems(server)] == ["bucket/source"]

    flip(file)
    link(server)
    assert server.read("bucket", "target") == DATA


@LINKS
def test_source_that_shares_the_file_of_a_damaged_object_is_refused(server, link):
    flip(put(server, "original"))
    server.s3.copy_object(Bucket="bucket", Key="source", CopySource="bucket/original")
    fail_to_read(server, "original")

    with refused(500, "InternalError"):
        link(server)
    assert server.read("bucket", "target") == b"intact"


def test_part_is_refused_although_a_later_read_found_another_damaged_file_of_its_source(server):
    first = Upload(server)
    files = [first.put_part(1, PART), first.put_part(2, DATA)]
    first.complete()
    server.s3.rename_object(Bucket="bucket", Key="source", RenameSource="target")
    server.s3.put_object(**TARGET, Body=b"intact")
    upload = Upload(server)
    first_part = f"bytes=0-{len(PART) - 1}"
    server.s3.upload_part_copy(
        **upload.at, PartNumber=1, CopySource="bucket/source", CopySourceRange=first_part
    )
    for number, file in enumerate(files, 1):
        flip(file)
        fail_to_read(server, "source", PartNumber=number)

    with refused(400, "InvalidPart"):
        upload.complete()
    assert server.read("bucket", "target") == b"intact"


def export(server):
    assert run_command("export", server.data, "export", "--config", server.configure()).returncode == 1


def rekey(server):
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    server.s3.put_bucket_encryption(Bucket="bucket", ServerSideEncryptionConfiguration={"Rules": [rule]})
    assert run_command("rekey", server.data, "--config", server.configure()).returncode == 1


def select_all(server):
    formats = {"InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
    arguments = {"Expression": "SELECT * FROM S3Object", "ExpressionType": "SQL", **formats}
    reply = server.s3.select_object_content(Bucket="bucket", Key="source", **arguments)
    # A slow query reports its error inside the stream, and botocore then leaves the connection open.
    with closing(reply["Payload"]) as events:
        return list(events)


def query(server):
    with pytest.raises(ClientError):
        select_all(server)


@pytest.mark.parametrize(("read", "damage"), [(export, flip), (rekey, flip), (query, Path.unlink)])
def test_damage_that_other_readers_find_is_recorded(server, read, damage):
    damage(put(server, "source"))
    read(server)

    assert [problem["subject"] for problem in problems(server, "damaged-object")] == ["bucket/source"]
    with refused(500, "InternalError"):
        rename(server)


def test_damaged_source_is_refused_if_the_list_of_problems_is_full(server):
    flip(put(server, "other"))
    for number in range(MAX_RECORDS + 1):
        server.s3.copy_object(Bucket="bucket", Key=f"other-{number}", CopySource="bucket/other")
    scrub(server)
    flip(put(server, "source"))
    put(server, "good")

    with refused(500, "InternalError"):
        copy(server)
    server.s3.copy_object(**TARGET, CopySource="bucket/good")


@pytest.mark.parametrize("link", [copy, rename])
def test_damaged_small_source_is_refused(server, link):
    server.s3.put_object(Bucket="bucket", Key="source", Body=SMALL)
    change_database(server, f"UPDATE inline SET crc = crc + 1 WHERE length(data) = {len(SMALL)}")

    with refused(500, "InternalError"):
        link(server)
    assert server.read("bucket", "target") == b"intact"


def test_source_and_upload_with_a_damaged_data_key_are_refused(server):
    put(server, "source", "s3")
    upload = Upload(server, "s3")
    upload.put_part(1, DATA)
    change_database(server, "UPDATE keys SET wrapped = CAST(substr(wrapped, 2) || 'x' AS BLOB)")

    with pytest.raises(ClientError):
        rename(server)
    with pytest.raises(ClientError):
        upload.complete()
    assert server.read("bucket", "target") == b"intact"


def test_source_without_its_file_can_be_renamed_only_to_a_free_key(server):
    put(server, "source").unlink()

    with refused(500, "InternalError", "destination was not replaced"):
        rename(server)
    assert server.read("bucket", "target") == b"intact"
    assert [problem["subject"] for problem in problems(server)] == ["bucket/source"]

    rename(server, "free")
    assert [problem["subject"] for problem in problems(server)] == ["bucket/free"]


def test_intact_range_of_a_damaged_object_can_be_copied(server):
    flip(put(server, "source"))
    upload = Upload(server)
    second_half = f"bytes={MIB // 2}-{MIB - 1}"
    scrub(server)

    server.s3.upload_part_copy(
        **upload.at, PartNumber=1, CopySource="bucket/source", CopySourceRange=second_half
    )
    upload.complete()
    assert server.read("bucket", "target") == DATA[MIB // 2 :]


def state_to_restore(server, kind):
    """Keep the present objects, and return the options with which an undo restores them."""
    if kind == "snapshot":
        assert command(server, "snapshot", "create", "bucket", "before").returncode == 0
        return ["--snapshot", "before"]
    server.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    now = datetime.now(UTC)
    wait_for(lambda: datetime.now(UTC) - now > timedelta(milliseconds=1))  # the resolution of versions
    return ["--to", now.isoformat()]


@pytest.mark.parametrize("kind", ["time", "snapshot"])
def test_undo_leaves_objects_whose_earlier_versions_cannot_be_read(server, kind):
    files = {key: put(server, key) for key in ("damaged", "missing", "good")}
    goal = state_to_restore(server, kind)
    for key in files:
        server.s3.put_object(Bucket="bucket", Key=key, Body=b"new")
    flip(files["damaged"])
    scrub(server)
    files["missing"].unlink()

    planned = json.loads(command(server, "undo", "bucket", *goal, "--dry-run", "--json").stdout)
    assert planned["lost"] == 2

    result = command(server, "undo", "bucket", *goal, "--json")
    assert result.returncode == 1
    assert json.loads(result.stdout)["restored"] == 1
    assert json.loads(result.stdout)["lost"] == 2
    assert server.read("bucket", "damaged") == b"new"
    assert server.read("bucket", "missing") == b"new"
    assert server.read("bucket", "good") == DATA
