"""ListRecordedRequests, with real clients."""

import json
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from typing import Any
from urllib.parse import parse_qs, urlsplit

import boto3
import httpx
import pytest
from bleepstore.testing import Server
from botocore.config import Config
from botocore.exceptions import ClientError, ConnectionClosedError

from tests.support.waiting import PATIENCE, wait_for

CONFIG = Config(signature_version="s3v4", retries={"total_max_attempts": 1})
NUMBERS = count()


class Log:
    """The requests since its creation."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.start = server._admin("GET", "rehearsal", "requests", limit=0)["position"]

    def page(self, **query: Any) -> Any:
        return self.server._admin("GET", "rehearsal", "requests", **{"after": self.start, **query})

    def column(self, *names: str, **query: Any) -> list[Any]:
        rows = [tuple(request[name] for name in names) for request in self.page(**query)["requests"]]
        return rows if len(names) > 1 else [value for (value,) in rows]


def client_of(server: Server, service: str = "s3", *keys: str) -> Any:
    access_key, secret_key, *token = keys or (server.access_key, server.secret_key)
    return boto3.client(
        service,
        endpoint_url=server.endpoint,
        region_name=server.region,
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
        aws_session_token=token[0] if token else None,
        config=CONFIG if service == "s3" else None,
    )


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with Server() as running:
        yield running


@pytest.fixture(scope="module")
def s3(server: Server) -> Iterator[Any]:
    client = client_of(server)
    yield client
    client.close()


@pytest.fixture
def bucket(s3: Any) -> str:
    name = f"logged-{next(NUMBERS)}"
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="old", Body=b"0123456789")
    return name


@pytest.fixture
def log(server: Server, bucket: str) -> Log:
    return Log(server)


def presigned(s3: Any, operation: str, bucket: str, key: str, seconds: int = 600) -> str:
    return str(s3.generate_presigned_url(operation, {"Bucket": bucket, "Key": key}, ExpiresIn=seconds))


def test_request_has_all_members(s3: Any, bucket: str, log: Log) -> None:
    s3.get_object(Bucket=bucket, Key="old", Range="bytes=2-4", VersionId="null")["Body"].read()
    (request,) = log.page()["requests"]
    assert len(request.pop("time")) == len("2026-01-02T03:04:05.678Z")
    assert request.pop("details")["query"] == {"versionId": "null"}
    assert request == {
        "number": log.start + 1,
        "operation": "GetObject",
        "method": "GET",
        "bucket": bucket,
        "key": "old",
        "keys": None,
        "prefix": None,
        "source": None,
        "version": "null",
        "range": "bytes=2-4",
        "status": 206,
        "error": None,
        "reason": None,
        "received": 0,
        "sent": 3,
        "user": "test",
        "fault": None,
        "cause": None,
    }


def test_request_is_complete_when_client_has_its_reply(s3: Any, bucket: str, log: Log) -> None:
    for size in (1, 100_000, 5_000_000):
        s3.put_object(Bucket=bucket, Key="new", Body=bytes(size))
        assert log.column("status", "received")[-1] == (200, size)
        s3.get_object(Bucket=bucket, Key="new")["Body"].read()
        assert log.column("status", "sent")[-1] == (200, size)


def test_running_request_keeps_its_place_and_has_no_status(s3: Any, bucket: str, log: Log) -> None:
    url = urlsplit(presigned(s3, "put_object", bucket, "slow"))
    with socket.create_connection((url.hostname, url.port)) as connection:
        head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Length: 4\r\n\r\n"
        connection.sendall(f"{head}ab".encode())
        wait_for(lambda: log.column("key") == ["slow"])
        s3.head_bucket(Bucket=bucket)
        assert log.column("operation", "status") == [("PutObject", None), ("HeadBucket", 200)]
        connection.sendall(b"cd")
        assert connection.recv(12) == b"HTTP/1.1 200"
    assert log.column("operation", "status") == [("PutObject", 200), ("HeadBucket", 200)]


@pytest.mark.full
def test_download_that_client_abandons_has_reason(s3: Any, bucket: str, log: Log) -> None:
    s3.put_object(Bucket=bucket, Key="large", Body=bytes(30_000_000))
    with httpx.stream("GET", presigned(s3, "get_object", bucket, "large")):
        wait_for(lambda: log.column("sent") == log.column("sent"))  # the buffers are full
    wait_for(lambda: log.column("reason")[-1] is not None)
    status, sent, reason = log.column("status", "sent", "reason")[-1]
    assert status == 200
    assert "closed before" in reason
    assert sent < 30_000_000


def test_held_request_has_its_fault_and_no_status(server: Server, s3: Any, bucket: str, log: Log) -> None:
    with ThreadPoolExecutor(1) as pool, server.hold("PutObject", when="after") as hold:
        pool.submit(s3.put_object, Bucket=bucket, Key="held", Body=b"abc")
        hold.wait(timeout=PATIENCE)
        assert log.column("status", "received", "reason", "fault") == [(None, 3, None, hold.id)]
    assert log.column("status", "fault") == [(200, hold.id)]


@pytest.mark.parametrize("disconnect", ["before", "after"])
def test_request_with_lost_reply_is_listed(
    server: Server, s3: Any, bucket: str, log: Log, disconnect: Any
) -> None:
    with server.fail("DeleteObject", user="test", disconnect=disconnect, times=1) as fault:
        with pytest.raises(ConnectionClosedError):
            s3.delete_object(Bucket=bucket, Key="old")
        s3.delete_object(Bucket=bucket, Key="old")
    assert log.column("status", "fault") == [(None, fault.id), (204, None)]
    lost, answered = log.column("reason")
    assert "without a reply" in lost
    assert answered is None


@pytest.mark.parametrize(("when", "status"), [("before", 503), ("body", 200)])
def test_injected_error_has_its_message(
    server: Server, s3: Any, bucket: str, log: Log, when: Any, status: int
) -> None:
    with server.fail("CopyObject", error="SlowDown", message="Later.", when=when), pytest.raises(ClientError):
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/old")
    assert log.column("status", "error", "reason") == [(status, "SlowDown", "Later.")]


@pytest.mark.parametrize("length", [0, 4])
def test_truncated_reply_has_status_and_sent_bytes(
    server: Server, s3: Any, bucket: str, log: Log, length: int
) -> None:
    with server.fail("GetObject", truncate=length), pytest.raises(httpx.RemoteProtocolError):
        httpx.get(presigned(s3, "get_object", bucket, "old"))
    assert log.column("status", "sent") == [(200, length)]
    assert "closed before" in log.column("reason")[0]


@pytest.mark.full
def test_download_that_the_client_closes_is_not_listed_as_complete(s3: Any, bucket: str, log: Log) -> None:
    size = 30 * 1024 * 1024
    s3.put_object(Bucket=bucket, Key="large", Body=bytes(size))
    s3.get_object(Bucket=bucket, Key="large")["Body"].close()
    wait_for(lambda: log.column("reason", operation="GetObject") != [None])
    assert log.column("sent", operation="GetObject") < [size]


def test_fault_has_position_and_reset_empties_log(server: Server, s3: Any, bucket: str, log: Log) -> None:
    s3.head_bucket(Bucket=bucket)
    assert server._admin("POST", "rehearsal", "faults", content={"delay": 1})["position"] == log.start + 1
    server._admin("POST", "rehearsal", "reset")
    assert log.page(after=0) == {"requests": [], "position": log.start + 1, "truncated": False, "dropped": 0}


def test_refusals_have_operation_and_reason(server: Server, s3: Any, bucket: str, log: Log) -> None:
    with pytest.raises(ClientError):
        client_of(server, "s3", server.access_key, "wrong").get_object(Bucket=bucket, Key="old")
    with pytest.raises(ClientError):
        s3.get_object(Bucket=bucket, Key="missing")
    httpx.get(f"{server.endpoint}/{bucket}/old")
    link = presigned(s3, "get_object", bucket, "old", seconds=1)
    wait_for(lambda: httpx.get(link).status_code == 403)
    wrong, missing, anonymous, *_, expired = log.column("operation", "error", "user", "reason")
    assert wrong[:3] == ("GetObject", "SignatureDoesNotMatch", "-")
    assert "signature" in wrong[3]
    assert missing == ("GetObject", "NoSuchKey", "test", "The specified key does not exist.")
    assert anonymous[:3] == ("GetObject", "AccessDenied", "-")
    assert "s3:GetObject" in anonymous[3]
    assert expired == ("GetObject", "AccessDenied", "-", "Request has expired")


def test_forms_copies_and_deletions_have_their_keys(s3: Any, bucket: str, log: Log) -> None:
    form = s3.generate_presigned_post(bucket, "form/${filename}")
    httpx.post(form["url"], data=form["fields"], files={"file": ("a.txt", b"abc")}).raise_for_status()
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/old")
    with pytest.raises(ClientError):
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/not there")
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "old"}, {"Key": "copy"}]})
    assert log.column("operation", "key", "source", "keys", "user") == [
        ("PostObject", "form/a.txt", None, None, "test"),
        ("CopyObject", "copy", f"{bucket}/old", None, "test"),
        ("CopyObject", "copy", f"{bucket}/not there", None, "test"),
        ("DeleteObjects", None, None, ["old", "copy"], "test"),
    ]
    s3.list_objects_v2(Bucket=bucket, Prefix="ole")
    assert log.column("operation", key="ol?") == ["DeleteObjects", "ListObjectsV2"]


@pytest.mark.full
def test_users_and_sessions_are_named_without_secrets(server: Server, bucket: str, log: Log) -> None:
    iam = client_of(server, "iam")
    iam.create_user(UserName="ada")
    key = iam.create_access_key(UserName="ada")["AccessKey"]
    sts = client_of(server, "sts", key["AccessKeyId"], key["SecretAccessKey"])
    session = sts.get_session_token()["Credentials"]
    keys = session["AccessKeyId"], session["SecretAccessKey"], session["SessionToken"]
    link = presigned(client_of(server, "s3", *keys), "get_object", bucket, "old")
    httpx.get(link)
    assert log.column("operation", "status", user="ada") == [("GetSessionToken", 200), ("GetObject", 403)]
    assert log.column("user", operation="CreateUser,CreateAccessKey") == ["test", "test"]
    httpx.get(link.replace("X-Amz-Credential=", "X-Amz-Credential=/"))
    httpx.get(link.replace("X-Amz-Security-Token=", "X-Amz-Security-Token=x"))
    text = json.dumps(log.page())
    (signature,) = parse_qs(link)["X-Amz-Signature"]
    assert not [secret for secret in (key["SecretAccessKey"], *keys[1:], signature) if secret in text]


def test_visit_of_website_is_one_request(server: Server, s3: Any, bucket: str, log: Log) -> None:
    website = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "old"}}
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=website)
    httpx.get(f"{server.endpoint}/page", headers={"host": f"{bucket}.s3-website.localhost"})
    assert log.column("operation", "bucket", "key", "status", "user")[1:] == [
        ("GetObject", bucket, "page", 403, "-")
    ]
    assert log.column("reason")[1]


def test_requests_without_operation_are_listed(server: Server, bucket: str, log: Log) -> None:
    httpx.patch(f"{server.endpoint}/{bucket}/old")
    httpx.get(f"{server.endpoint}/{bucket}/old?versionId=%ff")
    assert log.column("method", "operation", "status")[0] == ("PATCH", None, 405)
    assert log.column("method") == ["PATCH", "GET"]


def test_own_requests_are_not_listed(server: Server, bucket: str, log: Log) -> None:
    httpx.get(f"{server.endpoint}/{bucket}/old", headers={"x-bleepstore-rehearsal": "own"})
    assert log.page() == {"requests": [], "position": log.start, "truncated": False, "dropped": 0}


def test_filters_and_pages_select_requests(s3: Any, bucket: str, log: Log) -> None:
    for key in ("a/1", "b/1", "a/2", "a/3"):
        s3.put_object(Bucket=bucket, Key=key)
    s3.delete_object(Bucket=bucket, Key="b/1")
    assert log.column("operation", status=204) == ["DeleteObject"]
    assert log.column("key", operation="PutObject", key="b/*", bucket="logged-*") == ["b/1"]
    assert log.column("key", bucket="other") == log.column("key", user="other") == []
    first = log.page(key="a/*", limit=2)
    second = log.page(key="a/*", limit=1, after=first["position"])
    assert [one["key"] for one in first["requests"] + second["requests"]] == ["a/1", "a/2", "a/3"]
    assert first["truncated"] is True
    assert second["truncated"] is False
    assert second["position"] == log.start + 5


@pytest.mark.parametrize(
    ("query", "message"),
    [
        ({"operation": "PutObjekt"}, "PutObject"),
        ({"operation": "GetObject,put_object"}, "PutObject"),
        ({"status": "ok"}, "status must be between 100 and 599"),
        ({"after": -1}, "after must be"),
        ({"limit": 10_001}, "limit must be between 0 and 10000"),
        ({"key": "k" * 1025}, "key must have at most 1024"),
    ],
)
def test_invalid_filter_is_refused(log: Log, query: dict[str, Any], message: str) -> None:
    with pytest.raises((RuntimeError, ValueError), match=message):
        log.page(**query)
