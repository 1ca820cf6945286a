"""RenameObject renames the file. No scan runs, so each request must compare rows and files itself."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders import unscanned
from tests.modes.folders.folder_server import share_of, write
from tests.modes.folders.unscanned import row_keys, started
from tests.support.accounts import Account
from tests.support.iam_policies import allow, policy

server = unscanned.server
YEAR_2009 = 1_240_000_000
TAGS = [{"Key": "kind", "Value": "pay"}]


def rename(s3, folder, source, key, **options):
    """The status of the reply."""
    try:
        s3.rename_object(Bucket=folder.name, Key=key, RenameSource=source, **options)
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


def facts(path):
    state = path.stat()
    return state.st_ino, state.st_mode, state.st_uid, state.st_gid, state.st_mtime_ns


def properties(s3, bucket, key):
    head = s3.head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
    del head["ResponseMetadata"]
    return head, s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]


def test_rename_keeps_the_file_and_its_row(server, folder):
    s3 = server.s3
    bucket = folder.name
    s3.put_object(Bucket=bucket, Key="a/old", Body=b"pay", Tagging="kind=pay", Metadata={"by": "me"})
    s3.delete_public_access_block(Bucket=bucket)
    s3.delete_bucket_ownership_controls(Bucket=bucket)
    s3.put_object_acl(Bucket=bucket, Key="a/old", ACL="authenticated-read")
    acl = s3.get_object_acl(Bucket=bucket, Key="a/old")["Grants"]
    before = facts(folder / "a/old"), properties(s3, bucket, "a/old"), acl
    assert rename(s3, folder, "a/old", "b/new") == 200
    acl = s3.get_object_acl(Bucket=bucket, Key="b/new")["Grants"]
    assert (facts(folder / "b/new"), properties(s3, bucket, "b/new"), acl) == before
    assert row_keys(server, folder) == ["b/new"]
    assert not (folder / "a").exists()
    assert not server.rows("SELECT * FROM intents")


@pytest.mark.parametrize("as_bucket", [None, "photos"])
@pytest.mark.full
def test_file_of_another_program_is_renamed_in_both_layouts(own_server, tmp_path, as_bucket):
    top = tmp_path / ("share" if as_bucket else "share/photos")
    path = write(top / "old")
    path.chmod(0o600)
    os.utime(path, (YEAR_2009, YEAR_2009))
    running = own_server()
    before = facts(path)
    running.settings["storage"]["files"]["as_bucket"] = as_bucket
    s3 = started(running).s3
    s3.rename_object(Bucket="photos", Key="old/new", RenameSource="old")
    assert facts(top / "old/new") == before
    assert s3.head_object(Bucket="photos", Key="old/new")["LastModified"].timestamp() == YEAR_2009


def test_conditions_see_the_files_of_other_programs(server, folder):
    s3 = server.s3
    bucket = folder.name
    etag = s3.put_object(Bucket=bucket, Key="old", Body=b"first")["ETag"]
    write(folder / "old", b"second")
    write(folder / "new", b"theirs")
    assert rename(s3, folder, "old", "other", SourceIfMatch=etag) == 412
    assert rename(s3, folder, "old", "new", DestinationIfNoneMatch="*") == 412
    assert (folder / "new").read_bytes() == b"theirs"
    (folder / "new").unlink()
    assert rename(s3, folder, "old", "new", DestinationIfMatch="*") == 412
    assert rename(s3, folder, "old", "new", DestinationIfNoneMatch="*") == 200
    write(folder / "unseen", b"third")
    assert rename(s3, folder, "unseen", "new") == 200
    assert (folder / "new").read_bytes() == b"third"
    (folder / "new").unlink()
    assert rename(s3, folder, "new", "old") == 404
    assert row_keys(server, folder) == []


def test_retry_with_the_token_changes_nothing(server, folder):
    write(folder / "old", b"first")
    assert [rename(server.s3, folder, "old", "new", ClientToken="t") for _ in range(2)] == [200, 200]
    write(folder / "old", b"second")
    assert rename(server.s3, folder, "old", "new", ClientToken="t") == 200
    assert rename(server.s3, folder, "old", "other", ClientToken="t") == 400
    assert [(folder / name).read_bytes() for name in ("new", "old")] == [b"first", b"second"]


def test_caller_without_the_right_creates_no_row(server, folder):
    iam = server.client(service="iam")
    name = folder.name
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="put", PolicyDocument=policy(allow("s3:PutObject")))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    s3 = server.client(Account(key["AccessKeyId"], key["SecretAccessKey"]))
    write(folder / "old")
    write(folder / "new")
    assert [rename(s3, folder, source, "new") for source in ("old", "missing")] == [403, 403]
    assert row_keys(server, folder) == []


def test_links_and_excluded_names_are_neither_source_nor_destination(server, folder):
    write(folder / "file")
    write(folder / ".zfs/file")
    (folder / "link").symlink_to("file")
    (folder / "here").symlink_to(".")
    assert [rename(server.s3, folder, key, "new") for key in ("link", "here/file", ".zfs/file")] == [404] * 3
    assert [rename(server.s3, folder, "file", key) for key in ("link", "here/new", ".zfs/new")] == [400] * 3
    assert (folder / "link").is_symlink()
    assert row_keys(server, folder) == ["file"]


@pytest.mark.full
def test_parts_and_annotations_stay(server, folder):
    s3 = server.s3
    place = {"Bucket": folder.name, "Key": "old"}
    upload = s3.create_multipart_upload(**place)["UploadId"]
    etag = s3.upload_part(**place, UploadId=upload, PartNumber=1, Body=b"part")["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    etag = s3.complete_multipart_upload(**place, UploadId=upload, MultipartUpload=parts)["ETag"]
    s3.put_object_annotation(**place, AnnotationName="note", AnnotationPayload=b"text")
    assert rename(s3, folder, "old", "new") == 200
    place["Key"] = "new"
    part = s3.get_object(**place, PartNumber=1)
    assert part["ETag"] == etag
    assert part["PartsCount"] == 1
    assert part["Body"].read() == b"part"
    assert s3.get_object_annotation(**place, AnnotationName="note")["AnnotationPayload"].read() == b"text"


@pytest.mark.full
def test_running_download_survives_the_rename(server, folder):
    content = bytes(range(256)) * 160_000
    write(folder / "old", content)
    body = server.s3.get_object(Bucket=folder.name, Key="old")["Body"]
    first = body.read(1000)
    assert rename(server.s3, folder, "old", "new") == 200
    assert first + body.read() == content


@pytest.mark.full
def test_opposite_renames_in_two_workers_keep_the_file_with_its_tags(own_server):
    running = started(own_server(workers=2))
    folder = share_of(running) / running.bucket()
    running.s3.put_object(Bucket=folder.name, Key="a", Body=b"pay", Tagging="kind=pay")

    def rename_often(keys):
        s3 = running.client()
        return {rename(s3, folder, *keys) for _ in range(25)}

    with ThreadPoolExecutor(4) as pool:
        statuses = set().union(*pool.map(rename_often, ["ab", "ba", "ab", "ba"]))
    assert {200} <= statuses <= {200, 404, 409}
    (key,) = row_keys(running, folder)
    assert (folder / key).read_bytes() == b"pay"
    assert properties(running.s3, folder.name, key)[1] == TAGS
