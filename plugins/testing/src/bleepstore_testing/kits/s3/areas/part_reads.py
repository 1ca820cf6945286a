"""GetPart.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetPart.html
"""

import random

import pytest

from bleepstore_testing.kits.s3.expectations import PART, fetch, refused

LAST = b"the last part may be small"


@pytest.fixture
def upload(s3, bucket):
    """The arguments that name a new upload."""
    if not hasattr(s3, "get_part"):
        pytest.skip("this version of boto3 does not have GetPart")
    at = {"Bucket": bucket, "Key": "k"}
    return at | {"UploadId": s3.create_multipart_upload(**at)["UploadId"]}


def send_parts(s3, upload, bodies):
    return [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
        for number, body in bodies.items()
    ]


def complete(s3, upload, bodies):
    parts = send_parts(s3, upload, bodies)
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    return parts


def check_part(s3, upload, part, body, status):
    # boto3 compares the bytes with the checksum in the reply.
    named = upload | {"PartNumber": part["PartNumber"], "ChecksumMode": "ENABLED"}
    reply = s3.get_part(**named)
    assert reply["Body"].read() == body
    assert reply["ETag"] == part["ETag"]
    assert reply["MultipartUploadStatus"] == status
    for header, first, last in (("2-5", 2, 5), ("-3", len(body) - 3, len(body) - 1)):
        reply = s3.get_part(**named, Range=f"bytes={header}")
        assert reply["Body"].read() == body[first : last + 1]
        assert reply["ContentRange"] == f"bytes {first}-{last}/{len(body)}"
        assert not [name for name in reply if name.startswith("Checksum")]
    with refused("InvalidRange", 416):
        s3.get_part(**named, Range=f"bytes={len(body)}-")


def test_parts_of_a_completed_upload_are_read(s3, upload):
    bodies = {1: random.Random(1).randbytes(PART), 2: LAST}
    for part in complete(s3, upload, bodies):
        check_part(s3, upload, part, bodies[part["PartNumber"]], "COMPLETED")
    with refused("NoSuchPart", 404):
        s3.get_part(**upload, PartNumber=3)


def test_parts_of_an_unfinished_upload_are_read(s3, upload):
    send_parts(s3, upload, {7: b"replaced"})
    bodies = {2: LAST * 50_000, 7: LAST}
    for part in send_parts(s3, upload, bodies):
        check_part(s3, upload, part, bodies[part["PartNumber"]], "IN_PROGRESS")


def test_missing_part_and_aborted_upload_are_not_found(s3, upload):
    with refused("NoSuchPart", 404):
        s3.get_part(**upload, PartNumber=1)
    s3.abort_multipart_upload(**upload)
    with refused("NoSuchUpload", 404):
        s3.get_part(**upload, PartNumber=1)


def test_part_of_an_overwritten_object_is_not_found(s3, bucket, upload):
    complete(s3, upload, {1: LAST})
    at = {"Bucket": bucket, "Key": "k"}
    complete(s3, at | {"UploadId": s3.create_multipart_upload(**at)["UploadId"]}, {1: LAST})
    with refused("NoSuchUpload", 404):
        s3.get_part(**upload, PartNumber=1)


def test_presigned_link_reads_a_part(s3, upload):
    complete(s3, upload, {1: LAST})
    assert fetch(s3.generate_presigned_url("get_part", upload | {"PartNumber": 1})).body == LAST
