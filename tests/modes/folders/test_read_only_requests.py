"""A folder that is served read-only refuses each change, and says why."""

import os
import re

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import folder_server, share_of, write
from tests.modes.folders.unscanned import started
from tests.support.jobs import arn, generated
from tests.support.status_client import call, problems
from tests.support.waiting import wait_for
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Unsigned, Wire
from tests.support.wire.sigv4_by_hand import UNSIGNED

EXPIRY = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}
LOGGING = {"LoggingEnabled": {"TargetBucket": "data", "TargetPrefix": "logs/"}}
INVENTORY = {
    "Id": "daily",
    "IsEnabled": True,
    "IncludedObjectVersions": "Current",
    "Schedule": {"Frequency": "Daily"},
    "Destination": {"S3BucketDestination": {"Bucket": arn("data"), "Format": "CSV"}},
}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    shared = folder_server(tmp_path_factory.mktemp("read-only"), read_only=True)
    share = share_of(shared)
    write(share / "data/a")
    (share / "empty").mkdir()
    yield started(shared)
    shared.kill()
    assert sorted(str(path.relative_to(share)) for path in share.rglob("*")) == ["data", "data/a", "empty"]


@pytest.mark.parametrize(
    ("method", "target", "headers"),
    [
        ("PUT", "/data/a", {}),
        ("PUT", "/data/b", {"x_amz_copy_source": "data/a"}),
        ("POST", "/data/b?uploads", {}),
        ("POST", "/data", {"Content_Type": "multipart/form-data; boundary=b"}),
        ("POST", "/data?delete", {}),
        ("DELETE", "/data/a", {}),
        ("DELETE", "/data/missing", {}),
        ("DELETE", "/empty", {}),
    ],
)
def test_change_is_refused_before_its_body_is_sent(server, method, target, headers):
    wire = Wire(server)
    signed = wire.signed(
        method, target, None, UNSIGNED, Content_Length="10", Expect="100-continue", **headers
    )
    reply = wire.raw(request_bytes(method, target, signed.headers))
    assert reply.error() == (403, "AccessDenied")
    assert b"served read-only" in reply.body


def test_create_bucket_succeeds_only_for_existing_folder(server):
    assert Wire(server).ask("PUT", "/data").status == 200
    assert b"served read-only" in Wire(server).ask("PUT", "/new").body
    assert Wire(server).ask("HEAD", "/new").status == 404


@pytest.mark.full
def test_tags_and_acls_can_be_changed(server):
    server.s3.put_object_tagging(Bucket="data", Key="a", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    server.s3.put_object_acl(Bucket="data", Key="a", ACL="public-read")
    assert server.tags("data", "a") == {"k": "v"}
    assert Unsigned(server).read("/data/a") == b"content"


@pytest.mark.full
def test_console_is_told_that_files_cannot_be_changed(server):
    rights = call(server, "GET", "buckets", "data", "rights")
    assert {"s3:PutObject", "s3:DeleteObject", "s3:CreateBucket"} <= set(rights["refused"])
    assert "s3:PutBucketPolicy" in rights["actions"]


def test_configurations_that_would_write_or_delete_are_refused(server):
    s3 = server.s3
    report = {"Enabled": True, "Bucket": arn("data"), "Format": "Report_CSV_20180820"}
    for request in (
        lambda: s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration=EXPIRY),
        lambda: s3.put_bucket_logging(Bucket="data", BucketLoggingStatus=LOGGING),
        lambda: s3.put_bucket_inventory_configuration(
            Bucket="data", Id="daily", InventoryConfiguration=INVENTORY
        ),
        lambda: server.jobs.create({"S3DeleteObjectTagging": {}}, generated("data"), Report=report),
    ):
        with pytest.raises(ClientError, match="served read-only"):
            request()


@pytest.mark.full
def test_configurations_of_writable_time_become_problems(own_server):
    server = own_server(settings={"bucket_logging": {"interval": "100ms"}})
    share = share_of(server)
    (share / "data").mkdir()
    started(server).s3.put_bucket_lifecycle_configuration(Bucket="data", LifecycleConfiguration=EXPIRY)
    server.s3.put_bucket_logging(Bucket="data", BucketLoggingStatus=LOGGING)
    server.stop()
    os.utime(write(share / "data/old"), (0, 0))
    server.settings["storage"]["files"]["read_only"] = True
    server.settings["lifecycle"] = {"day": "1s"}
    assert started(server).read("data", "old") == b"content"
    kinds = ("lifecycle-refused", "access-log-refused")
    wait_for(
        lambda: all("served read-only" in str(problems(server, kind)) for kind in kinds), server.log_tail
    )
    assert len(re.findall("upkeep: .*log of data .*delayed", server.log.read_text())) == 1
    server.s3.delete_bucket_lifecycle(Bucket="data")
    wait_for(lambda: not problems(server, "lifecycle-refused"))
    assert (share / "data/old").exists()
