"""``requests()`` and the report of a failed test have causes and details, and no secrets."""

from contextlib import closing
from dataclasses import asdict, replace
from urllib.parse import parse_qs

import boto3
import httpx
import pytest
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret
from bleepstore.testing import Request, Server
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.iam_policies import allow, policy


def client_of(server, service="s3", **options):
    keys = {"aws_access_key_id": server.access_key, "aws_secret_access_key": server.secret_key}
    config = Config(signature_version="s3v4") if service == "s3" else None
    options = {"endpoint_url": server.endpoint, "region_name": server.region, **keys, **options}
    return closing(boto3.client(service, config=config, **options))


@pytest.fixture(scope="module")
def running():
    with Server() as server, client_of(server) as s3:
        yield server, s3


@pytest.fixture
def server(running):
    running[0].reset()
    running[0].create_bucket("photos")
    running[0]._begin_test(with_fixtures=True)
    return running[0]


@pytest.fixture
def s3(running, server):
    return running[1]


def link(s3, key="cat.jpg"):
    return s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": key})


def test_request_has_query_and_headers_as_soon_as_the_client_has_its_reply(server, s3):
    etag = s3.put_object(Bucket="photos", Key="a b", Body=b"abc", Metadata={"by": "kim"})["ETag"]
    s3.list_objects_v2(Bucket="photos", Prefix="a")
    upload, listing = server.requests()
    assert upload.cause is None
    assert upload.details["path"] == "/photos/a%20b"
    assert upload.details["request_headers"]["x-amz-meta-by"] == "kim"
    assert upload.details["reply_headers"]["etag"] == etag
    assert listing.details["query"]["prefix"] == "a"


def test_every_wrong_signature_has_its_cause_and_no_secret(server, s3):
    url = link(s3)
    headers = {"cookie": "id=private", "referer": "http://private"}
    with httpx.Client(headers=headers) as client:
        for _ in range(25):  # more than another server examines at once
            client.head(url)
    requests = server.requests()
    report = server._report()
    assert ["signed for GET and used with HEAD" in request.cause for request in requests] == [True] * 25
    assert report.count("  cause: The link was") == 20
    assert report.count("  headers: ") == 5
    assert "cookie (not recorded)" in report
    assert "signing method" not in report
    text = report + repr([*map(asdict, requests)])
    assert [secret for secret in ("private", *parse_qs(url)["X-Amz-Signature"]) if secret in text] == []


def test_link_with_an_encoded_query_leaves_no_signature_in_the_key(server, s3):
    url = link(s3)
    httpx.get(url.replace("?", "%3F"))
    assert parse_qs(url)["X-Amz-Signature"][0] not in server._report() + repr(asdict(*server.requests()))


def test_refusal_by_a_fault_has_no_cause(server, s3):
    with server.fail(error="SignatureDoesNotMatch"), pytest.raises(ClientError):
        s3.list_buckets()
    assert [request.cause for request in server.requests()] == [None]


def test_report_has_details_only_of_failed_requests_and_escapes_them(server, s3):
    s3.put_object(Bucket="photos", Key="kept")
    with server.fail("DeleteObjects", key="kept", error="AccessDenied"):
        s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": "other"}, {"Key": "kept"}]})
    httpx.get(f"{server.endpoint}/photos/a?versionId=%1b[2J%0a%e2%80%ae")
    lines = server._report().split("\n")
    assert [line.split()[0] for line in lines[:3]] == ["PutObject", "DeleteObjects", "request:"]
    assert "  not deleted: 'kept' (AccessDenied)" in lines
    assert "  query: versionId='\\x1b[2J\\n\\u202e'" in lines
    assert all(line.isprintable() for line in lines)


def test_new_fields_change_neither_equality_nor_texts(server, s3):
    httpx.head(link(s3))
    (request,) = server.requests()
    earlier = Request(**{k: v for k, v in asdict(request).items() if k not in ("cause", "details")})
    assert earlier == request
    assert hash(earlier) == hash(request)
    assert repr(earlier) == repr(request)
    assert str(replace(request, cause=None)) == str(request)


def test_details_need_their_own_action(server, s3):
    with client_of(server, "iam") as iam:
        iam.create_user(UserName="reader")
        rights = policy(allow("bleepstore:ListRecordedRequests"))
        iam.put_user_policy(UserName="reader", PolicyName="rights", PolicyDocument=rights)
        key = iam.create_access_key(UserName="reader")["AccessKey"]
    with client_of(server, aws_secret_access_key="wrong") as wrong, pytest.raises(ClientError):
        wrong.put_object(Bucket="photos", Key="a", Metadata={"by": "private"})
    assert "private" in server.requests("PutObject")[0].cause
    keys = key["AccessKeyId"], Secret(key["SecretAccessKey"])
    with closing(BlockingClient(server.endpoint, *keys, server.region)) as reader:
        request = reader.call("GET", "rehearsal", "requests", operation="PutObject")["requests"][-1]
    assert request["details"] is None
    assert "x-amz-meta-by" in request["cause"]
    assert "private" not in request["cause"]
