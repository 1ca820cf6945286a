"""The page that a browser gets for an expired link."""

import json
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

import boto3
import pytest
from bleepstore.s3.expired_link_page import PAGE
from bleepstore.testing import Server
from botocore.config import Config

from tests.support.waiting import wait_for

BROWSER = {"Accept": "text/html,*/*;q=0.8", "User-Agent": "Mozilla/5.0", "Sec-Fetch-Mode": "navigate"}
OTHERS = (
    {},
    {"User-Agent": "Java/21", "Accept": "text/html, */*; q=0.2"},
    {**BROWSER, "Accept": "image/*", "Sec-Fetch-Mode": "no-cors"},
    {**BROWSER, "Sec-Fetch-Mode": "cors"},
)


@pytest.fixture(scope="module")
def server():
    with Server() as server:
        server.create_bucket("photos")
        server._request("PUT", "photos/cat", body=b"cat")
        yield server


def client(server, service: str, **options):
    keys = {"aws_access_key_id": server.access_key, "aws_secret_access_key": server.secret_key}
    return boto3.client(service, endpoint_url=server.endpoint, region_name=server.region, **keys | options)


def link(server, version: str, seconds: int, key: str = "cat", **keys: str) -> str:
    s3 = client(server, "s3", config=Config(signature_version=version), **keys)
    return s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": key}, ExpiresIn=seconds)


def fetch(url: str, headers: dict[str, str], method: str = "GET"):
    parts = urlsplit(url)
    with closing(HTTPConnection(parts.netloc, timeout=60)) as connection:
        connection.request(method, f"{parts.path}?{parts.query}", headers=headers)
        reply = connection.getresponse()
        return reply.status, reply.headers, reply.read()


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_expired_link_is_a_page_only_for_a_browser(server, version):
    url = link(server, version, 1, "<script>")
    wait_for(lambda: fetch(url, {})[0] == 403)
    status, headers, body = fetch(url, BROWSER)
    assert status == 403
    assert body == PAGE
    assert headers["content-type"] == "text/html; charset=utf-8"
    assert headers["cache-control"] == "no-store"
    (recorded,) = server._admin("GET", "requests", id=headers["x-amz-request-id"], after="", wait=5)[
        "requests"
    ]
    assert recorded["status"] == 403
    assert recorded["error"] == "AccessDenied"
    assert recorded["rule"] == "Request has expired"
    assert fetch(url, BROWSER, "HEAD")[::2] == (403, b"")
    for other in OTHERS:
        status, headers, body = fetch(url, other)
        assert status == 403
        assert headers["content-type"] == "application/xml"
        assert b"<Message>Request has expired</Message>" in body


def test_other_replies_to_a_browser_stay(server):
    assert fetch(link(server, "s3v4", 600), BROWSER)[::2] == (200, b"cat")
    urls = {
        "NoSuchKey": link(server, "s3v4", 600, "dog"),
        "SignatureDoesNotMatch": link(server, "s3v4", 600).replace("/cat", "/dog"),
        "InvalidAccessKeyId": link(server, "s3v4", 600).replace("Credential=", "Credential=x"),
        "AccessDenied": f"{server.endpoint}/photos/cat",
    }
    for code, url in urls.items():
        assert f"<Code>{code}</Code>".encode() in fetch(url, BROWSER)[2]


@pytest.mark.full
def test_link_of_an_expired_key_or_session_is_a_page_with_status_403(server, run, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", server.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", server.secret_key)
    options = ("--endpoint", server.endpoint, "--json")
    assert run("user", "add", "anna", "--rights", "read-only", *options)[0] == 0
    key = json.loads(run("user", "key", "anna", "--expires", "3s", *options)[1])
    keys = {"aws_access_key_id": key["access_key"], "aws_secret_access_key": key["secret_key"]}
    session = client(server, "sts", **keys).get_session_token()["Credentials"]  # it ends with its key
    session_keys = {
        "aws_access_key_id": session["AccessKeyId"],
        "aws_secret_access_key": session["SecretAccessKey"],
        "aws_session_token": session["SessionToken"],
    }
    for signer, status in ((keys, 403), (session_keys, 400)):
        for version in ("s3v4", "s3"):
            url = link(server, version, 600, **signer)
            wait_for(lambda url=url: fetch(url, {})[0] != 200)
            assert fetch(url, {})[0] == status
            assert fetch(url, BROWSER)[::2] == (403, PAGE)
