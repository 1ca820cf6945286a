"""Requests with the headers for snapshots that must neither read the live bucket nor change it."""

from urllib.parse import urlsplit

import pytest
from botocore.config import Config

from tests.access.iam.guarded_scene import admin_call
from tests.features.snapshots.snapshot_scene import (
    error_of,
    in_snapshot,
    new_name,
    snapshot_names,
    take,
    try_fork,
)
from tests.support.accounts import FIRST
from tests.support.encryption import KIB, content, refused
from tests.support.iam_policies import allow, policy
from tests.support.jobs import TAGGING
from tests.support.server import boto3_session
from tests.support.wire.signed_wire import Unsigned, Wire


@pytest.fixture(scope="module")
def bucket(server):
    """A public website. The object ``live`` was written after the snapshot, and ``old`` was deleted."""
    bucket = server.bucket("old")
    take(server, bucket)
    server.s3.delete_object(Bucket=bucket, Key="old")
    server.s3.put_object(Bucket=bucket, Key="live", Body=b"live")
    public = allow("*", bucket, f"{bucket}/*") | {"Principal": "*"}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(public))
    server.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index"}})
    yield bucket
    assert server.keys(bucket) == ["live"]
    assert snapshot_names(server, bucket) == ["monday"]


@pytest.mark.parametrize("value", ["@", "../monday", "0" * 19, "monday,monday", "tuesday", ""])
def test_unknown_snapshot_is_an_error(server, bucket, value):
    empty = server.bucket()
    wire = Wire(server)
    name = new_name()
    for method, target in (("GET", f"/{bucket}/live"), ("GET", f"/{bucket}"), ("DELETE", f"/{empty}")):
        assert in_snapshot(server, method, target, value).error() == (404, "NoSuchSnapshot")
    source = {"x_tigris_fork_source_bucket": bucket, "x_tigris_fork_source_bucket_snapshot": value}
    assert wire.ask("PUT", f"/{name}", b"", **source).error() == (404, "NoSuchSnapshot")
    assert error_of(try_fork(server, bucket, value, name=name)) == (404, "NoSuchSnapshot")
    assert [wire.ask("HEAD", f"/{one}").status for one in (empty, name)] == [200, 404]


@pytest.mark.parametrize(
    ("method", "target", "headers"),
    [
        ("PUT", "/new", {"content_length": "0"}),
        ("PUT", "/new", {"x_amz_copy_source": "{}/live"}),
        ("PUT", "/new", {"x_amz_copy_source": "{}/old"}),
        ("DELETE", "/live", {}),
        ("DELETE", "", {"x_tigris_force_delete": "true"}),
        ("GET", "/live?tagging", {}),
        ("GET", "/old?tagging", {}),
        ("GET", "/live?attributes", {"x_amz_object_attributes": "ETag"}),
        ("GET", "/live?versionId=null", {}),
        ("GET", "?versions", {}),
        ("GET", "?list-type=2&metadata=true", {}),
        ("GET", "?policy", {}),
        ("DELETE", "?website", {}),
        ("POST", "/live?select&select-type=2", {}),
        ("POST", "?delete", {}),
        ("POST", "", {"content_type": "multipart/form-data; boundary=b"}),
        ("PUT", "", {}),
    ],
)
def test_other_operation_with_a_snapshot_gets_501(server, bucket, method, target, headers):
    headers = {name: value.format(bucket) for name, value in headers.items()}
    assert in_snapshot(server, method, f"/{bucket}{target}", **headers).error() == (501, "NotImplemented")


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"x_tigris_snapshot": "true"}, 404),
        ({"x_tigris_snapshot": "true", "x_tigris_fork_source_bucket": "{}"}, 501),
        ({"x_tigris_fork_source_bucket_snapshot": "monday"}, 501),
        ({"x_tigris_fork_source_bucket": ""}, 404),
        ({"x_tigris_fork_source_bucket": "{}@monday"}, 404),
        ({"x_tigris_fork_source_bucket": "{}", "x_amz_acl": "public-read"}, 501),
        ({"x_tigris_fork_source_bucket": "{}", "x_amz_bucket_object_lock_enabled": "true"}, 501),
    ],
)
def test_wrong_create_bucket_creates_nothing(server, bucket, headers, status):
    wire = Wire(server)
    name = new_name()
    headers = {header: value.format(bucket) for header, value in headers.items()}
    assert wire.ask("PUT", f"/{name}", b"", **headers).status == status
    assert wire.ask("HEAD", f"/{name}").status == 404


@pytest.mark.parametrize("value", ["", "false", "true; nam=x"])
def test_wrong_value_takes_no_snapshot(server, bucket, value):
    reply = Wire(server).ask("PUT", f"/{bucket}", b"", x_tigris_snapshot=value)
    assert reply.error() == (400, "InvalidArgument")


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_header_that_is_added_to_a_presigned_url_is_refused(server, bucket, version):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    config = Config(signature_version=version, region_name=server.region)
    s3 = boto3_session().client("s3", endpoint_url=server.url, config=config, **keys)
    for method, operation, more, header in (
        ("GET", "get_object", {"Key": "old"}, {"x_tigris_snapshot_version": "monday"}),
        ("GET", "list_objects", {}, {"x_tigris_snapshot_version": "monday"}),
        ("DELETE", "delete_bucket", {}, {"x_tigris_snapshot_version": "monday"}),
        ("DELETE", "delete_bucket", {}, {"x_tigris_force_delete": "true"}),
        ("PUT", "create_bucket", {}, {"x_tigris_snapshot": "true"}),
        ("PUT", "create_bucket", {"Bucket": new_name()}, {"x_tigris_fork_source_bucket": bucket}),
    ):
        url = urlsplit(s3.generate_presigned_url(operation, {"Bucket": bucket, **more}))
        reply = Unsigned(server).ask(method, f"{url.path}?{url.query}", **header)
        assert reply.error() == (403, "AccessDenied")
        assert b"<HeadersNotSigned>" in reply.body


def test_anonymous_client_reaches_no_snapshot_of_a_public_bucket(server, bucket):
    anonymous = Unsigned(server)
    website = {"Host": f"{bucket}.s3-website.localhost"}
    assert anonymous.ask("GET", "/live", **website).body == b"live"
    for target in (f"/{bucket}/old", f"/{bucket}"):
        assert anonymous.ask("GET", target, x_tigris_snapshot_version="monday").status == 403
    for target in ("/old", "/live"):
        assert anonymous.ask("GET", target, x_tigris_snapshot_version="monday", **website).status in (
            403,
            404,
        )


def test_no_request_reaches_a_snapshot_by_its_hidden_name(server, bucket):
    wire = Wire(server)
    hidden = f"{bucket}@monday"
    assert in_snapshot(server, "GET", f"/{bucket}/old").body == b"old"
    for name in (hidden, hidden.replace("@", "%40")):
        for method, rest in (
            ("GET", "/old"),
            ("GET", ""),
            ("PUT", "/new"),
            ("DELETE", "/old"),
            ("DELETE", ""),
        ):
            assert wire.ask(method, f"/{name}{rest}", b"").error() == (404, "NoSuchBucket")
        assert wire.ask("PUT", f"/{name}", b"").error() == (400, "InvalidBucketName")
        copy = wire.ask("PUT", f"/{bucket}/copy", x_amz_copy_source=f"{name}/old")
        assert copy.error() == (404, "NoSuchBucket")
    assert wire.ask("GET", "/live", Host=f"{bucket}.s3.test").body == b"live"
    for domain in ("s3.test", "s3-website.localhost"):
        assert Unsigned(server).ask("GET", "/old", Host=f"{hidden}.{domain}").status in (400, 404)
    assert wire.ask("GET", "/old", Host=f"{hidden}.s3.test").status in (400, 404)
    for call in ("", "/find?text=old", "/folder", "/snapshots", "/uploads"):
        path = f"/buckets/{hidden.replace('@', '%40')}{call}"
        assert error_of(admin_call(server, "GET", path)) == (404, "NoSuchBucket")
    assert not [one for one in server.s3.list_buckets()["Buckets"] if "@" in one["Name"]]


def test_no_job_reaches_a_snapshot_by_its_hidden_name(server, bucket):
    manifest = server.jobs.manifest(f"{bucket}@monday,old\n".encode())
    described = server.jobs.wait(server.jobs.create(TAGGING, manifest))
    assert described.get("ProgressSummary", {}).get("NumberOfTasksSucceeded", 0) == 0
    assert "x-amz-tagging-count" not in in_snapshot(server, "HEAD", f"/{bucket}/old").headers


def test_lost_file_of_a_snapshot_is_an_error_and_not_the_live_object(server):
    bucket = server.bucket()
    data = content(100 * KIB)
    server.s3.put_object(Bucket=bucket, Key="a", Body=data)
    take(server, bucket)
    server.s3.put_object(Bucket=bucket, Key="a", Body=b"live")
    (name,) = server.files_with(data[:100])
    next(server.data.rglob(name)).unlink()
    assert in_snapshot(server, "GET", f"/{bucket}/a").error() == (500, "InternalError")


def test_bucket_with_a_snapshot_is_not_deleted(server):
    bucket = server.bucket()
    take(server, bucket)
    with refused(409, "BucketNotEmpty", "bleepstore snapshot remove"):
        server.s3.delete_bucket(Bucket=bucket)
