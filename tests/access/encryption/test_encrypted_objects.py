"""Writes, reads and copies in every mode of encryption, with boto3."""

import base64
import hashlib
import itertools
import json
import re
import zlib

import pytest

from tests.support.encryption import ARN, KIB, MIB, MODES, content, mode_of, refused, to_read, upload_in_parts

ENCRYPTED = ("s3", "kms", "customer")
BLOCK = 64 * KIB


def md5(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def blobs(server):
    return {path.name for path in (server.directory / "data" / "objects" / "blobs").glob("*/*")}


@pytest.mark.parametrize("size", [0, 1, KIB, BLOCK, BLOCK + 1, 2 * BLOCK, MIB, 5 * MIB + 3])
@pytest.mark.parametrize("mode", ENCRYPTED)
def test_put_stores_no_plain_bytes_and_get_returns_them(server, s3, bucket, mode, size):
    """Wire trap 166"""
    data = content(size, mode)
    put = s3.put_object(Bucket=bucket, Key="k", Body=data, **MODES[mode])
    got = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED", **to_read(mode))
    head = s3.head_object(Bucket=bucket, Key="k", **to_read(mode))
    (listed,) = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert got["Body"].read() == data
    assert mode_of(put) == mode_of(got) == mode_of(head) == mode
    assert got["ContentLength"] == head["ContentLength"] == listed["Size"] == size
    assert got["ChecksumCRC32"] == base64.b64encode(zlib.crc32(data).to_bytes(4)).decode()
    assert put["ETag"] == got["ETag"] == listed["ETag"]
    assert re.fullmatch('"[0-9a-f]{32}"', put["ETag"])
    assert (put["ETag"] == md5(data)) == (mode == "s3")
    if size >= KIB:
        assert server.files_with(data[:16], data[-16:]) == []


def test_plain_object_is_found_on_the_disk_and_names_no_encryption(server, s3, bucket):
    for size in (KIB, MIB):
        assert mode_of(s3.put_object(Bucket=bucket, Key="k", Body=content(size))) == "plain"
        assert server.files_with(content(size)[:16])


@pytest.mark.full
@pytest.mark.parametrize("mode", ENCRYPTED)
def test_range_returns_exactly_its_bytes(server, s3, bucket, mode):
    """Wire trap 169"""
    small = content(KIB)
    large = content(2 * MIB + 7)
    edges = (0, 1, BLOCK - 1, BLOCK, BLOCK + 1, MIB - 1, MIB, 2 * MIB, 2 * MIB + 6)
    for data, places in ((small, (0, 5, KIB - 1)), (large, edges)):
        s3.put_object(Bucket=bucket, Key="k", Body=data, **MODES[mode])
        for first, last in itertools.combinations_with_replacement(places, 2):
            assert (
                server.read(bucket, "k", Range=f"bytes={first}-{last}", **to_read(mode))
                == data[first : last + 1]
            )


@pytest.mark.parametrize("mode", ENCRYPTED)
def test_multipart_upload_is_encrypted_and_read_by_parts(server, s3, bucket, mode):
    """Wire trap 162"""
    parts = [content(5 * MIB + 1, mode), content(100, mode)]
    at = {"Bucket": bucket, "Key": "k"}
    created = s3.create_multipart_upload(**at, **MODES[mode])
    at["UploadId"] = created["UploadId"]
    replies = [
        s3.upload_part(**at, PartNumber=n, Body=part, **to_read(mode)) for n, part in enumerate(parts, 1)
    ]
    again = s3.upload_part(**at, PartNumber=2, Body=parts[1], **to_read(mode))
    assert again["ETag"] == replies[1]["ETag"]
    assert (again["ETag"] == md5(parts[1])) == (mode == "s3")
    assert [part["Size"] for part in s3.list_parts(**at)["Parts"]] == [5 * MIB + 1, 100]
    listed = [{"PartNumber": n, "ETag": reply["ETag"]} for n, reply in enumerate(replies, 1)]
    completed = s3.complete_multipart_upload(**at, MultipartUpload={"Parts": listed})
    assert {mode_of(reply) for reply in (created, *replies)} == {mode}
    assert mode == "customer" or mode_of(completed) == mode  # the SDK reads no headers of SSE-C there
    assert server.read(bucket, "k", **to_read(mode)) == b"".join(parts)
    assert server.read(bucket, "k", PartNumber=2, **to_read(mode)) == parts[1]
    across = server.read(bucket, "k", Range=f"bytes={5 * MIB - 2}-{5 * MIB + 9}", **to_read(mode))
    assert across == parts[0][-3:] + parts[1][:9]
    assert server.files_with(*(part[:16] for part in parts)) == []


@pytest.mark.full
@pytest.mark.parametrize(("source", "target"), list(itertools.product(("plain", *ENCRYPTED), MODES)))
def test_copy_of_objects_parts_and_old_versions_gets_the_requested_mode(server, s3, bucket, source, target):
    """Wire trap 170"""
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    unlock = to_read(source, "CopySource")
    for data in (b"", content(KIB), content(3 * BLOCK + 1)):
        version = s3.put_object(Bucket=bucket, Key="source", Body=data, **MODES[source])["VersionId"]
        s3.put_object(Bucket=bucket, Key="source", Body=b"newer")
        old = {"Bucket": bucket, "Key": "source", "VersionId": version}
        before = blobs(server)
        copied = s3.copy_object(Bucket=bucket, Key="copy", CopySource=old, **unlock, **MODES[target])
        got = s3.get_object(Bucket=bucket, Key="copy", **to_read(target))
        assert got["Body"].read() == data
        assert mode_of(copied) == mode_of(got) == target.replace("other-customer", "customer")
        assert copied["CopyObjectResult"]["ETag"] == got["ETag"]
        assert (got["ETag"] == md5(data)) == (target in ("plain", "s3"))
    shared = source == target != "customer"
    assert len(blobs(server) - before) == (0 if shared else 1)
    at = {"Bucket": bucket, "Key": "parts"}
    at["UploadId"] = s3.create_multipart_upload(**at, **MODES[target])["UploadId"]
    span = f"bytes=7-{2 * BLOCK + 9}"
    part = s3.upload_part_copy(
        **at, PartNumber=1, CopySource=old, CopySourceRange=span, **unlock, **to_read(target)
    )
    assert mode_of(part) == mode_of(got)
    s3.complete_multipart_upload(
        **at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]}
    )
    s3.delete_object(**old)
    assert server.read(bucket, "parts", **to_read(target)) == data[7 : 2 * BLOCK + 10]


def test_copy_of_a_multipart_object_shares_its_encrypted_blobs(server, s3, bucket):
    parts = [content(5 * MIB), content(10)]
    upload_in_parts(server, bucket, "source", parts, "kms")
    before = blobs(server)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/source", **MODES["kms"])
    assert blobs(server) <= before
    assert server.read(bucket, "copy") == b"".join(parts)


def test_copy_onto_itself_may_change_only_the_encryption(server, s3, bucket):
    at = {"Bucket": bucket, "Key": "k", "CopySource": f"{bucket}/k"}
    s3.put_object(Bucket=bucket, Key="k", Body=b"data", **MODES["customer"])
    s3.copy_object(**at, **to_read("customer", "CopySource"), **MODES["other-customer"])
    assert server.read(bucket, "k", **to_read("other-customer")) == b"data"
    assert mode_of(s3.copy_object(**at, **to_read("other-customer", "CopySource"))) == "plain"
    with refused(400, "InvalidRequest", "This copy request is illegal"):
        s3.copy_object(**at)


def test_bare_copy_onto_itself_is_accepted_only_while_the_bucket_has_an_encryption_rule(server, s3, bucket):
    at = {"Bucket": bucket, "Key": "k", "CopySource": f"{bucket}/k"}
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    s3.put_object(Bucket=bucket, Key="k", Body=b"data")

    assert mode_of(s3.copy_object(**at)) == "s3"
    assert server.read(bucket, "k") == b"data"

    s3.delete_bucket_encryption(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="k", Body=b"data")
    with refused(400, "InvalidRequest", "This copy request is illegal"):
        s3.copy_object(**at)


@pytest.mark.parametrize("name", ["one", "alias/one", f"{ARN}one", "arn:aws:kms:one"])
def test_kms_key_has_several_names_and_replies_have_its_arn(s3, bucket, name):
    """Wire trap 168"""
    put = s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId=name)
    assert put["SSEKMSKeyId"] == s3.head_object(Bucket=bucket, Key="k")["SSEKMSKeyId"] == f"{ARN}one"


def test_kms_without_a_key_uses_the_managed_key(s3, bucket):
    put = s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms", BucketKeyEnabled=True)
    assert put["SSEKMSKeyId"] == f"{ARN}aws/s3"
    assert put["BucketKeyEnabled"] is True


def test_context_is_returned_and_a_copy_with_another_one_is_readable(server, s3, bucket):
    """Wire trap 168"""
    context = base64.b64encode(json.dumps({"a": "1"}, separators=(",", ":")).encode()).decode()
    put = s3.put_object(Bucket=bucket, Key="k", Body=b"data", SSEKMSEncryptionContext=context, **MODES["kms"])
    assert put["SSEKMSEncryptionContext"] == context
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", **MODES["kms"])
    assert server.read(bucket, "k") == server.read(bucket, "copy") == b"data"


@pytest.mark.parametrize(
    ("arguments", "status", "code"),
    [
        ({"ServerSideEncryption": "aes256"}, 400, "InvalidArgument"),
        ({"ServerSideEncryption": "aws:fsx"}, 400, "InvalidArgument"),
        ({"ServerSideEncryption": "aws:kms:dsse"}, 501, "NotImplemented"),
        ({"SSEKMSKeyId": "one"}, 400, "InvalidArgument"),
        ({**MODES["s3"], "SSEKMSKeyId": "one"}, 400, "InvalidArgument"),
        ({**MODES["kms"], "SSEKMSKeyId": "no such key"}, 400, "KMS.NotFoundException"),
        ({**MODES["kms"], "SSEKMSKeyId": "three"}, 400, "KMS.NotFoundException"),
        ({**MODES["kms"], "SSEKMSEncryptionContext": "not base64"}, 400, "InvalidArgument"),
        ({**MODES["kms"], "SSEKMSEncryptionContext": "WzFd"}, 400, "InvalidArgument"),  # [1]
        ({**MODES["s3"], **MODES["customer"]}, 400, "InvalidArgument"),
    ],
)
def test_write_with_invalid_encryption_is_refused_and_stores_nothing(s3, bucket, arguments, status, code):
    """Wire trap 165"""
    s3.put_object(Bucket=bucket, Key="source", Body=b"data")
    for write, more in (
        (s3.put_object, {"Body": b"data"}),
        (s3.create_multipart_upload, {}),
        (s3.copy_object, {"CopySource": f"{bucket}/source"}),
    ):
        with refused(status, code):
            write(Bucket=bucket, Key="k", **more, **arguments)
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_read_with_the_header_of_a_write_is_refused(server, bucket):
    """Wire trap 158"""
    s3 = server.client()
    s3.put_object(Bucket=bucket, Key="k", **MODES["s3"])
    header = {"x-amz-server-side-encryption": "AES256"}
    s3.meta.events.register("before-call.s3", lambda params, **_: params["headers"].update(header))
    with refused(400, "InvalidArgument", "not supported for this operation"):
        s3.get_object(Bucket=bucket, Key="k")
    with refused(400, "400"):
        s3.head_object(Bucket=bucket, Key="k")


def test_put_with_wrong_digest_stores_no_encrypted_blob(server, s3, bucket):
    before = blobs(server)
    wrong = base64.b64encode(bytes(16)).decode()
    for size in (KIB, MIB, 5 * MIB):
        with refused(400, "BadDigest"):
            s3.put_object(Bucket=bucket, Key="k", Body=content(size), ContentMD5=wrong, **MODES["s3"])
    assert blobs(server) <= before
