"""An archived object on a server for tests."""

import boto3
import pytest

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

REASON = "The operation is not valid for the object"


@pytest.mark.full
def test_panel_and_download_say_that_the_storage_class_is_the_reason(sign_in, tmp_path):
    settings = {"server": {"for_tests": True}, "storage": {"cold_classes": "archive"}, "buckets": ["cold"]}
    server = ServerProcess(tmp_path, workers=1, settings=settings)
    try:
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region)
        s3 = session.client("s3", endpoint_url=server.start().url)
        s3.put_object(Bucket="cold", Key="a.csv", Body=b"a,b\n", StorageClass="GLACIER")
        console = sign_in(of=server)
        panel = console.get("/buckets/cold", params={"object": "a.csv"})
        download = console.get("/buckets/cold/file", params={"key": "a.csv"})
    finally:
        server.kill()
    assert panel.status_code == 200
    assert REASON in panel.text
    assert download.status_code == 403
    assert REASON in download.text
