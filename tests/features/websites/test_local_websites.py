"""Websites at ``BUCKET.s3-website.localhost``, which needs no setting."""

import http.client
import json
import shutil
import subprocess
from contextlib import closing
from urllib.parse import urlsplit

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST, SECOND
from tests.support.encryption import encrypting_server
from tests.support.query_calls import connect
from tests.support.waiting import PATIENCE

SITE = "site.s3-website.localhost"
WEBSITE = {"IndexDocument": {"Suffix": "index.html"}}


def publish(s3, bucket):
    s3.create_bucket(Bucket=bucket)
    for key in ("index.html", "docs/index.html", "private"):
        s3.put_object(Bucket=bucket, Key=key, Body=f"{bucket}/{key}".encode())
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
    policy = {"Statement": [{**read, "Resource": f"arn:aws:s3:::{bucket}/*.html"}]}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=WEBSITE)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = encrypting_server(tmp_path_factory.mktemp("local-websites"), console={"enabled": True})
    try:
        server.start()
        for bucket in ("site", "www.dotted.example"):
            publish(server.s3, bucket)
        yield server
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


@pytest.fixture
def restart(tmp_path):
    """``restart(**settings)``: another server, which has the website ``site``."""
    server = encrypting_server(tmp_path)
    try:
        publish(server.start().s3, "site")
        yield server.restart
    finally:
        server.kill()


def send(server, host, path="/", method="GET", *, signed=False, port=None, **headers):
    headers["host"] = host
    if signed:
        request = AWSRequest(method, f"http://{host}{path}", headers)
        S3SigV4Auth(Credentials(FIRST.access_key, FIRST.secret_key), "s3", server.region).add_auth(request)
        headers = dict(request.headers)
    with closing(
        http.client.HTTPConnection("127.0.0.1", port or server.port, timeout=PATIENCE)
    ) as connection:
        connection.request(method, path, headers=headers)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


def hosts(server, bucket):
    return json.loads(send(server, "localhost", f"/_bleepstore/v1/buckets/{bucket}/website", signed=True)[1])


@pytest.mark.parametrize("bucket", ["site", "www.dotted.example"])
def test_website_opens_without_a_setting(server, bucket):
    host = f"{bucket}.s3-website.localhost"
    assert send(server, f"{host}:{server.port}") == (200, f"{bucket}/index.html")
    assert send(server, f"{host.upper()}.", "/docs/") == (200, f"{bucket}/docs/index.html")
    assert hosts(server, bucket) == {"hosts": [], "local_url": f"http://{host}:{server.port}/"}


@pytest.mark.system
def test_curl_resolves_the_host(server):
    command = [shutil.which("curl"), "-fsSL", "--noproxy", "*", f"http://{SITE}:{server.port}/docs"]
    assert subprocess.check_output(command, timeout=PATIENCE) == b"site/docs/index.html"


def test_website_host_has_no_api_even_for_signed_requests(server):
    for path in ("/private", "/_bleepstore/v1/server", "/_bleepstore/health", "/minio/health/live"):
        assert send(server, SITE, path, signed=True)[0] == 403, path
    assert send(server, SITE, "/?list-type=2", signed=True) == (200, "site/index.html")
    for method in ("PUT", "POST", "DELETE"):
        assert send(server, SITE, "/", method, signed=True)[0] == 405
    control = send(server, SITE, "/v20180820/jobs", signed=True, **{"x-amz-account-id": "000000000000"})
    assert control[1].startswith("<html>")


def test_error_page_names_the_missing_bucket_or_configuration(server):
    server.s3.create_bucket(Bucket="plain")
    assert "Code: NoSuchWebsiteConfiguration" in send(server, "plain.s3-website.localhost")[1]
    assert "BucketName: missing<" in send(server, "missing.s3-website.localhost")[1]
    assert send(server, ".s3-website.localhost")[0] == 404


@pytest.mark.parametrize("bucket", ["old.s3-website", "s3-website"])
def test_bucket_with_the_suffix_is_created_and_used_by_virtual_host(server, bucket):
    host = f"{bucket}.localhost"
    assert "<Code>NoSuchBucket</Code>" in send(server, host, signed=True)[1]
    assert send(server, host, "/", "PUT", signed=True)[0] == 200
    publish(server.s3, "old")
    assert send(server, host, "/key", "PUT", signed=True)[0] == 200
    assert "<Key>key</Key>" in send(server, host, signed=True)[1]
    assert "<Code>AccessDenied</Code>" in send(server, host)[1]
    assert bucket == "s3-website" or hosts(server, "old")["local_url"] is None


def virtual_client(server, account):
    """It sends the host name of a bucket with dots, which boto3 does not do, to the address of the server."""
    s3 = connect(server.url, "s3", account, signature_version="s3v4")

    def move_bucket(request, **_):
        bucket, _, key = request.url.removeprefix(f"{server.url}/").partition("/")
        request.url = f"{server.url}/{key}"
        request.auth_path = None
        request.headers["Host"] = f"{bucket}.localhost"

    s3.meta.events.register("before-sign.s3", move_bucket)
    return s3


@pytest.mark.parametrize("account", [FIRST, SECOND], ids=["same", "other"])
def test_newer_bucket_with_the_suffix_does_not_replace_a_website_and_is_usable(server, account):
    name = f"taken-{account is FIRST}".lower()
    host = f"{name}.s3-website.localhost"
    at = {"Bucket": f"{name}.s3-website", "Key": "index.html"}
    publish(server.s3, name)
    by_path = connect(server.url, "s3", account)
    by_host = virtual_client(server, account)
    by_path.create_bucket(Bucket=at["Bucket"])
    by_host.put_object(**at, Body=b"replaced", ACL="public-read")
    presigned = by_host.generate_presigned_url("get_object", at).removeprefix(server.url)
    for path in ("/", "/index.html", presigned):
        assert send(server, host, path) == (200, f"{name}/index.html")
    assert send(server, host, authorization="Basic YTpi") == (200, f"{name}/index.html")
    assert hosts(server, name)["local_url"] == f"http://{host}:{server.port}/"
    assert by_host.get_object(**at)["Body"].read() == by_path.get_object(**at)["Body"].read() == b"replaced"
    server.s3.delete_bucket_website(Bucket=name)
    assert send(server, host, presigned) == (200, "replaced")


def test_newer_website_of_another_account_does_not_replace_a_bucket_with_the_suffix(server):
    server.s3.create_bucket(Bucket="kept.s3-website")
    server.s3.put_object(Bucket="kept.s3-website", Key="index.html", Body=b"kept", ACL="public-read")
    publish(connect(server.url, "s3", SECOND), "kept")
    assert send(server, "kept.s3-website.localhost", "/index.html") == (200, "kept")
    assert hosts(server, "kept")["local_url"] is None


@pytest.mark.full
def test_console_refuses_the_name_of_a_website(server):
    port = urlsplit(server.console).port
    assert send(server, f"{SITE}:{port}", "/sign-in", port=port)[0] == 403
    assert send(server, f"localhost:{port}", "/sign-in", port=port)[0] == 200


@pytest.mark.full
def test_settings_decide_about_the_host(restart):
    server = restart(server={"domains": [], "websites": {"www.example": "site"}})
    assert send(server, SITE) == (200, "site/index.html")
    assert send(server, SITE, "/_bleepstore/health")[0] == 403
    assert hosts(server, "site") == {"hosts": ["www.example"], "local_url": f"http://{SITE}:{server.port}/"}
    server = restart(server={"domains": ["s3-website.localhost"], "websites": {}})
    assert "<Key>private</Key>" in send(server, SITE, signed=True)[1]
    assert hosts(server, "site")["local_url"] is None
    server = restart(server={"domains": ["localhost"]}, plugins={"disabled": ["websites"]})
    assert "<BucketName>site.s3-website</BucketName>" in send(server, SITE)[1]
