"""CompleteMultipartUpload on a real server whose part file is gone."""

import pytest

from tests.support.accounts import FIRST
from tests.support.expectations import refused
from tests.support.query_calls import connect
from tests.support.server import ServerProcess

KEY = {"Bucket": "photos", "Key": "key"}
DATA = bytes(200_000)


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path, settings={"buckets": ["photos"]})
    try:
        yield server.start()
    finally:
        server.kill()


def test_complete_tells_a_lost_part_from_a_missing_disk(server, tmp_path):
    s3 = connect(server.url, "s3", FIRST)
    s3.put_object(**KEY, Body=b"old")
    upload = KEY | {"UploadId": s3.create_multipart_upload(**KEY)["UploadId"]}
    etag = s3.upload_part(**upload, PartNumber=1, Body=DATA)["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    root = server.data / "objects"
    (file,) = root.glob("blobs/*/*")

    # An unmounted disk leaves an empty mount point.
    unmounted = root.rename(tmp_path / "unmounted")
    root.mkdir()
    with refused("SlowDown", 503):
        s3.complete_multipart_upload(**upload, MultipartUpload=parts)
    root.rename(tmp_path / "mount point")
    unmounted.rename(root)

    for lose in (lambda: file.write_bytes(DATA[:1000]), file.unlink):
        lose()
        with refused("InvalidPart", 400):
            s3.complete_multipart_upload(**upload, MultipartUpload=parts)
    assert s3.get_object(**KEY)["Body"].read() == b"old"

    s3.upload_part(**upload, PartNumber=1, Body=DATA)
    s3.complete_multipart_upload(**upload, MultipartUpload=parts)
    assert s3.get_object(**KEY)["Body"].read() == DATA
