"""A gateway checks chosen keys and sessions itself, before it calls its cloud."""

import json
from pathlib import Path

import pytest

from tests.support.accounts import FIRST
from tests.support.emulators.upstreams import gateway
from tests.support.iam_policies import allow
from tests.support.kinds_of_keys import BUCKET, WORKING, create_keys, create_objects, reads_of_all
from tests.support.query_calls import connect, outcome, request_session
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system


def test_gateway_applies_the_limits_of_keys_and_sessions(tmp_path: Path) -> None:
    with gateway("aws(moto)", tmp_path) as server:
        create_objects(server.url)
        keys = create_keys(server.url)
        assert reads_of_all(server.url, keys) == WORKING
        session = request_session(server.url, keys["chosen"], allow("s3:*", f"{BUCKET}/open*"))
        s3 = connect(server.url, "s3", session)
        at = {"Bucket": BUCKET, "Key": "open-parts"}
        upload = at | {"UploadId": s3.create_multipart_upload(**at)["UploadId"]}
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        assert s3.get_object(**at)["Body"].read() == b"part"
        assert outcome(s3.copy_object, **at, CopySource=f"{BUCKET}/open") == ""
        assert outcome(s3.copy_object, **at, CopySource=f"{BUCKET}/closed") == "403 AccessDenied"
        assert outcome(s3.delete_object, Bucket=BUCKET, Key="closed") == "403 AccessDenied"
        rights = Wire(server, FIRST).ask("GET", f"/_bleepstore/v1/buckets/{BUCKET}/rights", b"").body
        allowed = json.loads(rights)["actions"]
        assert "s3:PutObject" in allowed
        assert "s3:PutBucketVersioning" not in allowed
    assert "Traceback" not in server.log.read_text()
